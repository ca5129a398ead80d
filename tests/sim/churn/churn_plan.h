#pragma once

#include <sstream>

#include "tests/sim/churn/churn_audit.h"

namespace hearsay::sim {

// A random network with default settings in which a few hosts publish, while hosts come, go, crash
// and change: a sequence of episodes, all drawn from one seed. Their consequences overlap.
class ChurnPlan {
public:
    explicit ChurnPlan(std::uint64_t seed);

    ChurnAudit::Violations run();
    // The network and, after run(), the episodes with their times.
    std::string describe() const { return text_.str(); }
    // All that the hosts have told, one line each.
    std::string events() const;
    // The names of the episodes that took place, and of all that there are.
    const std::set<std::string>& episodes() const { return episodes_; }
    static std::set<std::string> all_episodes();
    ExemptionCounts exemptions() const { return audit_ ? audit_->exemptions() : ExemptionCounts{}; }
    Costs costs() const { return audit_ ? audit_->costs() : Costs{}; }

private:
    // False: the network has no hosts that fit.
    using Play = bool (ChurnPlan::*)();
    static const std::vector<std::pair<std::string, Play>>& catalogue();

    bool reuse_addresses();
    bool depart_in_bulk();
    bool arrive_in_bulk();
    bool visit();
    bool visit_in_vain();
    bool slow_down_bystander();
    bool change_tag();
    bool change_role();
    bool change_filter();
    bool restart();
    bool pause();
    bool partition();
    bool start_before_router();
    bool fail_beside_flood();

    Options draw_network();
    HostSettings draw_host();
    void start_flows();
    std::size_t add_host(HostSettings settings, std::optional<Endpoint> at = std::nullopt);
    void kill(std::size_t node, Stop stop);
    void cut_off(const std::vector<std::size_t>& nodes, Duration duration);
    void pause_for(std::size_t node, Duration duration);
    void publish_to(const std::string& word, std::size_t but);

    // In random order: the hosts that have been undisturbed for so long.
    std::vector<std::size_t> steady_hosts(Duration for_at_least = 3s);
    std::size_t steady_full_host();
    // Up to `count` of them, full hosts first if `prefers_hubs`. A full host is left to seed from.
    std::vector<std::size_t> victims(std::size_t count, bool prefers_hubs = false);
    // One whose settings may change: a leaf, if there is any.
    std::optional<std::size_t> changeable_host();
    bool is_leaf(std::size_t node) const;
    bool happens(double share) { return random_.unit() < share; }
    template <typename T>
    T one_of(std::initializer_list<T> values) {
        return values.begin()[random_.below(values.size())];
    }

    std::uint64_t seed_;
    crypto::Random random_;
    std::ostringstream text_;
    double leaf_share_ = 0;
    Instant flooded_until_{};
    Network network_;
    Workload workload_{network_};
    std::optional<ChurnAudit> audit_;
    std::set<std::string> episodes_;
    std::uint32_t last_number_ = 0;  // of tags, roles and partitions
    ChurnAudit::Violations violations_;
};

}  // namespace hearsay::sim
