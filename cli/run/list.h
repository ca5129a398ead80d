#pragma once

#include "cli/shared/visit.h"

namespace hearsay::client {

// `hearsay run --list`: the runs that this host has started, the newest last. Throws Stop.
void list_runs(const Globals& globals, bool is_json);

}  // namespace hearsay::client
