#pragma once

#include "addons/duties/duty.h"
#include "addons/services/view/lookout.h"

namespace hearsay::services {

// Waits until it is clear which host runs what is due now: returns that run, or nothing when it is
// for this program to do. Calls count as one when they meet, or are less than `within` apart, each
// by its own host's clock: cron goes by that one, so it does not matter how far the clocks are off.
//
// `lookout` watches the duty's key, and that with kRanSuffix. Throws client::Error.
std::optional<Ran> find_who_runs(const Duty& duty, Span within, Lookout& lookout);

}  // namespace hearsay::services
