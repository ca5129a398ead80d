#include "daemon/gossip/paths/path_selector.h"

#include <algorithm>

namespace hearsay::gossip {
namespace {

bool is_in_trouble(const Link& link, Instant now) {
    return link.drain().is_narrow(now) || link.size_limit();
}

}  // namespace

void PathSelector::set_interfaces(std::span<const Interface> interfaces) {
    interfaces_.assign(interfaces.begin(), interfaces.end());
    // It stays set when a cable is pulled, which is when the other interface is needed.
    has_several_interfaces_ |= std::ranges::any_of(
        interfaces, [&](const Interface& each) { return each.index != interfaces.front().index; });
    review_at_ = {};
}

const Interface* PathSelector::interface_with(const Endpoint& local) const {
    const auto found = std::ranges::find(interfaces_, local, &Interface::address);
    return found == interfaces_.end() ? nullptr : &*found;
}

std::uint32_t PathSelector::index_of(const Endpoint& local) const {
    const Interface* const interface = interface_with(local);
    return interface != nullptr ? interface->index : 0;
}

bool PathSelector::is_allowed(const Interface& interface) const {
    const std::vector<std::string>& chosen = core_.config.discovery.interfaces;
    return !interface.is_mobile &&
           (chosen.empty() || std::ranges::count(chosen, interface.name) > 0);
}

bool PathSelector::is_attached(const Endpoint& at) const {
    return std::ranges::any_of(interfaces_, [&](const auto& each) { return each.contains(at); });
}

// Several retransmissions, or one request for a heartbeat, have gone unanswered.
bool PathSelector::is_failing(const Link& link, Instant now) const {
    const Duration silence = link.silence(now);
    if (silence >= core_.config.link.probe_after + core_.grace + Link::kAskInterval) return true;
    return silence >= kBusySilence &&
           ((link.unacknowledged_for(now) >= kBusySilence && link.is_stalled(now)) ||
            is_direct_link_stalled(link, now - kBusySilence));
}

// The other end looks only for paths that leave by another of its own interfaces.
bool PathSelector::may_compare(const Neighbour& neighbour, const Link& link,
                               const NetworkPath& other, Instant now) const {
    const bool is_known_only_here =
        other.remote == link.at() || index_of(other.local) == index_of(link.path().local);
    const bool is_held_up =
        is_in_trouble(link, now) || link.queueing_delay() > PathComparison::kQueueTime;
    return link.current().facts().is_initiator ||
           ((is_held_up || is_known_only_here) && now >= neighbour.yields_until);
}

void PathSelector::rank(std::vector<Endpoint>& addresses) const {
    std::vector<const Interface*> used;
    bool has_moved = false;
    links_.for_each([&](const Link& link) {
        has_moved |= link.moves() > 0;
        const Interface* const interface = interface_with(link.path().local);
        if (interface != nullptr && is_allowed(*interface)) used.push_back(interface);
    });
    if (!is_on() || addresses.empty() || (!has_moved && is_attached(addresses.front()))) return;
    std::ranges::stable_sort(addresses, std::greater(), [&](const Endpoint& at) {
        return std::ranges::count_if(used, [&](const auto* each) { return each->contains(at); });
    });
}

Endpoint PathSelector::source_for(const Endpoint& to, unsigned unanswered) const {
    if (!has_several_interfaces_) return {};
    std::optional<Endpoint> linked;
    std::vector<Endpoint> used;
    links_.for_each([&](const Link& link) {
        const Endpoint& local = link.current().facts().local;
        if (link.at() == to) linked = local;
        if (link.moves() > 0) used.push_back(local);
    });
    if (linked) return *linked;
    std::vector<const Interface*> attached;
    for (const Interface& each : interfaces_)
        if (each.contains(to) && is_allowed(each)) attached.push_back(&each);
    if (attached.empty()) return {};
    // Two HELLOs for each, as one may be lost.
    if (unanswered >= 2 && attached.front()->index != attached.back()->index)
        return attached[unanswered / 2 % attached.size()]->address;
    const auto uses = [&](const Interface* each) {
        return std::ranges::count(used, each->address);
    };
    const Interface* const best = *std::ranges::max_element(attached, {}, uses);
    return uses(best) > 0 ? best->address : Endpoint{};
}

// ---- probes that arrive -------------------------------------------------------------------------

void PathSelector::handle_probe(Link& link, const NetworkPath& path, const wire::PathProbe& probe,
                                Instant now) {
    if (!probe.is_response) {
        if (may_answer(link, path))
            link.send_path_probe(path, {true, probe.token, microseconds(now)});
        return;
    }
    if (comparison_ && comparison_->neighbour() == link.id())
        comparison_->handle_response(probe, now);
    handle_response(link, path, probe.token, now);
}

// A host refuses a path by not answering on it.
bool PathSelector::may_answer(const Link& link, const NetworkPath& path) const {
    if (!core_.config.link.migration) return false;
    if (path == link.path()) return true;
    const Interface* const interface = interface_with(path.local);
    if (interface == nullptr || interface->is_mobile) return false;
    if (is_allowed(*interface) && interface->contains(path.remote)) return true;
    const auto found = neighbours_.find(link.id());
    return found != neighbours_.end() &&
           std::ranges::count(found->second.former, path, &Former::path) > 0;
}

void PathSelector::handle_response(Link& link, const NetworkPath& path, std::uint64_t token,
                                   Instant now) {
    const auto found = neighbours_.find(link.id());
    if (found == neighbours_.end() || found->second.path != link.path()) return;
    Neighbour& neighbour = found->second;
    const auto alternative = std::ranges::find(neighbour.alternatives, path, &Alternative::path);
    if (alternative == neighbour.alternatives.end() || alternative->token != token) return;
    alternative->token.reset();
    alternative->retry = kRetryMin;
    if (is_failing(link, now)) {
        failovers_.try_emplace(link.id(), Failover{path, now + kFailoverDelay});
    } else if (comparison_) {
        alternative->challenge_at = now;  // once that comparison has ended
    } else if (may_compare(neighbour, link, path, now)) {
        const std::optional<Hold>& hold = neighbour.hold;
        const bool is_held = hold && now < hold->until && hold->moved_to == link.at() &&
                             hold->interface == index_of(path.local);
        comparison_.emplace(link, path, is_held ? std::optional(hold->quality) : std::nullopt, now);
    }
}

// ---- time ---------------------------------------------------------------------------------------

void PathSelector::handle_timeout(Instant now) {
    if (!is_on()) {
        neighbours_.clear();
        failovers_.clear();
        comparison_.reset();
        return;
    }
    if (review_at_ <= now) review(now);
    if (has_several_interfaces_ || has_alternatives_ || !failovers_.empty()) fail_over(now);
    if (comparison_ && comparison_->next_deadline() <= now) compare(now);
}

std::optional<Instant> PathSelector::next_deadline() const {
    std::optional<Instant> next;
    if (comparison_) next = comparison_->next_deadline();
    for (const auto& [id, failover] : failovers_) next = earliest(next, failover.at);
    return next;
}

void PathSelector::review(Instant now) {
    review_at_ = now + kReviewInterval;
    has_alternatives_ = false;
    links_.for_each([&](Link& link) {
        if (link.service() == Link::Service::nothing) return;
        Neighbour& neighbour = neighbours_[link.id()];
        follow(neighbour, link, now);
        has_alternatives_ |= !neighbour.alternatives.empty();
        if (!comparison_) challenge_due(neighbour, link, now);
    });
    // A link that has died may open again on a worse path, so its former one is kept.
    while (neighbours_.size() > 2 * kLinksMax)
        neighbours_.erase(std::ranges::min_element(
            neighbours_, {}, [](const auto& entry) { return entry.second.reviewed_at; }));
}

void PathSelector::follow(Neighbour& neighbour, const Link& link, Instant now) {
    const NetworkPath path = link.path();
    if (neighbour.path != path || link.opened_at > neighbour.reviewed_at)
        neighbour.alternatives.clear();
    if (neighbour.path != path && neighbour.path.remote.is_dialable())
        neighbour.former.push_back({neighbour.path, now});
    neighbour.path = path;
    neighbour.reviewed_at = now;
    std::erase_if(neighbour.former, [&](const Former& former) {
        return former.path == path || now - former.left_at > kFormerTime;
    });
    if (neighbour.former.size() > kFormerMax) neighbour.former.erase(neighbour.former.begin());

    std::vector<Alternative> alternatives;
    for (const NetworkPath& each : find_alternatives(neighbour, link)) {
        const auto known = std::ranges::find(neighbour.alternatives, each, &Alternative::path);
        alternatives.push_back(
            known != neighbour.alternatives.end() ? *known : Alternative{each, now + kRetryMin});
    }
    neighbour.alternatives = std::move(alternatives);
}

std::vector<NetworkPath> PathSelector::find_alternatives(const Neighbour& neighbour,
                                                         const Link& link) const {
    const std::uint32_t current = index_of(neighbour.path.local);
    std::vector<NetworkPath> paths;
    const auto add = [&](const Interface& interface, const Endpoint& remote) {
        const auto is_same = [&](const NetworkPath& known) {
            return known.remote == remote && index_of(known.local) == interface.index;
        };
        // Hosts of containers have the same addresses on their bridges.
        if (!is_same(neighbour.path) && interface_with(remote.with_port(0)) == nullptr &&
            std::ranges::none_of(paths, is_same))
            paths.push_back({interface.address, remote});
    };
    for (const Former& former : neighbour.former)
        if (const Interface* const interface = interface_with(former.path.local);
            interface != nullptr && !interface->is_mobile && interface->index != current)
            add(*interface, former.path.remote);
    const Member* const member = membership_.find(link.id());
    if (member == nullptr) return paths;
    const std::vector<Endpoint>& named = member->presence().addresses;
    const Endpoint& at = neighbour.path.remote;
    const bool is_on_link =
        at.is_link_local() || (std::ranges::count(named, at) > 0 && is_attached(at));
    if (is_on_link && !has_several_interfaces_) return paths;
    for (const Endpoint& remote : named)
        for (const Interface& interface : interfaces_)
            if ((interface.index != current || !is_on_link) && interface.contains(remote) &&
                is_allowed(interface))
                add(interface, remote);
    return paths;
}

// An unanswered token is repeated, so that a response that takes longer than the pause still
// counts.
void PathSelector::challenge(Link& link, Alternative& alternative) {
    if (!alternative.token) alternative.token = core_.random.next();
    link.send_path_probe(alternative.path, {false, *alternative.token, 0});
}

void PathSelector::challenge_due(Neighbour& neighbour, Link& link, Instant now) {
    for (Alternative& alternative : neighbour.alternatives) {
        const bool is_urgent =
            is_in_trouble(link, now) && alternative.compared_at <= now - kRestCongested;
        if (alternative.challenge_at > now && !is_urgent) continue;
        if (!may_compare(neighbour, link, alternative.path, now)) continue;
        challenge(link, alternative);
        alternative.compared_at = Instant::max();
        alternative.challenge_at = now + alternative.retry;
        alternative.retry = std::min(2 * alternative.retry, kRetryMax);
    }
}

void PathSelector::compare(Instant now) {
    Link* const link = links_.find(comparison_->neighbour());
    if (link == nullptr || comparison_->is_outdated(*link)) return comparison_.reset();
    if (core_.outbox.datagram_count() > Outbox::kDatagramsMax / 2) return;  // a train leaves whole
    const auto verdict = comparison_->handle_timeout(*link, core_.random.next(), now);
    if (verdict == PathComparison::Verdict::open) return;
    Neighbour& neighbour = neighbours_[link->id()];
    const NetworkPath other = comparison_->other();
    if (verdict == PathComparison::Verdict::move) {
        neighbour.hold = Hold{index_of(link->path().local), other.remote,
                              comparison_->other_quality(), now + kHoldTime};
        neighbour.yields_until = now + kHoldTime;
        handshakes_.dial_to_move(other, now);
        review_at_ = now + kReviewInterval;  // nothing else is compared with the old path
    }
    comparison_.reset();
    const auto alternative = std::ranges::find(neighbour.alternatives, other, &Alternative::path);
    if (alternative == neighbour.alternatives.end()) return;
    alternative->compared_at = now;
    alternative->challenge_at = now + alternative->rest;
    alternative->rest = std::min(4 * alternative->rest, kRestMax);
}

void PathSelector::fail_over(Instant now) {
    std::erase_if(failovers_, [&](const auto& entry) {
        if (entry.second.at > now) return false;
        const Link* const link = links_.find(entry.first);
        if (link != nullptr && is_failing(*link, now))
            handshakes_.dial_to_move(entry.second.to, now);
        return true;
    });
    links_.for_each([&](Link& link) {
        if (link.silence(now) < Link::kAskInterval) return;
        if (!is_failing(link, now) && !is_direct_link_stalled(link, now)) return;
        const auto found = neighbours_.find(link.id());
        if (found == neighbours_.end() || found->second.failover_challenge_at > now) return;
        Neighbour& neighbour = found->second;
        neighbour.failover_challenge_at = now + Link::kAskInterval / 2;
        if (!is_failing(link, now)) return link.ask_reply();  // the neighbour may only be full
        neighbour.yields_until = {};  // the move that follows overrules nobody
        follow(neighbour, link, now);
        const auto is_dialled = [&](const Alternative& each) {
            return handshakes_.is_moving_to(each.path);
        };
        if (std::ranges::any_of(neighbour.alternatives, is_dialled)) return;
        for (Alternative& alternative : neighbour.alternatives) challenge(link, alternative);
    });
}

}  // namespace hearsay::gossip
