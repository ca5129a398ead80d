#include "tests/sim/bandwidth/scenario.h"

// Two sites with a narrow link between them.
namespace hearsay::sim {
namespace {

// Node 0 is in site 0. All hosts carry the tag, whether or not flood.site_tag names it.
Options two_sites(std::size_t each, const LinkShape& link, const std::string& site_tag) {
    Options options = ethernet(2 * each);
    options.config.flood.site_tag = site_tag;
    options.bottlenecks.link_sites(0, 1, link);
    for (std::size_t node = 0; node < 2 * each; ++node) {
        options.bottlenecks.set_site(node, node / each);
        options.host(node).tags.push_back({"site", std::to_string(node / each)});
    }
    return options;
}

Flow reports_for(Duration duration) {
    return {.topic = "reports", .size = 800, .interval = 25ms, .duration = duration};
}

// For each message.
struct Copies {
    double counted = 0;   // datagrams with its payload, both ways
    double by_bytes = 0;  // all bytes from site 0 to site 1, in units of one such datagram
};

Copies measure_copies(Scenario& run) {
    const Bottlenecks& links = run.network.bottlenecks();
    std::map<Endpoint, std::size_t> sites;
    for (std::size_t node = 0; node < run.network.size(); ++node)
        sites[run.network.node(node).at] = links.site_of(node);
    // The cheap sealer hides nothing, and a datagram has room for one report.
    const std::string payload(700, Workload::kFiller);
    double copies = 0;
    std::size_t copy_size = kMtu;
    run.network.intercept = [&](std::size_t node, const Arrival& arrival) {
        if (sites.at(arrival.from) != links.site_of(node) &&
            text_of(arrival.datagram).find(payload) != std::string_view::npos) {
            ++copies;
            copy_size = std::min(copy_size, frame_size(arrival.datagram.size(), true));
        }
        return false;
    };
    const std::uint64_t before = links.site_link(0, 1).bytes_passed();
    const std::size_t flow = run.workload.start(reports_for(load_time(5)));
    run.network.run_for(load_time(5));
    run.network.intercept = nullptr;
    const auto messages = static_cast<double>(run.workload.figures(flow).accepted);
    const auto bytes = static_cast<double>(links.site_link(0, 1).bytes_passed() - before);
    CHECK(copies >= messages);
    return {Scenario::show("copies", copies / messages),
            Scenario::show("copies by bytes", bytes / static_cast<double>(copy_size) / messages)};
}

}  // namespace

TEST_CASE("a narrow link between sites slows the publisher", "[sim][slow_links][site_loss]") {
    const int delay_ms = GENERATE(0, 20);
    const int queue_ms = GENERATE(50, 400);
    CAPTURE(delay_ms, queue_ms);
    Scenario run(two_sites(6, {5 * kMbit, delay_ms * 1ms, queue_ms * 1ms}, ""));
    Scenario::show("delay, ms", delay_ms);
    Scenario::show("queue, ms", queue_ms);
    // As short-lived as the run, so that a growing backlog shows as loss.
    const Duration time = load_time(20);
    const std::size_t logs = run.workload.start(logs_at(1'000'000, time, time));
    const auto named = run.run_and_watch(time);
    CHECK_FALSE(named.waited_for.empty());
    CHECK_FALSE(named.slow.empty());
    CHECK(named.outrun.empty());
    run.check_no_loss();
    CHECK(run.workload.figures(logs).rate >= gossip::DeliverySnapshot::kRateMin);
}

TEST_CASE("at most three copies cross between tagged sites", "[sim][slow_links][copies]") {
    const std::size_t each = GENERATE(4U, 8U);
    CAPTURE(each);
    Scenario run(two_sites(each, {5 * kMbit}, "site"));
    Scenario::show("hosts in each site", each);
    run.workload.start(reports_for(3s));
    run.network.run_for(3s);
    const Copies copies = measure_copies(run);
    CHECK(copies.counted <= 3);
    // Announcements and heartbeats grow with the number of links that cross.
    if (each == 4) CHECK(copies.by_bytes <= 3);
    run.check_no_loss();
}

TEST_CASE("a killed gateway is replaced and nothing is lost", "[sim][slow_links][copies]") {
    const std::size_t site = GENERATE(0U, 1U);
    CAPTURE(site);
    Scenario run(two_sites(8, {5 * kMbit}, "site"));
    Scenario::show("site of the gateway", site);
    // The two lowest keys are gateways, so the lowest apart from the publisher's is one.
    std::map<crypto::NodeId, std::size_t> by_key;
    for (std::size_t node = 1; node < run.network.size(); ++node)
        if (run.network.bottlenecks().site_of(node) == site)
            by_key[run.network.node(node).id] = node;
    run.workload.start(reports_for(12s));
    run.network.run_for(2s);
    run.workload.kill(by_key.begin()->second, Stop::crash_members_kept);
    run.network.run_for(10s);
    CHECK(measure_copies(run).counted <= 3);
    run.check_no_loss();
}

TEST_CASE("a restarted host catches up from its own site", "[sim][slow_links][copies]") {
    const std::size_t each = GENERATE(2U, 5U);
    CAPTURE(each);
    Scenario run(two_sites(each, {100 * kMbit}, "site"));
    const std::size_t flow = run.workload.start(logs_at(1'000'000, 1s, 10min));
    run.network.run_for(5s);
    const std::uint64_t stored = run.workload.figures(flow).accepted * 200;
    const auto& link = run.network.bottlenecks().site_link(0, 1);
    for (std::size_t turn = 0; turn < 10; ++turn) {
        const std::size_t node = each + turn % each;
        const std::uint64_t before = link.bytes_passed();
        run.workload.kill(node, Stop::clean);
        run.network.run_for(1s);
        run.network.restart(node);
        run.network.run_for(3s);
        CAPTURE(turn);
        CHECK(run.network.snapshot(node).bytes_stored >= stored);
        CHECK(link.bytes_passed() - before < stored / 4);
    }
}

}  // namespace hearsay::sim
