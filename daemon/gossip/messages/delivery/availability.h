#pragma once

#include "daemon/gossip/store/streams.h"

namespace hearsay::gossip {

// What the neighbours have answered when Gaps asked them about holes, and what RouteFetcher has
// found. Readers wait by this evidence: for a number that somebody offers, and not for history that
// nobody has any more.
//
// Bound: kRangesMax ranges of each kind for each stream that has holes. Further answers are not
// recorded, so those numbers stay unknown.
class Availability {
public:
    static constexpr std::size_t kRangesMax = 1024;

    explicit Availability(Streams& streams) : streams_(streams) {}

    // Neighbours hold or expect `offered` of that page. The rest is absent if all have answered.
    void note(const StreamKey& key, wire::NumberRange page, const RangeSet& offered,
              bool have_all_answered, Instant now);
    // What is missing of a route up to that number has expired, says a host that has had all.
    void note_expired(const StreamKey& key, std::uint64_t last);

    // Whether all neighbours have said that they lack it.
    bool is_absent(const StreamKey& key, std::uint64_t seq) const {
        const auto answers = answers_.find(key);
        return answers != answers_.end() && answers->second.absent.contains(seq);
    }
    // The lowest of these numbers that may still arrive. One that this host is owed may arrive
    // until it is reported, since its only copy can be behind a link that is being replaced.
    std::optional<std::uint64_t> first_pending(const StreamKey& key,
                                               wire::NumberRange numbers) const;
    // When a neighbour last offered a pending one of these numbers, or Instant::min().
    Instant offered_at(const StreamKey& key, wire::NumberRange numbers) const;

private:
    struct Answers {
        RangeSet offered;
        RangeSet absent;
        Instant at;
        std::uint64_t expired_to = 0;
    };

    Answers& answers_about(const StreamKey& key);

    Streams& streams_;
    std::map<StreamKey, Answers> answers_;
};

}  // namespace hearsay::gossip
