#pragma once

#include "daemon/messaging/queues/replicator.h"

namespace hearsay::host {

// Decides between twins, which are jobs with the same id and topic, before either starts.
//
// Twins that are published on several hosts at once reach each holder in a different order. So one
// holder, the arbiter, chooses the first twin that it stores, and the other holders hand out a job
// with an id only once it is chosen. The choice is the job's state of version 1, which is stored
// and replicated like any other state (docs/decisions/queues.md#twins).
//
// The arbiter is the living holder whose daemon has run longest, so a restart moves the role once
// at most. Each side of a partition has its own arbiter.
//
// A host that is no holder may have a copy of a job that has been cancelled, and so may a holder
// until it has first compared with the others. Both abstain: they drop no job for an open twin.
class Arbitration {
public:
    // A new arbiter waits this long for its predecessor's last choices. Other holders offer them
    // within Replicator::kFloodLead and kPause.
    static constexpr Duration kTakeoverWait = std::chrono::milliseconds(500);
    // After this time a holder chooses a job itself, as the arbiter may be out of its reach, or
    // may have chosen a twin that was then cancelled. It is longer than any takeover.
    static constexpr Duration kPatience = Replicator::kCompareWaitMax + std::chrono::seconds(5);

    Arbitration(QueueDatabase& database, Replicator& replicator, const Holders& holders)
        : database_(database), replicator_(replicator), holders_(holders) {}

    // `since`: this host has just started, and must leave jobs that are older to the others.
    void serve(WallTime since, Instant now, Alarm& alarm);
    // Whether another holder may have chosen between twins, and this one has not heard how.
    bool awaits_choice() const {
        return !arbiter_.is_zero() &&
               database_.status().last_undecided > std::max(undecided_.last_batch, decided_to_);
    }
    // Makes awaits_choice() false after the next transaction, if all choices have come.
    void look_for_undecided();

private:
    // Null if this host hands out its jobs without asking.
    const Holders::Holder* find_arbiter() const;
    bool has_taken_over(Instant now, Alarm& alarm) const;
    void await_arbiter(Instant now, Alarm& alarm);
    void choose_next();

    QueueDatabase& database_;
    Replicator& replicator_;
    const Holders& holders_;

    bool abstains_ = true;
    crypto::NodeId arbiter_;
    Instant arbiter_since_{};
    bool is_arbiter_ = false;  // and its takeover has ended
    std::uint64_t resets_ = 0;
    // The batches up to this number have been waited for at that time.
    std::optional<std::pair<Instant, std::uint64_t>> awaited_;
    UndecidedJobs undecided_;  // that this host still has to choose
    std::uint64_t decided_to_ = 0;  // no batch up to this number awaits the arbiter
    bool is_choosing_ = false;
};

}  // namespace hearsay::host
