#include "tests/catch.h"
#include "tests/sim/load/workload.h"

// The simulator's own bottlenecks, firewalls and audit, on which the other tests here rely.
namespace hearsay::sim {

TEST_CASE("a bottleneck sends at its rate and drops at the tail", "[sim][model]") {
    Bottleneck link({8 * kMbit, 20ms, 5ms});
    const Instant start{1h};
    const std::size_t size = frame_size(958, true);
    for (int i = 1; i <= 5; ++i) CHECK((link.pass(size, start) == start + 20ms + i * 1ms));
    CHECK_FALSE(link.pass(size, start));
    CHECK((link.pass(size, start + 1ms) == start + 26ms));
    CHECK(link.bytes_passed() == 6000);
    CHECK(link.bytes_dropped() == 1000);
    CHECK(link.pass(frame_size(1472, true), start + 1s));
    CHECK_FALSE(link.pass(frame_size(1473, true), start + 1s));
}

TEST_CASE("a datagram crosses the uplink, the site link and the downlink", "[sim][model]") {
    Options options = ethernet(2);
    options.bottlenecks.set_site(1, 1);
    options.bottlenecks.set_access(0, {.delay = 10ms}, {});
    options.bottlenecks.link_sites(0, 1, {.delay = 20ms});
    options.bottlenecks.set_access(1, {}, {.delay = 40ms});
    Network network(options);
    network.run_for(3s);
    Workload workload(network);
    const std::size_t flow = workload.start({});
    CHECK_FALSE(workload.settle(1s));
    CHECK(workload.figures(flow).max_ms > 70);
    CHECK(workload.figures(flow).max_ms < 75);
}

TEST_CASE("a firewalled host dials but cannot be dialled", "[sim][model]") {
    Options options = ethernet(2);
    options.topology = Topology::none;
    options.host(1).is_firewalled = true;
    Network network(options);
    network.connect(0, network.node(1).at);
    network.run_for(5s);
    CHECK_FALSE(network.is_connected());
    network.connect(1, network.node(0).at);
    network.run_for(5s);
    CHECK(network.is_connected());
}

TEST_CASE("a node's tags and configuration hold at once and after a restart", "[sim][model]") {
    Network network(ethernet(2));
    const std::vector<config::Tag> tags{{"site", "north"}};
    config::Gossip config = network.node(1).settings.config;
    config.flood.rate = 500'000;
    network.configure(1, config);
    network.set_tags(1, tags);
    for (int process = 0; process < 2; ++process) {
        network.run_for(5s);
        CHECK((network.snapshot(0).members.at(1).tags == tags));
        CHECK(network.snapshot(0).waiting.rate == 0);
        CHECK(network.snapshot(1).waiting.rate == 500'000);
        network.stop_and_wait(1);
        network.restart(1);
    }
}

TEST_CASE("the audit finds a loss unless the crashed publisher told nobody", "[sim][model]") {
    Network network(ethernet(3));
    network.run_for(3s);
    Workload workload(network);
    network.partition({{2}});
    const std::size_t told = workload.start({});
    CHECK(workload.settle(1s).value_or("").starts_with("silent loss: node2"));
    network.partition({{2}, {1}});
    const std::size_t untold = workload.start({.to = {1}});
    network.run_for(5s);
    CHECK(workload.figures(untold).silently_lost == 1);
    workload.kill(0, Stop::crash_members_kept);
    CHECK(workload.figures(told).silently_lost == 1);
    CHECK(workload.figures(untold).silently_lost == 0);
}

}  // namespace hearsay::sim
