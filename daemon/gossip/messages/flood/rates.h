#pragma once

#include "daemon/gossip/core/rate_limit.h"
#include "daemon/gossip/neighbour/link.h"
#include "daemon/gossip/statements/membership/membership.h"

namespace hearsay::gossip {

// How much of what is new is taken from one link, and of one publisher. What it refuses it counts.
class FloodRates {
public:
    // Of one publisher. A correct one accuses ten members a second at most and refutes five times a
    // second; every record goes over every link.
    static constexpr double kRecordRate = 20;
    static constexpr double kRecordBurst = 100;
    // Of kinds of later versions, each 64 chunks begun: so few that hosts which count them among
    // the records of their publisher still take its presence. The burst is the longest batch.
    static constexpr double kLaterRate = 5;
    static constexpr double kLaterBurst = 64;

    FloodRates(Core& core, const Membership& membership);

    // For each chunk that is to be checked.
    bool take(const Link& from, const wire::BatchHeader& header, Instant now);
    // What was taken for a chunk that was known already.
    void give_back(const wire::BatchHeader& header);
    // For each batch of a later version, not for each chunk of it, or the last ones of a long one
    // would be refused.
    bool take_later(const wire::BatchHeader& header, Instant now);
    void configure();

private:
    struct PublisherShare {
        TokenBucket messages;
        TokenBucket records;
        TokenBucket later;
    };

    TokenBucket& bucket_of(const wire::BatchHeader& header);
    void forget_full_shares(Instant now);

    Core& core_;
    const Membership& membership_;
    std::unordered_map<crypto::NodeId, PublisherShare, KeyedHash> publishers_;
    Instant forgotten_at_{};
    TokenBucket strangers_;  // together
    std::array<std::optional<TokenBucket>, kLinksMax> links_;
};

}  // namespace hearsay::gossip
