#include "tests/sim/load/load_plan.h"

#include <algorithm>
#include <stdexcept>

namespace hearsay::sim {
namespace {

constexpr Duration kTrafficTime = 20s;
constexpr Duration kFaultTimeMax = 20s;
// Payload bytes times hosts, which is what a run costs.
constexpr std::size_t kPlanBytes = 16'000'000;
// The most that three hosts publish, 5.3 MB, needs 530 s at 256 kbit/s and 3.2 bytes for each.
constexpr Duration kSettleLimit = 15min;

}  // namespace

LoadPlan::LoadPlan(std::uint64_t seed)
    : random_(plan_random("load", seed)),
      options_(ethernet(3 + random_.below(12), seed)),
      may_be_harsh_(happens(0.7)) {
    text_.precision(4);
    draw_network();
    // One flow has most of the bytes, so that it fills a slow link or a small store.
    const std::size_t bytes = kPlanBytes / options_.nodes;
    const std::size_t others = 1 + random_.below(5);
    draw_flow(bytes * 2 / 3);
    for (std::size_t i = 0; i < others; ++i) draw_flow(bytes / 3 / others);
    if (may_be_harsh_ && happens(0.5)) draw_partition();
    draw_outages();
    if (is_benign_) text_ << "  benign: what lives for 60 s must arrive\n";
}

LinkShape LoadPlan::draw_link() {
    const bool is_narrow = may_be_harsh_ && happens(0.3);
    if (is_narrow) is_benign_ = false;
    const LinkShape shape{is_narrow ? kKbit * one_of({256U, 512U, 1000U})
                                    : kMbit * one_of({2U, 2U, 5U, 10U, 100U, 1000U}),
                          one_of({0ms, 0ms, 2ms, 20ms, 50ms}), one_of({20ms, 50ms, 100ms, 400ms})};
    text_ << " [" << shape.bits_per_second / kKbit << " kbit/s, delay " << shape.delay / 1ms
          << " ms, queue " << shape.queue / 1ms << " ms]";
    return shape;
}

void LoadPlan::draw_network() {
    const auto sites = one_of<std::size_t>({1, 1, 2, 2, 3});
    if (happens(0.5)) options_.config.flood.site_tag = "site";
    options_.faults.loss = one_of({0.0, 0.0, 0.001, 0.01, 0.03});
    const Duration jitter = one_of({0us, 0us, 200us});
    options_.faults.delay_mean += jitter;
    if (may_be_harsh_ && happens(0.2)) options_.config.limits.store = 1 << 20;
    text_ << "seed " << options_.seed << ": " << options_.nodes << " hosts, site_tag '"
          << options_.config.flood.site_tag << "', loss " << options_.faults.loss << ", jitter "
          << jitter / 1us << " us\n";
    for (std::size_t one = 0; one < sites; ++one)
        for (std::size_t other = one + 1; other < sites; ++other) {
            text_ << "  sites " << one << " and " << other << ":";
            options_.bottlenecks.link_sites(one, other, draw_link());
            text_ << "\n";
        }
    for (std::size_t node = 0; node < options_.nodes; ++node) draw_host(node, sites);
}

void LoadPlan::draw_host(std::size_t node, std::size_t sites) {
    HostSettings& host = options_.host(node);
    const std::size_t site = random_.below(sites);
    options_.bottlenecks.set_site(node, site);
    host.tags.push_back({"site", std::to_string(site)});
    text_ << "  node" << node << ": site " << site;
    if (happens(0.3)) {
        text_ << ", access";
        const LinkShape up = draw_link();
        const bool is_symmetric = happens(0.7);
        if (!is_symmetric) text_ << " up, down";
        options_.bottlenecks.set_access(node, up, is_symmetric ? up : draw_link());
    }
    if (may_be_harsh_ && happens(0.05)) host.config.limits.store = 2 << 20;
    if (host.config.limits.store < config::Limits{}.store) {
        is_benign_ = false;
        text_ << ", store " << (host.config.limits.store >> 20) << " MiB";
    }
    if (node > 0 && happens(0.2)) {  // node 0 is everybody's seed
        host.config.flood.leaf = true;
        host.is_firewalled = happens(0.3);
        text_ << (host.is_firewalled ? ", firewalled leaf:" : ", leaf:");
        for (const char* pattern : {"logs/*", "alarm/*", "deploy"}) {
            if (happens(0.5)) continue;
            host.config.flood.topics.emplace_back(pattern);
            text_ << " " << pattern;
        }
    } else if (happens(0.7)) {
        host.readers = draw_readers();
        if (happens(0.5)) {
            const Duration at = random_.between(0s, kTrafficTime + kFaultTimeMax);
            text_ << ", from +" << in_seconds(at) << " s";
            changes_.push_back({node, at, draw_readers()});
        }
    }
    text_ << "\n";
}

std::set<std::string> LoadPlan::draw_readers() {
    std::set<std::string> readers;
    text_ << ", reads:";
    for (const char* pattern : {"logs/*", "alarm/*", "deploy"})
        if (happens(0.3)) text_ << " " << *readers.insert(pattern).first;
    return readers;
}

void LoadPlan::draw_flow(std::size_t bytes_max) {
    Flow flow;
    // Often the same publisher, so that topics and lifetimes mix in one stream.
    flow.publisher = !flows_.empty() && happens(0.5) ? flows_.back().publisher : any_node();
    flow.topic = one_of({"logs/web", "logs/db", "alarm/disk", "deploy", "hearsay/test"});
    flow.size = std::min(
        bytes_max, one_of<std::size_t>({16, 200, 200, 1000, 1000, 5000, 30'000, 200'000, 1 << 20}));
    flow.lifetime = one_of({1s, 3s, 10s, 60s, 60s, 600s, 3600s});
    flow.duration = random_.between(1s, kTrafficTime);
    flow.after = random_.between(0s, kTrafficTime - flow.duration);
    const std::size_t count = bytes_max / std::max<std::size_t>(flow.size, 500);
    const std::size_t bursts = std::min(count, one_of<std::size_t>({5, 50, 300}));
    flow.burst = flows_.empty() || happens(0.5) ? count / bursts : 1;
    flow.interval = flow.duration / static_cast<Duration::rep>(bursts) + 1ns;
    if (happens(0.2)) flow.to = {any_node(), any_node()};
    text_ << "  flow " << flows_.size() << ": node" << flow.publisher << " " << flow.topic << ", "
          << bursts << " x " << flow.burst << " x " << flow.size << " bytes, lifetime "
          << flow.lifetime / 1s << " s, +" << in_seconds(flow.after) << " to +"
          << in_seconds(flow.after + flow.duration) << " s";
    for (const std::size_t node : flow.to) text_ << ", for node" << node;
    text_ << "\n";
    flows_.push_back(std::move(flow));
}

void LoadPlan::draw_partition() {
    is_benign_ = false;
    const Duration from = random_.between(0s, kTrafficTime);
    Partition partition{{}, from, from + random_.between(1s, kFaultTimeMax)};
    const std::size_t first = any_node();
    const std::size_t count = 1 + random_.below(options_.nodes / 2);
    text_ << "  partition, +" << in_seconds(from) << " to +" << in_seconds(partition.until)
          << " s:";
    for (std::size_t i = 0; i < count; ++i) {
        partition.side.push_back((first + i) % options_.nodes);
        text_ << " node" << partition.side.back();
    }
    text_ << "\n";
    partition_ = std::move(partition);
}

void LoadPlan::draw_outages() {
    for (std::uint64_t left = random_.below(4); left > 0; --left) {
        const std::size_t node = any_node();
        if (std::ranges::count(outages_, node, &Outage::node) > 0) continue;
        const bool is_crash = may_be_harsh_ && happens(0.5);
        if (is_crash) is_benign_ = false;
        // The store is in memory: what a stopping publisher has not sent yet can only be a gap.
        if (is_benign_ && std::ranges::count(flows_, node, &Flow::publisher) > 0) continue;
        const Stop stop =
            is_crash ? one_of({Stop::crash_members_kept, Stop::crash_state_lost}) : Stop::clean;
        const Duration from = random_.between(0s, kTrafficTime);
        // A clean stop takes up to 2 s.
        const Duration until = from + random_.between(is_crash ? 0s : 3s, kFaultTimeMax);
        outages_.push_back({node, stop, from, until});
        text_ << "  node" << node << (is_crash ? " crashes" : " stops")
              << (stop == Stop::crash_state_lost ? " and loses its state" : "") << ", +"
              << in_seconds(from) << " to +" << in_seconds(until) << " s\n";
    }
}

std::optional<std::string> LoadPlan::run() try {
    Network network(options_);
    if (!network.run_until([&] { return network.members_agree(); }, 2min))
        return "the network never formed";
    network.run_for(random_.between(0s, 5s));
    text_ << "  +0 is at " << in_seconds(network.elapsed()) << " s\n";

    Workload workload(network);
    for (const Flow& flow : flows_) workload.start(flow);
    for (const Outage& outage : outages_) {
        network.at(outage.from, [&workload, outage] { workload.kill(outage.node, outage.stop); });
        network.at(outage.until, [&network, outage] { network.restart(outage.node); });
    }
    for (const ReaderChange& change : changes_)
        network.at(change.at,
                   [&workload, change] { workload.set_readers(change.node, change.readers); });
    if (partition_) {
        network.at(partition_->from, [&, side = partition_->side] { network.partition({side}); });
        network.at(partition_->until, [&] { network.heal(); });
    }
    // Longer than the faults last, for copies that come late and must not be delivered again.
    network.run_for(kTrafficTime + kFaultTimeMax + 10s);
    auto violation = workload.settle(kSettleLimit, is_benign_ ? Duration(60s) : Duration::max());
    // A host that stays alone after a crash is owed nothing, which must not pass for success.
    if (!violation && !network.run_until([&] { return network.is_connected(); }, kSettleLimit))
        violation = "the network never reconnected";
    exemptions_ = workload.exemptions();
    text_ << workload.summary();
    return violation ? violation : workload.flapping();
} catch (const std::runtime_error& breach) {
    return breach.what();
}

}  // namespace hearsay::sim
