#pragma once

#include "addons/duties/duty.h"
#include "platform/daemon_watcher.h"

namespace hearsay::duties {

// Runs the duty's command whenever this host holds it, and says on standard error who does. When it
// is lost the command gets SIGTERM, and SIGKILL after `grace`; until it has ended this host says
// that it holds. Returns the exit code of a command that ends by itself, or 0 when told to end.
//
// `lookout` watches the duty's key. Throws client::Error when this user may not use the daemon.
int hold_duty(const Duty& duty, Span grace, DaemonWatcher& lookout);

}  // namespace hearsay::duties
