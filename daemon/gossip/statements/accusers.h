#pragma once

#include <unordered_map>

#include "daemon/gossip/core/core.h"

namespace hearsay::gossip {

// Who accuses more members than a correct one can is not believed for a while.
//
// Relays take only so many records of one publisher a second. Of more, each drops others, and so an
// accusation that some nodes have may never come to the accused, who then cannot answer it: two
// false accusers among 100 nodes could have half of the honest members called failed somewhere.
//
// A correct member leaves kPause between its accusations. Here each counts for that time, and what
// its publisher is ahead of the clock by is its level in a leaky bucket (GCRA, ITU-T I.371).
class Accusers {
public:
    // Two accusers are enough. When many have gone at once each is accused little more often than
    // that with this pause, without it by all its neighbours.
    static constexpr Duration kPause = std::chrono::milliseconds(100);
    // Who gets a link is told at once what was said in the last 10 s.
    static constexpr Duration kAheadMax = std::chrono::seconds(12);
    static constexpr Duration kDoubtedFor = std::chrono::minutes(10);
    // Who has been doubted for so long, and will be for as long yet, is not passed on or answered
    // either: by then everybody doubts it, and before it ends all pass it on again. So an
    // accusation that anybody believes has a way to the accused.
    static constexpr Duration kDoubtSpreads = std::chrono::seconds(6);

    explicit Accusers(const crypto::ShortHashKey& hash_key) : busy_until_(16, {hash_key}) {}

    // A verified accusation by a member. True when its publisher is doubted from now on.
    bool note(const crypto::NodeId& accuser, Instant now);
    bool is_believed(const crypto::NodeId& accuser, Instant now) const;
    bool is_ignored(const crypto::NodeId& accuser, Instant now) const;
    // Who has accused lately: at most twice as many as at any one time.
    std::size_t size() const { return busy_until_.size(); }

private:
    std::unordered_map<crypto::NodeId, Instant, KeyedHash> busy_until_;  // the past says nothing
    std::size_t clear_at_ = 64;  // entries: then those of the past go
};

}  // namespace hearsay::gossip
