// Single situations of routed topics, in which a reader must get what the flood would give it.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/hosts.h"

namespace hearsay::sim {
namespace {

using ReaderKind = ReaderHistory::Kind;

Options with_routes(std::size_t count = 7) {
    Options options = ethernet(count, base_seed());
    options.config.flood.routed = {"*"};
    return options;
}

std::size_t host_without(Hosts& hosts, std::size_t message) {
    std::size_t host = 0;
    while (hosts.history().messages.at(message).delivered.contains(host)) ++host;
    REQUIRE(host < hosts.network().size());
    return host;
}

TEST_CASE("routed messages that expire while a late reader fetches them are a gap",
          "[sim][programs]") {
    const Duration lifetime = GENERATE(15s, 60s);
    constexpr std::size_t kCount = 200;  // they take 35 s
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    for (std::size_t i = 0; i < kCount; ++i) hosts.publish({0, "orders", lifetime, 1, {}, 20'000});
    network.run_for(2s);
    const std::size_t late = host_without(hosts, kCount - 1);
    network.bottlenecks().set_access(late, {}, {kMbit});
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, late, {"orders"}, false, 300s})
            .reader();
    network.run_for(70s);
    CHECK((reader.seen.size() == kCount) == (lifetime == 60s));
    CHECK(reader.gaps.empty() == (lifetime == 60s));
}

// Every second message has expired before the reader asks, and the others take 18 s to fetch.
TEST_CASE("a slow fetch has a gap only if messages expire during it", "[sim][programs]") {
    const Duration lifetime = GENERATE(20s, 30s, 35s, 40s, 60s, 90s);
    CAPTURE(lifetime);
    constexpr std::size_t kCount = 100;
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    for (std::size_t i = 0; i < 2 * kCount; ++i) {
        hosts.publish({0, "orders", i % 2 == 0 ? 2s : lifetime, 1, {}, 20'000});
        network.run_for(10ms);
    }
    network.run_for(12s);
    const std::size_t late = host_without(hosts, 2 * kCount - 1);
    network.bottlenecks().set_access(late, {}, {kMbit});
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, late, {"orders"}, false, 300s})
            .reader();
    network.run_for(70s);
    CHECK(reader.gaps.empty() == (reader.seen.size() == kCount));
    if (lifetime == 20s) CHECK(reader.seen.size() < kCount);
    if (lifetime >= 60s) CHECK(reader.seen.size() == kCount);
}

// The first reader fetches the newest just before they expire, so their copies outlive the
// source's. They must not make up for older ones that expire while the second reader fetches them.
TEST_CASE("copies that have expired at the source hide no loss", "[sim][programs]") {
    const Duration lifetime = GENERATE(24s, 28s, 90s);
    CAPTURE(lifetime);
    constexpr std::size_t kCount = 100;
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    for (std::size_t i = 0; i < kCount; ++i) hosts.publish({0, "orders", lifetime, 1, {}, 20'000});
    network.run_for(10s);
    for (std::size_t i = 0; i < kCount; ++i) {
        hosts.publish({0, "orders", 5s});
        network.run_for(10ms);
    }
    network.run_for(2500ms);
    const std::size_t late = host_without(hosts, 2 * kCount - 1);
    hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, late, {"orders"}, false, 5s});
    network.run_for(3s);
    network.bottlenecks().set_access(late, {}, {kMbit});
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, late, {"orders"}, false, 300s})
            .reader();
    network.run_for(70s);
    const auto older = std::distance(reader.seen.begin(), reader.seen.lower_bound(kCount));
    CHECK((older == kCount) == (lifetime == 90s));
    CHECK(reader.gaps.empty() == (lifetime == 90s));
}

// A large message takes seconds to come, so it seems that much younger than it is. Only one of the
// older ones expires while the second reader fetches them.
TEST_CASE("a copy that was long on its way hides no loss", "[sim][programs]") {
    const Duration second_reader_after = GENERATE(7s, 8s, 9s);
    CAPTURE(second_reader_after);
    constexpr std::size_t kCount = 80;
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    for (std::size_t i = 1; i < kCount; ++i) hosts.publish({0, "orders", 60s, 1, {}, 20'000});
    network.run_for(1s);
    hosts.publish({0, "orders", 26s});
    network.run_for(9s);
    hosts.publish({0, "orders", 10s, 1, {}, 400'000});
    network.run_for(2500ms);
    const std::size_t late = host_without(hosts, kCount);
    network.bottlenecks().set_access(late, {}, {kMbit});
    hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, late, {"orders"}, false, 5s});
    network.run_for(second_reader_after);
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, late, {"orders"}, false, 300s})
            .reader();
    network.run_for(70s);
    REQUIRE_FALSE(reader.seen.contains(kCount - 1));
    CHECK_FALSE(reader.gaps.empty());
}

TEST_CASE("routed messages that had expired are no gap, also without their publisher",
          "[sim][programs]") {
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    for (int i = 0; i < 6; ++i) {
        hosts.publish({0, "orders", i % 2 == 0 ? 60s : 2s});
        network.run_for(100ms);
    }
    network.run_for(6s);
    network.stop_and_wait(0);
    if (GENERATE(false, true)) network.restart(0);
    network.run_for(8s);
    const std::size_t late = host_without(hosts, 4);
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, late, {"orders"}, false, 300s})
            .reader();
    network.run_for(10s);
    CHECK(reader.seen.size() == 3);
    CHECK(reader.gaps.empty());
}

TEST_CASE("a reader that resumes by id gets what was out of reach when it had that message",
          "[sim][programs]") {
    const Duration lifetime = GENERATE(600s, 30s);
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    auto& program = hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::resuming, 1, {"orders"}});
    network.run_for(2s);
    for (std::size_t host = 3; host < network.size(); ++host) network.fabric().set_group(host, 1);
    network.run_for(20s);
    hosts.publish({3, "orders", lifetime});
    network.run_for(4s);
    hosts.publish({0, "orders", 600s});
    network.run_for(1s);
    REQUIRE(program.reader().seen.size() == 1);
    program.is_stopped = true;
    hosts.wake(1);
    network.run_for(70s);
    network.heal();
    network.connect(1, network.node(3).at);
    network.run_for(30s);
    program.is_stopped = false;
    hosts.wake(1);
    network.run_for(15s);
    CHECK(program.reader().seen.contains(0) == (lifetime == 600s));
    CHECK(program.reader().gaps.empty() == (lifetime == 600s));
}

// Its host has not read the topic meanwhile, so it is not sent the message that expires.
TEST_CASE("what only a reader that resumes has lost is no gap for the others on its host",
          "[sim][programs]") {
    const ReaderKind kind = GENERATE(ReaderKind::plain, ReaderKind::resuming, ReaderKind::durable);
    const Duration lead = GENERATE(-1s, 1s);  // of the other reader
    CAPTURE(kind, lead);
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    hosts.publish({0, "orders", 4s});
    network.run_for(10s);
    const std::size_t host = host_without(hosts, 0);
    auto& away = hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::resuming, host, {"orders"}});
    const auto set_away = [&](bool is_away) {
        away.is_stopped = is_away;
        hosts.wake(host);
    };
    network.run_for(1s);
    hosts.publish({0, "orders", 1h});
    network.run_for(1s);
    set_away(true);
    network.run_for(75s);
    hosts.publish({0, "orders", 4s});
    network.run_for(12s);
    set_away(lead > 0s);
    network.run_for(1s);
    const ReaderHistory& other =
        hosts.add<ReadingProgram>(ReaderHistory{kind, host, {"orders"}}).reader();
    network.run_for(1s);
    set_away(false);
    network.run_for(15s);
    REQUIRE(away.reader().gaps.size() == 1);
    CHECK(away.reader().gaps.front().reason == gossip::ReplayGap::never_came);
    CHECK(other.gaps.empty());
}

// The subscribers of channels share one cursor once they have read all that is there.
TEST_CASE("a reader that shares a cursor gets the gap for a past that only it has asked for",
          "[sim][programs]") {
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    hosts.publish({0, "orders", 1h});
    network.run_for(10s);
    const std::size_t host = host_without(hosts, 0);
    Daemon& daemon = *hosts.daemon(host);
    const auto ignore = [](std::size_t) {};
    std::array<Connection, 2> programs{{{daemon, 32, ignore}, {daemon, 32, ignore}}};
    host::Subscriber asking(daemon.messaging().feed(), programs[0], true);
    host::Subscriber other(daemon.messaging().feed(), programs[1], true);
    REQUIRE(!other.subscribe({"orders"}, {{.since = 0s}}));
    network.run_for(3s);
    for (const auto& [holder, times] : hosts.history().messages.at(0).delivered)
        network.kill(holder);
    network.run_for(10s);
    REQUIRE(!asking.subscribe({"orders"}, {{.since = 1min}}));
    for (int turn = 0; turn < 500; ++turn) {
        for (host::Subscriber* const subscriber : {&asking, &other}) subscriber->follow(100);
        hosts.wake(host);
        network.run_for(20ms);
    }
    REQUIRE(programs[0].inbox.size() == 1);
    CHECK(programs[0].inbox.front().gap == gossip::ReplayGap::never_came);
    CHECK(programs[1].inbox.empty());
}

TEST_CASE("a reader never gets routed messages from long before it began", "[sim][programs]") {
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    const auto keep_busy = [&] {
        for (int i = 0; i < 100; ++i) {
            hosts.publish({0, "orders", 600s});
            network.run_for(5ms);
        }
    };
    hosts.publish({0, "orders", 600s});
    network.run_for(15s);
    const std::size_t host = host_without(hosts, 0);
    keep_busy();
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::resuming, host, {"orders"}}).reader();
    keep_busy();
    network.run_for(6s);
    network.stop_and_wait(host);
    network.restart(host);
    network.run_for(15s);
    CHECK(reader.seen.contains(200));
    CHECK_FALSE(reader.seen.contains(0));
    CHECK(reader.gaps.empty());
}

TEST_CASE("a reader that resumes by id gets nothing older that was fetched for another reader",
          "[sim][programs]") {
    const bool in_order = GENERATE(false, true);
    const bool does_restart = GENERATE(false, true);
    CAPTURE(in_order, does_restart);
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    for (int i = 0; i < 2; ++i) {
        hosts.publish({0, "orders", 600s});
        network.run_for(20s);
    }
    const std::size_t host = host_without(hosts, 0);
    auto& program = hosts.add<ReadingProgram>(
        ReaderHistory{ReaderKind::resuming, host, {"orders"}, in_order, 30s});
    network.run_for(5s);
    REQUIRE(program.reader().seen.contains(1));
    program.is_stopped = true;
    const ReaderHistory& other =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, host, {"orders"}, false, 300s})
            .reader();
    hosts.publish({0, "orders", 600s});
    network.run_for(5s);
    REQUIRE(other.seen.contains(0));
    if (does_restart) {
        network.stop_and_wait(host);
        network.restart(host);
    }
    program.is_stopped = false;
    hosts.wake(host);
    network.run_for(15s);
    CHECK_FALSE(program.reader().seen.contains(0));
    CHECK(program.reader().seen.contains(2));
    CHECK(program.reader().gaps.empty());
}

TEST_CASE("routed messages outlast a clean stop of all their hosts at once, in their order",
          "[sim][programs]") {
    constexpr std::size_t kCount = 300;
    const Duration others_pause = GENERATE(0ms, 400ms);
    CAPTURE(others_pause / 1ms);
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    for (std::size_t i = 0; i < kCount; ++i) hosts.publish({0, "orders", 600s, 1, {}, 2000});
    network.run_for(6s);
    const auto members = hosts.history().messages.back().delivered;
    REQUIRE(members.size() == 3);
    std::vector<std::size_t> others;
    for (std::size_t host = 0; host < network.size(); ++host)
        if (!members.contains(host)) others.push_back(host);
    for (const std::size_t host : others) network.pause(host);
    for (const auto& [member, when] : members) network.kill(member, Stop::clean);
    network.run_for(others_pause);
    for (const std::size_t host : others) network.resume(host);
    network.run_for(10s);
    for (const std::size_t host : others) {
        const ReaderHistory wish{ReaderKind::durable, host, {"orders"}, true, 300s};
        const ReaderHistory& reader = hosts.add<ReadingProgram>(wish).reader();
        network.run_for(20s);
        CHECK(reader.seen.size() == kCount);
        CHECK(reader.gaps.empty());
        CHECK(std::ranges::is_sorted(reader.seen, {},
                                     [](const auto& entry) { return entry.second.place; }));
    }
}

TEST_CASE("at a stop a message without a copy goes before the spare copies of others",
          "[sim][programs]") {
    Options options = with_routes();
    options.config.flood.routed = {"orders"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, 1, {"news"}}).reader();
    for (int i = 0; i < 100; ++i) hosts.publish({0, "orders", 600s, 1, {}, 20'000});
    network.run_for(6s);
    network.bottlenecks().set_access(0, {2 * kMbit});
    hosts.publish({0, "news", 600s, 1, {}, 100'000});
    network.stop_and_wait(0);
    network.run_for(10s);
    CHECK(reader.seen.size() == 1);
}

TEST_CASE("a clean stop leaves a slow reader's messages on another host", "[sim][programs]") {
    const std::size_t count = GENERATE(1U, 10U);
    CAPTURE(count);
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, 1, {"orders"}}).reader();
    network.bottlenecks().set_access(1, {}, {2 * kMbit});
    network.run_for(2s);
    hosts.publish({0, "orders", 60s});
    network.run_for(3s);
    // The reader's link takes four seconds for these.
    for (std::size_t i = 0; i < count; ++i)
        hosts.publish({0, "orders", 60s, 1, {}, 1'000'000 / count});
    network.run_for(50ms);
    network.stop_and_wait(0);
    network.run_for(20s);
    CHECK(hosts.history().messages.at(1).is_routed);
    // Backpressure has kept the last ones from being accepted.
    for (std::size_t number = 0; number <= count; ++number)
        CHECK(reader.seen.contains(number) == hosts.history().messages.at(number).is_accepted);
    CHECK(reader.gaps.empty());
}

void set_stopped(Hosts& hosts, SimulatedProgram& program, bool is_stopped) {
    program.is_stopped = is_stopped;
    hosts.wake(program.host());
}

TEST_CASE("a route that has ended is a gap only for the readers of its topics",
          "[sim][programs][routes]") {
    enum Absence { of_reader, of_reader_while_stream_is_reused, of_reader_over_restart, of_host };
    const Absence absence =
        GENERATE(of_reader, of_reader_while_stream_is_reused, of_reader_over_restart, of_host);
    const std::string missed = GENERATE("metrics/cpu", "orders");
    CAPTURE(absence, missed);
    Hosts hosts(with_routes(4));
    Network& network = hosts.network();
    hosts.publish({0, "probe", 10s});
    network.run_for(1s);
    const std::size_t host = host_without(hosts, 0);
    const ReaderKind kind = absence == of_host ? ReaderKind::durable : ReaderKind::resuming;
    auto& program = hosts.add<ReadingProgram>(ReaderHistory{kind, host, {"orders"}});
    network.run_for(1s);
    hosts.publish({0, "orders", 10s});
    network.run_for(1s);
    REQUIRE(program.reader().seen.size() == 1);
    absence == of_host ? network.stop_and_wait(host) : set_stopped(hosts, program, true);
    network.run_for(2min);
    hosts.publish({0, missed, 10s});
    network.run_for(1s);
    // The route of the jobs names their topics, though nobody reads any other just now.
    for (const std::string queue : {"emails", "ocr"}) {
        gossip::PublishTicket ticket = 0;
        const gossip::PublishOptions options{.lifetime = 10s, .is_job = true};
        REQUIRE_FALSE(hosts.daemon(0)->publish(queue, bytes_of("0 " + queue), options, ticket));
        network.settle(0);
        network.run_for(1s);
    }
    network.run_for(25min);
    REQUIRE(hosts.history().messages.back().is_routed);
    if (absence == of_reader_while_stream_is_reused)
        for (const char* const topic : {"a", "b", "c"}) hosts.publish({0, topic, 10s});
    network.run_for(1s);
    if (absence == of_reader_over_restart) {
        network.stop_and_wait(host);
        network.restart(host);
        network.run_for(10s);
    }
    absence == of_host ? network.restart(host) : set_stopped(hosts, program, false);
    network.run_for(30s);
    CHECK(program.reader().gaps.empty() == (missed != "orders"));
}

const ReaderHistory& add_reader(Hosts& hosts, std::size_t host, const std::string& pattern) {
    return hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::plain, host, {pattern}}).reader();
}

// Offers 1,000 messages of 1 kB a second on that connection, and as many for each further post.
void publish_fast(Hosts& hosts, const std::vector<Hosts::Post>& posts, Duration duration) {
    for (auto left = duration / 10ms; left > 0; --left) {
        for (Hosts::Post post : posts)
            for (int i = 0; i < 10; ++i) {
                post.size = std::max<std::size_t>(post.size, 1000);
                hosts.publish(post);
            }
        hosts.network().run_for(10ms);
    }
}

// How many messages of that topic, of those published from then on, were there within the time.
std::size_t count_prompt(Hosts& hosts, const std::string& topic, std::size_t host, Instant from,
                         Duration within = 100ms) {
    return static_cast<std::size_t>(
        std::ranges::count_if(hosts.history().messages, [&](const MessageHistory& message) {
            return message.topic == topic && message.published >= from &&
                   message.arrival_at(host) <= message.published + within;
        }));
}

TEST_CASE("a slow reader slows only the connections that publish its topics",
          "[sim][programs][routes]") {
    const Duration lifetime = GENERATE(60s, 600s);  // with the second, routes have a holder
    CAPTURE(lifetime / 1s);
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    hosts.publish({0, "probe", 10s});
    network.run_for(1s);
    // The slow host is also the publisher's first choice of a holder.
    const std::size_t slow = hosts.history().messages.front().delivered.rbegin()->first;
    const std::size_t fast = host_without(hosts, 0);
    const ReaderHistory& slow_reader = add_reader(hosts, slow, "logs");
    add_reader(hosts, fast, "orders");
    network.bottlenecks().set_access(slow, {2 * kMbit});
    network.run_for(1s);
    // The logs fill the publisher's queue.
    const std::vector<Hosts::Post> posts{{0, "logs", 60s, 1, {}, 8000}, {0, "orders", lifetime, 2}};
    publish_fast(hosts, posts, 3s);
    const Instant from = network.time();
    publish_fast(hosts, posts, 3s);
    CHECK(count_prompt(hosts, "orders", fast, from) == 3000);
    // The publisher still waits for the slow host, so the first logs are all that it has accepted.
    const auto accepted = std::ranges::count_if(hosts.history().messages, [](const auto& message) {
        return message.topic == "logs" && message.is_accepted;
    });
    CHECK(slow_reader.seen.size() > 100);
    CHECK(static_cast<std::size_t>(accepted) < slow_reader.seen.size() + 50);
}

// Returns how many of the flooded logs for a slow host were accepted.
std::size_t flood_beside_route(std::size_t size, std::uint64_t rate, bool has_orders,
                               std::uint64_t seed) {
    Options options = with_routes();
    options.seed = seed;
    options.config.flood.routed = {"orders"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    add_reader(hosts, 1, "logs");
    add_reader(hosts, 2, "orders");
    network.bottlenecks().set_access(1, {rate});
    network.run_for(1s);
    // Before a link is measured, chance decides whether a publisher gets 20 or 175 messages ahead.
    for (int i = 0; i < 75; ++i) hosts.publish({0, "probe", 60s, 1, {}, 8000});
    network.run_for(4s);
    std::vector<Hosts::Post> posts;
    if (has_orders) posts.push_back({0, "orders", 60s, 2});
    const auto publish = [&] {
        for (int i = 0; i < 60; ++i) {
            for (std::size_t bytes = 0; bytes < 200'000; bytes += size)
                hosts.publish({0, "logs", 60s, 1, {}, size});
            publish_fast(hosts, posts, 50ms);
        }
    };
    publish();
    const Instant from = network.time();
    publish();
    if (has_orders) CHECK(count_prompt(hosts, "orders", 2, from) == 3000);
    return count_prompt(hosts, "logs", 0, Instant::min(), 6s);
}

TEST_CASE("a host that slows the flood does not slow a route between others",
          "[sim][programs][routes]") {
    // Notices hold the first, credits the second, and the large message before it the third.
    const auto [size, mbits] =
        GENERATE(std::pair(8000U, 2U), std::pair(8000U, 12U), std::pair(200'000U, 12U));
    CAPTURE(size, mbits);
    // Single runs differ by half from seed to seed, with or without the route.
    constexpr std::size_t kRuns = 3;
    std::size_t alone = 0;
    std::size_t beside = 0;
    for (std::uint64_t seed = base_seed(); seed < base_seed() + kRuns; ++seed) {
        alone += flood_beside_route(size, mbits * kMbit, false, seed);
        beside += flood_beside_route(size, mbits * kMbit, true, seed);
    }
    // The flood is held no more than without the route, and still does not outrun the slow host.
    REQUIRE(alone * size < kRuns * 120 * 200'000 / 2);
    CHECK(beside > alone * 2 / 3);
    CHECK(beside < std::max<std::size_t>(alone * 3 / 2, kRuns * 6 * kMbit * mbits / 8 / size));
}

TEST_CASE("ordered readers do not wait for routed messages that have expired",
          "[sim][programs][routes]") {
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    hosts.publish({0, "probe", 10s});
    network.run_for(1s);
    const std::size_t host = host_without(hosts, 0);
    auto& program =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::resuming, host, {"orders"}, true});
    network.run_for(1s);
    hosts.publish({0, "orders", 60s});
    network.run_for(1s);
    set_stopped(hosts, program, true);
    network.run_for(2min);
    hosts.publish({0, "orders", 2s});
    hosts.publish({0, "orders", 60s});
    network.run_for(10s);
    set_stopped(hosts, program, false);
    network.run_for(1s);
    CHECK(program.reader().seen.contains(3));
    network.run_for(10s);
    CHECK(program.reader().gaps.size() == 1);
}

TEST_CASE("numbering across routes makes no flooded batch a large one", "[sim][programs][routes]") {
    Options options = with_routes(4);
    options.config.flood.routed = {"orders"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    hosts.publish({0, "orders", 60s});
    network.run_for(1s);
    REQUIRE(hosts.history().messages.back().is_routed);
    for (int i = 0; i < 6000; ++i) hosts.publish({0, "logs", 60s, 1, {}, 20});
    network.run_for(1s);
    std::size_t count_max = 0;
    for (const MessageHistory& message : hosts.history().messages) {
        REQUIRE(message.numbers);
        count_max = std::max<std::size_t>(count_max, (*message.numbers)[2] + 1);
    }
    // Each message takes 24 bytes, and the parts before them 8, 13 and 12.
    const std::size_t room =
        wire::kFloodedChunksMax * wire::chunk_bytes_max(4, wire::kFloodedChunksMax);
    CHECK(24 * count_max + 33 <= room);
    CHECK(24 * count_max + 100 > room);
}

// Returns the bytes that all hosts have sent for each message.
std::uint64_t cost_of_eleven_services(bool has_one_connection) {
    constexpr std::size_t kServices = 11;
    constexpr std::size_t kRounds = 100;
    Hosts hosts(with_routes(16));
    Network& network = hosts.network();
    const auto topic_of = [](std::size_t host) { return "service" + std::to_string(host) + "/in"; };
    for (std::size_t host = 1; host <= kServices; ++host) add_reader(hosts, host, topic_of(host));
    network.run_for(1s);
    const auto publish = [&] {
        for (std::size_t round = 0; round < kRounds; ++round) {
            for (std::size_t host = 1; host <= kServices; ++host)
                hosts.publish({0,
                               topic_of(host),
                               60s,
                               static_cast<std::uint8_t>(has_one_connection ? 1 : host),
                               {},
                               100});
            network.run_for(36ms);
        }
    };
    publish();
    const std::uint64_t before = network.traffic().bytes;
    publish();
    for (const ReaderHistory& reader : hosts.history().readers)
        CHECK(reader.seen.size() == 2 * kRounds);
    return (network.traffic().bytes - before) / (kRounds * kServices);
}

TEST_CASE("one connection that alternates between routes costs no more than one for each",
          "[sim][programs][routes]") {
    CHECK(cost_of_eleven_services(true) < cost_of_eleven_services(false) * 5 / 4);
}

TEST_CASE("thousands of topics reach only their reader if each host has a prefix of its own",
          "[sim][programs][routes]") {
    constexpr std::size_t kGateways = 6;
    constexpr std::size_t kTopics = 10'000;
    Hosts hosts(with_routes(kGateways + 2));
    Network& network = hosts.network();
    const auto topic_of = [](std::size_t user) {
        return "user/gateway" + std::to_string(user % kGateways) + "/" + std::to_string(user);
    };
    for (std::size_t gateway = 0; gateway < kGateways; ++gateway) {
        ReaderHistory reader{ReaderKind::plain, 1 + gateway, {}};
        for (std::size_t user = gateway; user < kTopics; user += kGateways) {
            reader.patterns.push_back(topic_of(user));
            if (reader.patterns.size() < 200 && user + kGateways < kTopics) continue;
            hosts.add<ReadingProgram>(reader);
            reader.patterns.clear();
        }
    }
    network.run_for(2s);
    for (std::size_t user = 0; user < kTopics; user += 23) {
        hosts.publish({0, topic_of(user), 60s});
        network.run_for(10ms);
    }
    network.run_for(6s);
    CHECK(std::ranges::all_of(hosts.history().messages, [&](const MessageHistory& message) {
        return message.delivered.size() == 2 &&
               message.delivered.contains(1 + static_cast<std::size_t>(message.topic[12] - '0'));
    }));
}

TEST_CASE("a topic for two slow readers gets its turn beside the topics of each",
          "[sim][programs][routes]") {
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    add_reader(hosts, 1, "*1*");
    const ReaderHistory& reader = add_reader(hosts, 2, "*2*");
    network.bottlenecks().set_access(1, {2 * kMbit});
    network.bottlenecks().set_access(2, {3 * kMbit});
    network.run_for(1s);
    publish_fast(hosts, {{0, "1", 60s, 1}, {0, "2", 60s, 2}, {0, "12", 60s, 3}}, 2s);
    network.run_for(4s);
    CHECK(count_prompt(hosts, "12", 2, Instant::min(), 6s) > 250);
    CHECK(reader.gaps.empty());
}

TEST_CASE("a slow host slows nothing once its reader has ended", "[sim][programs][routes]") {
    // With four hosts the slow one makes it a flood, as the route would spare nobody.
    const std::size_t count = GENERATE(4U, 7U);
    CAPTURE(count);
    Hosts hosts(with_routes(count));
    Network& network = hosts.network();
    for (const std::size_t host : {1U, 2U}) add_reader(hosts, host, "jobs");
    network.bottlenecks().set_access(3, {2 * kMbit});
    auto& program = hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::resuming, 3, {"*"}});
    network.run_for(1s);
    hosts.publish({0, "jobs", 60s});
    network.run_for(1s);
    REQUIRE(program.reader().seen.size() == 1);
    set_stopped(hosts, program, true);
    // After the flood has waited for a host, the publisher takes some seconds to reach its rate.
    publish_fast(hosts, {{0, "jobs", 60s}}, count == 4 ? 10s : 1500ms);
    const Instant from = network.time();
    publish_fast(hosts, {{0, "jobs", 60s}}, 1s);
    CHECK(count_prompt(hosts, "jobs", 1, from) == 1000);
    CHECK(hosts.history().messages.back().is_routed);
    // It has lost nothing by that.
    network.bottlenecks().set_access(3, {});
    set_stopped(hosts, program, false);
    network.run_for(10s);
    CHECK(program.reader().seen.size() == hosts.history().messages.size());
    CHECK(program.reader().gaps.empty());
}

TEST_CASE("a host whose clock is wrong stops no route, and holds no copy",
          "[sim][programs][routes]") {
    const std::int64_t ahead_ms = GENERATE(-3'600'000, 3'600'000);
    const bool joins_before_routes = GENERATE(false, true);
    CAPTURE(ahead_ms, joins_before_routes);
    constexpr std::size_t kSkewed = 6;
    Hosts hosts(ethernet(kSkewed + 1, base_seed()));
    Network& network = hosts.network();
    network.stop_and_wait(kSkewed);
    network.set_clock_offset(kSkewed, ahead_ms);
    const auto begin_routing = [&] {
        for (std::size_t host = 0; host < kSkewed; ++host)
            network.configure(host, with_routes().config);
    };
    joins_before_routes ? network.restart(kSkewed) : begin_routing();
    network.run_for(5s);
    const ReaderHistory& reader = add_reader(hosts, 0, "orders");
    if (joins_before_routes) begin_routing();
    network.run_for(3s);
    if (!joins_before_routes) network.restart(kSkewed);
    // Each publisher ranks the holders in another order.
    for (std::size_t i = 0; i < 100; ++i) {
        hosts.publish({1 + i % (kSkewed - 1), "orders", 600s});
        network.run_for(100ms);
    }
    REQUIRE(network.state_of(kSkewed, 1) == gossip::MemberState::alive);
    CHECK(reader.seen.size() == 100);
    CHECK(std::ranges::count_if(hosts.history().messages, [](const MessageHistory& message) {
              return message.is_routed && message.delivered.size() == 3;
          }) == 100);
}

TEST_CASE("what no reader has acknowledged outlasts a crash of its publisher",
          "[sim][programs][routes]") {
    const std::size_t readers = GENERATE(1U, 2U);
    const Duration lifetime = GENERATE(60s, 600s);
    CAPTURE(readers, lifetime / 1s);
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    const ReaderHistory& reader = add_reader(hosts, 1, "orders");
    if (readers == 2) add_reader(hosts, 2, "orders");
    network.run_for(1s);
    const auto publish = [&](int count) {
        for (int i = 0; i < count; ++i) {
            hosts.publish({0, "orders", lifetime});
            network.run_for(50ms);
        }
    };
    publish(20);
    for (const auto& [host, when] : hosts.history().messages.back().delivered)
        if (host != 0) network.fabric().set_group(host, 1);
    publish(16);
    network.kill(0);
    network.heal();
    network.run_for(30s);
    CHECK(hosts.history().messages.back().is_routed);
    CHECK(reader.seen.size() == 36);
    CHECK(reader.gaps.empty());
}

TEST_CASE("a new route is in order after its publisher's clock was set back",
          "[sim][programs][routes]") {
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    add_reader(hosts, 1, "orders");
    network.run_for(1s);
    // Each takes another route, and the third names only the second.
    hosts.publish({0, "orders", 600s});
    network.run_for(12s);
    hosts.publish({0, "orders", 60s});
    network.run_for(1s);
    network.set_clock_offset(0, -20'000);
    hosts.publish({0, "orders", 600s, 1, 1});
    network.run_for(2s);
    REQUIRE(hosts.history().messages.back().is_routed);
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::resuming, 1, {"orders"}, true, 60s})
            .reader();
    network.run_for(2s);
    CHECK(reader.receipts.size() == 3);
    CHECK(std::ranges::is_sorted(reader.receipts, {}, &ReaderHistory::Receipt::message));
    CHECK(std::ranges::none_of(reader.receipts, &ReaderHistory::Receipt::is_out_of_order));
}

TEST_CASE("a fetched route is in order after its publisher's clock was set back",
          "[sim][programs][routes]") {
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    network.set_clock_offset(0, 20'000);
    hosts.publish({0, "a", 1h});
    network.run_for(3s);
    const std::size_t host = host_without(hosts, 0);
    add_reader(hosts, host, "b");
    network.set_clock_offset(0, 0);
    for (const char* const topic : {"a", "b"}) {
        network.run_for(1s);
        hosts.publish({0, topic, 1h});
    }
    network.run_for(3s);
    REQUIRE_FALSE(hosts.history().messages[1].delivered.contains(host));
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::resuming, host, {"?"}, true, 60s})
            .reader();
    network.run_for(2s);
    CHECK(reader.receipts.size() == 3);
    CHECK(std::ranges::is_sorted(reader.receipts, {}, &ReaderHistory::Receipt::message));
    CHECK(std::ranges::none_of(reader.receipts, &ReaderHistory::Receipt::is_out_of_order));
}

TEST_CASE("a route that was idle while its publisher's clock was set back keeps its place",
          "[sim][programs][routes]") {
    Options options = with_routes();
    options.config.flood.routed = {"routed/*"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    const ReaderHistory wish{ReaderKind::durable, 1, {"routed/*", "flooded"}, true};
    const ReaderHistory& reader = hosts.add<ReadingProgram>(wish).reader();
    hosts.publish({0, "routed/first", 1h});
    network.run_for(5s);
    network.kill(1);
    network.run_for(10s);
    network.set_clock_offset(0, 40'000);
    hosts.publish({0, "routed/a", 1h});
    network.run_for(15s);
    network.set_clock_offset(0, 0);
    hosts.publish({0, "flooded", 1h});
    network.run_for(3s);
    network.restart(1);
    network.run_for(10s);
    CHECK(reader.seen.size() == 3);
    CHECK(std::ranges::is_sorted(reader.receipts, {}, &ReaderHistory::Receipt::message));
    CHECK(std::ranges::none_of(reader.receipts, &ReaderHistory::Receipt::is_out_of_order));
}

// The routed messages take 0.2 s, 2 s or 17 s to fetch. A flooded one expires meanwhile.
TEST_CASE("a message that expires during a look back costs neither itself nor the order",
          "[sim][programs][routes]") {
    const std::size_t count = GENERATE(1U, 10U, 100U);
    const Duration left = GENERATE(-1ms, 10ms, 150ms);  // the store removes it a little later
    CAPTURE(count, left / 1ms);
    Options options = with_routes();
    options.config.flood.routed = {"routed"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    for (std::size_t i = 0; i < count; ++i) hosts.publish({0, "routed", 1h, 1, {}, 20'000});
    network.run_for(3s);
    const std::size_t host = host_without(hosts, count - 1);
    network.bottlenecks().set_access(host, {}, {kMbit});
    hosts.publish({0, "flooded", 1h});
    hosts.publish({0, "flooded", 2s});
    network.run_for(1s);
    const Instant end = hosts.history().messages.back().arrival_at(host) + 2s;
    network.run_for(end - left - network.time());
    const ReaderHistory wish{ReaderKind::resuming, host, {"*ed"}, true, 60s};
    const ReaderHistory& reader = hosts.add<ReadingProgram>(wish).reader();
    network.run_for(400ms);
    const ReaderHistory& too_late = hosts.add<ReadingProgram>(wish).reader();
    network.run_for(30s);
    REQUIRE(reader.seen.size() == count + 2);
    CHECK(reader.gaps.empty());
    CHECK(std::ranges::is_sorted(reader.receipts, {}, &ReaderHistory::Receipt::message) ==
          (count < 100));
    CHECK(reader.receipts[reader.seen.at(count + 1).place].at <= end + 5s);
    CHECK(too_late.seen.size() == count + 1);
}

// Its power fails, and it starts before its network.
void boot_offline(Network& network, std::size_t host) {
    network.kill(host, Stop::power_cut);
    network.fabric().set_group(host, 1);
    network.run_for(1s);
    network.restart(host);
}

void plug_in(Network& network, std::size_t host) {
    network.heal();
    network.connect(host, network.node(6).at);
    network.run_for(15s);
}

TEST_CASE("a crashed publisher gets its routed and flooded messages back in their order",
          "[sim][programs][routes]") {
    Options options = with_routes();
    options.config.flood.routed = {"routed"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    for (const char* const topic : {"flooded", "routed", "flooded"}) {
        hosts.publish({0, topic, 600s});
        network.run_for(1s);
    }
    REQUIRE(hosts.history().messages[1].is_routed);
    boot_offline(network, 0);
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::resuming, 0, {"*ed"}, true, 60s})
            .reader();
    network.run_for(1s);
    hosts.publish({0, "flooded", 600s});
    network.run_for(1s);
    plug_in(network, 0);
    REQUIRE(reader.seen.size() == 4);
    CHECK(reader.seen.at(0).place < reader.seen.at(1).place);
    CHECK(reader.seen.at(1).place < reader.seen.at(2).place);
}

// A name whose start has never closed has no upper cut, so it gets older messages here.
TEST_CASE("after a crash, a message behind a later one of another route or run is flagged",
          "[sim][programs][routes]") {
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    hosts.publish({0, "orders", 1h});
    network.run_for(10s);
    if (GENERATE(false, true)) {
        network.stop_and_wait(0);
        network.restart(0);
        network.run_for(10s);
    }
    const std::size_t host = host_without(hosts, 0);
    boot_offline(network, host);
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, host, {"orders"}, true})
            .reader();
    network.run_for(1s);
    boot_offline(network, host);
    plug_in(network, host);
    hosts.publish({0, "orders", 1h});
    network.run_for(5s);
    REQUIRE(reader.receipts.size() == 1);
    network.set_clock_offset(host, 100'000);
    boot_offline(network, host);
    plug_in(network, host);
    REQUIRE(reader.receipts.size() == 2);
    CHECK(reader.receipts.back().is_out_of_order);
}

TEST_CASE("after a crash, a new message is not flagged for its publisher's clock",
          "[sim][programs][routes]") {
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, 1, {"orders"}, true}).reader();
    network.run_for(1s);
    hosts.publish({0, "orders", 1h});
    network.run_for(5s);
    network.set_clock_offset(0, -100'000);
    boot_offline(network, 1);
    plug_in(network, 1);
    hosts.publish({0, "orders", 60s});  // it takes another route
    network.run_for(2s);
    REQUIRE(reader.receipts.size() == 2);
    CHECK_FALSE(reader.receipts.back().is_out_of_order);
}

TEST_CASE("after a crash, a message is not flagged because its publisher's clock was ahead before",
          "[sim][programs][routes]") {
    Options options = with_routes();
    options.config.flood.routed = {"routed"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, 1, {"*ed"}, true}).reader();
    network.set_clock_offset(0, 60'000);
    for (const char* const topic : {"flooded", "routed"}) {
        network.run_for(1s);
        hosts.publish({0, topic, 1h});
    }
    network.run_for(6s);
    REQUIRE(hosts.history().messages.back().is_routed);
    network.set_clock_offset(0, 0);
    boot_offline(network, 1);
    hosts.publish({0, "flooded", 1h});
    network.run_for(6s);
    plug_in(network, 1);
    REQUIRE(reader.receipts.size() == 3);
    CHECK_FALSE(reader.receipts.back().is_out_of_order);
}

// A host without a battery goes on from the time of its stop, so its reader seems younger.
TEST_CASE("after a stop and a boot with the clock behind, an expired routed message is a gap",
          "[sim][programs][routes]") {
    const bool has_route_before = GENERATE(false, true);
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, 1, {"orders"}}).reader();
    network.run_for(2s);
    if (has_route_before) hosts.publish({0, "orders", 4s});
    network.run_for(2s);
    network.stop_and_wait(1);
    hosts.publish({0, "orders", 4s});
    network.run_for(60s);
    network.set_clock_offset(1, -60'000);
    network.restart(1);
    network.run_for(20s);
    REQUIRE(hosts.history().messages.back().is_routed);
    CHECK(reader.gaps.size() == 1);
}

// Each of 270 topics takes a route, which is more than a name's record has room for.
TEST_CASE("a durable reader beside hundreds of routes keeps its numbers for the flood",
          "[sim][programs][routes]") {
    Options options = with_routes(12);
    options.config.flood.routed = {"user*"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    const auto topic_of = [](std::size_t user) { return "user" + std::to_string(100 + user); };
    for (std::size_t host = 0; host < 6; ++host) {
        std::vector<std::string> topics;
        for (std::size_t user = 1; user <= 45; ++user)
            if ((user >> host & 1) != 0) topics.push_back(topic_of(user));
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::plain, host, topics});
    }
    for (std::size_t user = 1; user <= 45; ++user) {
        network.run_for(500ms);
        for (std::size_t host = 6; host < 12; ++host) hosts.publish({host, topic_of(user), 1h});
    }
    network.set_clock_offset(1, 60'000);
    const std::size_t earlier = hosts.history().messages.size();
    hosts.publish({1, "orders", 1h});
    network.run_for(10s);
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, 0, {"orders"}}).reader();
    network.run_for(1s);
    boot_offline(network, 0);
    plug_in(network, 0);
    CHECK(reader.gaps.size() == 1);
    CHECK_FALSE(reader.seen.contains(earlier));
}

// A step to the right time moves the reader's beginning, and one to a wrong time does not.
TEST_CASE("a durable reader keeps its beginning over a step back of the clock and a crash",
          "[sim][programs][routes]") {
    const auto [before_ms, after_ms] =
        GENERATE(std::pair(60'000, 0), std::pair(0, -60'000), std::pair(60'000, -60'000));
    const std::int64_t at_boot_ms = GENERATE(0, -40'000);
    CAPTURE(before_ms, after_ms, at_boot_ms);
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    hosts.publish({0, "orders", 1h});
    network.run_for(45s);
    const std::size_t host = host_without(hosts, 0);
    network.set_clock_offset(host, before_ms);
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, host, {"orders"}}).reader();
    network.run_for(2s);
    network.set_clock_offset(host, after_ms);
    network.run_for(2 * host::Messaging::kHousekeepingInterval);
    network.kill(host, Stop::power_cut);
    hosts.publish({0, "orders", 1h});
    network.run_for(5s);
    network.set_clock_offset(host, at_boot_ms);
    network.restart(host);
    network.run_for(15s);
    CHECK_FALSE(reader.seen.contains(0));
    CHECK(reader.seen.contains(1));
}

TEST_CASE("a durable reader that began with its clock ahead is dated again by a later daemon",
          "[sim][programs][routes]") {
    const std::int64_t at_last_boot_ms = GENERATE(0, -40'000);
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    hosts.publish({0, "orders", 1h});
    network.run_for(45s);
    const std::size_t host = host_without(hosts, 0);
    network.set_clock_offset(host, 100'000);
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, host, {"orders"}}).reader();
    network.run_for(2s);
    boot_offline(network, host);
    network.set_clock_offset(host, 0);
    plug_in(network, host);
    network.run_for(host::Messaging::kHousekeepingInterval);
    network.kill(host, Stop::power_cut);
    hosts.publish({0, "orders", 1h});
    network.run_for(5s);
    network.set_clock_offset(host, at_last_boot_ms);
    network.restart(host);
    network.run_for(15s);
    CHECK_FALSE(reader.seen.contains(0));
    CHECK(reader.seen.contains(1));
}

TEST_CASE("a reader that is back before its host knows the routes gets them in order",
          "[sim][programs][routes]") {
    Hosts hosts(with_routes());
    Network& network = hosts.network();
    // Each takes another route, and none names the one before.
    for (const char* const topic : {"a/1", "b/1", "c/1", "d/1", "e/1"}) {
        for (int i = 0; i < 20; ++i) hosts.publish({0, topic, 1h, 1, {}, 20'000});
        network.run_for(12s);
    }
    const std::size_t host = host_without(hosts, hosts.history().messages.size() - 1);
    boot_offline(network, host);
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::resuming, host, {"?/1"}, true, 300s})
            .reader();
    network.run_for(1s);
    plug_in(network, host);
    CHECK(reader.receipts.size() == 100);
    CHECK(std::ranges::is_sorted(reader.receipts, {}, &ReaderHistory::Receipt::message));
}

// The head of a new route is flooded at once, while its batch waits for a dial.
TEST_CASE("a group on a new host takes routed jobs from a host whose clock is behind",
          "[sim][programs][routes]") {
    Hosts hosts(with_routes(), Hosts::Start::with_daemons);
    Network& network = hosts.network();
    hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::worker, 0, {"jobs/*"}});
    network.run_for(2500ms);
    for (std::size_t host = 1; host < 4; ++host) {
        network.set_clock_offset(host, -90'000);
        hosts.publish({host, "jobs/a", 1h});
    }
    network.run_for(5s);
    REQUIRE(hosts.history().messages.back().is_routed);
    CHECK(hosts.history().jobs.size() == 3);
}

}  // namespace
}  // namespace hearsay::sim
