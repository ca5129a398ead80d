#pragma once

#include "daemon/gossip/messages/batch/draft.h"
#include "daemon/gossip/routes/table.h"
#include "daemon/gossip/types/snapshot.h"

namespace hearsay::gossip {

// With its separator, a slash or a dot.
std::string_view first_level_of(std::string_view topic);

// Finds the topics that this host floods at a high rate though few hosts read them. It only
// advises: a route keeps fewer copies, and that is for a person to decide.
class RouteAdvisor {
public:
    static constexpr Duration kWindow = std::chrono::seconds(10);
    static constexpr Duration kShownFor = std::chrono::minutes(1);
    // In a window. Either costs each host about half a percent of a core.
    static constexpr std::size_t kBusyBatches = 200;
    static constexpr std::size_t kBusyBytes = 1'000'000;
    // In a smaller network a route would spare too few.
    static constexpr std::size_t kHostsMin = 6;
    static constexpr std::size_t kFamiliesMax = 64;
    static constexpr std::size_t kSamplesMax = 64;  // of a family's readers, in a window

    RouteAdvisor(const Membership& membership, RouteTable& table)
        : membership_(membership), table_(table) {}

    void note_flooded(const Draft& draft, Instant now);
    std::vector<RoutingSnapshot::Advice> advice(Instant now) const;

private:
    struct Family {
        std::size_t batches = 0;
        std::size_t messages = 0;
        std::size_t bytes = 0;
        std::size_t samples = 0;
        std::size_t readers = 0;
        bool has_levels = false;
    };

    void end_window(Instant now);

    const Membership& membership_;
    RouteTable& table_;
    std::map<std::string, Family, std::less<>> families_;  // by the first level of their topics
    Instant window_since_{};
    std::vector<RoutingSnapshot::Advice> advice_;
};

}  // namespace hearsay::gossip
