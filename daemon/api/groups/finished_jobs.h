#pragma once

#include <map>

#include "daemon/api/groups/update.h"
#include "daemon/api/subscriptions/reader.h"

namespace hearsay::host {

// The jobs of a group that were confirmed or given up, for as long as their messages live.
class FinishedJobs {
public:
    // This is more than the default store holds. Beyond it, what expires first is forgotten.
    static constexpr std::size_t kBatchesMax = 262'144;
    // A host that gets a message late has it for a little longer than its lifetime.
    static constexpr std::uint64_t kMarginMs = 30'000;

    // Returns how many of them are new. `is_own`: a worker of this host has finished them.
    std::uint64_t add(const JobRange& jobs, bool is_own, WallTime now);
    bool contains(const JobId& job) const;
    // With `only_own`, it leaves out batches to which this host has contributed nothing.
    void append_to(JobRanges& ranges, bool only_own) const;
    void forget_expired(WallTime now);
    bool empty() const { return batches_.empty(); }

private:
    struct Batch {
        NumberRanges indexes;
        std::uint64_t ends_ms = 0;
        bool has_own = false;
    };

    std::map<crypto::Uid, Batch> batches_;
};

}  // namespace hearsay::host
