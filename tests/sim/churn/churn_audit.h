#pragma once

#include "tests/sim/load/costs.h"
#include "tests/sim/load/workload.h"

namespace hearsay::sim {

// The four invariants of a network whose hosts come, go and change. A plan tells the audit which
// hosts it disturbs and when; all others are bystanders.
//
//  1. The list is true. kListTime after a host has died, started or recovered, every undisturbed
//     host lists it as what it is. No undisturbed host ever fails another.
//  2. Delivered or told: Workload::violation().
//  3. No false alarm. A gap covers a message that the host never got, that was published after the
//     host began, and whose loss has a cause: see is_explained(). Within kDoubtTime of a fault of
//     the host or the publisher, any other gap is a cost.
//  4. Bystanders do not wait. A message between undisturbed hosts takes at most kDelayMax beside
//     the fault of one host, and kDelayOfManyMax beside several, plus kHopsMax times the delay of
//     the network, and kLossDelay if it loses datagrams. The longer bound also holds for a leaf
//     that has only one hub. A longer delay is a cost if a full link explains it.
//
// The network must not run after the audit is destroyed.
class ChurnAudit {
public:
    static constexpr Duration kListTime = 15s;
    // A host that cannot be dialled is probed through the overlay, at most once a minute.
    static constexpr Duration kListTimeFirewalled = kListTime + 1min;
    static constexpr Duration kDelayMax = 500ms;
    static constexpr Duration kDelayOfManyMax = 2s;
    static constexpr int kHopsMax = 12;
    static constexpr Duration kLossDelay = 500ms;  // two Wants that are lost in a row
    // A host that runs and can reach the others again has a link with one of them by then.
    static constexpr Duration kRecoveryMax = 30s;
    static constexpr Duration kDoubtTime = 2min;

    // The first violation of each invariant, by its name.
    using Violations = std::map<std::string, std::string>;

    ChurnAudit(Network& network, Workload& workload);
    ChurnAudit(const ChurnAudit&) = delete;
    ChurnAudit& operator=(const ChurnAudit&) = delete;

    // The host is about to be killed, stopped, paused or cut off.
    void note_fault(std::size_t node);
    // It runs and can reach the others again, or has just been added. It stays disturbed until it
    // has a link with an undisturbed full host.
    void note_return(std::size_t node);
    // It has lost what it knew: earlier messages are no longer its concern.
    void note_fresh_start(std::size_t node);
    // Publishers may have waited for a slow host since then, and until now.
    void note_slowed(Instant since) { slowed_ = {since, network_.time()}; }
    // From now on and for so long, that publisher floods more than that host's link carries.
    void note_full_link(std::size_t publisher, std::size_t node, Duration duration) {
        full_link_ = {publisher, node, {network_.time(), network_.time() + duration}};
    }
    // Whatever it has just published, or holds alone, is lost.
    void note_crash(std::size_t node);

    // Undisturbed for at least so long.
    bool is_steady(std::size_t node, Duration for_at_least = {}) const;
    Violations finish();
    const ExemptionCounts& exemptions() const { return exemptions_; }
    const Costs& costs() const { return costs_; }
    Duration delay_max() const { return delay_max_; }

private:
    struct Span {
        Instant from;
        Instant until = Instant::max();
    };
    struct FullLink {
        std::size_t publisher = 0;
        std::size_t node = 0;
        Span span{{}, {}};
    };
    struct Host {
        std::vector<Span> faults;
        std::optional<Instant> returned_at;  // while it is looking for a link
        std::vector<Instant> fresh_starts;
        std::vector<Instant> crashes;
        std::optional<Instant> dead_since;
    };

    void tick();
    void check_recovery(std::size_t node);
    void check_lists();
    void check_failures();
    void check_gaps();
    bool is_explained(const Workload::Message& message, std::size_t node) const;
    void check_delays();
    bool was_disturbed(std::size_t node, Span span) const;
    std::size_t faults_within(Span span) const;
    bool is_leaf(std::size_t node) const;
    bool had_one_hub(std::size_t node, Instant at) const;
    std::size_t index_of(const crypto::NodeId& id) const;
    std::string time_text(Instant at) const;
    void violate(const std::string& invariant, const std::string& what);

    Network& network_;
    Workload& workload_;
    std::vector<Host> hosts_;
    Span slowed_{{}, {}};
    FullLink full_link_;
    Instant lists_checked_at_;
    Duration delay_max_{};
    Violations violations_;
    ExemptionCounts exemptions_;
    Costs costs_;
};

}  // namespace hearsay::sim
