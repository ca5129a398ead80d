#pragma once

#include <deque>
#include <unordered_map>

#include "daemon/gossip/messages/batch/delivery_frames.h"
#include "daemon/gossip/messages/batch/draft.h"
#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/statements/access/keeping.h"

namespace hearsay::gossip {

// Which topics may share a batch, and with it a signature (docs/decisions/broadcast.md).
//
// Only those that every host treats alike: they need the same roles, and the same leaves want them.
// Jobs also need the same queues, since a queue stores the whole batch.
// A leaf that gets a batch of which it wants a part tells the publisher its patterns.
//
// Bound: kPatternsMax patterns, of which the oldest makes room.
class Mixing {
public:
    // A look at the members takes time in their number.
    static constexpr Duration kLookPause = std::chrono::milliseconds(100);
    // Then a leaf gets what it does not want for a round trip, and tells its pattern again.
    static constexpr Duration kPatternLifetime = std::chrono::minutes(10);
    // Fewer batches than this are cheap to sign apart, which is worth more where there are leaves:
    // an alarm must not bring the logs beside it over a slow link even once.
    static constexpr std::size_t kBesideLeavesMin = 8;
    static constexpr std::size_t kPatternsMax = 1024;
    static constexpr std::size_t kMatchedMax = 4096;
    static constexpr std::uint8_t kHopsMax = 16;
    static constexpr double kForwardRate = 1000;

    Mixing(Core& core, Links& links, const Membership& membership, Keeping& keeping)
        : core_(core), links_(links), membership_(membership), keeping_(keeping) {}

    bool is_on(Instant now);
    // Whether so many waiting batches are worth mixing, as of the last is_on().
    bool is_worthwhile(std::size_t batches) const {
        return !has_leaf_ || batches >= kBesideLeavesMin;
    }
    // Whether every member that is not gone has this bit of Presence::features.
    bool is_common(std::uint64_t feature, Instant now);
    // Drafts of the same group, lifetime and letter may be mixed. nullopt: this one stays alone.
    std::optional<std::uint64_t> group_of(const Draft& draft);

    void handle_notice(MixingNotice notice, Instant now);
    // Needs no deadline: heartbeats make turns often enough.
    void handle_timeout(Instant now);

private:
    struct Pattern {
        std::string text;
        Instant until;
    };

    void look_at_members(Instant now);
    std::uint64_t hash_of_patterns(const std::string& topic);

    Core& core_;
    Links& links_;
    const Membership& membership_;
    Keeping& keeping_;
    bool has_begun_ = false;
    bool has_leaf_ = false;
    std::uint64_t common_features_ = 0;
    Instant looked_at_{};
    std::deque<Pattern> patterns_;  // oldest first
    std::unordered_map<std::string, std::uint64_t> matched_;  // hash_of_patterns(), by topic
    TokenBucket forwards_{kForwardRate, kForwardRate};
};

}  // namespace hearsay::gossip
