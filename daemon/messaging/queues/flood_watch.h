#pragma once

#include "daemon/messaging/durable/topic_index.h"
#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// Looks through the message store once for all queues that this host holds, so that a batch costs
// nothing for a queue that has no job in it.
//
// A queue that has read all *rests*, and has no cursor. When a topic of that queue turns up, the
// queue gets a copy of the watch's cursor from just before. The watch goes back whenever a queue
// does, so that copy also knows each batch that may come back late.
class FloodWatch {
public:
    // Batches and messages that one cursor passes in a turn, which then takes about a millisecond.
    static constexpr std::size_t kLooksPerTurn = 1024;

    struct Reader {
        std::function<bool()> has_more;  // whether it can read on from its cursor now
        std::function<void()> wake;
        std::optional<gossip::Cursor> cursor{};  // none: it rests, or has no patterns
        std::vector<std::string> patterns{};
        std::uint64_t number = 0;  // 0: the watch does not know it
    };

    explicit FloodWatch(const NodePort& node) : node_(node) {}

    // The reader has these patterns from now on, and reads again from `start`.
    void rewind(Reader& reader, std::vector<std::string> patterns, const gossip::Cursor& start);
    void remove(Reader& reader);
    void rest_if_at_end(Reader& reader);

    bool has_more() const;
    // Wakes the readers that have more to read.
    void read();

private:
    bool is_at(const gossip::Cursor& cursor, gossip::ReplayState state) const {
        return node_.state_of(cursor) == state;
    }
    void resume(Reader& reader, const gossip::Cursor& from);

    const NodePort& node_;
    std::optional<gossip::Cursor> cursor_;  // none: there is no reader
    TopicIndex<Reader> by_topic_;
    std::map<std::uint64_t, Reader*> reading_;  // those that have a cursor, by their numbers
    std::uint64_t last_number_ = 0;
};

}  // namespace hearsay::host
