#pragma once

#include "daemon/gossip/core/rate_limit.h"
#include "daemon/gossip/messages/batch/batch_content.h"
#include "daemon/gossip/messages/batch/delivery_frames.h"
#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/neighbour/per_link.h"
#include "daemon/gossip/statements/access/keeping.h"
#include "daemon/gossip/store/streams.h"

namespace hearsay::gossip {

// The link between a leaf and a hub (docs/decisions/routing.md#leaves). The leaf tells its filter.
// The hub sends it only what passes, and lists which numbers those were and which were filtered
// out, so that the leaf can tell a loss from a message that was not for it.
//
// Both hubs push batches of one chunk, so an alarm survives the loss of either without a delay.
// Longer ones come from the primary hub alone; the other lists them.
//
// A hub judges letters by the leaf's tags and roles as it knows them, which may be out of date. So
// after a change the leaf takes a hub's word on letters only from the first version of its filter
// that it has told since that hub confirmed the change.
//
// The filter of an AutoLeaf also changes its mode at each neighbour, on the link that there is.
//
// Bound: kUnlistedMax ranges for a leaf. Beyond, it learns of numbers by Heads and asks (Gaps).
class LeafFilters {
public:
    static constexpr Duration kListAfter = std::chrono::milliseconds(200);
    // When all was filtered out. This is what a busy stream costs a leaf that does not want it.
    static constexpr Duration kListFilteredAfter = std::chrono::seconds(1);
    static constexpr Duration kSwitchAfter = std::chrono::seconds(15);  // of backlog
    static constexpr std::size_t kUnlistedMax = 1024;
    static constexpr double kMixingNoticeRate = 20;

    LeafFilters(Core& core, Links& links, ChunkStore& store, Streams& streams,
                const Membership& membership, const Keeping& keeping)
        : core_(core),
          links_(links),
          store_(store),
          streams_(streams),
          membership_(membership),
          keeping_(keeping) {}

    // ---- as a hub

    void handle_filter(Link& from, Filter filter, Instant now);
    // 0: it has told none yet.
    std::uint32_t version_of(const Link& leaf) { return peers_[leaf.slot()].filter.version; }
    bool has_other_hub(const Link& leaf);
    // Precondition: it has told a filter; a batch that is_judged_by_body() is whole.
    bool wants(const Link& leaf, StoredBatch& batch);
    // Whether it is sent without being asked for.
    bool is_pushed(const Link& leaf, StoredBatch& batch);
    void note_whole(StoredBatch& message, Instant now);
    // Before the leaf learns of higher numbers: if this host stops, nobody else may be able to tell
    // it that the lower ones were no loss.
    void list_filtered(Link& leaf);

    // ---- as a leaf

    // Whether that listing was made by today's topics or, for letters, today's tags and roles.
    bool is_current(const Link& hub, const Listing& listing);
    // Its own tags have changed, with the presence that was signed last.
    void handle_tags_changed();
    // Asks the publisher of a mixed batch to keep what this leaf wants apart from the rest.
    void note_mixed(const StoredBatch& message, Instant now);
    LinkMask primary_hub() const { return primary_; }
    const std::vector<std::string>& topics() const { return own_.topics; }

    // ---- for AutoLeaf

    // Returns whether the filter has become wider.
    bool set_topics(std::vector<std::string> topics, Instant now);
    // Core::is_auto_leaf has changed.
    void handle_mode_changed(Instant now);
    // While it tries its link it takes everything, and nobody waits for it.
    void set_trying(bool is_trying);
    // Whether that listing was made by a filter that let through what this host no longer wants.
    bool is_too_wide(const Listing& listing) const {
        return listing.filter_version < narrow_version_;
    }
    // Of the messages that others have published since weighing began.
    struct Weights {
        std::uint64_t all = 0;
        std::uint64_t unwanted = 0;  // by the topics that are set
    };
    std::optional<Weights> weights;
    void weigh(StoredBatch& message);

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
        Instant listed_at{};
        Told told;
        // The first version of our filter under which it knows our tags and roles. 0: none yet.
        std::uint32_t informed_version = 0;
    };

    void follow_auto_leaf(Link& from, const Filter& before, Instant now);
    bool is_addressee(const Link& leaf, StoredBatch& batch) const;
    std::span<const Section> sections_of(const StoredBatch& mixed);
    static void list(Link& leaf, Peer& peer);
    static void list(Link& leaf, Listing listing, const Unlisted& unlisted);
    bool is_informed(const Link& hub) const;
    void follow_roles();
    void forget_informed();
    void choose_primary(Instant now);
    void tell_filter(Instant now);

    Core& core_;
    Links& links_;
    ChunkStore& store_;
    Streams& streams_;
    const Membership& membership_;
    const Keeping& keeping_;
    PerLink<Peer> peers_;
    std::optional<Instant> list_at_;
    Filter own_{1, false, core_.config.flood.topics};
    std::uint32_t topics_version_ = 1;
    std::uint32_t narrow_version_ = 0;
    bool is_trying_ = false;
    LinkMask hubs_ = 0;                          // as last told
    std::optional<std::uint64_t> tags_version_;  // of our presence; unset: as at the start
    std::vector<std::string> roles_;
    LinkMask primary_ = 0;
    Instant primary_clear_at_{};  // it last had no backlog
    TokenBucket mixing_notices_{kMixingNoticeRate, kMixingNoticeRate};
    // The mixed batch that was read last: every leaf asks about the same one.
    crypto::Uid read_uid_;
    Bytes read_body_;
    BatchContent read_content_;
};

}  // namespace hearsay::gossip
