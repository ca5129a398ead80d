#pragma once

#include <algorithm>
#include <bitset>
#include <cstddef>

namespace hearsay::services {

// Keeps a service out while its check fails so often that clients would only be sent back and
// forth.
//
// Each fall doubles the passes that it needs in a row, up to kPassesMax, until it has been well for
// twice as many. That applies only while more than a third of the last kWindow checks have failed:
// a service that fails now and then might never have so many passes in a row.
class FlapDamping {
public:
    static constexpr unsigned kPassesMax = 8;
    static constexpr std::size_t kWindow = 15;

    // Takes the result of the next check. True: the service is healthy.
    bool note(bool has_passed) {
        failures_ <<= 1;
        failures_[0] = !has_passed;
        checks_ = std::min(checks_ + 1, kWindow);
        passes_ = has_passed ? std::min(passes_ + 1, 2 * kPassesMax) : 0;
        if (passes_ == 2 * kPassesMax) passes_needed_ = 0;
        if (!has_passed && is_healthy_)
            passes_needed_ = std::clamp(2 * passes_needed_, 1U, kPassesMax);
        is_healthy_ = has_passed && (is_healthy_ || !is_flapping());
        return is_healthy_;
    }

    bool is_flapping() const {
        return passes_needed_ > 1 && passes_ < passes_needed_ && 3 * failures_.count() > checks_;
    }
    // In a row, at most.
    unsigned passes_needed() const { return passes_needed_; }
    // For a check that was changed.
    void forgive() { passes_needed_ = 0; }

private:
    std::bitset<kWindow> failures_;  // bit 0 is the last check
    std::size_t checks_ = 0;         // how many of those bits have been set or cleared
    unsigned passes_ = 0;
    unsigned passes_needed_ = 0;
    bool is_healthy_ = false;
};

}  // namespace hearsay::services
