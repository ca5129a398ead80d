// The default lifetime costs no reader a message that its own host has had.
#include <numeric>

#include "daemon/gossip/messages/delivery/delivery_log.h"
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/hosts.h"

namespace hearsay::sim {
namespace {

// Host 0 publishes, and host 1 has the reader, which is stopped at first.
struct Shop {
    static constexpr Duration kLifetime = 4s;
    using Numbers = std::vector<std::size_t>;

    static Options options() {
        Options options = ethernet(3, base_seed());
        options.config.flood.lifetime = kLifetime;
        options.config.limits.store = 1 << 20;
        return options;
    }
    static Numbers first(std::size_t count) {
        Numbers numbers(count);
        std::iota(numbers.begin(), numbers.end(), 0);
        return numbers;
    }

    explicit Shop(ReaderHistory::Kind kind = ReaderHistory::Kind::durable, bool in_order = true)
        : program(hosts.add<ReadingProgram>(ReaderHistory{kind, 1, {"jobs/*"}, in_order},
                                            std::uint64_t{1})) {
        network.run_for(3s);
        if (kind == ReaderHistory::Kind::durable) set_stopped(true);
    }

    void set_stopped(bool is_stopped) {
        program.is_stopped = is_stopped;
        hosts.wake(1);
        network.run_for(100ms);
    }
    void publish(std::size_t count, std::optional<Duration> lifetime = {}, std::size_t size = 0) {
        for (std::size_t i = 0; i < count; ++i) {
            hosts.publish({0, "jobs/a", lifetime.value_or(kLifetime), 1, {}, size, !lifetime});
            network.run_for(20ms);
        }
    }
    void restart_all() {
        for (const std::size_t host : network.running()) network.stop_and_wait(host);
        for (std::size_t host = 0; host < network.size(); ++host) network.restart(host);
        network.run_for(10s);
    }
    Numbers received() {
        set_stopped(false);
        network.run_for(20s);
        Numbers numbers;
        for (const auto& receipt : program.reader().receipts) numbers.push_back(receipt.message);
        return numbers;
    }
    std::size_t gaps() const { return program.reader().gaps.size(); }
    host::NamedReader& name() {
        return *hosts.daemon(1)->messaging().feed().readers().find(1000, "reader1");
    }

    Hosts hosts{options()};
    Network& network = hosts.network();
    ReadingProgram& program;
};

TEST_CASE("a stopped durable subscription gets its messages after their default lifetime",
          "[sim][programs][backlog]") {
    Shop shop(ReaderHistory::Kind::durable, GENERATE(false, true));
    shop.publish(10);
    shop.network.run_for(3 * Shop::kLifetime);
    shop.publish(5);
    CHECK(shop.received() == Shop::first(15));
    CHECK(shop.gaps() == 0);
    CHECK(shop.name().backlog.is_empty());
}

TEST_CASE("a backlog outlasts eviction, and a restart of all hosts", "[sim][programs][backlog]") {
    const auto lifetime = GENERATE(std::optional<Duration>(), std::optional<Duration>(1h));
    Shop shop;
    shop.publish(150, lifetime, 20'000);
    CHECK(shop.network.engine(1).counters()[gossip::Counter::store_evicted] > 0);
    shop.restart_all();
    shop.publish(5, lifetime);
    shop.restart_all();
    CHECK(shop.received() == Shop::first(155));
}

// On a route, short messages do not overtake a large one of their topic.
TEST_CASE("what is held back for its order outlasts a clean stop",
          "[sim][programs][backlog][flood]") {
    const bool is_reading = GENERATE(false, true);
    const int stops = GENERATE(1, 2);
    // After a long stop no other host has the held messages, but the earlier one still comes.
    const Duration pause = GENERATE(Duration(), 3 * Shop::kLifetime);
    CAPTURE(is_reading, stops, pause / 1s);
    Shop shop;
    Network& network = shop.network;
    shop.set_stopped(!is_reading);
    network.bottlenecks().set_access(1, {4 * kMbit});
    shop.publish(1, 1h, 300'000);
    shop.publish(3);
    const MessageHistory& last = shop.hosts.history().messages.back();
    REQUIRE(network.run_until([&] { return last.delivered.contains(1); }, 500ms));
    network.fabric().set_group(1, 1);
    for (int stop = 0; stop < stops; ++stop) {
        if (stop > 0) network.restart(1);
        network.run_for(100ms);
        network.stop_and_wait(1);
    }
    REQUIRE(shop.program.reader().seen.empty());
    network.run_for(pause);
    network.heal();
    network.restart(1);
    network.run_for(3 * Shop::kLifetime);
    // Order is given up only for messages that have expired.
    CHECK(shop.received() == (pause > 0s ? Shop::Numbers{1, 2, 3, 0} : Shop::first(4)));
    CHECK(shop.gaps() == 0);
}

TEST_CASE("a lifetime that was given stays a deadline in a backlog", "[sim][programs][backlog]") {
    Shop shop;
    shop.publish(2);
    shop.publish(2, Shop::kLifetime);
    shop.publish(2, 2h);
    shop.publish(2);
    shop.network.run_for(3 * Shop::kLifetime);
    CHECK(shop.received() == Shop::Numbers{0, 1, 4, 5, 6, 7});
    CHECK(shop.gaps() == 1);
}

TEST_CASE("a durable subscription that keeps up costs no disk", "[sim][programs][backlog]") {
    Shop shop;
    shop.set_stopped(false);
    shop.publish(300, {}, 20'000);
    CHECK(shop.received() == Shop::first(300));
    CHECK(!shop.name().backlog.is_in_use());
}

TEST_CASE("a reader that is slower than the lifetime gets each message once, in order",
          "[sim][programs][backlog]") {
    Shop shop;
    shop.set_stopped(false);
    shop.program.busy_until = shop.network.time() + 4 * Shop::kLifetime;
    shop.publish(400);
    shop.network.run_for(3 * Shop::kLifetime);
    shop.hosts.wake(1);
    CHECK(shop.received() == Shop::first(400));
    CHECK(shop.gaps() == 0);
}

TEST_CASE("after a crash, what is in a backlog does not come a second time from the neighbours",
          "[sim][programs][backlog]") {
    Shop shop;
    shop.publish(5, 1h);
    shop.publish(1);
    shop.network.run_for(3 * Shop::kLifetime);
    shop.publish(5, 1h);
    shop.network.kill(1, Stop::power_cut);
    shop.network.restart(1);
    shop.network.connect(1, shop.network.node(0).at);
    shop.network.run_for(10s);
    CHECK(shop.received() == Shop::first(11));
}

TEST_CASE("on a quiet network, a name gets the gap of a crash only once",
          "[sim][programs][backlog]") {
    const std::size_t count = GENERATE(0U, 1U);
    const bool is_back_before_stop = GENERATE(false, true);
    CAPTURE(count, is_back_before_stop);
    Shop shop;
    shop.publish(count, 1h);
    CHECK(shop.received() == Shop::first(count));
    shop.set_stopped(!is_back_before_stop);
    shop.network.kill(1);
    shop.network.restart(1);
    shop.network.run_for(30s);
    shop.restart_all();
    for (int round = 0; round < 2; ++round) {
        CHECK(shop.received() == Shop::first(count));
        CHECK(shop.gaps() == 1);
        shop.restart_all();
    }
}

TEST_CASE("a name that returns long after a clean restart gets no gap for other topics",
          "[sim][programs][backlog][flood]") {
    Shop shop(ReaderHistory::Kind::durable, GENERATE(false, true));
    shop.publish(1);
    CHECK(shop.received() == Shop::first(1));
    shop.set_stopped(true);
    shop.restart_all();
    for (std::size_t i = 0; i <= gossip::DeliveryLog::kRemembered; ++i) {
        shop.hosts.publish({1, "debug", Shop::kLifetime});
        shop.network.run_for(4ms);
    }
    shop.publish(1);
    CHECK(shop.received() == Shop::Numbers{0, gossip::DeliveryLog::kRemembered + 2});
    CHECK(shop.gaps() == 0);
}

TEST_CASE("a failing disk does not hold up a reader with a backlog", "[sim][programs][backlog]") {
    Shop shop;
    shop.publish(5);
    shop.network.run_for(3 * Shop::kLifetime);
    shop.hosts.disk(1).jobs.is_broken = true;
    shop.publish(5);
    shop.network.run_for(3 * Shop::kLifetime);
    CHECK(shop.received() == Shop::first(10));
    shop.hosts.disk(1).jobs.is_broken = false;
    shop.network.run_for(3s);
    shop.restart_all();
    CHECK(shop.received() == Shop::first(10));
}

TEST_CASE("a group with a living worker loses no job to the default lifetime",
          "[sim][programs][backlog]") {
    Shop shop(ReaderHistory::Kind::worker, false);
    shop.program.job_time = 3s;
    auto& other = shop.hosts.add<ReadingProgram>(
        ReaderHistory{ReaderHistory::Kind::worker, 2, {"jobs/*"}}, std::uint64_t{1});
    other.job_time = 3s;
    shop.network.run_for(3s);
    shop.publish(60);
    shop.publish(2, Shop::kLifetime);
    shop.network.run_for(50s);
    // Its pattern makes the hosts read their stores again.
    shop.hosts.add<ReadingProgram>(ReaderHistory{ReaderHistory::Kind::worker, 1, {"other"}});
    shop.network.run_for(70s);
    for (std::size_t number = 0; number < 62; ++number) {
        const JobHistory job = shop.hosts.history().job(number);
        CAPTURE(number);
        CHECK(job.starts == (number < 60 ? 1 : 0));
        CHECK(job.is_reported == (number >= 60));
    }
}

TEST_CASE("jobs expire a default lifetime after their group's last worker has gone",
          "[sim][programs][backlog]") {
    Shop shop(ReaderHistory::Kind::worker, false);
    shop.program.job_time = 3s;
    shop.publish(20);
    shop.network.run_for(3 * Shop::kLifetime);
    CHECK(!shop.hosts.history().job(19).is_reported);
    shop.set_stopped(true);
    shop.network.run_for(30s);
    CHECK(shop.hosts.history().job(19).is_reported);
}

}  // namespace
}  // namespace hearsay::sim
