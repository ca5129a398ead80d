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
    const auto add_reader = [&] {
        return &hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::durable, kBehind, {"t"}, true})
                    .reader();
    };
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
    for (std::size_t host = 0; host < 3; ++host) network.stop_and_wait(host);
    for (std::size_t host = 0; host < 3; ++host) network.restart(host);
    set_stopped(hosts, program, false);
    publish_evenly(hosts, {0, "t", 3s}, 70, 100ms);
    CHECK(program.reader().seen.size() == 70);
    CHECK(program.reader().gaps.size() == 1);
}

// Method: a short-lived message overtakes a large one, which takes longer than that lives.
TEST_CASE("a late message is flagged for the readers of what overtook it",
          "[sim][programs][catch_up]") {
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

TEST_CASE("what an automatic leaf was spared is replayed in order", "[sim][programs][catch_up]") {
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

TEST_CASE("a boot with the clock behind costs a durable reader no routed message",
          "[sim][routed][catch_up]") {
    const std::size_t before = GENERATE(0U, 5U);
    Options options = ethernet(4, base_seed());
    options.config.flood.routed = {"t"};
    Hosts hosts(std::move(options));
    Network& network = hosts.network();
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{CatchUpKind::durable, kBehind, {"t"}}).reader();
    network.run_for(2s);
    publish_evenly(hosts, {0, "t", 1h}, before, 1s);
    network.stop_and_wait(kBehind);
    publish_evenly(hosts, {0, "t", 1h}, 10, 1s);
    network.set_clock_offset(kBehind, -60'000);
    network.restart(kBehind);
    network.run_for(10s);
    CHECK(reader.seen.size() == before + 10);
}

}  // namespace
}  // namespace hearsay::sim
