#pragma once

#include <memory>

#include "daemon/messaging/durable/feed.h"
#include "daemon/messaging/durable/order_watch.h"
#include "daemon/messaging/port/glob.h"
#include "daemon/messaging/port/program.h"

namespace hearsay::host {

class ResumedPlace;

// Whether the topic is that of the updates of a group or a queue, which no subscriber gets.
inline bool is_of_workers(std::string_view topic) {
    return topic.starts_with(api::kGroupPrefix) || topic.starts_with(api::kQueuePrefix);
}

// What a subscriber asks for beyond its topics.
struct FollowOptions {
    gossip::ReplayStart start{};
    std::optional<std::string> name{};
    std::optional<Duration> keep{};  // how long the place of that name outlasts its reader
    // Of a reader that resumes by id: from when on it has wanted its topics.
    std::optional<Instant> began{};
};

// Reads a subscriber's messages from the node's chunk store, at its own pace: so there is no seam
// between old and new, and the store is its queue.
//
// A channel without a name shares the Tail, and so does a connection that reads only new messages.
// It has a cursor of its own only while it is behind: at first, without room, and after a gap.
class Follower {
public:
    // `topics` are those of the subscriber, and outlive this. `number` is for TopicIndex.
    Follower(Feed& feed, Program& program, const TopicPatterns& topics, std::uint64_t number)
        : feed_(feed), program_(program), topics_(topics), number_(number) {}
    ~Follower() { stop(); }
    Follower(const Follower&) = delete;
    Follower& operator=(const Follower&) = delete;

    // To be called for each request, before its topics are added. The first decides the order.
    std::optional<ApiError> begin(const std::vector<std::string>& patterns,
                                  const FollowOptions& options);
    // Instead of that, to fill the backlog of a name that no program reads.
    void stand_in(NamedReader& reader, const FollowOptions& options);
    // From when on a pattern of that request is wanted. Precondition: begin() has accepted it.
    Instant beginning_of(const std::string& pattern, const FollowOptions& options) const;
    // Has what routes have carried since then fetched. The same precondition.
    void look_back(const std::vector<std::string>& patterns, const FollowOptions& options);
    // How much of that age the store still has whole. nullopt: a known name has resumed instead.
    std::optional<Duration> reach_back(Duration since) const {
        return is_resumed_ ? std::nullopt : std::optional(feed_.node().reach_back(since, filter_));
    }
    // A new name has its place on disk before the reply, and reads nothing until then.
    bool is_unsaved() const { return is_unsaved_; }
    // Precondition: is_unsaved().
    void when_placed(OnSaved on_placed);
    // A name goes on wanting them while nobody reads under it.
    void note_patterns_changed();
    void stop();
    bool is_on() const { return cursor_ || tail_ != nullptr; }
    bool is_ordered() const { return order_.has_value(); }
    // Whether each turn has to look for more for a channel. One of the Tail is left alone while it
    // has no room: its program calls follow() when there is some.
    bool needs_polling() const { return cursor_ && (tail_ == nullptr || has_room_to_follow()); }
    // With a `name` also for a reader whose connection has ended. Unless it returns an error,
    // `on_saved` follows. `message` is nullopt if the program has given no valid id.
    std::optional<ApiError> confirm(const std::optional<gossip::MessageId>& message,
                                    const std::optional<std::string>& name, bool alone,
                                    OnSaved on_saved);

    // Whether some of what was delivered before begin() has yet to be sent. Silence does not tell:
    // after a restart a reader waits for batches that the neighbours are bringing back, and
    // those of routes may have to be fetched.
    bool is_replaying();
    // Whether its program has to read or confirm before it gets more.
    bool waits_for_reader() const { return is_on() && !has_room_to_follow(); }
    // Whether there is more to read and room for it.
    bool can_follow() const;
    // Reads on, as far as there is room and one turn may take. It joins the Tail if it gets there.
    void follow();
    // Likewise for a channel, with its share of a turn's looks.
    void follow(std::size_t looks);
    // Of a name: moves all that is not confirmed into its backlog, up to the last batch that is
    // leaving the store, or to the end if it `takes_all`.
    void spill(bool takes_all);
    // These three are for the Tail.
    bool wants(const gossip::Delivery& delivery, const gossip::ReplayStep& step) const;
    // Returns how many of the messages it is through with; 0: there is no room. Rights and order
    // are checked where a run `begins`, and hold for its rest.
    std::size_t send(gossip::DeliveryRun rest, const gossip::ReplayStep& step, bool begins);
    void fall_behind(const gossip::Cursor& cursor);
    // Who reads under a name gets the rest from the next daemon: this one hears no confirmation.
    void end_named() { is_named_over_ = true; }
    BacklogTotals backlog() const {
        return named_ == nullptr ? BacklogTotals() : named_->backlog.totals();
    }
    // Messages that had left the store before they were read.
    std::uint64_t missed() const { return missed_ + missed_ahead_; }
    // Counts those of a program that has no room for their gap. Not while the node delivers.
    void look_for_losses();

private:
    void open(const FollowOptions& options);
    bool reads_backlog() const { return named_ != nullptr && named_->backlog.has_unread(); }
    bool can_read_backlog() const;
    void read_backlog(std::size_t queued_max);
    bool skips(const gossip::ReplayStep& step);
    bool is_out_of_order(const gossip::Delivery& delivery, const gossip::ReplayStep& step);
    gossip::Cursor find_place(const FollowOptions& options);
    void begin_name(const gossip::ReplayStart& from);
    Duration age_of_name() const;
    Instant stated_beginning(const FollowOptions& options) const;
    bool has_room_to_follow() const;
    gossip::ReplayFilter make_filter();
    void read(std::size_t looks, std::size_t queued_max);
    bool precedes_start(const gossip::ReplayStep& step) const;
    void join_tail();
    void set_sharing_turns(bool shares);
    void tell_gap(const gossip::Gap& gap);

    Feed& feed_;
    Program& program_;
    const TopicPatterns& topics_;
    std::uint64_t number_;
    Tail* tail_ = nullptr;  // while it is on, and shares that
    std::optional<gossip::Cursor> cursor_;
    gossip::Cursor::Reach reach_;  // of its own cursor, while it has none
    gossip::ReplayFilter filter_;
    std::optional<OrderWatch> order_;  // of an ordered reader
    gossip::Position start_;           // of a reader that has asked for nothing earlier
    std::shared_ptr<const ResumedPlace> resumed_;
    gossip::Position replay_end_;
    std::optional<gossip::ReplayStart> end_when_fetched_;  // while replay_end_ is not known yet
    NamedReader* named_ = nullptr;                         // of one that reads under a name
    std::uint64_t missed_ = 0;
    std::uint64_t missed_ahead_ = 0;  // of the gap that waits in its cursor
    std::size_t refused_size_ = 0;    // of the next message, if it has found no room
    bool reads_only_new_ = false;
    bool shares_turns_ = false;  // it counts in Feed::follower_count()
    bool is_run_flagged_ = false;
    bool is_unsaved_ = false;
    bool is_resumed_ = false;  // under a name that was known
    bool is_named_over_ = false;
    std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
};

}  // namespace hearsay::host
