// Readers on a host that has history to fetch: after a restart, as a newcomer, or as a leaf.
#include "daemon/messaging/durable/order_watch.h"
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/hosts.h"

namespace hearsay::sim {
namespace {

using CatchUpKind = ReaderHistory::Kind;

constexpr std::size_t kBehind = 2;  // the host that has to catch up

std::size_t count_overtaken(Hosts& hosts, const ReaderHistory& reader) {
    std::map<std::size_t, std::size_t> first_place;  // of the later messages of each publisher
    std::size_t count = 0;
    // NOLINTNEXTLINE(modernize-loop-convert): clang 14 cannot compile libstdc++'s views.
    for (auto seen = reader.seen.rbegin(); seen != reader.seen.rend(); ++seen) {
        const std::size_t publisher = hosts.history().messages[seen->first].publisher;
        std::size_t& first = first_place.try_emplace(publisher, SIZE_MAX).first->second;
        count += first < seen->second.place ? 1 : 0;
        first = std::min(first, seen->second.place);
    }
    return count;
}

void publish_evenly(Hosts& hosts, const Hosts::Post& post, std::size_t count, Duration pause) {
    for (; count > 0; --count) {
        hosts.publish(post);
        hosts.network().run_for(pause);
    }
}

void set_stopped(Hosts& hosts, ReadingProgram& program, bool is_stopped) {
    program.is_stopped = is_stopped;
    hosts.wake(program.host());
}

TEST_CASE("after a restart a reader first gets what it lacks", "[sim][programs][catch_up]") {
    // It comes back so much later than its daemon. Other topics follow its last message.
    const auto [kind, in_order, store_mib, size, delay] =
        GENERATE(table<CatchUpKind, bool, std::uint64_t, std::size_t, Duration>({
            {CatchUpKind::durable, false, 64, 50'000, 0s},
            {CatchUpKind::durable, true, 4, 20'000, 0s},
            {CatchUpKind::durable, false, 4, 500'000, 8s},
            {CatchUpKind::resuming, true, 64, 1'000'000, 2s},
            {CatchUpKind::worker, false, 64, 50'000, 0s},
        }));
    CAPTURE(kind, in_order, store_mib, size);
    const std::size_t bytes = number_from_environment("HEARSAY_SIM_HISTORY_MB", 16) * 1'000'000;
    Options options = ethernet(3, base_seed());
    options.host(kBehind).config.limits.store = store_mib << 20;
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    auto& program = hosts.add<ReadingProgram>(ReaderHistory{kind, kBehind, {"t"}, in_order}, 1U);
    program.job_time = 1ms;
    const auto count = [&] { return hosts.history().jobs.size() + program.reader().seen.size(); };
    network.run_for(2s);
    publish_evenly(hosts, {0, "t", 1h, 1, {}, size}, bytes / size, 200ns * size);
    network.run_for(2s);
    const std::size_t before = bytes / size;
    REQUIRE(count() == before);
    set_stopped(hosts, program, true);
    network.run_for(1s);
    hosts.publish({0, "t", 1h, 1, {}, size});
    publish_evenly(hosts, {1, "other", 1h, 1, {}, 50'000}, 150, 10ms);
    network.stop_and_wait(kBehind);

    network.bottlenecks().set_access(kBehind, {20 * kMbit});
    network.restart(kBehind);
    const Hosts::Post news{0, "t", 15s, 1, {}, 1000};
    const auto early = static_cast<std::size_t>(delay / 100ms);
    publish_evenly(hosts, news, early, 100ms);
    set_stopped(hosts, program, false);
    publish_evenly(hosts, news, 20, 100ms);
    CHECK(count() >= before + 1 + early + 15);
    publish_evenly(hosts, news, 380 - early, 100ms);
    CHECK(count() == before + 1 + 400);
    CHECK(program.reader().gaps.empty());
    // The host holds copies for others again, and they have pushed nothing out.
    CHECK(network.snapshot(kBehind).bytes_stored > std::min<std::uint64_t>(bytes, store_mib << 19));
    CHECK(network.engine(kBehind).counters()[gossip::Counter::store_evicted] == 0);
}

TEST_CASE("an ordered reader waits while its host fetches history", "[sim][programs][catch_up]") {
    enum class Start { clean, crashed, first };
    const Start start = GENERATE(Start::clean, Start::crashed, Start::first);
    const auto [publishers, is_leaf, store_mib] = GENERATE(table<std::size_t, bool, std::uint64_t>(
        {{1, false, 64}, {2, false, 64}, {2, false, 8}, {2, true, 64}}));
    CAPTURE(start, publishers, is_leaf, store_mib);
    Options options = ethernet(3, base_seed());
    options.host(kBehind).config.limits.store = store_mib << 20;
    options.host(kBehind).config.flood.leaf = is_leaf;
    options.host(kBehind).config.flood.topics = {"t"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    // A new host gets the history of a route only if a reader asks for it.
    const Duration since = start == Start::first && hosts.has_routes() ? 2min : 0min;
    const ReaderHistory wish{CatchUpKind::durable, kBehind, {"t"}, true, since};
    const auto add_reader = [&] { return &hosts.add<ReadingProgram>(wish).reader(); };
    const ReaderHistory* reader = start == Start::first ? nullptr : add_reader();
    publish_evenly(hosts, {0, "expired", 1s}, 50, 20ms);
    start == Start::crashed ? network.kill(kBehind) : network.stop_and_wait(kBehind);
    const auto publish = [&, count = publishers](std::size_t size) {
        for (std::size_t i = 0; i < 600; ++i) {
            Hosts::Post post{i % count, "t", 2min, 1, {}, size};
            if (i % 7 == 0) post.to = kBehind;
            publish_evenly(hosts, post, 1, 33ms);
        }
    };
    publish(15'000);

    if (start == Start::first) network.forget_state(kBehind);
    network.bottlenecks().set_access(kBehind, {5 * kMbit});
    network.restart(kBehind);
    if (reader == nullptr) reader = add_reader();
    publish(500);
    network.run_until([&] { return reader->seen.size() == 1200; }, 30s);
    CHECK(reader->seen.size() == 1200);
    // A store that is smaller than the history gives up the order, and keeps the messages.
    if (store_mib == 64) CHECK(count_overtaken(hosts, *reader) == 0);
}

TEST_CASE("a new host does not wait for history that nobody has", "[sim][programs][catch_up]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    network.stop_and_wait(kBehind);
    publish_evenly(hosts, {0, "t", 1s}, 50, 20ms);
    network.run_for(5s);
    network.forget_state(kBehind);
    network.restart(kBehind);
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::plain, kBehind, {"t"}, true}).reader();
    publish_evenly(hosts, {0, "t", 1min}, 20, 100ms);
    CHECK(reader.seen.size() == 20);
}

TEST_CASE("no message expires in the wait for what all hosts have lost",
          "[sim][programs][catch_up]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    auto& program = hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::durable, kBehind, {"t"}});
    network.run_for(1s);
    set_stopped(hosts, program, true);
    network.run_for(1s);
    publish_evenly(hosts, {0, "t", 1h}, 5, 100ms);
    hosts.disk(kBehind).jobs.is_broken = true;  // or they would be in its backlog
    for (std::size_t host = 0; host < network.size(); ++host) network.stop_and_wait(host);
    hosts.disk(kBehind).jobs.is_broken = false;
    for (std::size_t host = 0; host < network.size(); ++host) network.restart(host);
    set_stopped(hosts, program, false);
    publish_evenly(hosts, {0, "t", 3s}, 70, 100ms);
    CHECK(program.reader().seen.size() == 70);
    CHECK(program.reader().gaps.size() == 1);
}

// Method: a short-lived message overtakes a large one, which takes longer than that lives. Only
// the flood lets it, since a route's batches follow each other on their link.
TEST_CASE("a late message is flagged for the readers of what overtook it",
          "[sim][programs][catch_up][flood]") {
    const bool reads_both = GENERATE(false, true);
    const bool is_addressed = GENERATE(false, true);
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    network.bottlenecks().set_access(kBehind, {kMbit});
    gossip::Engine& engine = network.engine(kBehind);
    gossip::Cursor cursor =
        engine.begin_replay({.in_order = true}, network.now_of(network.node(kBehind)));
    publish_evenly(hosts, {0, "t", 1h, 1, {}, 500'000}, 1, 100ms);
    Hosts::Post brief{0, "brief", 2s};
    if (is_addressed) brief.to = kBehind;
    hosts.publish(brief);
    hosts.publish({0, "t", 1h});
    const gossip::ReplayFilter filter{
        [&](std::string_view topic) { return reads_both || topic == "t"; }};
    host::OrderWatch watch{gossip::Position()};
    std::string got;
    for (std::size_t turn = 0, looks = SIZE_MAX; turn < 400; ++turn) {
        network.run_for(50ms);
        const gossip::ReplayStep step = engine.replay(cursor, filter, looks);
        for (const gossip::Delivery& one : step.messages)
            got +=
                std::to_string(number_in(one.payload)) + (watch.note_sent(one, step) ? "! " : " ");
    }
    CHECK(got == (reads_both ? "1 0! 2 " : "0 2 "));
}

// Method: the new messages wait for a large one of the run before, and expire stream by stream.
// With routes they come in order, so nothing would be flagged.
TEST_CASE("a host's own message is flagged if a later one has overtaken it",
          "[sim][programs][catch_up][flood]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    publish_evenly(hosts, {kBehind, "old", 1h, 1, {}, 900'000}, 1, 1s);
    publish_evenly(hosts, {kBehind, "old", 1h}, 1, 5s);
    network.kill(kBehind);
    network.bottlenecks().set_access(kBehind, {kMbit});
    network.restart(kBehind);
    network.run_for(3s);
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::plain, kBehind, {"t"}, true}).reader();
    network.run_for(10ms);
    hosts.publish({kBehind, "t", 2s});
    hosts.publish({kBehind, "t", 2s, 1, kBehind});
    hosts.publish({kBehind, "t", 2s});
    network.run_for(3s);
    REQUIRE(reader.receipts.size() == 3);
    REQUIRE(count_overtaken(hosts, reader) == 1);
    for (const ReaderHistory::Receipt& receipt : reader.receipts)
        CHECK(receipt.is_out_of_order == (&receipt == &reader.receipts.back()));
}

// Only the flood makes an automatic leaf, here and in the next case.
TEST_CASE("what an automatic leaf was spared is replayed in order",
          "[sim][programs][catch_up][flood]") {
    const CatchUpKind kind = GENERATE(CatchUpKind::resuming, CatchUpKind::durable);
    const bool has_earlier_reader = GENERATE(false, true);
    const bool reconnects = GENERATE(false, true);
    CAPTURE(kind, has_earlier_reader, reconnects);
    Hosts hosts(ethernet(4, base_seed()));
    Network& network = hosts.network();
    network.bottlenecks().set_access(kBehind, {2 * kMbit});
    const Hosts::Post log{0, "logs", 4s, 2, {}, 10'000};
    const ReaderHistory& earlier =
        hosts
            .add<ReadingProgram>(ReaderHistory{
                CatchUpKind::plain, kBehind, {has_earlier_reader ? "t/a" : "u"}, true})
            .reader();
    for (int i = 0; i < 20 && !network.is_leaf(kBehind); ++i) publish_evenly(hosts, log, 40, 25ms);
    publish_evenly(hosts, log, 80, 25ms);
    const auto publish = [&](std::size_t count) {
        for (std::size_t i = 0; i < count; ++i)
            publish_evenly(hosts, {1, i % 3 == 0 ? "t/a" : "t/b", 1h, 1, {}, 1500}, 1, 25ms);
    };
    publish(480);
    REQUIRE(network.is_leaf(kBehind));

    const ReaderHistory wish{kind, kBehind, {"t/*"}, true, 10min};
    auto& program = hosts.add<ReadingProgram>(wish);
    for (std::size_t i = 1; i <= 20; ++i) {
        set_stopped(hosts, program, reconnects && i % 4 == 2);
        publish(12);
        // It does not wait for history. But a reader without a name changes the filter with each
        // connection, and what was filtered out at that moment is a hole like any other.
        if (has_earlier_reader && !(reconnects && kind == CatchUpKind::resuming))
            CHECK(earlier.seen.size() + 20 >= 160 + 4 * i);
    }
    const auto check_reads_all = [&](const ReaderHistory& reader) {
        network.run_until([&] { return reader.seen.size() == 720; }, 20s);
        CHECK(reader.seen.size() == 720);
        CHECK(count_overtaken(hosts, reader) == 0);
        CHECK(reader.gaps.empty());
    };
    check_reads_all(program.reader());
    CHECK(earlier.seen.size() == (has_earlier_reader ? 240 : 0));
    CHECK(count_overtaken(hosts, earlier) == 0);
    check_reads_all(hosts.add<ReadingProgram>(wish).reader());
    network.stop_and_wait(kBehind);
    network.restart(kBehind);
    check_reads_all(hosts.add<ReadingProgram>(wish).reader());
}

TEST_CASE("a reader that resumes on an automatic leaf has a gap if its own messages have expired",
          "[sim][programs][catch_up][flood]") {
    const bool has_missed = GENERATE(false, true);
    const bool restarts = GENERATE(false, true);
    const bool in_order = GENERATE(false, true);
    CAPTURE(has_missed, restarts, in_order);
    Hosts hosts(ethernet(4, base_seed()));
    Network& network = hosts.network();
    network.bottlenecks().set_access(kBehind, {2 * kMbit});
    const Hosts::Post log{0, "logs", 4s, 2, {}, 10'000};
    for (int i = 0; i < 20 && !network.is_leaf(kBehind); ++i) publish_evenly(hosts, log, 40, 25ms);
    network.run_for(15s);
    const ReaderHistory wish{CatchUpKind::resuming, kBehind, {"orders"}, in_order};
    auto& program = hosts.add<ReadingProgram>(wish);
    publish_evenly(hosts, log, 40, 25ms);
    publish_evenly(hosts, {0, "orders", 4s}, 1, 1s);
    REQUIRE(network.is_leaf(kBehind));
    REQUIRE(program.reader().seen.size() == 1);

    set_stopped(hosts, program, true);
    publish_evenly(hosts, log, 40, 25ms);
    publish_evenly(hosts, {0, has_missed ? "orders" : "logs", 4s}, 1, 6s);
    if (restarts) {
        network.stop_and_wait(kBehind);
        network.restart(kBehind);
    }
    const ReaderHistory& newcomer = hosts.add<ReadingProgram>(wish).reader();
    set_stopped(hosts, program, false);
    network.run_for(10s);
    CHECK(program.reader().seen.size() == 1);
    CHECK(program.reader().gaps.size() == (has_missed ? 1 : 0));
    CHECK(newcomer.gaps.empty());
    if (restarts) CHECK(network.engine(kBehind).counters()[gossip::Counter::batches_missed] == 0);
}

TEST_CASE("a new ordered reader on an automatic leaf gets nothing from before its first message",
          "[sim][programs][catch_up][flood]") {
    Hosts hosts(ethernet(4, base_seed()));
    Network& network = hosts.network();
    network.bottlenecks().set_access(kBehind, {2 * kMbit});
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::plain, kBehind, {"t/a"}});
    for (int i = 0; i < 20 && !network.is_leaf(kBehind); ++i)
        publish_evenly(hosts, {0, "logs", 4s, 2, {}, 10'000}, 40, 25ms);
    network.run_for(4s);
    REQUIRE(network.is_leaf(kBehind));
    for (const char* const topic : {"t/a", "t/b", "t/a"})
        publish_evenly(hosts, {1, topic, 1h}, 1, 20ms);
    const auto& program =
        hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::durable, kBehind, {"t/*"}, true});
    publish_evenly(hosts, {1, "t/a", 1h}, 1, 5s);
    CHECK_FALSE(program.reader().seen.empty());
    CHECK(count_overtaken(hosts, program.reader()) == 0);
}

TEST_CASE("what a route has carried is replayed in order beside an earlier reader",
          "[sim][routed][catch_up]") {
    const std::size_t host = GENERATE(1U, 2U, 3U, 4U);  // one of them holds the spare copies
    Options options = ethernet(5, base_seed());
    options.config.flood.routed = {"t"};
    Hosts hosts(std::move(options));
    publish_evenly(hosts, {0, "t", 1h}, 24, 250ms);
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::plain, host, {"t"}});
    publish_evenly(hosts, {0, "t", 1h}, 16, 250ms);
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::resuming, host, {"t"}, true, 1min})
            .reader();
    hosts.network().run_for(2s);
    CHECK(hosts.history().routed_deliveries > 0);
    CHECK(reader.seen.size() == 40);
    CHECK(count_overtaken(hosts, reader) == 0);
}

TEST_CASE("a boot with the clock behind costs a durable reader or a group no routed message",
          "[sim][routed][catch_up]") {
    const std::size_t before = GENERATE(0U, 5U);
    const bool crashes = GENERATE(false, true);
    const std::int64_t behind_ms = GENERATE(6000, 60'000);  // less and more than the reader's age
    const CatchUpKind kind = GENERATE(CatchUpKind::durable, CatchUpKind::worker);
    const bool is_set_before_link = GENERATE(false, true);
    CAPTURE(before, crashes, behind_ms, kind, is_set_before_link);
    Options options = ethernet(7, base_seed());
    options.config.flood.routed = {"t"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{kind, kBehind, {"t"}}).reader();
    network.run_for(2s);
    publish_evenly(hosts, {0, "t", 1h}, before, 1s);
    crashes ? network.kill(kBehind, Stop::power_cut) : network.stop_and_wait(kBehind);
    publish_evenly(hosts, {0, "t", 1h}, 10, 1s);
    network.set_clock_offset(kBehind, -behind_ms);
    if (is_set_before_link) network.fabric().set_group(kBehind, 1);
    network.restart(kBehind);
    network.run_for(1s);
    if (is_set_before_link) network.set_clock_offset(kBehind, 0);
    network.heal();
    network.run_for(20s);
    std::set<std::size_t> received;
    for (const ReaderHistory::Receipt& receipt : reader.receipts) received.insert(receipt.message);
    CHECK(received.size() == before + 10);
}

// A host without a battery goes on from the time of its stop, until its clock is set.
TEST_CASE("a clock that has stood still for a long outage costs no routed message",
          "[sim][routed][catch_up]") {
    const CatchUpKind kind = GENERATE(CatchUpKind::durable, CatchUpKind::worker);
    CAPTURE(kind);
    Options options = ethernet(5, base_seed());
    options.config.flood.routed = {"t"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{kind, kBehind, {"t"}}).reader();
    network.run_for(2s);
    network.stop_and_wait(kBehind);
    publish_evenly(hosts, {0, "t", 1h}, 8, 1min);  // for longer than flood.clock_skew_max
    network.set_clock_offset(kBehind, -480'000);
    network.fabric().set_group(kBehind, 1);
    network.restart(kBehind);
    network.run_for(1s);
    network.set_clock_offset(kBehind, 0);
    network.heal();
    network.run_for(30s);
    CHECK(reader.receipts.size() == 8);
}

TEST_CASE("a clock that is set after the links have come counts once", "[sim][routed][catch_up]") {
    Options options = ethernet(5, base_seed());
    options.config.flood.routed = {"t"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    hosts.publish({0, "t", 1h});
    network.run_for(3s);
    hosts.publish({0, "t", 1h});
    network.run_for(20s);
    const MessageHistory& early = hosts.history().messages.back();
    std::size_t late = 0;
    while (early.delivered.contains(late)) ++late;
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::durable, late, {"t"}});
    network.run_for(2s);
    network.stop_and_wait(late);
    network.run_for(40s);
    // Counted twice, this would reach back to 40 s before the reader.
    network.set_clock_offset(late, -40'000);
    network.restart(late);
    network.run_for(5s + GENERATE(0, 1, 2, 3) * 125ms);  // anywhere between two heartbeats
    network.set_clock_offset(late, 0);
    network.run_for(10s);
    CHECK_FALSE(early.delivered.contains(late));
}

Options with_all_routed(std::size_t count) {
    Options options = ethernet(count, base_seed());
    options.config.flood.routed = {"*"};
    return options;
}

// What an ordered reader that is no program gets at once.
struct OrderedReplay {
    OrderedReplay(Network& network, std::size_t host, gossip::ReplayStart start) {
        const gossip::Engine& engine = network.engine(host);
        start.in_order = true;
        gossip::Cursor cursor = engine.begin_replay(start, network.now_of(network.node(host)));
        for (std::size_t looks = SIZE_MAX;
             engine.state_of(cursor) == gossip::ReplayState::readable;)
            for (const gossip::Delivery& one : engine.replay(cursor, {}, looks).messages) {
                ids.push_back(one.id);
                numbers.push_back(number_in(one.payload));
            }
    }

    std::vector<gossip::MessageId> ids;
    std::vector<std::size_t> numbers;
};

TEST_CASE("a stop changes no ordered reader's sequence", "[sim][routed][catch_up]") {
    const std::size_t host = GENERATE(1U, 2U, 3U);  // one of them may hold the spare copies
    CAPTURE(host);
    Hosts hosts(with_all_routed(5));
    Network& network = hosts.network();
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::durable, host, {"t/a"}});
    network.run_for(2s);
    for (std::size_t i = 0; i < 12; ++i)
        publish_evenly(hosts, {0, i % 3 == 2 ? "t/a" : "t/b", 1h}, 1, 600ms);
    const OrderedReplay absent(network, host, {.since = 1min});
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::durable, host, {"t/*"}, true, 1min});
    network.run_for(2s);
    const OrderedReplay all(network, host, {.since = 1min});
    REQUIRE(all.numbers.size() == 12);
    CHECK(std::ranges::is_sorted(all.numbers));
    const auto resume_at_each = [&] {
        std::vector<std::vector<std::size_t>> rests(all.ids.size());
        std::ranges::transform(all.ids, rests.begin(), [&](const gossip::MessageId& id) {
            return OrderedReplay(network, host, {.after = id}).numbers;
        });
        return rests;
    };
    const auto before = resume_at_each();
    CHECK(absent.numbers.size() + before.back().size() == 12);
    for (int stop = 0; stop < 2; ++stop) {
        network.stop_and_wait(host);
        network.restart(host);
        network.run_for(5s);
        CHECK(resume_at_each() == before);
        CHECK(OrderedReplay(network, host, {.since = 1min}).numbers == all.numbers);
    }
    // Releases before 0.5.0 know nothing of late batches. Readers may then repeat, but not skip.
    network.stop_and_wait(host);
    const_cast<Node&>(network.node(host)).saved.deliveries.topics.clear();
    network.restart(host);
    network.run_for(5s);
    const auto after = resume_at_each();
    for (std::size_t i = 0; i < before.size(); ++i)
        for (const std::size_t number : before[i]) CHECK(std::ranges::count(after[i], number) == 1);
}

TEST_CASE("spare copies that have come late are replayed in order", "[sim][routed][catch_up]") {
    Hosts hosts(with_all_routed(4));
    Network& network = hosts.network();
    // The publisher floods what it cannot send to this reader, while its other route goes on.
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::plain, 1, {"t/b"}});
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::plain, kBehind, {"t/a"}});
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::plain, 3, {"t/a"}});
    network.run_for(2s);
    for (std::size_t i = 0; i < 40; ++i) {
        if (i == 10) network.fabric().block(0, 1);
        publish_evenly(hosts, {0, i % 2 == 0 ? "t/a" : "t/b", 1h}, 1, 200ms);
    }
    for (const std::size_t host : {2U, 3U}) {
        const ReaderHistory& reader = hosts
                                          .add<ReadingProgram>(ReaderHistory{
                                              CatchUpKind::resuming, host, {"t/*"}, true, 1min})
                                          .reader();
        network.run_for(5s);
        CHECK(reader.seen.size() == 40);
        CHECK(count_overtaken(hosts, reader) == 0);
    }
}

TEST_CASE("routed jobs that are done are no gap after a restart", "[sim][routed][catch_up]") {
    Hosts hosts(with_all_routed(5));
    Network& network = hosts.network();
    auto& worker = hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::worker, kBehind, {"t"}});
    worker.job_time = 1ms;
    network.run_for(2s);
    publish_evenly(hosts, {kBehind, "t", 1h}, 15, 1s);
    REQUIRE(hosts.history().jobs.size() == 15);
    REQUIRE(hosts.history().routed_deliveries > 0);
    // The other hosts crash first, so no copy is left.
    for (const std::size_t host : {0U, 1U, 3U, 4U}) network.kill(host);
    network.stop_and_wait(kBehind);
    for (std::size_t host = 0; host < 5; ++host) network.restart(host);
    network.run_for(20s);
    CHECK(worker.reader().gaps.empty());
}

TEST_CASE("losses with different reasons are different gaps", "[sim][programs][catch_up]") {
    const bool restarts = GENERATE(false, true);
    const CatchUpKind kind = GENERATE(CatchUpKind::durable, CatchUpKind::worker);
    CAPTURE(restarts, kind);
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    auto& program = hosts.add<ReadingProgram>(ReaderHistory{kind, kBehind, {"t"}});
    network.run_for(1s);
    set_stopped(hosts, program, true);
    network.run_for(1s);
    publish_evenly(hosts, {0, "t", 1s}, 3, 1s);
    network.partition({{kBehind}});
    publish_evenly(hosts, {0, "t", 1s}, 1, 8s);
    network.heal();
    network.run_for(40s);
    if (restarts) network.stop_and_wait(kBehind);
    network.restart(kBehind);
    set_stopped(hosts, program, false);
    network.run_for(1s);
    using enum gossip::ReplayGap;
    // A group has reported the jobs that expired as such.
    const auto& gaps = program.reader().gaps;
    REQUIRE(gaps.size() == (kind == CatchUpKind::worker ? 1 : 2));
    if (gaps.size() == 2) CHECK(gaps.front().reason == dropped);
    CHECK(gaps.back().reason == never_came);
}

TEST_CASE("a worker whose host has just booted loses no job, and with a right clock adds none",
          "[sim][programs][catch_up]") {
    const bool is_first = GENERATE(false, true);
    const bool is_routed = GENERATE(false, true);
    const std::int64_t behind_ms = GENERATE(0, 60'000);
    CAPTURE(is_first, is_routed, behind_ms);
    Hosts hosts(is_routed ? with_all_routed(4) : ethernet(4, base_seed()));
    Network& network = hosts.network();
    const auto add_worker = [&](std::size_t host) {
        hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::worker, host, {"t"}});
        network.run_for(5s);
    };
    publish_evenly(hosts, {0, "t", 1h, 1, 1}, 1, 5s);  // for host 1, and older than the group
    network.kill(kBehind, Stop::power_cut);
    const auto publish_job = [&] { publish_evenly(hosts, {0, "t", 1h, 1, kBehind}, 1, 5s); };
    if (!is_first) {
        add_worker(1);
        publish_job();
    }
    network.set_clock_offset(kBehind, -behind_ms);
    network.restart(kBehind);
    add_worker(kBehind);
    if (is_first) {
        add_worker(1);
        publish_job();
    }
    network.set_clock_offset(kBehind, 0);
    network.run_for(20s);
    // A start is dated by the slowest clock, and its host never had that message. A route's head
    // shows that it is older all the same, unless the group is begun a second time.
    const bool is_below_cut = is_first && hosts.has_routes();
    CHECK(hosts.history().job(0).starts == (behind_ms > 0 && !is_below_cut ? 1 : 0));
    CHECK(hosts.history().job(1).starts == 1);
}

// The second host has had the job when it begins the group again, and dates that earlier.
TEST_CASE("a group that is begun twice loses no job to the cut of a host whose clock is behind",
          "[sim][programs][catch_up]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    network.partition({{kBehind}});
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::worker, 0, {"t"}});
    network.run_for(10s);
    publish_evenly(hosts, {kBehind, "t", 1h, 1, {}, 500'000}, 1, 10s);
    network.set_clock_offset(kBehind, -60'000);
    network.run_for(10s);
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::worker, kBehind, {"t"}});
    network.run_for(10s);
    // So the cut comes before the job does.
    network.bottlenecks().set_access(kBehind, {kMbit});
    network.heal();
    network.run_for(60s);
    CHECK(hosts.history().job(0).confirmed.has_value());
}

// Routes bring no history that a group has not asked for.
TEST_CASE("a group counts what only a date near its beginning keeps from being a job",
          "[sim][programs][catch_up][flood]") {
    const bool has_caught_up = GENERATE(false, true);
    CAPTURE(has_caught_up);
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    network.stop_and_wait(kBehind);
    publish_evenly(hosts, {0, "t", 1h}, 1, 6min);  // further back than flood.clock_skew_max
    publish_evenly(hosts, {0, "t", 1h}, 2, 5s);
    network.forget_state(kBehind);
    network.restart(kBehind);
    if (has_caught_up) network.run_for(10s);
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::worker, kBehind, {"t"}});
    network.run_for(10s);
    CHECK(hosts.history().jobs.empty());
    const auto groups = hosts.daemon(kBehind)->messaging().groups().list(true);
    CHECK(groups.at(0).left_behind == (has_caught_up ? 0 : 2));
}

TEST_CASE("a crash just after a group's beginning does not move that by an old step of the clock",
          "[sim][programs][catch_up]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    network.stop_and_wait(kBehind);
    network.set_clock_offset(kBehind, 30'000);
    network.restart(kBehind);
    network.run_for(5s);
    network.set_clock_offset(kBehind, 0);
    network.run_for(10s);
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::worker, kBehind, {"t"}});
    network.run_for(300ms);
    network.kill(kBehind, Stop::power_cut);
    publish_evenly(hosts, {0, "t", 1h}, 3, 1s);
    network.restart(kBehind);
    network.run_for(10s);
    for (std::size_t job = 0; job < 3; ++job) CHECK(hosts.history().job(job).starts == 1);
}

TEST_CASE("a durable job that is published with the clock behind after a boot is done",
          "[sim][programs][catch_up]") {
    const std::size_t publisher = GENERATE(std::size_t{kBehind}, std::size_t{1});
    CAPTURE(publisher);
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::worker, kBehind, {"t"}});
    network.run_for(5s);
    network.partition({{kBehind}, {1}});
    for (const std::size_t host : std::set{kBehind, publisher}) {
        network.kill(host, Stop::power_cut);
        network.set_clock_offset(host, -60'000);
        network.restart(host);
    }
    publish_evenly(hosts, {publisher, "t", 2h}, 1, 10s);
    network.set_clock_offset(1, 0);  // so nothing shows any more that it was behind
    network.heal();
    network.run_for(30s);
    CHECK(hosts.history().job(0).confirmed.has_value());
}

TEST_CASE("after a crash, a group does the job of a host that has booted with its clock behind",
          "[sim][programs][catch_up]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::worker, kBehind, {"t"}});
    network.run_for(5s);
    network.kill(kBehind, Stop::power_cut);
    network.kill(1, Stop::power_cut);
    network.set_clock_offset(1, -60'000);
    network.restart(1);
    publish_evenly(hosts, {1, "t", 1h}, 1, 10s);
    if (GENERATE(false, true)) {
        // No clock that the worker's host can see is right.
        network.kill(0, Stop::power_cut);
        network.set_clock_offset(kBehind, -60'000);
    } else {
        network.set_clock_offset(1, 0);
    }
    network.run_for(10s);
    network.restart(kBehind);
    network.run_for(30s);
    CHECK(hosts.history().job(0).confirmed.has_value());
}

TEST_CASE("a publisher whose clock was once far ahead gives a group no older job",
          "[sim][programs][catch_up]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    network.stop_and_wait(kBehind);
    network.stop_and_wait(1);
    network.set_clock_offset(1, 86'400'000);
    network.restart(1);
    network.set_clock_offset(1, 0);
    network.run_for(10s);
    publish_evenly(hosts, {1, "t", 1h}, 1, 10s);
    network.restart(kBehind);
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::worker, kBehind, {"t"}});
    network.run_for(10s);
    publish_evenly(hosts, {1, "t", 1h}, 1, 10s);
    CHECK(hosts.history().job(0).starts == 0);
    CHECK(hosts.history().job(1).starts == 1);
}

TEST_CASE("after a crash, a group does the job of a neighbour that is more than the skew behind",
          "[sim][programs][catch_up]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::worker, kBehind, {"t"}});
    network.run_for(5s);
    network.kill(kBehind, Stop::power_cut);
    network.kill(0, Stop::power_cut);
    network.kill(1, Stop::power_cut);
    network.set_clock_offset(1, -480'000);
    network.restart(1);
    publish_evenly(hosts, {1, "t", 1h}, 1, 10s);
    network.restart(kBehind);
    network.run_for(30s);
    CHECK(hosts.history().job(0).confirmed.has_value());
}

TEST_CASE("after a crash a durable reader gets nothing older than itself, whatever the clock",
          "[sim][programs][catch_up]") {
    const std::int64_t ahead_ms = GENERATE(-60'000, 60'000);
    const Duration since = GENERATE(0ms, 2500ms);
    CAPTURE(ahead_ms, since / 1ms);
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    network.set_clock_offset(0, ahead_ms);
    publish_evenly(hosts, {0, "t", 1h}, 5, 1s);
    auto& program =
        hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::durable, kBehind, {"t"}, true, since});
    program.job_time = 1h;  // it confirms nothing, so all that is for it comes again
    network.run_for(1s);
    // A first batch that is dated before its run waits for PublisherOrder::kRestartPatience.
    publish_evenly(hosts, {0, "t", 1h}, 1, 2s);
    network.kill(kBehind, Stop::power_cut);
    network.restart(kBehind);
    network.run_for(10s);
    // The name is dated by the slowest clock, and no number says where `since` began on a route.
    if (hosts.has_routes() && since > 0s && ahead_ms < 0) {
        for (const std::size_t number : {3U, 4U, 5U}) CHECK(program.reader().seen.contains(number));
        return;
    }
    CHECK(program.reader().seen.size() == (since > 0s ? 3 : 1));
    CHECK(program.reader().receipts.size() == 2 * program.reader().seen.size());
}

TEST_CASE("a durable message that arrived with the clock ahead stays older than a later reader",
          "[sim][programs][catch_up]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    network.set_clock_offset(kBehind, 100'000);
    publish_evenly(hosts, {0, "t", 2h}, 1, 5s);
    network.set_clock_offset(kBehind, 0);
    auto& program = hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::durable, kBehind, {"t"}});
    program.job_time = 1h;
    network.run_for(1s);
    publish_evenly(hosts, {0, "t", 2h}, 1, 1s);
    network.kill(kBehind, Stop::power_cut);
    network.restart(kBehind);
    network.run_for(10s);
    CHECK_FALSE(program.reader().seen.contains(0));
    CHECK(program.reader().receipts.size() == 2);
}

TEST_CASE("after a crash, a durable message from a clock that was ahead makes no later one younger",
          "[sim][programs][catch_up]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    network.set_clock_offset(kBehind, 100'000);
    publish_evenly(hosts, {0, "t", 2h}, 1, 5s);
    network.set_clock_offset(kBehind, 0);
    publish_evenly(hosts, {0, "t", 2h}, 1, 20s);
    publish_evenly(hosts, {0, "t", 2h}, 1, 2s);
    network.kill(kBehind, Stop::power_cut);
    network.restart(kBehind);
    CHECK(OrderedReplay(network, kBehind, {.since = 10s}).numbers == std::vector<std::size_t>{2});
}

TEST_CASE("a durable reader that began with the clock ahead misses nothing after a crash",
          "[sim][programs][catch_up]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    publish_evenly(hosts, {0, "t", 2h}, 1, 5s);  // older than the reader
    network.set_clock_offset(kBehind, 100'000);
    auto& program = hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::durable, kBehind, {"t"}});
    network.run_for(1s);
    set_stopped(hosts, program, true);
    publish_evenly(hosts, {0, "t", 2h}, 1, 5s);
    network.set_clock_offset(kBehind, 0);
    publish_evenly(hosts, {0, "t", 2h}, 1, 5s);
    network.kill(kBehind, Stop::power_cut);
    network.restart(kBehind);
    set_stopped(hosts, program, false);
    network.run_for(10s);
    CHECK_FALSE(program.reader().seen.contains(0));
    CHECK(program.reader().seen.size() == 2);
}

TEST_CASE("with a right clock, a restart fetches nothing from before a durable reader or a group",
          "[sim][routed][catch_up]") {
    const CatchUpKind kind = GENERATE(CatchUpKind::durable, CatchUpKind::worker);
    Hosts hosts(with_all_routed(7));
    Network& network = hosts.network();
    network.run_for(5s);
    publish_evenly(hosts, {0, "t", 1h}, 5, 5s);
    const auto& had_it = hosts.history().messages.at(3).delivered;
    std::size_t host = 0;
    while (had_it.contains(host)) ++host;
    hosts.add<ReadingProgram>(ReaderHistory{kind, host, {"t"}});
    network.run_for(2s);
    network.stop_and_wait(host);
    network.restart(host);
    network.run_for(10s);
    CHECK_FALSE(had_it.contains(host));
}

TEST_CASE("a new durable reader that waits for its network loses nothing to a distant clock",
          "[sim][programs][catch_up]") {
    Options options = ethernet(3, base_seed());
    options.host(1).is_firewalled = options.host(kBehind).is_firewalled = true;
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    network.set_clock_offset(1, -60'000);
    network.kill(kBehind, Stop::power_cut);
    network.partition({{kBehind}});
    network.restart(kBehind);
    const auto& program =
        hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::durable, kBehind, {"t"}});
    network.run_for(1s);
    publish_evenly(hosts, {1, "t", 1h}, 5, 1s);
    network.heal();
    network.run_for(30s);
    CHECK(program.reader().seen.size() == 5);
}

TEST_CASE("messages that are in order have no flag", "[sim][programs][catch_up]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    const auto& program =
        hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::durable, kBehind, {"t"}, true});
    network.run_for(1s);
    const Hosts::Post addressed{0, "t", 1h, 1, kBehind};
    SECTION("when the publisher's clock is set back") {
        publish_evenly(hosts, addressed, 1, 1s);
        publish_evenly(hosts, {0, "t", 1h, 1, 1}, 1, 1s);
        network.set_clock_offset(0, -60'000);
        hosts.publish({0, "t", 1h});
    }
    SECTION("when they are of one millisecond, and another topic has overtaken them") {
        // After a crash the reader's own record is consulted too.
        if (GENERATE(false, true)) network.kill(kBehind);
        network.restart(kBehind);
        network.run_for(5s);
        network.bottlenecks().set_access(kBehind, {kMbit});
        publish_evenly(hosts, {0, "large", 1h, 1, {}, 500'000}, 1, 100ms);
        hosts.publish(addressed);
        publish_evenly(hosts, {0, "t", 1h}, 1, 10ms);
        hosts.publish({0, "brief", 2s});
    }
    network.run_for(20s);
    REQUIRE(program.reader().receipts.size() == 2);
    CHECK(
        std::ranges::none_of(program.reader().receipts, &ReaderHistory::Receipt::is_out_of_order));
}

TEST_CASE("a host does not keep asking about copies that it has no room for",
          "[sim][programs][catch_up]") {
    Options options = ethernet(3, base_seed());
    options.host(kBehind).config.limits.store = 2 << 20;
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    for (std::size_t i = 0; i < 120; ++i)
        publish_evenly(hosts, {i % 3, "t", 1h, 1, {}, 20'000}, 1, 20ms);
    const auto datagrams_at_rest = [&] {
        network.run_for(20s);
        const std::uint64_t before = network.traffic().datagrams;
        network.run_for(20s);
        return network.traffic().datagrams - before;
    };
    const std::uint64_t before = datagrams_at_rest();
    network.stop_and_wait(kBehind);
    network.restart(kBehind);
    CHECK(datagrams_at_rest() < before * 5 / 4);
}

TEST_CASE("a clock that was ahead does not put a retry off until its message has gone",
          "[sim][programs][catch_up]") {
    Hosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    hosts.history().has_failing_jobs = true;
    auto& worker = hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::worker, 0, {"t"}});
    worker.job_time = 1us;
    publish_evenly(hosts, {0, "other", 1s}, 40, 100ms);
    REQUIRE(hosts.history().failures_of(40) == 4);
    network.set_clock_offset(0, 100'000);
    publish_evenly(hosts, {0, "t", 4s}, 1, 10ms);
    network.set_clock_offset(0, 0);
    network.run_for(20s);
    CHECK(worker.reader().receipts.size() == 5);
    CHECK(worker.reader().gaps.empty());
}

}  // namespace
}  // namespace hearsay::sim
