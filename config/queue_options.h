#pragma once

#include <string>

#include "api/queue_settings.h"

// A queue's settings as options of `hearsay queue create` and `hearsay queue set`.
namespace hearsay::config {

// Returns "--max-jobs" for the setting "max_jobs".
std::string option_of(const api::QueueSetting& setting);
// Returns the options that make these changes, each after a space: " --max-rate 10/s --keyed".
std::string options_for(const api::QueueChanges& changes);

}  // namespace hearsay::config
