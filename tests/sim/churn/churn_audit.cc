#include "tests/sim/churn/churn_audit.h"

#include <algorithm>

namespace hearsay::sim {
namespace {

constexpr Duration kAuditTick = 100ms;
constexpr Duration kListInterval = 3s;
// An accusation that was true is acted on 3 s later, and told to new links for 10 s.
constexpr Duration kAccusationTime = 5s;
// After its first link a host needs this long for its other links and its place in the trees.
constexpr Duration kWarmUp = 2s;
// A dead link is given up after 1.5 s, and then replaced.
constexpr Duration kAftermath = 3s;

}  // namespace

ChurnAudit::ChurnAudit(Network& network, Workload& workload)
    : network_(network), workload_(workload), hosts_(network.size()) {
    tick();
}

// ---- what the plan tells

void ChurnAudit::note_fault(std::size_t node) {
    hosts_.resize(std::max(hosts_.size(), node + 1));
    if (is_steady(node)) hosts_[node].faults.push_back({network_.time()});
    hosts_[node].returned_at.reset();
}

void ChurnAudit::note_return(std::size_t node) {
    note_fault(node);
    hosts_[node].returned_at = network_.time();
}

void ChurnAudit::note_fresh_start(std::size_t node) {
    note_fault(node);
    hosts_[node].fresh_starts.push_back(network_.time());
}

void ChurnAudit::note_crash(std::size_t node) {
    note_fault(node);
    hosts_[node].crashes.push_back(network_.time());
}

bool ChurnAudit::is_steady(std::size_t node, Duration for_at_least) const {
    const std::vector<Span>& faults = hosts_[node].faults;
    return faults.empty() || faults.back().until <= network_.time() - for_at_least;
}

// ---- while the network runs

void ChurnAudit::tick() {
    network_.at(kAuditTick, [this] { tick(); });
    for (std::size_t node = 0; node < hosts_.size(); ++node) {
        std::optional<Instant>& dead_since = hosts_[node].dead_since;
        if (network_.is_running(node))
            dead_since.reset();
        else if (!dead_since)
            dead_since = network_.time();
        if (hosts_[node].returned_at && network_.is_running(node)) check_recovery(node);
    }
    if (network_.time() - lists_checked_at_ >= kListInterval) check_lists();
}

void ChurnAudit::check_recovery(std::size_t node) {
    Host& host = hosts_[node];
    const Duration waited = network_.time() - *host.returned_at;
    // A link that is older than the return may have been given up at its other end.
    const auto is_way_back = [&](const gossip::LinkSnapshot& link) {
        const std::size_t other = index_of(link.id);
        return is_steady(other) && !is_leaf(other) && link.idle < waited &&
               (link.age < waited || waited > 1s);
    };
    if (std::ranges::any_of(network_.snapshot(node).links, is_way_back)) {
        host.faults.back().until = network_.time();
        host.returned_at.reset();
    } else if (waited > kRecoveryMax) {
        violate("list", network_.node(node).name() + " has found no way back by " +
                            time_text(network_.time()));
    }
}

void ChurnAudit::check_lists() {
    const Instant now = lists_checked_at_ = network_.time();
    for (std::size_t observer = 0; observer < hosts_.size(); ++observer) {
        if (!is_steady(observer, kListTime)) continue;
        std::set<crypto::NodeId> living;
        for (const gossip::MemberSnapshot& member : network_.snapshot(observer).members)
            if (member.state == gossip::MemberState::alive ||
                member.state == gossip::MemberState::suspect)
                living.insert(member.id);
        for (std::size_t index = 0; index < hosts_.size(); ++index) {
            const Node& node = network_.node(index);
            const Duration limit = node.settings.is_firewalled ? kListTimeFirewalled : kListTime;
            const bool is_dead = now - hosts_[index].dead_since.value_or(now) >= limit;
            const bool is_listed = living.contains(node.id);
            if (is_listed ? is_dead : is_steady(index, kListTime))
                violate("list", network_.node(observer).name() + " takes " + node.name() +
                                    (is_listed ? " for alive at " : " for gone at ") +
                                    time_text(now));
        }
    }
}

// ---- afterwards

ChurnAudit::Violations ChurnAudit::finish() {
    if (const auto silent = workload_.settle(30s)) violate("delivery", *silent);
    exemptions_ = workload_.exemptions();
    check_lists();
    check_failures();
    check_gaps();
    check_delays();
    return violations_;
}

void ChurnAudit::check_failures() {
    for (const Noticed& noticed : network_.noticed()) {
        if (noticed.event.kind != gossip::EventKind::member_failed) continue;
        const std::size_t failed = index_of(noticed.event.member);
        const Span lately{noticed.at - kAccusationTime, noticed.at};
        if (!was_disturbed(noticed.node, lately) && !was_disturbed(failed, lately))
            violate("false failure", network_.node(noticed.node).name() + " fails " +
                                         network_.node(failed).name() + " at " +
                                         time_text(noticed.at) + ": " + noticed.event.text);
    }
}

void ChurnAudit::check_gaps() {
    for (const Noticed& noticed : network_.noticed()) {
        if (noticed.event.kind != gossip::EventKind::messages_missed) continue;
        const gossip::MissedBatches& gap = noticed.event.missed;
        Instant began = Instant::min();
        for (const Instant start : hosts_[noticed.node].fresh_starts)
            if (start <= noticed.at) began = start;
        // Cut off, it cannot learn whether what it lacks is unwanted or will still come.
        const bool is_away = was_disturbed(noticed.node, {noticed.at, noticed.at});
        const auto is_cause = [&](const Workload::Message& message) {
            const auto got_at = network_.ledger().first_delivery(message.id, noticed.node);
            const bool is_awaited = is_away && (!got_at || *got_at > noticed.at);
            const auto& [stream, seq] = message.batch;
            return stream == std::pair(noticed.event.member, gap.epoch) &&
                   gap.within.first <= seq && seq <= gap.within.last &&
                   message.accepted_at >= began &&
                   (is_awaited || is_explained(message, noticed.node));
        };
        if (std::ranges::any_of(workload_.messages(), is_cause)) continue;
        ++costs_[Cost::needless_gap];
        const Span lately{noticed.at - kDoubtTime, noticed.at};
        if (!was_disturbed(noticed.node, lately) &&
            !was_disturbed(index_of(noticed.event.member), lately))
            violate("false gap", network_.node(noticed.node).name() + " reports batches " +
                                     std::to_string(gap.within.first) + " to " +
                                     std::to_string(gap.within.last) + " of " +
                                     network_.node(index_of(noticed.event.member)).name() +
                                     " at " + time_text(noticed.at));
    }
}

// The host cannot know the topic or the recipients of what it never got, so these causes also
// explain a gap for a message that it did not want.
bool ChurnAudit::is_explained(const Workload::Message& message, std::size_t node) const {
    if (network_.ledger().deliveries(message.id, node) > 0) return false;
    const std::size_t publisher = workload_.flow_of(message).publisher;
    const Instant expires = network_.ledger().expires(message.id);
    // One of the two was away until it was too late.
    const Span too_late{expires - kAftermath, expires};
    if (was_disturbed(node, too_late)) return true;
    const bool is_short_lived = expires - message.accepted_at <= kAftermath;
    const bool was_publisher_away = was_disturbed(publisher, {message.accepted_at, expires});
    if (was_publisher_away && expires - message.accepted_at < kRecoveryMax) return true;
    // The publisher crashed before it had passed the message on.
    for (const Instant crash : hosts_[publisher].crashes)
        if (crash >= message.accepted_at && was_disturbed(publisher, {crash - 1s, crash}) &&
            network_.nodes_reached(message.id) < hosts_.size() &&
            (crash - message.accepted_at < 1s ||
             was_disturbed(publisher, {message.accepted_at, message.accepted_at + 1s})))
            return true;
    // Several hosts failed at once, and the overlay was in pieces for longer than it lived.
    return is_short_lived && faults_within({message.accepted_at - kAftermath, expires}) > 1;
}

void ChurnAudit::check_delays() {
    const Faults& faults = network_.faults();
    const Duration path = kHopsMax * faults.delay_mean + (faults.loss > 0 ? kLossDelay : 0s);
    for (const Workload::Message& message : workload_.messages()) {
        const Span span{message.offered_at - kWarmUp, message.offered_at + kDelayOfManyMax + path};
        const Flow& flow = workload_.flow_of(message);
        const bool is_publisher_disturbed = was_disturbed(flow.publisher, span);
        const bool is_slowed =
            slowed_.from <= message.offered_at && message.offered_at < slowed_.until;
        const bool are_many = faults_within({span.from - kAftermath, span.until}) > 1;
        const Duration limit = (are_many ? kDelayOfManyMax : kDelayMax) + path;
        if (flow.lifetime <= limit) continue;
        for (std::size_t node = 0; node < hosts_.size(); ++node) {
            if (!Workload::is_wanted_by(message, node)) continue;
            Exemption exemption = is_slowed ? Exemption::slow_host : Exemption::none;
            if (is_publisher_disturbed || was_disturbed(node, span))
                exemption = Exemption::no_bystander;
            const auto at = network_.ledger().first_delivery(message.id, node);
            const Duration delay = at.value_or(network_.time()) - message.offered_at;
            if (exemption == Exemption::none && delay > limit && delay <= kDelayOfManyMax + path &&
                (had_one_hub(node, span.from) || had_one_hub(flow.publisher, span.from)))
                continue;
            if (exemption == Exemption::none && !are_many) delay_max_ = std::max(delay_max_, delay);
            if (!exemptions_.judge(Check::delay, exemption, delay > limit)) continue;
            if (at && (flow.publisher == full_link_.publisher || node == full_link_.node) &&
                full_link_.span.from <= *at && message.offered_at < full_link_.span.until)
                ++costs_[Cost::full_link_delay];
            else
                violate("delay", flow.topic + " of " + network_.node(flow.publisher).name() +
                                     ", offered at " + time_text(message.offered_at) +
                                     (at ? ", takes " + std::to_string(delay / 1ms) + " ms to "
                                         : ", never reaches ") +
                                     network_.node(node).name());
        }
    }
}

bool ChurnAudit::was_disturbed(std::size_t node, Span span) const {
    return std::ranges::any_of(hosts_[node].faults, [&](const Span& fault) {
        return fault.from <= span.until && span.from <= fault.until;
    });
}

// Those that begin then. The arrival of a host is none.
std::size_t ChurnAudit::faults_within(Span span) const {
    std::size_t count = 0;
    for (const Host& host : hosts_)
        for (const Span& fault : host.faults)
            if (span.from <= fault.from && fault.from <= span.until &&
                std::ranges::count(host.fresh_starts, fault.from) == 0)
                ++count;
    return count;
}

bool ChurnAudit::is_leaf(std::size_t node) const { return network_.is_leaf(node); }

bool ChurnAudit::had_one_hub(std::size_t node, Instant at) const {
    std::set<crypto::NodeId> hubs;
    for (const Noticed& noticed : network_.noticed()) {
        if (noticed.node != node || noticed.at > at) continue;
        if (noticed.event.kind == gossip::EventKind::link_up) hubs.insert(noticed.event.member);
        if (noticed.event.kind == gossip::EventKind::link_lost) hubs.erase(noticed.event.member);
    }
    return is_leaf(node) && hubs.size() == 1;
}

std::size_t ChurnAudit::index_of(const crypto::NodeId& id) const {
    std::size_t node = 0;
    while (network_.node(node).id != id) ++node;
    return node;
}

std::string ChurnAudit::time_text(Instant at) const {
    return std::to_string((at - network_.time() + network_.elapsed()) / 1ms) + " ms";
}

void ChurnAudit::violate(const std::string& invariant, const std::string& what) {
    violations_.try_emplace(invariant, what);
}

}  // namespace hearsay::sim
