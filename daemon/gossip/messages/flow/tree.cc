#include "daemon/gossip/messages/flow/tree.h"

#include "base/insist.h"
#include "daemon/gossip/messages/flow/offers.h"

namespace hearsay::gossip {
namespace {

std::size_t count(LinkMask links) { return static_cast<std::size_t>(std::popcount(links)); }

}  // namespace

Tree::Branch& Tree::branch_of(const crypto::NodeId& publisher) {
    if (branches_.size() >= kPublishersMax && !branches_.contains(publisher)) clear();
    return branches_[publisher];
}

LinkMask Tree::lazy(const crypto::NodeId& publisher, Instant now) {
    const auto found = branches_.find(publisher);
    if (found == branches_.end() || found->second.lazy == 0) return 0;
    Branch& branch = found->second;
    std::erase_if(branch.lapses, [&](const auto& lapse) {
        if (lapse.second > now) return false;
        branch.lazy &= ~mask_of(lapse.first);
        return true;
    });
    // Only eager links hold a publisher back. All neighbours may have pruned it, if they had its
    // last batches from a member of a route first. Beside a narrow link, further copies would harm.
    if (publisher == core_.self_id) {
        const LinkMask unused = branch.lazy | core_.sites.closed_to(publisher);
        bool keeps_prunes = false;
        links_.for_each([&](const Link& link) {
            const bool is_eager = (unused & link.mask()) == 0 && !link.is_slow() && !link.is_leaf();
            keeps_prunes |= is_eager || link.drain().is_narrow(now);
        });
        if (!keeps_prunes) {
            branch.lazy = 0;
            branch.lapses.clear();
        }
    }
    return branch.lazy & ~core_.sites.trunks;  // it may have been pruned before it became one
}

LinkMask Tree::pruned(const crypto::NodeId& publisher) const {
    const auto found = branches_.find(publisher);
    return found == branches_.end() ? 0 : found->second.pruned;
}

bool Tree::has_single_parents(const crypto::NodeId& publisher, Instant now) const {
    const auto found = branches_.find(publisher);
    return redundancy() < 2 || found == branches_.end() || found->second.busy_until > now;
}

void Tree::note_volume(Branch& branch, const wire::BatchHeader& header, Instant now) {
    if (header.is_large()) return;  // it is fetched, and comes once
    if (now - branch.bytes_since >= std::chrono::seconds(1)) {
        branch.bytes_since = now;
        branch.bytes = 0;
    }
    branch.bytes += header.body_size;
    if (branch.bytes >= kBusyBytes) branch.busy_until = now + kBusyFor;
}

// Loss behind a backlog is congestion, which a second copy would make worse.
std::size_t Tree::parents_wanted(const Branch& branch, Instant now) const {
    if (!core_.config.flood.adaptive || branch.busy_until <= now) return redundancy();
    bool is_lossy = false;
    links_.for_each([&](const Link& link) {
        is_lossy |= (branch.parents & link.mask()) != 0 && link.is_inbound_lossy() &&
                    link.backlog_until <= now;
    });
    return is_lossy ? redundancy() : 1;
}

Link* Tree::direct_link(const Branch& branch, const crypto::NodeId& publisher, Instant now) const {
    Link* const link = branch.busy_until > now ? nullptr : links_.find(publisher);
    const bool is_fit = link != nullptr && !link->is_leaf() &&
                        (core_.sites.outside & link->mask()) == 0 && link->is_clean(now);
    return is_fit ? link : nullptr;
}

bool Tree::note_direct(Link& from, Branch& branch, const crypto::NodeId& publisher,
                       LinkMask earlier, Instant now) {
    const Link* const direct = direct_link(branch, publisher, now);
    if (direct == nullptr) return false;
    if (direct == &from) {
        if ((branch.pruned & from.mask()) != 0) graft(from, branch, publisher);
        branch.parents |= from.mask();
        return true;
    }
    if ((branch.parents & direct->mask()) == 0 || earlier == 0) return false;
    prune(from, branch, publisher);
    branch.spares |= branch.pruned & from.mask();
    branch.is_direct = true;
    thinned_.insert(publisher);
    return true;
}

void Tree::note_batch(Link& from, const wire::BatchHeader& header, LinkMask earlier, Instant now) {
    const crypto::NodeId& publisher = header.publisher;
    if (is_off() || Offers::is_staged(header)) return;
    Branch& branch = branch_of(publisher);
    branch.heard_at = now;
    std::uint8_t& late = branch.late[from.slot()];
    earlier &= ~from.mask();
    if (earlier == 0) note_volume(branch, header, now);
    if (note_direct(from, branch, publisher, earlier, now)) return;
    const std::size_t wanted = parents_wanted(branch, now);
    if (wanted < redundancy()) thinned_.insert(publisher);
    const bool is_frugal = header.chunk_count == 1 && wanted > 1 && from.is_clean(now);
    if (is_frugal && count(earlier & ~branch.pruned) >= wanted &&
        (branch.pruned & from.mask()) != 0)
        return prune(from, branch, publisher);
    if (count(is_frugal ? earlier & ~branch.pruned : earlier) < wanted) {
        if (!is_frugal) late = 0;
        if ((branch.pruned & from.mask()) != 0)
            return earlier == 0 ? note_repaired(from, branch, publisher, now) : void();
        branch.parents |= from.mask();
        return;
    }
    if (header.chunk_count == 1 && from.id() == publisher) return;
    const std::size_t batches = 1 + header.chunk_count / kChunksPerBatch;
    late = static_cast<std::uint8_t>(std::min<std::size_t>(late + batches, kLateBatches));
    // Queues of different lengths can make each of two parents late in turn: one has to stay.
    if (late < kLateBatches || branch.parents == from.mask()) return;
    prune(from, branch, publisher);
    if (count(earlier) < redundancy()) branch.spares |= branch.pruned & from.mask();
}

void Tree::prune(Link& link, Branch& branch, const crypto::NodeId& publisher) {
    branch.late[link.slot()] = 0;
    if ((core_.sites.trunks & link.mask()) != 0) return;
    branch.parents &= ~link.mask();
    branch.pruned |= link.mask();
    core_.count(Counter::prunes_sent);
    link.queue_control(wire::Prune{publisher});
}

void Tree::graft(Link& link, Branch& branch, const crypto::NodeId& publisher) {
    branch.late[link.slot()] = 0;
    branch.pruned &= ~link.mask();
    branch.spares &= ~link.mask();
    branch.parents |= link.mask();
    branch.repaired = 0;
    core_.count(Counter::grafts_sent);
    link.queue_control(wire::Graft{publisher});
}

void Tree::note_repaired(Link& from, Branch& branch, const crypto::NodeId& publisher, Instant now) {
    if (branch.repaired == 0 || now - branch.repaired_since > kGraftWithin) {
        branch.repaired = 0;
        branch.repaired_since = now;
    }
    if (++branch.repaired >= kGraftAfter) graft(from, branch, publisher);
}

void Tree::handle_link_up(Link& link, Instant now) {
    if (is_off()) return;
    std::size_t left = kPrunedAtOnceMax;
    for (auto& [publisher, branch] : branches_) {
        if (now - branch.heard_at >= kSpeaksFor) continue;
        if (count(branch.parents) < parents_wanted(branch, now)) continue;
        prune(link, branch, publisher);
        if (--left == 0) return;
    }
}

void Tree::handle_prune(const Link& from, const crypto::NodeId& publisher, Instant now) {
    // A node that has just started is pruned before anything of that publisher has come. But
    // made-up publishers must not fill the table, which would reset every tree.
    const bool is_known = publisher == core_.self_id || branches_.contains(publisher);
    if (!is_known && branches_.size() >= kPublishersMax / 2) return;
    Branch& branch = branch_of(publisher);
    make_eager(branch, from.slot());
    branch.lazy |= from.mask();
    branch.lapses.emplace_back(from.slot(),
                               now + core_.random.between(kPruneTime * 3 / 4, kPruneTime * 5 / 4));
}

void Tree::handle_graft(const Link& from, const crypto::NodeId& publisher) {
    const auto found = branches_.find(publisher);
    if (found != branches_.end()) make_eager(found->second, from.slot());
}

void Tree::make_eager(Branch& branch, std::size_t slot) {
    branch.lazy &= ~mask_of(slot);
    std::erase_if(branch.lapses, [&](const auto& lapse) { return lapse.first == slot; });
}

void Tree::handle_link_down(std::size_t slot) {
    const LinkMask gone = mask_of(slot);
    for (auto& [publisher, branch] : branches_) {
        make_eager(branch, slot);
        branch.late[slot] = 0;
        branch.pruned &= ~gone;
        branch.spares &= ~gone;
        if ((branch.parents & gone) == 0) continue;
        branch.parents &= ~gone;
        if (count(branch.parents) < redundancy()) graft_one(branch, publisher);
    }
}

// Any of them has the messages, or it would not have been pruned.
bool Tree::graft_one(Branch& branch, const crypto::NodeId& publisher) {
    Link* const link = oldest_of(branch.spares != 0 ? branch.spares : branch.pruned);
    if (link != nullptr) graft(*link, branch, publisher);
    return link != nullptr;
}

void Tree::handle_timeout(Instant now) {
    if (now < look_at_) return;
    look_at_ = now + kLookPause;
    std::erase_if(thinned_, [&](const crypto::NodeId& publisher) {
        Branch& branch = branches_.at(publisher);
        if (branch.is_direct ? direct_link(branch, publisher, now) != nullptr
                             : parents_wanted(branch, now) < redundancy())
            return false;
        while (count(branch.parents) < redundancy() && graft_one(branch, publisher)) continue;
        branch.spares = 0;
        branch.is_direct = false;
        return true;
    });
}

// The one most likely to stay.
Link* Tree::oldest_of(LinkMask mask) const {
    Link* oldest = nullptr;
    links_.for_each([&](Link& link) {
        if ((mask & link.mask()) == 0) return;
        if (oldest == nullptr || link.opened_at < oldest->opened_at) oldest = &link;
    });
    return oldest;
}

void Tree::check_invariants() const {
    INSIST(branches_.size() <= kPublishersMax);
    for (const auto& [publisher, branch] : branches_) {
        INSIST(count(branch.lazy) == branch.lapses.size());
        INSIST((branch.pruned & branch.parents) == 0);
        INSIST((branch.spares & ~branch.pruned) == 0);
    }
}

}  // namespace hearsay::gossip
