#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace hearsay::sim {

// What a host in doubt may do to its readers (docs/use/DELIVERY.md, "The guarantee"). A cost breaks
// no rule, but its total over fixed seeds has a limit.
enum class Cost : std::uint8_t {
    needless_gap,
    early_message,     // from before its reader began
    flagged_disorder,  // a message behind a later one, with `out_of_order`
    needless_flag,     // `out_of_order` on a message that is in order
    full_link_delay,   // a message under churn that is late behind a full link
};
inline constexpr std::size_t kCostCount = 5;

struct Costs {
    std::array<std::uint64_t, kCostCount> totals{};

    std::uint64_t& operator[](Cost cost) { return totals.at(static_cast<std::size_t>(cost)); }
    Costs& operator+=(const Costs& other);
    std::string describe() const;
    // Returns a line for each total that is above its limit.
    std::vector<std::string> excesses(const Costs& limits) const;
};

// The limits for the first `seeds` seeds of a test. A limit may only fall, and
// docs/decisions/building.md says how it is chosen.
struct CostLimit {
    std::uint64_t seeds = 0;
    Costs limits;
};

}  // namespace hearsay::sim
