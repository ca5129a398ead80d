#include "tests/sim/bandwidth/scenario.h"

// A fast stream is signed in wide batches, and nothing else is.
namespace hearsay::sim {
namespace {

// A batch that is not wide holds 44 messages of 1,000 bytes, which makes 23 for a thousand.
constexpr std::size_t kPlainBatchesMin = 22;
constexpr std::size_t kWideBatchesMax = 5;

// 10 MB a second.
Flow stream_for(Duration duration) {
    return {.size = 1000, .burst = 250, .interval = 25ms, .duration = duration};
}

std::size_t batches_for_a_thousand(Scenario& run, std::size_t flow) {
    const Figures figures = Scenario::show("stream", run.workload.figures(flow));
    REQUIRE(figures.accepted > 0);
    return 1000 * figures.batches / figures.accepted;
}

// Runs a stream, and returns the number of its flow.
std::size_t run_stream(Scenario& run, Duration duration) {
    const std::size_t flow = run.workload.start(stream_for(duration));
    run.network.run_for(duration);
    return flow;
}

}  // namespace

TEST_CASE("a fast stream takes a fifth of the signatures, and is pushed", "[sim][wide]") {
    Scenario run(ethernet(4));
    run_stream(run, 1s);
    const std::uint64_t datagrams = run.network.traffic().datagrams;
    const std::size_t stream = run_stream(run, 500ms);
    // Each of three hosts gets 1,000 messages in about 760 datagrams, and acknowledges them.
    CHECK(Scenario::show("datagrams", (run.network.traffic().datagrams - datagrams) / 5) <= 2700);
    run.check_no_loss();
    CHECK(batches_for_a_thousand(run, stream) <= kWideBatchesMax);
    CHECK(run.network.counter_sum(gossip::Counter::chunks_wanted) == 0);
}

TEST_CASE("a burst, and one on a quiet topic beside a stream, are not wide", "[sim][wide]") {
    Scenario run(ethernet(3));
    Flow burst = stream_for(0s);
    burst.topic = "reports";
    const std::size_t alone = run.workload.start(burst);
    burst.after = 1010ms;
    const std::size_t beside = run.workload.start(burst);
    run_stream(run, 1100ms);
    run.check_no_loss();
    CHECK(batches_for_a_thousand(run, alone) >= kPlainBatchesMin);
    CHECK(batches_for_a_thousand(run, beside) >= kPlainBatchesMin);
}

TEST_CASE("wide batches cross lossy links", "[sim][wide]") {
    Scenario run(ethernet(5));
    run_stream(run, 1s);
    run.network.faults().loss = GENERATE(0.01, 0.1);
    const std::size_t stream = run_stream(run, 300ms);
    run.check_no_loss();
    CHECK(batches_for_a_thousand(run, stream) <= kWideBatchesMax);
    CHECK(run.workload.figures(stream).max_ms <= 1000);
}

TEST_CASE("a link that becomes narrow ends wide batches, and alarms overtake those that wait",
          "[sim][wide]") {
    Scenario run(ethernet(4));
    run_stream(run, 1s);
    run.network.bottlenecks().set_access(3, {2 * kMbit});
    const std::size_t alarms = run.workload.start(alarms_for(10s));
    run_stream(run, 6s);
    const std::size_t later = run_stream(run, 4s);
    run.check_no_loss();
    CHECK(batches_for_a_thousand(run, later) >= kPlainBatchesMin);
    CHECK(Scenario::show("alarms", run.workload.figures(alarms, 3)).max_ms <= 1000);
}

TEST_CASE("a host that returns gets the wide batches that it has missed, once", "[sim][wide]") {
    Scenario run(ethernet(4));
    run.workload.kill(3, Stop::clean);
    REQUIRE(run.network.run_until([&] { return !run.network.is_running(3); }, 10s));
    const std::size_t stream = run_stream(run, 3s);
    run.network.restart(3);
    run.check_no_loss();
    CHECK(Scenario::show("on that host", run.workload.figures(stream, 3)).delivered == 30'000);
    const std::uint64_t bytes = run.network.engine(3).counters()[gossip::Counter::bytes_received];
    CHECK(Scenario::show("bytes", bytes) <= 36'000'000);
}

TEST_CASE("a host with a small store signs no wide batches", "[sim][wide]") {
    Options options = ethernet(3);
    options.host(0).config.limits.store = 8 << 20;
    Scenario run(options);
    const std::size_t stream = run_stream(run, 1500ms);
    run.check_no_loss();
    CHECK(batches_for_a_thousand(run, stream) >= kPlainBatchesMin);
}

// A host with a small store lacks the feature, as one of 0.6.0 does. tests/compat has that release.
TEST_CASE("no batch is wide once a host without the feature has joined", "[sim][wide]") {
    Scenario run(ethernet(3));
    run_stream(run, 700ms);
    const std::size_t before = run_stream(run, 200ms);
    Newcomer late{.seeds = {0}};
    late.settings.config.limits.store = 15 << 20;
    run.network.add_host(late);
    run_stream(run, 1s);
    const std::size_t after = run_stream(run, 200ms);
    run.check_no_loss();
    CHECK(batches_for_a_thousand(run, before) <= kWideBatchesMax);
    CHECK(batches_for_a_thousand(run, after) >= kPlainBatchesMin);
}

}  // namespace hearsay::sim
