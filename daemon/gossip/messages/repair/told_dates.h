#pragma once

#include "daemon/gossip/messages/repair/repair.h"

namespace hearsay::gossip {

// The dates of a stream's numbers as other hosts are told them. Those hosts excuse losses by these
// dates, so each is the latest that can be true. Only the wall clock tells how long this host was
// stopped, and it may have been wrong by `flood.clock_skew_max` both at the stop and at the start.
class ToldDates {
public:
    ToldDates(const Core& core, const MessageParts& parts, const StreamKey& key)
        : started_(parts.membership.own().started()),
          doubt_(parts.streams.progress().has_history() || key.publisher == core.self_id
                     ? 2 * core.config.flood.clock_skew_max
                     : Duration{}) {}

    Progress::Milestone of(Progress::Milestone known) const {
        return {known.number, latest(known.at)};
    }
    Progress::Milestone head(const Progress::Entry& entry) const {
        return of({entry.head, entry.grown_at});
    }
    // The highest number that was certainly published before that time.
    Progress::Milestone last_before(const Progress::Entry& entry, Instant time) const {
        return of(entry.last_before(time > started_ ? time : time - doubt_));
    }

private:
    Instant latest(Instant at) const {
        return at < started_ ? std::min(at + doubt_, started_) : at;
    }

    Instant started_;  // of this process
    Duration doubt_;
};

}  // namespace hearsay::gossip
