#include "tests/sim/churn/churn_plan.h"

#include <algorithm>
#include <stdexcept>

namespace hearsay::sim {
namespace {

constexpr std::size_t kEpisodes = 8;
constexpr Duration kEpisodePauseMax = 6s;
constexpr Duration kFlowTime = 60s;
// Messages a second times hosts, which is what a run costs.
constexpr std::size_t kDeliveryRate = 250;
// A single hub has room for so many, and for a visitor.
constexpr std::size_t kLeavesMax = 58;
constexpr std::size_t kHostsMax = 90;  // all that there have been

}  // namespace

ChurnPlan::ChurnPlan(std::uint64_t seed)
    : seed_(seed), random_(plan_random("churn", seed)), network_(draw_network()) {}

const std::vector<std::pair<std::string, ChurnPlan::Play>>& ChurnPlan::catalogue() {
    static const std::vector<std::pair<std::string, Play>> all{
        {"address reuse", &ChurnPlan::reuse_addresses},
        {"mass departure", &ChurnPlan::depart_in_bulk},
        {"mass arrival", &ChurnPlan::arrive_in_bulk},
        {"visitor", &ChurnPlan::visit},
        {"visitor that reaches nobody", &ChurnPlan::visit_in_vain},
        {"new tag", &ChurnPlan::change_tag},
        {"new role", &ChurnPlan::change_role},
        {"new filter", &ChurnPlan::change_filter},
        {"restart", &ChurnPlan::restart},
        {"pause", &ChurnPlan::pause},
        {"partition", &ChurnPlan::partition},
        {"late router", &ChurnPlan::start_before_router},
        {"slow bystander", &ChurnPlan::slow_down_bystander},
        {"fault beside a flood", &ChurnPlan::fail_beside_flood}};
    return all;
}

std::set<std::string> ChurnPlan::all_episodes() {
    std::set<std::string> names;
    for (const auto& [name, play] : catalogue()) names.insert(name);
    return names;
}

std::string ChurnPlan::events() const {
    std::map<crypto::NodeId, std::string> names;
    for (std::size_t node = 0; node < network_.size(); ++node)
        names[network_.node(node).id] = network_.node(node).name();
    std::ostringstream out;
    for (const auto& [at, node, event, is_about_running] : network_.noticed())
        out << (at - network_.time() + network_.elapsed()) / 1ms << " node" << node << " "
            << name_of(event.kind) << " " << names[event.member] << " " << names[event.other] << " "
            << event.text << "\n";
    return out.str();
}

// ---- the network

Options ChurnPlan::draw_network() {
    const auto hosts = one_of<std::size_t>({3, 5, 8, 12, 16, 16, 24, 48, 62});
    leaf_share_ = hosts == 62 ? 1.0 : one_of({0.0, 0.2, 0.5, 1.0});
    Options options = ethernet(hosts, seed_);
    options.keepers = {0};
    options.faults.loss = one_of({0.0, 0.0, 0.01});
    options.faults.delay_min = options.faults.delay_mean =
        one_of({100us, 100us, 5'000us, 20'000us});
    text_ << "seed " << seed_ << ": " << hosts << " hosts, loss " << options.faults.loss
          << ", delay " << options.faults.delay_min / 1us << " us; leaves:";
    for (std::size_t node = 2; node < hosts; ++node) {
        const HostSettings& host = options.host(node) = draw_host();
        if (host.config.flood.leaf) text_ << " " << node << (host.is_firewalled ? "f" : "");
    }
    text_ << "\n";
    return options;
}

HostSettings ChurnPlan::draw_host() {
    HostSettings host;
    if (!happens(leaf_share_)) return host;
    host.config.flood.leaf = true;
    host.is_firewalled = happens(0.2);
    for (const char* pattern : {"logs/*", "alarm/*"})
        if (happens(0.5)) host.config.flood.topics.emplace_back(pattern);
    return host;
}

void ChurnPlan::start_flows() {
    const std::vector<std::size_t> hosts = steady_hosts({});
    for (const std::size_t publisher : std::span(hosts).first(3)) {
        const Flow flow{.publisher = publisher,
                        .topic = one_of({"logs/web", "alarm/disk"}),
                        .size = one_of<std::size_t>({100, 100, 3000}),
                        .interval = 3000ms * network_.size() / kDeliveryRate,
                        .duration = kFlowTime,
                        .lifetime = one_of({3s, 10s, 60s, 60s})};
        text_ << "  node" << publisher << " publishes " << flow.topic << ", " << flow.size
              << " bytes that live for " << flow.lifetime / 1s << " s\n";
        workload_.start(flow);
    }
}

ChurnAudit::Violations ChurnPlan::run() try {
    if (!network_.run_until([&] { return network_.members_agree(); }, 1min))
        return {{"list", "the network never formed"}};
    network_.run_for(6s);  // the audit of delays takes the first hosts for settled
    audit_.emplace(network_, workload_);
    start_flows();
    for (std::size_t played = 0; played < kEpisodes;) {
        const auto& [name, play] = catalogue()[random_.below(catalogue().size())];
        const Duration at = network_.elapsed();
        if (!(this->*play)()) {
            network_.run_for(100ms);
            continue;
        }
        text_ << "  <- " << name << ", at " << at / 1ms << " ms\n";
        episodes_.insert(name);
        ++played;
        network_.run_for(random_.between(0s, kEpisodePauseMax));
    }
    network_.run_for(ChurnAudit::kListTime + 15s);
    violations_.merge(audit_->finish());
    if (const auto flapping = workload_.flapping()) violations_.try_emplace("mode", *flapping);
    text_ << "  longest delay beside one fault: " << audit_->delay_max() / 1ms << " ms\n";
    return violations_;
} catch (const std::runtime_error& breach) {
    return {{"ledger", breach.what()}};
}

// ---- episodes: hosts come and go

bool ChurnPlan::reuse_addresses() {
    const std::vector<std::size_t> dead = victims(1 + random_.below(3));
    if (dead.empty() || network_.size() >= kHostsMax) return false;
    for (const std::size_t node : dead) kill(node, Stop::crash_members_kept);
    network_.run_for(one_of({0ms, 500ms, 5'000ms}));
    for (const std::size_t node : dead)
        add_host(network_.node(node).settings, network_.node(node).at);
    return true;
}

bool ChurnPlan::depart_in_bulk() {
    // A host that is away would be left with the addresses of the dead alone.
    std::vector<std::size_t> hosts = steady_hosts();
    if (hosts.size() < 8 || hosts.size() < network_.running_count()) return false;
    std::stable_partition(hosts.begin(), hosts.end(),
                          [&](std::size_t node) { return !is_leaf(node); });
    if (is_leaf(hosts[1])) return false;
    for (std::size_t i = 2; i < hosts.size(); ++i)  // two full hosts stay, and some others
        std::swap(hosts[i], hosts[i + random_.below(hosts.size() - i)]);
    const auto survivors = one_of<std::size_t>({3, 3, hosts.size() / 2});
    for (const std::size_t node : std::span(hosts).subspan(survivors))
        kill(node, happens(1.0 / 3) ? Stop::clean : Stop::crash_members_kept);
    return true;
}

bool ChurnPlan::arrive_in_bulk() {
    const std::size_t count = 5 + random_.below(15);
    // So many that catch up on a flood at once hold publishers back for up to about a second.
    if (network_.size() + count > kHostsMax || network_.time() < flooded_until_) return false;
    for (std::size_t i = 0; i < count; ++i)
        add_host(network_.running_count() < kLeavesMax ? draw_host() : HostSettings{});
    return true;
}

bool ChurnPlan::visit() {
    const std::size_t node = add_host(draw_host());
    workload_.start({.publisher = node, .topic = "alarm/job", .burst = 1 + random_.below(10)});
    network_.run_for(one_of({1ms, 1ms, 30ms, 2'000ms}));
    if (happens(0.25)) {
        kill(node, Stop::crash_members_kept);
        return true;
    }
    const Flow last_words{.publisher = node, .topic = "alarm/done"};
    const std::size_t flow = workload_.start(last_words);
    network_.run_for(10ms);
    kill(node, Stop::clean);
    network_.run_until([&] { return !network_.is_running(node); }, 3s);
    if (network_.node(node).unsent > 0 || workload_.figures(flow).accepted != 1)
        violations_.try_emplace("delivery", network_.node(node).name() + " left messages unsent");
    return true;
}

bool ChurnPlan::visit_in_vain() {
    network_.fabric().set_group(network_.size(), ++last_number_);
    const std::size_t node = add_host(draw_host());
    const std::size_t count = 1 + random_.below(10);
    workload_.start({.publisher = node, .topic = "alarm/job", .burst = count});
    network_.run_for(10ms);
    kill(node, Stop::clean);
    network_.run_until([&] { return !network_.is_running(node); }, 3s);
    if (network_.node(node).unsent != count)
        violations_.try_emplace("delivery", network_.node(node).name() + " left without a word");
    workload_.note_crash(node);
    return true;
}

bool ChurnPlan::restart() {
    const std::vector<std::size_t> hosts = victims(1, happens(0.7));
    if (hosts.empty()) return false;
    const std::size_t node = hosts.front();
    const Stop stop = one_of({Stop::clean, Stop::crash_members_kept});
    kill(node, stop);
    network_.run_until([&] { return !network_.is_running(node); }, 3s);
    network_.at(one_of({10ms, 1'000ms, 8'000ms}), [this, node, stop] {
        if (stop != Stop::clean) audit_->note_fresh_start(node);
        audit_->note_return(node);
        network_.restart(node);
    });
    return true;
}

bool ChurnPlan::pause() {
    const std::vector<std::size_t> hosts = victims(1, happens(0.5));
    if (hosts.empty()) return false;
    pause_for(hosts.front(), one_of({300ms, 1'200ms, 4'000ms, 20'000ms}));
    return true;
}

bool ChurnPlan::partition() {
    const std::vector<std::size_t> hosts = victims(1 + random_.below(3));
    if (hosts.empty()) return false;
    cut_off(hosts, one_of({700ms, 3'000ms, 12'000ms}));
    return true;
}

// The new hosts find each other at once, and the others 8 s later. By then a publisher's old
// messages have expired, and it has a new one.
bool ChurnPlan::start_before_router() {
    const std::size_t publisher = steady_full_host();
    const Flow old{.publisher = publisher, .interval = 20ms, .duration = 400ms, .lifetime = 1s};
    workload_.start(old);
    network_.run_for(2s);
    const std::size_t first = network_.size();
    cut_off({first, first + 1}, 8s);
    network_.add_host({.seeds = {publisher}});
    network_.add_host({.seeds = {first, publisher}});
    for (const std::size_t node : {first, first + 1}) audit_->note_fresh_start(node);
    workload_.start({.publisher = publisher, .after = 7s});
    network_.run_for(8s);
    return true;
}

bool ChurnPlan::fail_beside_flood() {
    const std::vector<std::size_t> hosts = victims(1, true);
    // Over a long, lossy way the flood would be too much by itself.
    if (hosts.empty() || network_.running_count() > 16 || network_.faults().delay_mean > 5ms)
        return false;
    audit_->note_fault(hosts.front());  // so that it does not publish the flood
    const std::size_t publisher = steady_full_host();
    text_ << "  node" << publisher << " floods;";
    workload_.start(
        {.publisher = publisher, .size = 1000, .burst = 10, .interval = 10ms, .duration = 1500ms});
    network_.run_for(300ms);
    if (happens(0.5))
        pause_for(hosts.front(), one_of({900ms, 3'000ms}));
    else
        kill(hosts.front(), Stop::crash_members_kept);
    network_.run_for(1200ms);
    return true;
}

// ---- episodes: hosts change

// The next episodes meet a host that has become a leaf by itself, and that returns among them.
bool ChurnPlan::slow_down_bystander() {
    constexpr Duration kSlowTime = 25s;
    const std::vector<std::size_t> hosts = victims(1, true);
    if (hosts.empty() || is_leaf(hosts.front()) || network_.running_count() > 16 ||
        episodes_.contains("slow bystander"))
        return false;
    const std::size_t node = hosts.front();
    audit_->note_fault(node);
    const std::size_t publisher = steady_full_host();
    text_ << "  node" << node << " is slow, and node" << publisher << " floods;";
    workload_.set_readers(node, {"status", "alarm/job"});
    workload_.start({.publisher = steady_full_host(),
                     .topic = "status",
                     .interval = 200ms,
                     .duration = kSlowTime});
    network_.bottlenecks().set_access(node, {}, {kMbit});
    network_.at(kSlowTime, [this, node] { network_.bottlenecks().set_access(node, {}); });
    workload_.start({.publisher = publisher,
                     .topic = "bulk",
                     .size = 4000,
                     .burst = 2,
                     .interval = 50ms,
                     .duration = kSlowTime});
    audit_->note_full_link(publisher, node, kSlowTime);
    const Instant began = network_.time();
    const bool is_freed = network_.run_until([&] { return is_leaf(node); }, kSlowTime);
    if (!is_freed) text_ << " it stays full;";
    // Publishers double their rate each second, or have a backlog to send.
    network_.run_for(is_freed ? 5s : 20s);
    audit_->note_slowed(began);
    flooded_until_ = began + kSlowTime;
    audit_->note_return(node);
    return true;
}

bool ChurnPlan::change_tag() {
    const auto node = changeable_host();
    if (!node) return false;
    if (happens(0.5) && victims(1).size() == 1 && is_leaf(*node)) cut_off({*node}, 700ms);
    const std::string value = std::to_string(++last_number_);
    text_ << "  node" << *node << " is tagged;";
    network_.set_tags(*node, {{"wave", value}});
    workload_.note_changed(*node);
    publish_to("wave=" + value, *node);
    return true;
}

bool ChurnPlan::change_role() {
    const auto node = changeable_host();
    if (!node || !audit_->is_steady(0, 3s)) return false;
    const std::string role = "role" + std::to_string(++last_number_);
    const crypto::NodeId id = network_.node(*node).id;
    if (network_.decide(0, gossip::SetRole{id, role})) return false;
    text_ << "  node" << *node << " gets a role;";
    const auto knows = [&] {
        return std::ranges::any_of(network_.engine(*node).keeping().hosts, [&](const auto& host) {
            return host.id == id && std::ranges::count(host.roles, role) > 0;
        });
    };
    if (!network_.run_until(knows, 5s)) return true;
    workload_.add_role(*node, role);
    publish_to("@" + role, *node);
    return true;
}

bool ChurnPlan::change_filter() {
    const auto node = changeable_host();
    if (!node || !is_leaf(*node)) return false;
    config::Gossip config = network_.node(*node).settings.config;
    config.flood.topics = {one_of({"logs/*", "alarm/*", "*"})};
    text_ << "  node" << *node << " wants " << config.flood.topics.front() << ";";
    network_.configure(*node, config);
    workload_.note_changed(*node);
    return true;
}

// ---- steps

std::size_t ChurnPlan::add_host(HostSettings settings, std::optional<Endpoint> at) {
    // Two seeds, since the next episode may take one away.
    std::vector<std::size_t> seeds = steady_hosts({});
    std::erase_if(seeds, [&](std::size_t node) { return is_leaf(node); });
    seeds.resize(std::min<std::size_t>(seeds.size(), 2));
    text_ << "  node" << network_.size() << (settings.config.flood.leaf ? ", a leaf," : "")
          << " starts;";
    const std::size_t node = network_.add_host({seeds, std::move(settings), at});
    audit_->note_fresh_start(node);
    audit_->note_return(node);
    return node;
}

void ChurnPlan::kill(std::size_t node, Stop stop) {
    text_ << "  node" << node << (stop == Stop::clean ? " stops;" : " crashes;");
    stop == Stop::clean ? audit_->note_fault(node) : audit_->note_crash(node);
    workload_.kill(node, stop);
}

void ChurnPlan::cut_off(const std::vector<std::size_t>& nodes, Duration duration) {
    ++last_number_;
    for (const std::size_t node : nodes) {
        text_ << "  node" << node << " is cut off for " << duration / 1ms << " ms;";
        audit_->note_fault(node);
        workload_.note_cut_off(node, duration);
        network_.fabric().set_group(node, last_number_);
        network_.at(duration, [this, node] {
            network_.fabric().set_group(node, 0);
            audit_->note_return(node);
        });
    }
}

void ChurnPlan::pause_for(std::size_t node, Duration duration) {
    text_ << "  node" << node << " is paused for " << duration / 1ms << " ms;";
    audit_->note_fault(node);
    network_.pause(node);
    network_.at(duration, [this, node] {
        audit_->note_return(node);
        network_.resume(node);
    });
}

void ChurnPlan::publish_to(const std::string& word, std::size_t but) {
    std::vector<std::size_t> hosts = steady_hosts({});
    std::erase(hosts, but);
    if (hosts.empty()) return;
    workload_.start({.publisher = hosts.front(),
                     .topic = "order",
                     .size = one_of<std::size_t>({100, 3000}),
                     .interval = 10ms,
                     .duration = 100ms,
                     .words = {word}});
}

// ---- choosing hosts

std::vector<std::size_t> ChurnPlan::steady_hosts(Duration for_at_least) {
    std::vector<std::size_t> hosts = network_.running();
    std::erase_if(hosts, [&](std::size_t node) { return !audit_->is_steady(node, for_at_least); });
    for (std::size_t i = 0; i < hosts.size(); ++i)
        std::swap(hosts[i], hosts[i + random_.below(hosts.size() - i)]);
    return hosts;
}

std::size_t ChurnPlan::steady_full_host() {
    const std::vector<std::size_t> hosts = steady_hosts({});
    return *std::ranges::find_if(hosts, [&](std::size_t node) { return !is_leaf(node); });
}

std::vector<std::size_t> ChurnPlan::victims(std::size_t count, bool prefers_hubs) {
    std::vector<std::size_t> hosts = steady_hosts();
    const auto is_full = [&](std::size_t node) { return !is_leaf(node); };
    const auto spared = std::ranges::find_if(hosts, is_full);
    if (spared == hosts.end() || hosts.size() < 3) return {};
    hosts.erase(spared);
    if (prefers_hubs) std::stable_partition(hosts.begin(), hosts.end(), is_full);
    hosts.resize(std::min(hosts.size() - 1, count));
    return hosts;
}

std::optional<std::size_t> ChurnPlan::changeable_host() {
    const std::vector<std::size_t> hosts = steady_hosts(Workload::kJudgedWithin);
    if (hosts.empty()) return std::nullopt;
    const auto leaf = std::ranges::find_if(hosts, [&](std::size_t node) { return is_leaf(node); });
    return leaf == hosts.end() ? hosts.front() : *leaf;
}

bool ChurnPlan::is_leaf(std::size_t node) const { return network_.is_leaf(node); }

}  // namespace hearsay::sim
