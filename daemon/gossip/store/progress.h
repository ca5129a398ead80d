#pragma once

#include <functional>
#include <set>

#include "daemon/gossip/core/core.h"
#include "daemon/gossip/store/range_set.h"
#include "daemon/gossip/store/stream_topics.h"

namespace hearsay::gossip {

struct StreamKey {
    crypto::NodeId publisher;
    std::uint64_t epoch = 0;
    auto operator<=>(const StreamKey&) const = default;  // NOLINT(modernize-use-nullptr): LLVM 14
};

// For each stream: its head, the highest number known to exist, and which numbers up to it are
// accounted for. A number is accounted for when its batch is whole here, when a hub says that it
// is not for this leaf, when it is forbidden, or when it has been reported as missed. All others
// are holes, which Gaps looks into.
//
// A host joins when a neighbour first tells it of streams. It is owed every number, unless a
// neighbour has dated that before the join (docs/decisions/delivery.md#checkpoints). After a crash
// the start of this process takes the place of the join.
//
// Invariant: an age excuses no number above the start of its stream, and that start rises only
// while the publisher is new to this process (docs/decisions/delivery.md#the-start-of-a-stream).
//
// Heads are partly neighbours' claims. So nothing here decides whether a batch is delivered: that
// is StreamWindow, which only signatures change. A lie can cause a false gap or fill this table.
//
// An entry outlives its Stream: a publisher that resumes after hours must not seem to have lost
// its earlier messages. Bound: `count_max` entries, the one unchanged for longest leaves,
// but that of a running publisher last. A mere claim evicts none whose messages may still live.
class Progress {
public:
    // Higher numbers are not tracked, so that one more than a number never overflows.
    static constexpr std::uint64_t kNumberMax = UINT64_MAX - 1;
    // So long after the first word of a neighbour, a stream's first head is probably old.
    static constexpr Duration kJoinTime = std::chrono::seconds(5);

    // The numbers up to this one had been published by then.
    struct Milestone {
        std::uint64_t number = 0;
        Instant at;
    };
    static constexpr std::size_t kMilestonesMax = 12;  // of a stream
    static constexpr std::size_t kRequestRangesMax = 64;  // of a stream; they fit one frame
    // Of a stream. Hosts that join later in quick succession are served by the milestones.
    static constexpr std::size_t kGreetedHeadsMax = 4;

    struct Entry {
        std::uint64_t head = 0;
        Instant grown_at{};  // when the head was published, as near as is known
        RangeSet accounted;
        // Holes up to here are fetched if they live, but are no loss: they were published before
        // this host joined, or have been accounted for once already.
        std::uint64_t excused_to = 0;
        std::uint64_t offline_to = 0;               // published while this host was stopped
        std::optional<std::uint64_t> first_head{};  // that this process heard of
        // The numbers up to here may have existed when this process joined. 0 for a younger stream.
        std::uint64_t head_at_join = 0;
        Instant refuted_at = Instant::min();        // claims of an earlier growth were false
        std::uint64_t changed = 0;                  // see changed_after()
        std::uint64_t verified_to = 0;              // the highest number seen with a signature
        std::uint64_t filtered_to = 0;              // the highest that a hub has filtered out
        // Of a route that nobody here reads: numbers from this one on are accounted for at once.
        std::uint64_t unwanted_from = UINT64_MAX;
        // When numbers that can no longer be fetched were published, ascending. By these a host
        // that has found the network late tells what was before its time from what it has missed.
        std::vector<Milestone> milestones{};
        // When hubs first told this automatic leaf of numbers that they had filtered out,
        // ascending. The first milestone lies just below the lowest of those numbers.
        std::vector<Milestone> spared{};
        // Numbers that are known to hold a request, a reply or a reminder; the highest ranges.
        // Their senders learn of a loss in their own way, and for subscribers it is none.
        RangeSet requests{};
        StreamTopics topics{};
        // The head as it was at each of the last calls of note_greeting(), ascending.
        std::vector<Milestone> greeted_heads{};
        // The numbers up to here were heard of within kJoinTime. That is a reason to ask for their
        // date at once, but does not excuse them.
        std::uint64_t probably_old_to = 0;

        // The loss of a number that is owed is a gap.
        std::uint64_t first_owed() const { return excused_to + 1; }
        bool is_owed(std::uint64_t number) const { return number >= first_owed(); }
        std::optional<wire::NumberRange> first_owed_hole() const {
            return first_hole(first_owed());
        }
        std::optional<wire::NumberRange> first_hole(std::uint64_t from = 1) const {
            return accounted.first_absent({from, head});
        }
        // The highest number that is known to have been published before that time.
        Milestone last_before(Instant time) const;
        // The date of the first milestone that covers that number.
        std::optional<Instant> published_by(std::uint64_t number) const;
        // Returns the numbers among which hubs have filtered some out since then. It may be empty.
        wire::NumberRange spared_since(Instant time) const;
        // Up to here there is nothing left to report.
        std::uint64_t reported_to() const {
            const auto hole = first_owed_hole();
            return hole ? hole->first - 1 : head;
        }

    private:
        friend class Progress;
        std::uint64_t start_ = 0;  // only numbers up to here can be older than the join
    };
    using Entries = std::map<StreamKey, Entry>;

    // Whether that stream may still grow.
    std::function<bool(const StreamKey&)> is_running = [](const StreamKey&) { return false; };
    // Whether this process has had that host within reach for some seconds, now or earlier.
    std::function<bool(const crypto::NodeId&, Instant now)> has_met = [](const crypto::NodeId&,
                                                                         Instant) { return false; };

    Progress(Core& core, std::size_t count_max) : core_(core), count_max_(count_max) {}

    // A neighbour has begun to tell this host of messages.
    void note_joined(Instant now) { joined_at_ = joined_at_.value_or(now); }
    std::optional<Instant> joined_at() const { return joined_at_; }
    // Readers have had the gap `restarted` for all that was published before this process started.
    void note_crash(Instant started) { restarted_at_ = started; }
    // The join, or after a crash the start of this process.
    Instant began_at(Instant now) const { return restarted_at_.value_or(joined_at_.value_or(now)); }
    // What was published earlier is not owed.
    Instant covered_since(Instant now) const {
        return has_history_ ? Instant::min() : began_at(now);
    }
    // Whether ages may still raise the start of that publisher's streams.
    bool is_new(const crypto::NodeId& publisher, Instant now) const;
    // A route's start also depends on when its readers began here. Higher numbers are for all of
    // them, whatever their age. Only the first call counts, until clear_route_start().
    void set_route_start(const StreamKey& key, std::uint64_t last) {
        std::uint64_t& start = route_starts_.try_emplace(key, last).first->second;
        if (start == UINT64_MAX) start = last;
    }
    // The route has a statement, and no start until set_route_start().
    void clear_route_start(const StreamKey& key) { route_starts_[key] = UINT64_MAX; }
    void forget_route(const StreamKey& key) { route_starts_.erase(key); }
    // UINT64_MAX: it has none yet. A batch may overtake the statement of a known publisher's new
    // route, so such a route begins where a flooded stream would.
    std::uint64_t route_start(const StreamKey& key, Instant now) const;
    // This host begins to tell a new neighbour of streams, which may thereby join.
    void note_greeting(Instant now) { greeted_at_ = now; }
    // A neighbour says that the numbers up to `last` were published before this host joined.
    void note_before_join(const StreamKey& key, std::uint64_t last);
    // Holes up to here are owed so far, but may be older than the join. 0: there are none.
    std::uint64_t undated_to(const StreamKey& key) const;
    // A neighbour has told all heads that it knows. If it `is_informed`, a stream that it left out
    // is younger.
    void note_all_heads(bool is_informed) {
        has_heard_heads_ = true;
        has_all_heads_ |= is_informed;
    }
    bool has_heard_heads() const { return has_heard_heads_; }
    bool was_joining(Instant at) const { return !joined_at_ || at < *joined_at_ + kJoinTime; }
    void note_verified(const StreamKey& key, std::uint64_t seq, Instant created, Instant now);
    void note_claim(const StreamKey& key, std::uint64_t head, Instant grown_at, Instant now);
    // That number has left the store, or a neighbour has dated it.
    void note_milestone(const StreamKey& key, Milestone milestone);
    void note_requests(const StreamKey& key, wire::NumberRange range);
    // Null: the stream is unknown.
    StreamTopics* topics_of(const StreamKey& key);
    void account(const StreamKey& key, wire::NumberRange range);
    void account_filtered(const StreamKey& key, wire::NumberRange range);
    // These two set the fields of an entry, if there is one.
    void set_unwanted_from(const StreamKey& key, std::uint64_t first, Instant now);
    void set_excused_to(const StreamKey& key, std::uint64_t last);
    // A hub has filtered these numbers out for this automatic leaf, by whichever of its filters.
    void note_spared(const StreamKey& key, wire::NumberRange numbers, Instant now);
    // See Delivery::spared_at. `estimate` is trusted as far as it agrees with what hubs have said.
    // In doubt the result is too late, as one that is too early would withhold a message.
    Instant spared_at(const StreamKey& key, std::uint64_t seq,
                      std::optional<Instant> estimate) const;
    // Whatever may still live becomes a hole again, excused: a leaf's filter has changed.
    // Letters do not depend on that, and must not be judged again by later tags.
    void reopen(Instant now);
    // The same for these numbers alone.
    void reopen(const StreamKey& key, const RangeSet& numbers, Instant now);

    // After a clean stop: whatever is not restored was published while this host was offline.
    void note_clean_restart() { has_history_ = true; }
    bool has_history() const { return has_history_; }
    bool has_ever_joined() const { return has_history_ || joined_at_; }
    void restore(const StreamKey& key, std::uint64_t head, std::uint64_t reported_to,
                 Instant grown_at, Instant now);

    const Entry* find(const StreamKey& key) const;
    const std::set<StreamKey>& with_holes() const { return with_holes_; }
    // Entries are numbered in the order in which their heads grew. Null: there is no later one.
    const Entries::value_type* changed_after(std::uint64_t change) const;
    void check_invariants() const;

private:
    Entries::iterator next_to_leave();
    Entry& get(const StreamKey& key);
    void note_earlier(const crypto::NodeId& publisher, Entry& entry, std::uint64_t last,
                      Instant published, Instant now);
    void mark_old(Entry& entry, std::uint64_t last, bool is_certain) const;
    void set_head(const StreamKey& key, Entry& entry, std::uint64_t head, Instant grown_at);
    void update_holes(const StreamKey& key, Entry& entry, Instant now);

    Core& core_;
    std::size_t count_max_;
    Entries entries_;
    std::set<StreamKey> with_holes_;
    std::map<std::uint64_t, StreamKey> by_change_;
    std::uint64_t change_count_ = 0;
    std::optional<Instant> joined_at_;
    std::optional<Instant> restarted_at_;              // after a crash
    std::map<StreamKey, std::uint64_t> route_starts_;  // at most one for each route in RouteTable
    Instant greeted_at_ = Instant::min();
    bool has_heard_heads_ = false;
    bool has_all_heads_ = false;
    bool has_history_ = false;
    Instant forgotten_to_ = Instant::min();  // streams last grown before may have been evicted
};

}  // namespace hearsay::gossip
