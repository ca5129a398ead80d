#pragma once

#include "daemon/gossip/messages/delivery_frames.h"
#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/neighbour/per_link.h"
#include "daemon/gossip/statements/keeping.h"
#include "daemon/gossip/store/streams.h"

namespace hearsay::gossip {

// The link between a leaf and a hub (docs/decisions/0049). The leaf tells its filter. The hub
// sends it only what passes, and lists which numbers those were and which were filtered out, so
// that the leaf can tell a loss from a message that was not for it.
//
// Both hubs push batches of one chunk, so an alarm survives the loss of either without a delay.
// Longer ones come from the primary hub alone; the other lists them.
//
// Bound: kUnlistedMax ranges for a leaf. Beyond, it learns of numbers by Heads and asks (Gaps).
class LeafFilters {
public:
    static constexpr Duration kListAfter = std::chrono::milliseconds(200);
    // When all was filtered out. This is what a busy stream costs a leaf that does not want it.
    static constexpr Duration kListFilteredAfter = std::chrono::seconds(1);
    static constexpr Duration kSwitchAfter = std::chrono::seconds(15);  // of backlog
    static constexpr std::size_t kUnlistedMax = 1024;

    LeafFilters(Core& core, Links& links, Streams& streams, const Membership& membership,
                const Keeping& keeping)
        : core_(core),
          links_(links),
          streams_(streams),
          membership_(membership),
          keeping_(keeping) {}

    // ---- as a hub

    void handle_filter(Link& from, Filter filter);
    // 0: it has told none yet.
    std::uint32_t version_of(const Link& leaf) { return peers_[leaf.slot()].filter.version; }
    // Precondition: it has told a filter; a letter or an answer is whole.
    bool wants(const Link& leaf, StoredBatch& batch);
    // Whether it is sent without being asked for.
    bool is_pushed(const Link& leaf, StoredBatch& batch);
    void note_whole(StoredBatch& message, Instant now);

    // ---- as a leaf

    // Whether a listing made by that version of the filter is of today's topics.
    bool is_current(std::uint32_t version) const {
        return core_.config.flood.leaf && version >= topics_version_;
    }
    LinkMask primary_hub() const { return primary_; }

    void handle_link_down(std::size_t slot) { peers_[slot] = {}; }
    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const { return list_at_; }

private:
    struct Unlisted {
        RangeSet held;
        RangeSet filtered;
        std::size_t size() const { return held.range_count() + filtered.range_count(); }
    };
    // A neighbour that begins a new session may have lost the link and our filter with it.
    struct Told {
        std::uint32_t version = 0;
        wire::SessionId session = 0;
        std::uint64_t extras_lost = 0;
        bool operator==(const Told&) const = default;
    };
    struct Peer {
        Filter filter;
        std::map<StreamKey, Unlisted> unlisted;
        std::size_t unlisted_count = 0;
        std::optional<Instant> list_at;
        Told told;
    };

    bool is_addressee(const Link& leaf, StoredBatch& batch) const;
    static void list(Link& leaf, Peer& peer);
    void choose_primary(Instant now);
    void tell_filter(Instant now);

    Core& core_;
    Links& links_;
    Streams& streams_;
    const Membership& membership_;
    const Keeping& keeping_;
    PerLink<Peer> peers_;
    std::optional<Instant> list_at_;
    Filter own_{1, false, core_.config.flood.topics};
    std::uint32_t topics_version_ = 1;
    LinkMask primary_ = 0;
    Instant primary_clear_at_{};  // it last had no backlog
};

}  // namespace hearsay::gossip
