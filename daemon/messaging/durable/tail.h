#pragma once

#include "daemon/messaging/durable/topic_index.h"
#include "daemon/messaging/port/glob.h"
#include "daemon/messaging/port/program.h"

namespace hearsay::host {

class TailReader;

// One cursor at the end of the store for all readers that have caught up. With a cursor of its own
// each of them would look at every message; here a message costs only those that it concerns.
class Tail {
public:
    Tail(NodePort& node, bool in_order) : node_(node), in_order_(in_order) {}

    // Hands on what has been delivered since the last call. Not while the node delivers.
    void read();

private:
    friend class TailReader;

    // Whether a reader at this position can go on with the shared cursor.
    bool admits(const gossip::Position& position);

    NodePort& node_;
    bool in_order_;
    gossip::Cursor cursor_;  // valid while there are readers
    TopicIndex<TailReader> readers_;
};

// Reads from the store as a Follower without a name does, with the same messages and gaps. It has
// a cursor of its own only while it is behind: at first, when it has had no room, and after a gap.
class TailReader {
public:
    // `topics` outlive this. `number` is for TopicIndex.
    TailReader(Tail& tail, Program& program, const TopicPatterns& topics, std::uint64_t number,
               const gossip::ReplayStart& start);
    ~TailReader() { tail_.readers_.erase(number_); }
    TailReader(const TailReader&) = delete;
    TailReader& operator=(const TailReader&) = delete;

    void note_patterns_changed();
    bool is_behind() const { return cursor_.has_value(); }
    // Whether some of what was delivered before it began has yet to be sent.
    bool is_replaying() const { return cursor_ && cursor_->position() < replay_end_; }
    // Whether it is behind, and there is something to read and room for it.
    bool can_follow() const;
    // Reads on through at most `looks` batches, and joins the tail if it gets there. Adds to
    // `missed` the messages that have left the store unread.
    void follow(std::size_t looks, std::uint64_t& missed);

private:
    friend class Tail;

    // A notice that it has missed events comes first.
    bool has_room() const { return !program_.is_lagging() && program_.has_room(); }
    bool wants(std::string_view topic, Instant published = Instant::max()) const;
    // False: there is no room.
    bool send(const gossip::Delivery& delivery);
    void fall_behind(const gossip::Cursor& cursor);

    Tail& tail_;
    Program& program_;
    const TopicPatterns& topics_;
    std::uint64_t number_;
    std::optional<gossip::Cursor> cursor_;
    gossip::Position replay_end_;
};

}  // namespace hearsay::host
