#pragma once

#include <cmath>
#include <compare>
#include <cstdint>

namespace hearsay::api {

// How many jobs of a queue may start in a time. JSON has it as jobs a second, to six places. Here
// it counts jobs a day, so that 10/s, 1/min and 1/h are all exact, and equal on every host.
struct JobRate {
    static constexpr std::uint64_t kDaySeconds = 86'400;
    static constexpr std::uint64_t kPerSecondMax = 1'000'000;

    std::uint64_t per_day = 0;  // 0: there is no limit

    // Precondition: `jobs` is from 0 to kPerSecondMax.
    static JobRate from_per_second(double jobs) {
        return {static_cast<std::uint64_t>(std::llround(jobs * kDaySeconds))};
    }
    double per_second() const { return static_cast<double>(per_day) / kDaySeconds; }
    // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy 14 misreads the generated comparison.
    auto operator<=>(const JobRate&) const = default;
};

}  // namespace hearsay::api
