#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

#include "base/time.h"

namespace hearsay::host {

// Which of a program's last kWindow requests or jobs have failed.
class RecentOutcomes {
public:
    // A program is failing if at least kFailuresMin and half of its last kWindow tasks have failed.
    // Both are guesses: a few bad requests are not enough, and eleven successes clear it.
    static constexpr int kWindow = 20;
    static constexpr int kFailuresMin = 5;
    // Failures count for as long as the losses of hosts and groups are shown.
    static constexpr Duration kCountFor = std::chrono::minutes(10);
    // A crash loop is back within this. Any other program that has ended is no problem any more.
    static constexpr Duration kEndedCountFor = std::chrono::minutes(1);

    void add(bool has_failed, Instant at) {
        append(has_failed ? 1 : 0, 1);
        if (has_failed) failed_at_ = at;
    }
    void append(const RecentOutcomes& later) {
        append(later.bits_, later.count_);
        failed_at_ = std::max(failed_at_, later.failed_at_);
    }

    // Returns whether at least half of the tasks have failed, and at least `failures_min` of them,
    // the last one after `since`.
    bool is_failing(Instant since, int failures_min = kFailuresMin) const {
        const int failures = std::popcount(bits_);
        return failed_at_ > since && failures >= failures_min && 2 * failures >= count_;
    }
    Instant failed_at() const { return failed_at_; }

private:
    void append(std::uint32_t bits, int count) {
        bits_ = (bits_ << count | bits) & ((1U << kWindow) - 1);
        count_ = std::min(count_ + count, kWindow);
    }

    std::uint32_t bits_ = 0;  // a bit for each task, the last lowest; set if the task has failed
    int count_ = 0;
    Instant failed_at_ = Instant::min();
};

}  // namespace hearsay::host
