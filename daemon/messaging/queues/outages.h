#pragma once

#include <deque>

#include "daemon/messaging/queues/local_queue.h"

namespace hearsay::host {

// Which batches of a queue's database were stored while another host was out of reach. That host
// may have deleted the queue without knowing of these jobs, which then belong to its successor. A
// database numbers its batches as it stores them, so no clock has a say.
//
// Bound: an entry for each listed host, and one for each transaction of the last kNoticedWithin.
class Outages {
public:
    // Longer than it takes to see a host fail, and to get its values when it is back.
    static constexpr Duration kNoticedWithin = std::chrono::seconds(5);
    // An outage is remembered for so long after its end. A host shows a deletion only when it has
    // seen the queue again, and up to DurableQueues::kPassOnWithin later.
    static constexpr Duration kRememberedFor = 2 * kNoticedWithin;

    // The daemon has just started, with what saved() has returned.
    void restore(const api::Entries<std::uint64_t>& saved);
    api::Entries<std::uint64_t> saved() const;

    // These two return whether saved() may have changed.
    bool note_stored(std::uint64_t last, Instant now);
    bool follow(const LocalQueue& queue, const Rosters& rosters, gossip::SyncStage values,
                Instant now);

    // The last batch that was stored in contact with all hosts that show `successor`, or with a
    // holder of both queues. nullopt: all were.
    std::optional<std::uint64_t> last_batch_before(const api::QueueRecord& successor,
                                                   const LocalQueue& queue,
                                                   const Rosters& rosters) const;

private:
    std::uint64_t last_batch() const { return recent_.empty() ? kNever : recent_.back().second; }
    void forget_old(Instant now);

    // By holder_name(), the last batch before that host went. The empty name stands for the hosts
    // that this one has not heard of since its start.
    std::map<std::string, std::uint64_t> last_batches_;
    // When the last batch became which. The first is what it was kNoticedWithin ago.
    std::deque<std::pair<Instant, std::uint64_t>> recent_;
};

}  // namespace hearsay::host
