#pragma once

#include <algorithm>
#include <array>

#include "base/time.h"

namespace hearsay::host {

// How long one responder takes, as the one who chooses it has measured.
class ResponseTime {
public:
    void add(Duration took) {
        mean_ = count_ == 0 ? took : mean_ + (took - mean_) / kMeanWeight;
        recent_.at(count_++ % recent_.size()) = took;
    }
    // A moving average. Precondition: is_measured().
    Duration mean() const { return mean_; }
    bool is_measured() const { return count_ > 0; }

    // Returns how many times slower it is than a responder with that mean, and at least 1. Only its
    // quickest recent reply counts, so a pause or a costly request does not make it slow, and one
    // quick reply shows that it has recovered.
    double slowness(Duration best_mean) const {
        const std::chrono::duration<double> equal = best_mean + best_mean / 4 + kNoise;
        return std::max(1.0, std::ranges::min(recent_) / equal);
    }

private:
    static constexpr int kMeanWeight = 8;
    // Scheduling alone makes differences of this size.
    static constexpr Duration kNoise = std::chrono::milliseconds(2);

    std::array<Duration, 4> recent_{};
    std::size_t count_ = 0;
    Duration mean_{};
};

}  // namespace hearsay::host
