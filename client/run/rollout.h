#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/run/host.h"

namespace hearsay::client::runs {

// Decides whose turn it is in a rolling run. Percentages are of the hosts that were ready for it,
// because offline ones serve nobody. Without a pause, a host starts as soon as another is done;
// with one, a batch starts when the last is done and the pause is over.
class Rollout {
public:
    // `last`: the key of a host that goes last and alone, or empty. Precondition: every host has
    // been looked at.
    Rollout(const Plan& plan, const Hosts& hosts, std::string last);

    std::vector<std::string> admit(const Hosts& hosts, Clock::time_point now);
    // Whether more hosts have failed than the budget allows. One that was ready and is unreachable
    // now has failed too: the change may have taken it down.
    bool is_halted(const Hosts& hosts) const;

private:
    std::vector<std::string> order_;
    std::size_t next_ = 0;
    std::size_t at_once_;
    std::size_t failures_max_;
    bool powers_off_;
    Span pause_;
    std::string last_;
    std::optional<Clock::time_point> idle_since_;
};

}  // namespace hearsay::client::runs
