#pragma once

#include <algorithm>
#include <cstdlib>

#include "daemon/gossip/neighbour/links.h"

// Statements are dated by wall clocks, which may be wrong and may be put right.
namespace hearsay::gossip {

// Precondition: it is not negative.
constexpr std::uint64_t whole_ms(Duration duration) {
    return static_cast<std::uint64_t>(duration / std::chrono::milliseconds(1));
}

// This host's is further from its neighbours' than they accept.
inline bool is_clock_skewed(const Core& core, const Links& links) {
    const auto apart = static_cast<std::uint64_t>(std::abs(links.clock_offset_ms().value_or(0)));
    return apart > whole_ms(core.config.flood.clock_skew_max);
}

// By the median of the neighbours' clocks; without one, by this host's.
inline WallTime neighbours_time(const Links& links, WallTime now) {
    return {static_cast<std::uint64_t>(std::max<std::int64_t>(
        static_cast<std::int64_t>(now.ms) + links.clock_offset_ms().value_or(0), 0))};
}

// Notices when this host's clock is set, and when it begins or ceases to be skewed.
class ClockWatch {
public:
    // Far more than NTP slews between two looks.
    static constexpr std::int64_t kStepMsMin = 1000;

    // After a change: by how many milliseconds the clock was set, perhaps none.
    std::optional<std::int64_t> look(Now now, bool is_skewed) {
        const std::int64_t zero = static_cast<std::int64_t>(now.wall.ms) -
                                  now.monotonic.time_since_epoch() / std::chrono::milliseconds(1);
        const std::int64_t step = zero - std::exchange(zero_ms_, zero).value_or(zero);
        const bool has_turned = std::exchange(is_skewed_, is_skewed) != is_skewed;
        if (std::abs(step) >= kStepMsMin) return step;
        return has_turned ? std::optional<std::int64_t>(0) : std::nullopt;
    }

private:
    std::optional<std::int64_t> zero_ms_;  // of the monotonic clock, by the wall clock
    bool is_skewed_ = false;
};

}  // namespace hearsay::gossip
