// What a host is owed, and which requests are new to it, depends on numbers and not on clocks.
#include "daemon/gossip/messages/repair/start_queries.h"
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/hosts.h"

namespace hearsay::sim {
namespace {

// How the host under test is attached to the sender.
enum class Attachment { neighbour, distant, leaf, lossy };

Attachment each_attachment() {
    using enum Attachment;
    return GENERATE(neighbour, distant, leaf, lossy);
}

// The sender publishes and asks, and the subject suffers the faults.
struct Outage {
    static constexpr std::size_t kRelay = 0;
    static constexpr std::size_t kSender = 1;
    static constexpr std::size_t kSubject = 2;
    static constexpr std::size_t kCompanion = 3;

    static Options options_for(Attachment attachment, std::size_t count) {
        Options options = ethernet(count, base_seed());
        // Two hosts behind firewalls never reach each other.
        for (const std::size_t host : {kSender, kSubject})
            options.host(host).is_firewalled = attachment != Attachment::neighbour;
        options.host(kSubject).config.flood.leaf = attachment == Attachment::leaf;
        options.host(kSubject).config.flood.topics = {"*"};
        return options;
    }
    explicit Outage(Attachment attachment, std::size_t count = 4)
        : hosts(options_for(attachment, count)) {
        hosts.add<Responder>(kSubject, Responder::Habits{{}, 1ms, 2ms});
        network.run_for(1s);
        if (attachment == Attachment::lossy) network.faults().loss = network.faults().reorder = 0.1;
    }

    void unplug() { network.fabric().set_group(kSubject, 1); }
    void plug_in() {
        network.fabric().set_group(kSubject, 0);
        network.connect(kSubject, network.node(kRelay).at);
    }
    void cut_power(std::int64_t clock_ahead_ms = 0) {
        network.kill(kSubject, Stop::power_cut);
        network.run_for(100ms);
        network.set_clock_offset(kSubject, clock_ahead_ms);
        network.restart(kSubject);
    }
    void await_link() {
        REQUIRE(network.run_until([&] { return !network.neighbours(kSubject).empty(); }, 20s));
    }
    // The subject starts anew, and joins a host that is cut off with it.
    void join_apart(bool is_companion_new = true) {
        for (const std::size_t host : {kSubject, kCompanion}) {
            network.fabric().set_group(host, 1);
            if (host == kCompanion && !is_companion_new) continue;
            network.kill(host, Stop::power_cut);
            network.restart(host);
        }
        network.connect(kSubject, network.node(kCompanion).at);
        await_link();
    }
    void ask_all(std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) {
            hosts.add<Asker>(RequestHistory{kSender, false, false, 120s});
            network.run_for(50ms);
        }
    }
    // How often the subject has run each request.
    std::vector<std::size_t> runs() {
        network.run_for(gossip::StartQueries::kGiveUpAfter + 5s);
        std::vector<std::size_t> counts;
        for (const RequestHistory& one : hosts.history().requests)
            counts.push_back(one.runs.contains(kSubject) ? one.runs.at(kSubject) : 0);
        return counts;
    }
    const ReaderHistory& read(const std::string& pattern, ReaderHistory::Kind kind) {
        return hosts.add<ReadingProgram>(ReaderHistory{kind, kSubject, {pattern}}).reader();
    }
    // A host is owed a routed topic only if it has a reader.
    void read_logs() {
        read("logs", ReaderHistory::Kind::durable);
        network.run_for(1s);
    }
    std::uint64_t missed() {
        return network.engine(kSubject).counters()[gossip::Counter::batches_missed];
    }

    Hosts hosts;
    Network& network = hosts.network();
};

TEST_CASE("after a power cut no request runs again, whatever the clock and however late the link",
          "[sim][programs][positions]") {
    const Attachment attachment = each_attachment();
    const std::int64_t ahead_ms = GENERATE(-60'000, 0, 60'000);
    const Duration lateness = GENERATE(0s, 12s, 30s);
    CAPTURE(attachment, ahead_ms, lateness / 1s);
    Outage outage(attachment);
    outage.ask_all(5);
    outage.network.run_for(3s);
    outage.unplug();
    outage.cut_power(ahead_ms);
    outage.network.run_for(lateness);
    outage.plug_in();
    CHECK(outage.runs() == std::vector<std::size_t>(5, 1));
}

TEST_CASE("after a power cut new requests run, whatever the asker's clock does",
          "[sim][programs][positions]") {
    const Attachment attachment = each_attachment();
    const std::int64_t ahead_ms = GENERATE(-60'000, -3000, 3000);
    const bool is_link_late = GENERATE(false, true);
    CAPTURE(attachment, ahead_ms, is_link_late);
    Outage outage(attachment);
    outage.ask_all(2);
    outage.network.run_for(3s);
    outage.network.set_clock_offset(Outage::kSender, ahead_ms);
    if (is_link_late) outage.unplug();
    outage.cut_power();
    // The start is known no better than the time that the query travels.
    outage.network.run_for(attachment == Attachment::lossy ? 500ms : 10ms);
    outage.ask_all(43);
    outage.plug_in();
    CHECK(outage.runs() == std::vector<std::size_t>(45, 1));
}

TEST_CASE("after a power cut the requests of an asker that has gone do not run again",
          "[sim][programs][positions]") {
    const Attachment attachment = each_attachment();
    const bool asker_returns = GENERATE(false, true);
    CAPTURE(attachment, asker_returns);
    Outage outage(attachment);
    outage.ask_all(3);
    outage.network.run_for(3s);
    outage.network.kill(Outage::kSender);
    outage.unplug();
    outage.cut_power(-60'000);
    outage.network.run_for(12s);
    if (asker_returns) outage.network.restart(Outage::kSender);
    outage.plug_in();
    CHECK(outage.runs() == std::vector<std::size_t>(3, 1));
    // They are refused, and not held for ever.
    const auto& counters = outage.network.engine(Outage::kSubject).counters();
    CHECK(counters[gossip::Counter::messages_delivered] >= 3);
}

TEST_CASE("after a power cut of many hosts, a request causes no flood and no new links",
          "[sim][programs][positions]") {
    constexpr std::size_t kHosts = 32;
    Outage outage(Attachment::neighbour, kHosts);
    Network& network = outage.network;
    for (std::size_t host = Outage::kSubject; host < kHosts; ++host) {
        network.kill(host, Stop::power_cut);
        network.restart(host);
    }
    network.run_for(20s);
    const auto datagrams_of_request = [&] {
        const std::uint64_t before = network.traffic().datagrams;
        outage.ask_all(1);
        network.run_for(950ms);
        return network.traffic().datagrams - before;
    };
    const std::uint64_t in_doubt = datagrams_of_request();
    // There and back over three hops, with acks, and as much again for the new stream's tree.
    CHECK(in_doubt < datagrams_of_request() + 24 * kHosts);
    CHECK(network.counter_total(gossip::Counter::direct_links_opened) == 0);
    CHECK(outage.hosts.history().requests.front().answers == 1);
}

TEST_CASE("only the readers of what has expired in an outage get a gap",
          "[sim][programs][positions]") {
    const Attachment attachment = each_attachment();
    const bool is_alarm_lost = GENERATE(false, true);
    const bool publisher_crashes = GENERATE(false, true);
    CAPTURE(attachment, is_alarm_lost, publisher_crashes);
    Outage outage(attachment);
    using enum ReaderHistory::Kind;
    const std::array alarms{&outage.read("alarm", plain), &outage.read("alarm", durable)};
    const ReaderHistory& logs = outage.read("logs/7", plain);
    const auto publish = [&](const std::string& topic, Duration lifetime) {
        outage.hosts.publish({Outage::kSender, topic, lifetime});
        outage.network.run_for(50ms);
    };
    outage.network.run_for(1s);
    publish("alarm", 3s);
    outage.network.run_for(3s);
    outage.unplug();
    for (int i = 0; i < 120; ++i) {
        publish("logs/" + std::to_string(i), 2s);
        publish(std::string(1, static_cast<char>('a' + i % 10)) + "-metric", 2s);
        if (i == 30) publish("alarm", is_alarm_lost ? 2s : 1h);
    }
    publish("alarm", 1h);
    outage.network.run_for(1s);
    if (publisher_crashes) outage.network.kill(Outage::kSender);
    outage.plug_in();
    outage.network.run_for(25s);
    CHECK_FALSE(logs.gaps.empty());
    for (const ReaderHistory* const reader : alarms) {
        CHECK(reader->seen.size() == (is_alarm_lost ? 2 : 3));
        CHECK(reader->gaps.size() == (is_alarm_lost ? 1 : 0));
    }
}

TEST_CASE("after a partition, hosts pass on what they have learned of lost topics",
          "[sim][programs][positions]") {
    Outage outage(Attachment::neighbour);
    const ReaderHistory& alarms = outage.read("alarm", ReaderHistory::Kind::plain);
    outage.read_logs();
    outage.network.partition({{Outage::kSubject, 3}});
    outage.hosts.publish({Outage::kSender, "logs", 2s});
    outage.network.run_for(12s);
    outage.network.heal();
    for (const std::size_t host : {Outage::kRelay, Outage::kSender})
        outage.network.fabric().block(host, Outage::kSubject);
    outage.network.connect(3, outage.network.node(Outage::kRelay).at);
    outage.network.run_for(25s);
    CHECK(outage.missed() == 1);
    CHECK(alarms.gaps.empty());
}

TEST_CASE("a host reports what it loses just after it has joined, and nothing older",
          "[sim][programs][positions]") {
    const Attachment attachment = each_attachment();
    const int old_messages = GENERATE(0, 20);
    const Duration away = GENERATE(3s, 12s);
    CAPTURE(attachment, old_messages, away / 1s);
    Outage outage(attachment);
    outage.read_logs();
    const auto publish = [&](int count) {
        for (int i = 0; i < count; ++i) {
            outage.hosts.publish({Outage::kSender, "logs", 1s});
            outage.network.run_for(50ms);
        }
    };
    publish(old_messages);
    outage.network.run_for(3s);
    outage.cut_power(-60'000);
    outage.await_link();
    outage.network.run_for(attachment == Attachment::lossy ? 1s : 10ms);
    outage.unplug();
    publish(3);
    outage.network.run_for(away);
    outage.plug_in();
    outage.network.run_for(20s);
    CHECK(outage.missed() == 3);
}

TEST_CASE("a host reports what it has lost since it joined, however slow its way to the others",
          "[sim][programs][positions]") {
    const Duration up = GENERATE(0ms, 200ms, 600ms);
    const Duration down = GENERATE(0ms, 200ms, 600ms);
    CAPTURE(up / 1ms, down / 1ms);
    Outage outage(Attachment::neighbour);
    outage.read_logs();
    const auto publish = [&] {
        for (int i = 0; i < 3; ++i) {
            outage.network.run_for(50ms);
            outage.hosts.publish({Outage::kSender, "logs", 1s});
        }
    };
    publish();
    outage.network.run_for(3s);
    outage.join_apart();
    publish();
    outage.network.run_for(12s);
    outage.network.bottlenecks().set_access(Outage::kSubject, {kMbit, up}, {kMbit, down});
    outage.plug_in();
    outage.network.run_for(30s);
    CHECK(outage.missed() == 3);
}

TEST_CASE("a host reports what it has lost since it joined, although the publisher's clock was set",
          "[sim][programs][positions]") {
    const std::int64_t ahead_ms = GENERATE(-20'000, 20'000);
    CAPTURE(ahead_ms);
    Outage outage(Attachment::neighbour);
    Network& network = outage.network;
    outage.read_logs();
    outage.hosts.publish({Outage::kSender, "logs", 1s});
    network.run_for(30s);
    outage.join_apart();
    // The relay gets these by repair, and is the only host left that can date them.
    network.fabric().set_group(Outage::kSender, 2);
    network.run_for(3s);
    network.set_clock_offset(Outage::kSender, ahead_ms);
    for (int i = 0; i < 3; ++i) {
        outage.hosts.publish({Outage::kSender, "logs", 4s});
        network.run_for(50ms);
    }
    network.fabric().set_group(Outage::kSender, 0);
    network.connect(Outage::kSender, network.node(Outage::kRelay).at);
    network.run_for(3s);
    network.kill(Outage::kSender);
    network.run_for(10s);
    outage.plug_in();
    network.run_for(20s);
    CHECK(outage.missed() == 3);
}

// A dial that is under way sends its next HELLO only after a pause, so some links come too late.
TEST_CASE("a host that finds the network just in time reports no loss",
          "[sim][programs][positions]") {
    constexpr Duration kLifetime = 10s;
    constexpr Duration kSpareMin = 280ms;
    const bool is_companion_new = GENERATE(true, false);
    std::size_t in_time = 0;
    for (const Duration to_spare : {300ms, 400ms, 500ms, 700ms, 900ms, 1500ms}) {
        CAPTURE(to_spare / 1ms, is_companion_new);
        Outage outage(Attachment::neighbour);
        const auto publish_for = [&](Duration duration) {
            for (auto left = duration / 20ms; left > 0; --left) {
                outage.hosts.publish({Outage::kSender, "logs", kLifetime});
                outage.network.run_for(20ms);
            }
        };
        publish_for(12s);
        outage.network.fabric().set_group(Outage::kCompanion, 1);  // its head goes stale
        publish_for(3s);
        outage.join_apart(is_companion_new);
        publish_for(kLifetime - to_spare);
        outage.plug_in();
        publish_for(to_spare - kSpareMin);
        if (outage.network.neighbours(Outage::kSubject).size() == 1) continue;
        ++in_time;
        publish_for(15s);
        CHECK(outage.missed() == 0);
    }
    CHECK(in_time > 0);
}

TEST_CASE("a host that joins amid short-lived messages reports no loss",
          "[sim][programs][positions]") {
    const Attachment attachment = each_attachment();
    const Duration lateness = GENERATE(0s, 8s);
    CAPTURE(attachment, lateness / 1s);
    Outage outage(attachment);
    const Duration lifetime = attachment == Attachment::lossy ? 3s : 1s;
    const auto publish_for = [&](Duration duration) {
        for (auto left = duration / 10ms; left > 0; --left) {
            outage.hosts.publish({Outage::kSender, "logs", left % 50 == 0 ? 1h : lifetime});
            outage.network.run_for(10ms);
        }
    };
    outage.unplug();
    publish_for(5s);
    // A host that has crashed is owed all since its start, so the late one has to be new.
    if (lateness > 0s) outage.network.forget_state(Outage::kSubject);
    outage.cut_power();
    publish_for(lateness);
    outage.plug_in();
    publish_for(3s);
    outage.network.run_for(15s);
    CHECK(outage.missed() == 0);
}

}  // namespace
}  // namespace hearsay::sim
