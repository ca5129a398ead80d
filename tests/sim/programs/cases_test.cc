// Single situations, with the right values. Those that need no slow link also run with real
// daemons, in tests/e2e/messages/readers_test.py.
#include "daemon/gossip/messages/delivery/deliveries.h"
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/hosts.h"

namespace hearsay::sim {
namespace {

using ReaderKind = ReaderHistory::Kind;

// Only the flood makes an automatic leaf, since a route spares a host what it does not read.
TEST_CASE("a new reader on an automatic leaf gets what it would get on a full host",
          "[sim][programs][flood]") {
    constexpr std::size_t kLeaf = 2;
    const ReaderKind kind = GENERATE(ReaderKind::plain, ReaderKind::durable, ReaderKind::worker);
    const Duration since = kind == ReaderKind::durable ? GENERATE(0s, 6s) : 0s;
    CAPTURE(kind, since / 1s);
    Hosts hosts(ethernet(4, base_seed()));
    Network& network = hosts.network();
    network.bottlenecks().set_access(kLeaf, {2 * kMbit});
    const auto write_logs_for = [&](Duration duration) {
        for (auto left = duration / 25ms; left > 0; --left) {
            hosts.publish({0, "logs", 4s, 2, {}, 10'000});
            network.run_for(25ms);
        }
    };
    for (int i = 0; i < 20 && !network.is_leaf(kLeaf); ++i) write_logs_for(1s);
    write_logs_for(2s);
    const auto order = [&](Duration pause) {
        hosts.publish({1, "orders", 1h});
        write_logs_for(pause);
    };
    order(4s);
    order(4s);
    REQUIRE(network.is_leaf(kLeaf));
    ReaderHistory wish{kind, kLeaf, {"orders"}, false, since};
    const ReaderHistory& reader = hosts.add<ReadingProgram>(std::move(wish)).reader();
    network.run_for(10ms);  // its hubs do not know yet
    order(5s);

    const std::size_t count =
        kind == ReaderKind::worker ? hosts.history().jobs.size() : reader.seen.size();
    CHECK(count == (since > 0s ? 2 : 1));
    CHECK(reader.gaps.empty());
}

TEST_CASE("an ordered reader gets the backlog of an outage in order", "[sim][programs]") {
    // So many messages in a row are addressed, or are not.
    const std::size_t in_a_row = GENERATE(1U, 700U);
    constexpr std::size_t kCount = 9000;  // in each stream more than the flags can tell apart
    Hosts hosts(ethernet(2, base_seed()));
    Network& network = hosts.network();
    ReadingProgram& program =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, 1, {"orders"}, true});
    network.run_for(1s);
    network.stop_and_wait(1);
    for (std::size_t i = 0; i < kCount; ++i) {
        Hosts::Post post{0, "orders", 1h};
        if (i / in_a_row % 2 == 0) post.to = 1;
        hosts.publish(post);
        network.run_for(4ms);
    }
    network.restart(1);
    const auto& seen = program.reader().seen;
    REQUIRE(network.run_until([&] { return seen.size() == kCount; }, 60s));
    CHECK(std::ranges::is_sorted(seen, {}, [](const auto& entry) { return entry.second.place; }));
}

TEST_CASE("requests that expire during a partition are no gap, but a message among them is",
          "[sim][programs]") {
    constexpr std::size_t kAway = 3;
    const bool has_message = GENERATE(false, true);
    const bool is_leaf = GENERATE(false, true);
    const bool asker_crashes = GENERATE(false, true);
    CAPTURE(has_message, is_leaf, asker_crashes);
    Options options = ethernet(4, base_seed());
    options.host(kAway).config.flood.leaf = is_leaf;
    options.host(kAway).config.flood.topics = {"*"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, kAway, {"orders"}}).reader();
    hosts.add<Responder>(1U, Responder::Habits{});
    network.run_for(8s);
    network.fabric().set_group(kAway, 1);
    for (int i = 0; i < 200; ++i) {
        hosts.add<Asker>(RequestHistory{0});
        if (has_message && i == 100) hosts.publish({0, "orders", 5s, 1, kAway});
        network.run_for(20ms);
    }
    if (asker_crashes) network.kill(0);
    network.run_for(40s);
    network.heal();
    network.connect(kAway, network.node(1).at);
    network.run_for(20s);
    CHECK(reader.gaps.size() == (has_message ? 1 : 0));
    CHECK(network.engine(kAway).counters()[gossip::Counter::batches_missed] == reader.gaps.size());
}

TEST_CASE("requests that a host made while it was banned are no gap afterwards",
          "[sim][programs]") {
    constexpr std::size_t kBanned = 3;
    const Duration unban_after = GENERATE(0s, 40s);
    CAPTURE(unban_after / 1s);
    Options options = ethernet(4, base_seed());
    options.keepers = {0};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    hosts.history().hosts[kBanned].is_outcast = true;
    std::vector<const ReaderHistory*> readers;
    for (std::size_t host = 0; host < network.size(); ++host)
        readers.push_back(
            &hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, host, {"orders"}})
                 .reader());
    hosts.add<Responder>(1U, Responder::Habits{});
    network.run_for(8s);
    // The request is on its way out when its host learns of the ban.
    const crypto::NodeId banned = network.node(kBanned).id;
    REQUIRE(!network.decide(0, gossip::BanHost{banned}));
    for (int i = 0; i < 200; ++i) {
        hosts.add<Asker>(RequestHistory{kBanned});
        network.run_for(i < 100 ? 100us : 20ms);
    }
    network.run_for(unban_after);
    REQUIRE(!network.decide(0, gossip::AcceptHost{banned}));
    network.run_for(1min);
    for (const ReaderHistory* const reader : readers) CHECK(reader->gaps.empty());
}

TEST_CASE("a message that expires while a restarted host fetches it is not delivered again",
          "[sim][programs]") {
    constexpr Duration kLifetime = 10s;
    const std::size_t size = GENERATE(200U, 200'000U);
    const Duration left = 40ms * GENERATE(range(1, 50));
    CAPTURE(size, left / 1ms);
    Hosts hosts(ethernet(2, base_seed()));
    Network& network = hosts.network();
    hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, 1, {"orders"}});
    network.run_for(1s);
    network.bottlenecks().set_access(1, {10 * kMbit, 50ms, 400ms});
    const Instant ends = network.time() + kLifetime;
    hosts.publish({0, "orders", kLifetime, 1, {}, size});
    network.run_for(3s);
    REQUIRE(network.engine(1).counters()[gossip::Counter::messages_delivered] == 1);
    network.stop_and_wait(1);
    network.run_for(ends - left - network.time());
    network.restart(1);
    network.run_for(15s);
    CHECK(network.engine(1).counters()[gossip::Counter::messages_delivered] == 0);
    CHECK(network.engine(1).counters()[gossip::Counter::batches_missed] == 0);
}

TEST_CASE("a restarted host reports what it has lost, and not what it could not fetch again",
          "[sim][programs]") {
    Hosts hosts(ethernet(2, base_seed()));
    Network& network = hosts.network();
    hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, 1, {"orders"}});
    network.run_for(1s);
    network.fabric().set_group(1, 1);
    hosts.publish({0, "orders", 1s});
    network.run_for(3s);
    network.heal();
    network.connect(1, network.node(0).at);
    hosts.publish({0, "orders", 5s});
    network.run_for(2s);
    REQUIRE(network.engine(1).counters()[gossip::Counter::messages_delivered] == 1);
    network.stop_and_wait(1);
    network.fabric().set_group(1, 1);
    network.restart(1);
    network.run_for(10s);
    network.heal();
    network.connect(1, network.node(0).at);
    network.run_for(15s);
    CHECK(network.engine(1).counters()[gossip::Counter::batches_missed] == 1);
}

TEST_CASE("after a stop, order waits for a letter that a letter for others had overtaken",
          "[sim][programs]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, 1, {"orders"}, true}).reader();
    network.run_for(3s);
    network.bottlenecks().set_access(1, {10 * kMbit, 20ms});
    hosts.publish({0, "orders", 1h, 1, 1, 1'000'000});
    hosts.publish({0, "orders", 1h, 1, 2});
    network.run_for(150ms);
    network.stop_and_wait(1);
    REQUIRE(reader.seen.empty());
    hosts.publish({0, "orders", 1h});
    network.restart(1);
    network.run_for(15s);
    REQUIRE(reader.seen.size() == 2);
    CHECK(reader.seen.at(0).place == 0);
}

TEST_CASE("a restarted host that finds its network late waits for what it had", "[sim][programs]") {
    Hosts hosts(ethernet(2, base_seed()));
    Network& network = hosts.network();
    // A route reaches a host without a reader only by chance.
    hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::plain, 1, {"orders"}});
    network.run_for(1s);
    hosts.publish({0, "orders", 1h, 1, {}, 200'000});
    network.run_for(1s);
    network.stop_and_wait(1);
    network.fabric().set_group(1, 1);
    network.restart(1);
    network.run_for(2 * gossip::Refetch::kGiveUpAfter);
    gossip::Engine& engine = network.engine(1);
    gossip::Cursor cursor =
        engine.begin_replay({.since = 1h, .takes_late = true}, network.now_of(network.node(1)));
    const auto read_on = [&] {
        for (std::size_t looks = 9; engine.state_of(cursor) == gossip::ReplayState::readable;)
            engine.replay(cursor, {}, looks);
        return engine.state_of(cursor);
    };
    REQUIRE(read_on() == gossip::ReplayState::end);
    network.bottlenecks().set_access(0, {kMbit});
    network.heal();
    network.connect(1, network.node(0).at);
    CHECK(network.run_until([&] { return read_on() == gossip::ReplayState::waiting; }, 1s));
}

TEST_CASE("a slow worker gets fewer jobs, wherever it is", "[sim][programs]") {
    const std::size_t slow = GENERATE(0U, 1U, 2U);
    Hosts hosts(ethernet(3, base_seed()));
    for (std::size_t host = 0; host < 3; ++host)
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::worker, host, {"jobs"}}, 1U).job_time =
            host == slow ? 200ms : 20ms;
    hosts.network().run_for(1s);
    for (int i = 0; i < 1050; ++i) hosts.publish({0, "jobs", 60s});
    hosts.network().run_for(12s);  // together they do 105 jobs a second, so 10 s is the ideal
    CHECK(std::ranges::count_if(hosts.history().jobs, [](const auto& entry) {
              return entry.second.confirmed && entry.second.starts == 1;
          }) == 1050);
}

TEST_CASE("jobs that end while all hosts are stopped are counted afterwards", "[sim][programs]") {
    Hosts hosts(ethernet(2, base_seed()));
    Network& network = hosts.network();
    std::vector<ReadingProgram*> workers;
    for (std::size_t host = 0; host < 2; ++host)
        workers.push_back(
            &hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::worker, host, {"jobs"}}));
    network.run_for(1s);
    for (ReadingProgram* const worker : workers) {
        worker->is_stopped = true;
        hosts.wake(worker->host());
    }
    network.run_for(1s);
    for (int i = 0; i < 5; ++i) hosts.publish({0, "jobs", 3s});
    network.run_for(200ms);
    for (std::size_t host = 0; host < 2; ++host) network.kill(host, Stop::clean);
    network.run_for(20s);
    for (ReadingProgram* const worker : workers) worker->is_stopped = false;
    for (std::size_t host = 0; host < 2; ++host) network.restart(host);
    network.run_for(10s);
    for (ReadingProgram* const worker : workers) {
        const auto is_reported = [](const auto& entry) { return entry.second.is_reported; };
        CHECK((std::ranges::count_if(hosts.history().jobs, is_reported) == 5 ||
               !worker->reader().gaps.empty()));
    }
}

}  // namespace
}  // namespace hearsay::sim
