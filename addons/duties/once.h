#pragma once

#include "addons/duties/duty.h"
#include "platform/daemon_watcher.h"

namespace hearsay::duties {

// Waits until it is clear which host runs what is due now: returns that run, or nothing when it is
// for this program to do. Calls count as one when they meet, or are less than `within` apart, each
// by its own host's clock: cron goes by that one, so it does not matter how far the clocks are off.
//
// `lookout` watches the duty's key, and that with kRanSuffix. Throws client::Error.
std::optional<Ran> find_who_runs(const Duty& duty, Span within, DaemonWatcher& lookout);

}  // namespace hearsay::duties
