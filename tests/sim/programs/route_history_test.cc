// What readers get, and what hosts send, when the earlier messages of a route are lost, late or
// misdated.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/hosts.h"

namespace hearsay::sim {
namespace {

// Hosts that route every topic. A message that lives for an hour is sent to only three of them.
class RoutedScene {
public:
    using Kind = ReaderHistory::Kind;
    static constexpr std::size_t kPublisher = 0;

    static Options routed_options(std::size_t host_count = 7) {
        Options options = ethernet(host_count, base_seed());
        options.config.flood.routed = {"*"};
        return options;
    }

    explicit RoutedScene(Options options = routed_options()) : hosts(std::move(options)) {}

    // Returns the message's number, once its route has had time to deliver it.
    std::size_t publish(const std::string& topic, Duration lifetime = 1h) {
        const std::size_t message = hosts.history().messages.size();
        hosts.publish({kPublisher, topic, lifetime});
        network.run_for(1s);
        REQUIRE(hosts.history().messages.at(message).is_routed);
        return message;
    }

    std::vector<std::size_t> hosts_with(std::size_t message) { return hosts_where(message, true); }
    std::vector<std::size_t> hosts_without(std::size_t message) {
        return hosts_where(message, false);
    }

    ReadingProgram& start(ReaderHistory reader) {
        return hosts.add<ReadingProgram>(std::move(reader));
    }
    void stop(ReadingProgram& program) {
        program.is_stopped = true;
        hosts.wake(program.host());
    }
    void resume(ReadingProgram& program) {
        program.is_stopped = false;
        hosts.wake(program.host());
    }

    // Publishes a message whose signature fails at that host for the given time. A failed signature
    // stands in for the loss of one message, since a filter of datagrams would also hit others.
    void publish_but_withhold(std::size_t host, const Hosts::Post& post, Duration duration) {
        network.on_signed = [&](ByteView signed_bytes) {
            withheld_until_[Bytes(signed_bytes.begin(), signed_bytes.end())] =
                network.time() + duration;
        };
        network.judge = [this, host](std::size_t node, const gossip::VerifyJob& job) {
            const auto until = withheld_until_.find(job.message);
            const bool is_withheld =
                node == host && until != withheld_until_.end() && network.time() < until->second;
            return is_withheld ? std::optional(false) : std::nullopt;
        };
        hosts.publish(post);
        network.run_for(20ms);
        network.on_signed = nullptr;
    }

    Hosts hosts;
    Network& network = hosts.network();

private:
    std::vector<std::size_t> hosts_where(std::size_t message, bool is_delivered) {
        std::vector<std::size_t> found;
        for (std::size_t host = 0; host < network.size(); ++host)
            if (hosts.history().messages.at(message).delivered.contains(host) == is_delivered)
                found.push_back(host);
        return found;
    }

    std::map<Bytes, Instant> withheld_until_;
};

// Some of the remaining hosts take the place of the route's members, and so want its whole past.
TEST_CASE_METHOD(RoutedScene, "a new reader gets no gap for a loss that is older than its since",
                 "[sim][routed][history]") {
    const std::size_t lost = publish("orders");
    network.run_for(10s);
    for (const std::size_t host : hosts_with(lost)) network.kill(host);
    network.run_for(60s);

    const Duration since = GENERATE(5s, 300s);
    CAPTURE(since / 1s);
    for (const std::size_t host : hosts_without(lost)) {
        const ReaderHistory& reader =
            start({Kind::durable, host, {"orders"}, true, since}).reader();
        network.run_for(10s);
        CHECK(reader.gaps.empty() == (since == 5s));
    }
}

TEST_CASE_METHOD(RoutedScene,
                 "a host that joins a working group gets no gap for jobs that are done",
                 "[sim][routed][history]") {
    const ReaderHistory& first = start({Kind::worker, 1, {"jobs"}}).reader();
    network.run_for(2s);
    const std::size_t done = publish("jobs");
    network.run_for(10s);
    REQUIRE(hosts.history().job(done).confirmed);

    // Every copy of the job is lost, and the first worker goes on.
    for (const std::size_t host : hosts_with(done)) network.kill(host);
    network.run_for(1s);
    for (const std::size_t host : hosts_with(done)) network.restart(host);
    network.run_for(kCalmAfter);
    REQUIRE(is_open(first.connected));

    const ReaderHistory& joining =
        start({Kind::worker, hosts_without(done).front(), {"jobs"}}).reader();
    network.run_for(15s);
    REQUIRE(joining.began);
    CHECK(joining.gaps.empty());
    CHECK(joining.receipts.empty());
}

TEST_CASE_METHOD(RoutedScene,
                 "a reader that begins just as another resumes gets no gap for what had expired",
                 "[sim][routed][history]") {
    const std::size_t host = hosts_without(publish("probe")).front();
    ReadingProgram& returning = start({Kind::resuming, host, {"orders"}});
    network.run_for(1s);
    publish("orders");
    stop(returning);
    network.run_for(75s);  // by then its host has stopped asking for the topic
    const std::size_t expired = publish("orders", 4s);
    network.run_for(12s);
    REQUIRE_FALSE(hosts.history().messages.at(expired).delivered.contains(host));

    resume(returning);
    const ReaderHistory& newcomer = start({Kind::resuming, host, {"orders"}}).reader();
    network.run_for(15s);
    CHECK(returning.reader().gaps.size() == 1);
    CHECK(newcomer.gaps.empty());
}

// The last message of the news is dated before the late order, so by the dates nothing is late.
TEST_CASE_METHOD(RoutedScene,
                 "a resumed name gets a late message flagged although another route is misdated",
                 "[sim][routed][history]") {
    const std::vector<std::size_t> others = hosts_without(publish("probe"));
    const std::size_t host = others.at(0);
    start({Kind::plain, others.at(1), {"news/*"}});
    ReadingProgram& program = start({Kind::durable, host, {"orders", "news/read"}, true});
    network.run_for(2s);
    network.stop_and_wait(host);
    network.run_for(2s);

    publish("news/first");  // the further topics under news/ share one route
    const std::size_t late = publish("orders");
    const std::size_t overtaking = publish("news/read");
    network.set_clock_offset(kPublisher, -20'000);
    publish("news/misdated");

    // The name's host returns while only the news can be fetched.
    for (const std::size_t holder : hosts_with(late)) network.pause(holder);
    network.restart(host);
    network.run_for(30s);
    const ReaderHistory& reader = program.reader();
    REQUIRE(reader.receipts.size() == 1);
    REQUIRE(reader.seen.at(overtaking).confirmed);

    stop(program);
    network.run_for(1s);
    resume(program);
    network.run_for(1s);
    for (const std::size_t holder : hosts_with(late)) network.resume(holder);
    network.run_for(30s);
    REQUIRE(reader.receipts.size() == 2);
    CHECK(reader.receipts.back().message == late);
    CHECK(reader.receipts.back().is_out_of_order);
}

// The name began with `since` and has had no message, so only dates say what is older than it.
TEST_CASE_METHOD(RoutedScene,
                 "a name gets what was routed during a crash although both clocks are behind",
                 "[sim][routed][history]") {
    const std::size_t host = hosts_without(publish("probe")).front();
    const ReaderHistory& reader = start({Kind::durable, host, {"orders"}, false, 1s}).reader();
    network.run_for(2s);
    network.kill(host, Stop::power_cut);
    network.run_for(10s);

    network.set_clock_offset(kPublisher, -60'000);
    const std::size_t missed = publish("orders");
    network.run_for(10s);

    network.set_clock_offset(host, -60'000);
    network.restart(host);
    network.run_for(20s);
    CHECK(reader.seen.contains(missed));
}

// With few hosts, a question each second to every neighbour stands out against the heartbeats.
TEST_CASE("a restarted host does not keep asking about routed copies that it has no room for",
          "[sim][routed][history]") {
    constexpr std::size_t kFull = 3;
    constexpr std::size_t kCount = 120;  // of 20 kB each, which is more than the store holds
    Options options = RoutedScene::routed_options(kFull + 1);
    options.host(kFull).config.limits.store = 2 << 20;
    RoutedScene scene(std::move(options));
    Network& network = scene.network;
    const ReaderHistory& reader =
        scene.start({RoutedScene::Kind::durable, kFull, {"orders"}}).reader();
    network.run_for(2s);
    for (std::size_t i = 0; i < kCount; ++i) {
        scene.hosts.publish({RoutedScene::kPublisher, "orders", 1h, 1, {}, 20'000});
        network.run_for(20ms);
    }
    const auto datagrams_at_rest = [&] {
        network.run_for(20s);
        const std::uint64_t before = network.traffic().datagrams;
        network.run_for(20s);
        return network.traffic().datagrams - before;
    };
    const std::uint64_t before = datagrams_at_rest();
    REQUIRE(scene.hosts.history().messages.back().is_routed);
    REQUIRE(reader.seen.size() == kCount);

    network.stop_and_wait(kFull);
    network.restart(kFull);
    CHECK(datagrams_at_rest() < before * 9 / 8);
}

TEST_CASE_METHOD(RoutedScene,
                 "an ordered reader waits no longer because messages of another route swap places",
                 "[sim][routed][history]") {
    constexpr std::size_t kReader = 1;
    const Hosts::Post order{kPublisher, "orders", 1h};
    const Hosts::Post brief_order{kPublisher, "orders", 60s};  // it takes another route
    const ReaderHistory& reader = start({Kind::plain, kReader, {"orders"}, true}).reader();
    network.run_for(2s);
    // Both routes are open from here on.
    for (const Hosts::Post& post : {order, brief_order}) publish(post.topic, post.lifetime);

    publish_but_withhold(kReader, order, 1h);
    const std::size_t waiting = publish(order.topic);
    network.run_for(2s);
    publish_but_withhold(kReader, brief_order, 100ms);
    const std::size_t overtaking = publish(brief_order.topic, brief_order.lifetime);
    network.run_for(10s);

    const std::vector<MessageHistory>& messages = hosts.history().messages;
    const Instant arrival = messages.at(waiting).arrival_at(kReader);
    const Instant overtaken_arrival = messages.at(overtaking - 1).arrival_at(kReader);
    REQUIRE(messages.at(overtaking).arrival_at(kReader) < overtaken_arrival);
    REQUIRE(overtaken_arrival < arrival + kOrderWait);
    REQUIRE(reader.seen.contains(waiting));
    const Duration wait = reader.receipts.at(reader.seen.at(waiting).place).at - arrival;
    CAPTURE(wait / 1ms);
    CHECK(wait >= kOrderWait);
    CHECK(wait < kOrderWait + kNewsTime);
}

TEST_CASE("a group that two hosts begin at once does no routed job that only one of them had",
          "[sim][programs][routes]") {
    RoutedScene scene;
    // Hosts outside the route hear of its head only now and then, so the age of that head varies.
    const std::size_t count = GENERATE(2U, 3U, 4U, 5U);
    CAPTURE(count);
    std::size_t earlier = 0;
    for (std::size_t i = 0; i < count; ++i) earlier = scene.publish("jobs");
    scene.start({RoutedScene::Kind::worker, scene.hosts_with(earlier).back(), {"jobs"}});
    scene.start({RoutedScene::Kind::worker, scene.hosts_without(earlier).back(), {"jobs"}});
    scene.network.run_for(1s);
    const std::size_t later = scene.publish("jobs");
    scene.network.run_for(5s);
    CHECK(scene.hosts.history().job(earlier).starts == 0);
    CHECK(scene.hosts.history().job(later).starts == 1);
}

}  // namespace
}  // namespace hearsay::sim
