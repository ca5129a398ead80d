#pragma once

#include <map>
#include <set>

#include "daemon/gossip/neighbour/links.h"

namespace hearsay::gossip {

// Which neighbours get a publisher's messages at once (eager) and which are only told of them
// (lazy): epidemic broadcast trees (Plumtree; Leitao, Pereira, Rodrigues 2007), one for each
// publisher, with `flood.redundancy` parents for each node instead of one.
//
// Rules:
//   1. Every link starts eager, so a publisher's first messages flood. But who has `redundancy`
//      parents for somebody that speaks asks a new link to prune at once: many links live for a
//      second only (Overlay), and one that became a parent would take messages with it.
//   2. Who gets kLateBatches batches in a row from a link after `redundancy` others had brought
//      them asks that link to prune. A batch's first chunk speaks for the batch, and each
//      kChunksPerBatch chunks count as one batch more: late copies of large ones cost most.
//      A publisher's own link is not late with a batch of one chunk: who says little is heard
//      without a relay wherever it has a link, and on busy hosts each relay is a wait.
//   3. A prune lapses after kPruneTime, less or more a quarter, so that the tree keeps learning.
//   4. Graft: kGraftAfter batches within a second came first from a link that we had pruned (so
//      by repair: the eager ones fail); or a parent's link went and fewer than `redundancy` are
//      left.
//   5. A leaf prunes nobody (LeafFilters), and nobody prunes a trunk between sites (Sites).
//   6. With `flood.adaptive`, a busy publisher has one parent while its parents' links lose
//      nothing: each link repairs its own losses, and a second copy doubles the cost of a flood.
//      The other parents become spares, and are grafted when it is quiet or a parent is lossy.
//      No more are grafted than are missing: the link may be congested.
//   7. A publisher that is not busy, and has a clean link with this node, is its only parent: each
//      late copy is pruned at once. When that ends, others are grafted as in rule 6, so that a
//      busy publisher need not send to all its neighbours.
//   8. Relays at the same distance come first by chance, so rule 2 would keep three or four. For
//      lone messages on a clean link the late copies need not be in a row, and after a lapse the
//      first one is enough.
//
// Prune and Graft are not acknowledged. A lost Prune is repeated after as many late batches, a
// lost Graft after as many repairs, and whatever both sides think, repair delivers.
//
// Bounds: kPublishersMax publishers; at the bound all are forgotten, which makes every link eager.
class Tree {
public:
    static constexpr std::size_t kPublishersMax = 4096;
    static constexpr unsigned kLateBatches = 8;
    static constexpr std::size_t kChunksPerBatch = 4;
    static constexpr unsigned kGraftAfter = 3;
    static constexpr Duration kGraftWithin = std::chrono::seconds(1);
    static constexpr Duration kPruneTime = std::chrono::seconds(60);
    // A publisher heard in this time speaks.
    static constexpr Duration kSpeaksFor = std::chrono::seconds(10);
    static constexpr std::size_t kPrunedAtOnceMax = 64;  // publishers, of a new link
    // With fewer links there is nothing to save.
    static constexpr std::size_t kLinksMin = 3;
    // A publisher is busy for kBusyFor after so many flooded bytes within a second.
    static constexpr std::size_t kBusyBytes = 50'000;
    static constexpr Duration kBusyFor = std::chrono::seconds(2);
    // Most turns are for one message, and should not pay for a look at every publisher.
    static constexpr Duration kLookPause = std::chrono::milliseconds(20);

    Tree(Core& core, Links& links) : core_(core), links_(links) {}

    // Links that asked for less of this publisher.
    LinkMask lazy(const crypto::NodeId& publisher, Instant now);
    // Links that we have asked for less of it.
    LinkMask pruned(const crypto::NodeId& publisher) const;
    // Whether the neighbours that have pruned this publisher probably rely on a single relay.
    bool has_single_parents(const crypto::NodeId& publisher, Instant now) const;
    // The first chunk of a batch came over a link; `earlier` had brought it before.
    void note_batch(Link& from, const wire::BatchHeader& header, LinkMask earlier, Instant now);

    void handle_link_up(Link& link, Instant now);
    void handle_prune(const Link& from, const crypto::NodeId& publisher, Instant now);
    void handle_graft(const Link& from, const crypto::NodeId& publisher);
    void handle_link_down(std::size_t slot);
    // This host has changed between leaf and full host, and its neighbours forget its prunes.
    void clear() {
        branches_.clear();
        thinned_.clear();
    }
    // Needs no deadline: heartbeats make turns often enough.
    void handle_timeout(Instant now);

    std::size_t size() const { return branches_.size(); }
    void check_invariants() const;

private:
    struct Branch {
        LinkMask lazy = 0;     // they asked us
        LinkMask pruned = 0;   // we asked them
        LinkMask parents = 0;  // have lately been among the first
        LinkMask spares = 0;   // of `pruned`: only because of rule 6 or 7
        bool is_direct = false;                      // rule 7 has applied
        std::array<std::uint8_t, kLinksMax> late{};  // batches in a row
        std::vector<std::pair<std::size_t, Instant>> lapses;  // of `lazy`, by slot
        Instant heard_at{};
        unsigned repaired = 0;
        Instant repaired_since;
        std::size_t bytes = 0;
        Instant bytes_since{};
        Instant busy_until{};
    };

    std::size_t redundancy() const { return core_.config.flood.redundancy; }
    std::size_t parents_wanted(const Branch& branch, Instant now) const;
    // The publisher's own link, if rule 7 allows to rely on it.
    Link* direct_link(const Branch& branch, const crypto::NodeId& publisher, Instant now) const;
    // False: rule 7 does not apply to this copy.
    bool note_direct(Link& from, Branch& branch, const crypto::NodeId& publisher, LinkMask earlier,
                     Instant now);
    static void note_volume(Branch& branch, const wire::BatchHeader& header, Instant now);
    bool is_off() const {
        return redundancy() == 0 || links_.size() < kLinksMin || links_.acts_as_leaf();
    }
    Branch& branch_of(const crypto::NodeId& publisher);
    void prune(Link& link, Branch& branch, const crypto::NodeId& publisher);
    void graft(Link& link, Branch& branch, const crypto::NodeId& publisher);
    // False: no link is pruned.
    bool graft_one(Branch& branch, const crypto::NodeId& publisher);
    void note_repaired(Link& from, Branch& branch, const crypto::NodeId& publisher, Instant now);
    Link* oldest_of(LinkMask mask) const;
    static void make_eager(Branch& branch, std::size_t slot);

    Core& core_;
    Links& links_;
    std::map<crypto::NodeId, Branch> branches_;
    std::set<crypto::NodeId> thinned_;  // publishers for which one parent has been enough
    Instant look_at_{};
};

}  // namespace hearsay::gossip
