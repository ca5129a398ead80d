// What readers get when a crash, a leaf's filter or a wrong clock hides a message's age or order.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/hosts.h"

namespace hearsay::sim {
namespace {

// One host publishes orders, and another one reads them. Messages are numbered from 0.
struct OrdersScene {
    using Kind = ReaderHistory::Kind;
    using Numbers = std::vector<std::size_t>;

    static constexpr std::size_t kPublisher = 0;
    static constexpr std::size_t kReader = 1;
    // A wrong clock is off by this much, which is within the default `flood.clock_skew_max`.
    static constexpr std::int64_t kErrorMs = 60'000;

    explicit OrdersScene(Options options) : hosts(std::move(options)) {}
    explicit OrdersScene(std::size_t count) : OrdersScene(ethernet(count, base_seed())) {}

    // Publishes each order in a batch of its own, and returns their numbers.
    Numbers publish(std::size_t count, const Hosts::Post& post = {kPublisher, "orders", 1h}) {
        Numbers numbers;
        while (numbers.size() < count) {
            numbers.push_back(hosts.history().messages.size());
            hosts.publish(post);
            network.run_for(25ms);
        }
        return numbers;
    }
    ReadingProgram& read(Kind kind, Duration since = {}, bool in_order = false) {
        return hosts.add<ReadingProgram>(ReaderHistory{kind, kReader, {"orders"}, in_order, since},
                                         1U);
    }
    void set_stopped(ReadingProgram& program, bool is_stopped) {
        program.is_stopped = is_stopped;
        hosts.wake(program.host());
        network.run_for(1s);
    }
    void reconnect(ReadingProgram& program) {
        set_stopped(program, true);
        set_stopped(program, false);
    }
    void plug_in() {
        network.heal();
        network.connect(kReader, network.node(kPublisher).at);
    }
    // The reader's host gets more logs than its link carries, until it filters them out.
    void make_automatic_leaf() {
        network.bottlenecks().set_access(kReader, {2 * kMbit});
        for (int second = 0; second < 20 && !network.is_leaf(kReader); ++second)
            publish(40, {kPublisher, "logs", 4s, 2, {}, 10'000});
        network.run_for(6s);
        REQUIRE(network.is_leaf(kReader));
    }
    // Returns the numbers of all that the program was sent, with repeats.
    static Numbers received_by(const ReadingProgram& program) {
        Numbers numbers;
        for (const ReaderHistory::Receipt& receipt : program.reader().receipts)
            numbers.push_back(receipt.message);
        return numbers;
    }

    Hosts hosts;
    Network& network = hosts.network();
};

TEST_CASE("every repeat after an unknown id is flagged, although the reader resumes in their midst",
          "[sim][programs][reader_clocks]") {
    using enum ReaderHistory::Kind;
    constexpr std::size_t kReader = OrdersScene::kReader;
    constexpr std::size_t kCount = 100;  // more than a connection holds unread
    const bool host_restarts = GENERATE(false, true);
    CAPTURE(host_restarts);
    Options options = ethernet(2, base_seed());
    // For this long after a crash, every message has the flag anyway.
    options.config.flood.clock_skew_max = 2s;
    OrdersScene scene(std::move(options));
    Network& network = scene.network;
    ReadingProgram& program = scene.read(resuming);
    const ReaderHistory& reader = program.reader();
    network.run_for(1s);

    // An order from before a crash comes back last, so its id is no place to resume from.
    scene.publish(1);
    network.kill(kReader);
    network.fabric().set_group(kReader, 1);
    network.restart(kReader);
    network.run_for(15s);
    scene.publish(kCount, {kReader, "orders", 1h});
    scene.plug_in();
    network.run_for(10s);
    REQUIRE(reader.seen.size() == 1 + kCount);
    REQUIRE(reader.receipts.back().message == 0);
    const std::size_t before = reader.receipts.size();

    // The reader gets everything again, and leaves when it has read only a part.
    program.busy_until = Instant::max();
    scene.reconnect(program);
    scene.set_stopped(program, true);
    REQUIRE_FALSE(reader.gaps.empty());
    REQUIRE(reader.gaps.back().reason == gossip::ReplayGap::unknown_id);
    REQUIRE(reader.receipts.size() > before);
    REQUIRE(reader.receipts.size() < before + kCount);

    if (host_restarts) {
        network.stop_and_wait(kReader);
        network.restart(kReader);
    }
    program.busy_until = {};
    scene.set_stopped(program, false);
    network.run_for(5s);
    const auto repeats = std::span(reader.receipts).subspan(before);
    CHECK(repeats.size() >= kCount);
    CHECK(std::ranges::count(repeats, false, &ReaderHistory::Receipt::may_repeat) == 0);
}

TEST_CASE("an ordered reader resumes behind a message that its host still holds back",
          "[sim][programs][reader_clocks]") {
    constexpr std::size_t kPublisher = OrdersScene::kPublisher;
    constexpr std::size_t kReader = OrdersScene::kReader;
    const auto [host_restarts, resumes_twice] =
        GENERATE(table<bool, bool>({{false, false}, {true, false}, {false, true}}));
    CAPTURE(host_restarts, resumes_twice);
    OrdersScene scene(3);
    Network& network = scene.network;
    ReadingProgram& program = scene.read(ReaderHistory::Kind::resuming);
    network.run_for(1s);

    // The first messages of a run wait for news of the run before. This reader asks for no order.
    network.stop_and_wait(kPublisher);
    network.restart(kPublisher);
    network.run_for(300ms);
    scene.publish(2);
    REQUIRE(network.run_until([&] { return program.reader().seen.size() == 2; }, 500ms));
    program.is_stopped = true;
    scene.hosts.wake(kReader);
    scene.publish(1);
    scene.publish(1, {2, "orders", 1h});  // another publisher's, which is not held back
    if (host_restarts) {
        network.stop_and_wait(kReader);
        network.restart(kReader);
    }
    const Now now = scene.hosts.daemon(kReader)->now();
    REQUIRE(network.engine(kReader).begin_replay({.in_order = true}, now).position() <
            network.engine(kReader).begin_replay({}, now).position());

    scene.hosts.history().readers.front().in_order = true;
    if (resumes_twice) {
        // Its last message is then the other publisher's, which stands before those that it has
        // had.
        program.is_stopped = false;
        scene.hosts.wake(kReader);
        network.run_for(20ms);
        REQUIRE(OrdersScene::received_by(program) == OrdersScene::Numbers{0, 1, 3});
        program.is_stopped = true;
        scene.hosts.wake(kReader);
        network.run_for(20ms);
    }
    scene.set_stopped(program, false);
    scene.publish(1);
    network.run_for(10s);
    OrdersScene::Numbers unflagged;
    for (const ReaderHistory::Receipt& receipt : program.reader().receipts)
        if (!receipt.may_repeat) unflagged.push_back(receipt.message);
    CHECK_THAT(unflagged, Catch::Matchers::UnorderedEquals(OrdersScene::Numbers{0, 1, 2, 3, 4}));
    CHECK(program.reader().receipts.size() == (resumes_twice ? 7 : 5));
    CHECK(program.reader().gaps.empty());
}

// Routes bring no history that a reader has not asked for.
TEST_CASE(
    "a durable reader that begins just after a crash gets no older message, nor after the next",
    "[sim][programs][reader_clocks][flood]") {
    constexpr std::size_t kReader = OrdersScene::kReader;
    OrdersScene scene(3);
    Network& network = scene.network;
    network.kill(kReader, Stop::power_cut);
    scene.publish(3);
    network.run_for(5s);
    network.restart(kReader);
    const ReadingProgram& program = scene.read(ReaderHistory::Kind::durable);
    network.run_for(5s);
    network.kill(kReader, Stop::power_cut);
    const auto orders = scene.publish(1);
    network.restart(kReader);
    network.run_for(10s);
    CHECK(OrdersScene::received_by(program) == orders);
}

TEST_CASE("a reader that began with the clock hours ahead and no network misses no later message",
          "[sim][programs][reader_clocks]") {
    using enum ReaderHistory::Kind;
    constexpr std::size_t kReader = OrdersScene::kReader;
    const auto kind = GENERATE(durable, worker);
    const bool host_restarts = GENERATE(false, true);
    CAPTURE(kind, host_restarts);
    OrdersScene scene(3);
    Network& network = scene.network;
    network.stop_and_wait(kReader);
    network.fabric().set_group(kReader, 1);
    network.set_clock_offset(kReader, 2h / 1ms);
    network.restart(kReader);
    const ReadingProgram& program = scene.read(kind);
    network.run_for(5s);
    const auto orders = scene.publish(2);
    network.run_for(5s);

    if (host_restarts) network.stop_and_wait(kReader);
    network.set_clock_offset(kReader, 0);
    if (host_restarts) network.restart(kReader);
    scene.plug_in();
    network.run_for(30s);
    CHECK_THAT(OrdersScene::received_by(program), Catch::Matchers::UnorderedEquals(orders));
}

TEST_CASE("a reader resumes by id once the clock that was ahead after a crash is right again",
          "[sim][programs][reader_clocks]") {
    OrdersScene scene(3);
    Network& network = scene.network;
    network.kill(OrdersScene::kReader);
    network.set_clock_offset(OrdersScene::kReader, OrdersScene::kErrorMs);
    network.restart(OrdersScene::kReader);
    network.run_for(5s);
    network.set_clock_offset(OrdersScene::kReader, 0);
    network.run_for(20s);

    // By the clock that the host has started with, these orders are older than its crash.
    ReadingProgram& program = scene.read(ReaderHistory::Kind::resuming);
    network.run_for(1s);
    const auto orders = scene.publish(3);
    scene.reconnect(program);
    CHECK(OrdersScene::received_by(program) == orders);
    CHECK(program.reader().gaps.empty());
}

TEST_CASE("a new durable reader gets its past although the clock is set back as it subscribes",
          "[sim][programs][reader_clocks]") {
    OrdersScene scene(3);
    Network& network = scene.network;
    const auto orders = scene.publish(3);
    network.run_for(2s);
    // After a crash, dates decide which of the messages that come back are older than a reader.
    network.kill(OrdersScene::kReader);
    network.restart(OrdersScene::kReader);
    network.run_for(3s);

    network.set_clock_offset(OrdersScene::kReader, OrdersScene::kErrorMs);
    const ReadingProgram& program = scene.read(ReaderHistory::Kind::durable, 20s);
    network.run_for(1ms);
    REQUIRE(program.connection() != nullptr);
    REQUIRE(program.reader().receipts.empty());
    network.set_clock_offset(OrdersScene::kReader, 0);
    network.run_for(5s);
    CHECK_THAT(OrdersScene::received_by(program), Catch::Matchers::UnorderedEquals(orders));
}

// Only the flood lets a message overtake another, since a route's batches share one link.
TEST_CASE("after a crash a message is flagged if a confirmed one that has expired had overtaken it",
          "[sim][programs][reader_clocks][flood]") {
    constexpr std::size_t kReader = OrdersScene::kReader;
    // Addressed messages are numbered apart from the others.
    const bool is_brief_addressed = GENERATE(false, true);
    CAPTURE(is_brief_addressed);
    OrdersScene scene(2);
    Network& network = scene.network;
    const ReadingProgram& program = scene.read(ReaderHistory::Kind::durable, 0s, true);
    const ReaderHistory& reader = program.reader();
    network.run_for(1s);

    // The large order needs longer to arrive than the brief one lives.
    network.bottlenecks().set_access(kReader, {kMbit});
    Hosts::Post large{OrdersScene::kPublisher, "orders", 1h, 1, {}, 500'000};
    Hosts::Post brief{OrdersScene::kPublisher, "orders", 2s};
    (is_brief_addressed ? brief : large).to = kReader;
    scene.publish(1, large);
    scene.publish(1, brief);
    network.run_for(3s);
    REQUIRE(OrdersScene::received_by(program) == OrdersScene::Numbers{1});
    REQUIRE(reader.seen.at(1).confirmed);

    network.kill(kReader);
    network.restart(kReader);
    network.run_for(20s);
    REQUIRE(OrdersScene::received_by(program) == OrdersScene::Numbers{1, 0});
    CHECK(reader.receipts.back().is_out_of_order);
}

// Only the flood makes an automatic leaf, here and in the next case.
TEST_CASE("a reader on an automatic leaf gets a delayed message from a clock that was set back",
          "[sim][programs][reader_clocks][flood]") {
    constexpr std::size_t kSize = 10'000;
    constexpr std::size_t kSmallDatagramMax = 500;  // enough for all but messages
    OrdersScene scene(4);
    Network& network = scene.network;
    scene.make_automatic_leaf();
    const ReadingProgram& program = scene.read(ReaderHistory::Kind::plain);
    network.run_for(500ms);

    // The order is lost on its way at first, so the leaf hears of the later log before it.
    network.set_clock_offset(OrdersScene::kPublisher, -OrdersScene::kErrorMs);
    network.intercept = [](std::size_t host, const Arrival& arrival) {
        return host == OrdersScene::kReader && arrival.datagram.size() > kSmallDatagramMax;
    };
    const auto orders = scene.publish(1, {OrdersScene::kPublisher, "orders", 1h, 1, {}, kSize});
    scene.publish(1, {OrdersScene::kPublisher, "logs", 1h});
    network.run_for(500ms);
    REQUIRE(program.reader().receipts.empty());
    network.intercept = nullptr;
    network.run_for(5s);
    CHECK(OrdersScene::received_by(program) == orders);
    CHECK(program.reader().gaps.empty());
}

TEST_CASE("on an automatic leaf `since` reaches what was published after a clock was put right",
          "[sim][programs][reader_clocks][flood]") {
    OrdersScene scene(4);
    Network& network = scene.network;
    // All that the leaf receives from the publisher is dated by a clock that is ahead.
    network.set_clock_offset(OrdersScene::kPublisher, OrdersScene::kErrorMs);
    scene.make_automatic_leaf();
    network.set_clock_offset(OrdersScene::kPublisher, 0);

    scene.publish(1);
    network.run_for(8s);
    const auto recent = scene.publish(1);
    network.run_for(2s);
    REQUIRE(network.is_leaf(OrdersScene::kReader));
    const ReadingProgram& program = scene.read(ReaderHistory::Kind::durable, 5s);
    network.run_for(5s);
    CHECK(OrdersScene::received_by(program) == recent);
    CHECK(program.reader().gaps.empty());
}

TEST_CASE("a reader on a new host gets a gap although the publisher restarts with its clock ahead",
          "[sim][programs][reader_clocks]") {
    constexpr std::size_t kPublisher = OrdersScene::kPublisher;
    constexpr std::size_t kCompanion = 2;
    OrdersScene scene(3);
    Network& network = scene.network;
    // Two new hosts join each other, and have never met the publisher.
    for (const std::size_t host : {OrdersScene::kReader, kCompanion}) {
        network.stop_and_wait(host);
        network.forget_state(host);
        network.fabric().set_group(host, 1);
        network.restart(host);
    }
    network.connect(OrdersScene::kReader, network.node(kCompanion).at);
    const ReadingProgram& program = scene.read(ReaderHistory::Kind::durable);
    network.run_for(10s);

    // By the clock that the publisher restarts with, the order is older than those two hosts.
    scene.publish(1, {kPublisher, "orders", 1s});
    network.run_for(3s);
    network.stop_and_wait(kPublisher);
    network.set_clock_offset(kPublisher, OrdersScene::kErrorMs);
    network.restart(kPublisher);
    scene.plug_in();
    network.run_for(20s);
    REQUIRE(program.reader().receipts.empty());
    REQUIRE(program.reader().gaps.size() == 1);
    CHECK(program.reader().gaps.front().reason == gossip::ReplayGap::never_came);
}

// A job that is fetched from a route stays in the store for longer, and is done.
TEST_CASE("a job that expires while a new worker does its first one is reported, and is no gap",
          "[sim][programs][reader_clocks][flood]") {
    constexpr Duration kLifetime = 3s;
    OrdersScene scene(2);
    scene.publish(1);
    scene.publish(1, {OrdersScene::kPublisher, "orders", kLifetime});
    scene.network.run_for(kLifetime - 300ms);

    ReadingProgram& worker = scene.read(ReaderHistory::Kind::worker, 10s);
    worker.job_time = 500ms;
    scene.network.run_for(10s);
    REQUIRE(OrdersScene::received_by(worker) == OrdersScene::Numbers{0});
    CHECK(scene.hosts.history().job(1).is_reported);
    CHECK(worker.reader().gaps.empty());
}

}  // namespace
}  // namespace hearsay::sim
