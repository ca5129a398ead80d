#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "api/names.h"
#include "base/time.h"

// When a host counts as cut off (docs/use/LEASES.md#outages). The daemon's queues and the duties
// both decide that here, so the same side of a partition waits in both.
namespace hearsay::api {

// A cut-off host leaves shared work alone for this long. Most reboots of a switch are shorter.
inline constexpr Duration kCutOffWait = std::chrono::minutes(5);
// Hosts that fail within this time were lost together. It is several times what detection takes.
inline constexpr Duration kLostTogetherWithin = std::chrono::seconds(10);

// The key of the value {"at":UNIX_MS}, which `queue resume` sets on a cut-off host for its duties.
inline std::string resumed_key() { return std::string(kDutyPrefix) + "all/resumed"; }

// The members of a network, as one host sees them.
struct Census {
    std::size_t alive = 0;         // including this host
    std::vector<Duration> lost{};  // how long ago each failed host was lost
    std::vector<Duration> left{};  // how long ago each other host stopped cleanly
};

// Returns how long ago this host was suddenly left with fewer than half of the hosts that were
// alive, or nullopt if it was not, or if enough hosts have come since.
inline std::optional<Duration> time_since_cut_off(Census census) {
    std::sort(census.lost.begin(), census.lost.end());
    std::sort(census.left.begin(), census.left.end());
    for (auto last = census.lost.begin(); last != census.lost.end(); ++last) {
        const auto lost =
            std::upper_bound(last, census.lost.end(), *last + kLostTogetherWithin) - last;
        const auto gone_later =
            (last - census.lost.begin()) +
            (std::lower_bound(census.left.begin(), census.left.end(), *last) - census.left.begin());
        if (lost > static_cast<std::ptrdiff_t>(census.alive) + gone_later) return *last;
    }
    return std::nullopt;
}

}  // namespace hearsay::api
