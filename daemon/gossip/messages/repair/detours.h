#pragma once

#include "daemon/gossip/messages/flow/leaf_filters.h"

namespace hearsay::gossip {

// Finds out whether the network is connected without this host, for AutoLeaf.
//
// A neighbour that has a batch before this host does, or while this host relays nothing, has a way
// to that publisher which does not lead through here. When all neighbours have shown that for one
// publisher, they all reach each other by way of it. A leaf shows it by having another hub.
//
// Neighbours behind the same slow line get everything from this host, and are never ahead. They are
// asked: one to which a third host has offered a batch that is not here yet has a way too. They are
// known by their round trips, which miss the queue on the way to a neighbour that is ahead. No
// others are asked, or any busy relay in a flood could prove that it is not needed.
//
// Bound: kStreamsMax streams are followed at a time.
class Detours {
public:
    static constexpr std::size_t kStreamsMax = 32;
    // What a neighbour has shown longer ago no longer counts.
    static constexpr Duration kWitnessLife = std::chrono::seconds(10);
    // Guesses. A full line queues for much longer than round trips on a LAN vary.
    static constexpr Duration kLineDelayMin = std::chrono::milliseconds(10);
    static constexpr int kNearer = 8;
    // Gaps ignores the answer, as it has no round with this id and such a range.
    static constexpr std::uint32_t kInquiryId = UINT32_MAX;

    Detours(const Core& core, Links& links, LeafFilters& filters)
        : core_(core), links_(links), filters_(filters) {}

    // Forgets all, and takes no notice of what is shown before then.
    void restart(Instant from);
    // The neighbour has that batch, and not from this host.
    void note_ahead(const Link& link, const StreamKey& stream, std::uint64_t number, Instant now);
    // Sends an inquiry to the neighbours behind the same line that have not shown it yet.
    void inquire(Streams& streams);
    void handle_link_down(std::size_t slot);
    // Sets Link::has_detour and the following.
    void judge(Instant now);

    Instant proven_at() const { return proven_at_; }
    // Since when a neighbour is new, or lacks what another has; unset: none is or does.
    std::optional<Instant> doubted_since() const { return doubted_since_; }

private:
    struct Witness {
        std::uint64_t number = 0;
        LinkMask holders = 0;  // of it or a later one; none: it has served, or is too old
        Instant since{};
    };

    const Core& core_;
    Links& links_;
    LeafFilters& filters_;
    std::map<StreamKey, Witness> witnesses_;
    Instant from_{};
    Instant proven_at_{};
    std::optional<Instant> doubted_since_;
};

}  // namespace hearsay::gossip
