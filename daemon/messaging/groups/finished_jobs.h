#pragma once

#include <algorithm>
#include <map>

#include "daemon/messaging/durable/reader.h"
#include "daemon/messaging/groups/update.h"

namespace hearsay::host {

// The jobs of a group that were confirmed or given up, for as long as their messages live.
class FinishedJobs {
public:
    // This is more than the default store holds. Beyond it, what expires first is forgotten.
    static constexpr std::size_t kBatchesMax = 262'144;
    // A host that gets a message late has it for a little longer than its lifetime.
    static constexpr std::uint64_t kMarginMs = 30'000;
    static constexpr std::uint64_t kRecentMs = 3000;
    // A durable queue has its databases, and needs this only for what is on its way to them.
    static constexpr std::size_t kDurableBatchesMax = 65'536;

    explicit FinishedJobs(bool is_durable) : is_durable_(is_durable) {}

    // Returns how many of them are new. `is_own`: a worker of this host has finished them.
    std::uint64_t add(const JobRange& jobs, bool is_own, WallTime now);
    bool contains(const JobId& job) const;
    // What other hosts are told of the finished jobs of this batch: see append_to().
    JobStatus status_of(const crypto::Uid& batch) const;
    // Unless `is_all`, only the batches that another host may not know as well as this one: those
    // that it has worked on, and those of which it has just heard. A durable queue calls them
    // confirmed if that is certain, since only a confirmed job keeps its id taken.
    void append_to(JobRanges& ranges, bool is_all, WallTime now) const;
    void forget_expired(WallTime now);
    // The batch can still be read, so its finished jobs are remembered as if it ended now.
    void prolong(const crypto::Uid& batch, WallTime now);
    // The store keeps messages by the monotonic clock, so a wall clock that is set forward must not
    // end the memory of their jobs. To be called before forget_expired().
    void follow_clock(Now now);
    bool empty() const { return batches_.empty(); }

private:
    struct Batch {
        NumberRanges indexes;
        std::uint64_t ends_ms = 0;
        std::uint64_t news_ms = 0;  // when the last of them was finished
        // When this host first heard of the last of them. A clock that is ahead must not make it
        // forget them before it has read their messages.
        std::uint64_t heard_ms = 0;
        bool has_own = false;
        bool are_all_confirmed = true;

        std::uint64_t kept_from_ms() const { return std::max(ends_ms, heard_ms); }
    };

    bool is_durable_;
    std::size_t batches_max_ = is_durable_ ? kDurableBatchesMax : kBatchesMax;
    std::map<crypto::Uid, Batch> batches_;
    std::optional<Now> followed_at_;
};

}  // namespace hearsay::host
