#pragma once

#include "addons/duties/duty.h"
#include "platform/daemon_watcher.h"

namespace hearsay::duties {

struct Outcome {
    int exit_code;
    std::optional<Ran> other;  // the run that counts, if it is not this program's
};

// Waits until it is clear which host runs what is due now. If that is this one, runs the command
// and records how it has ended. Calls count as one when they meet, or are less than `within` apart,
// each by its own host's clock: cron goes by that one, so it does not matter how far the clocks are
// off.
//
// `lookout` watches the duty's keys(). Throws client::Error.
Outcome run_once(const Duty& duty, Span within, DaemonWatcher& lookout);

}  // namespace hearsay::duties
