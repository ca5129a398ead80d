#pragma once

#include "daemon/messaging/durable/feed.h"

namespace hearsay::host {

// A durable subscription without a program, and the messages that it has not had.
struct AbsentReader {
    uid_t user = 0;
    std::string name;
    std::vector<std::string> patterns;
    std::uint64_t expired = 0;  // messages, as its next gap will count them
    BacklogTotals backlog{};
    // Of the first message that still waits for it.
    Duration age{};
    bool is_half_expired = false;  // that message has used up half of its publisher's deadline
};

// Returns the subscriptions for which messages wait or have expired. It moves no reader's place,
// and takes a few milliseconds at most: the next call goes on where this one has stopped.
std::vector<AbsentReader> find_absent_readers(Feed& feed);

// Does Follower::spill() for a name that no program reads, as if one had resumed it for a moment.
void spill_for_absent(Feed& feed, NamedReader& reader, bool takes_all);

}  // namespace hearsay::host
