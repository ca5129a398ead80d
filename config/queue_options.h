#pragma once

#include <optional>
#include <string>

#include "api/queue_settings.h"

// A queue's settings as options of `hearsay queue create` and `hearsay queue set`.
namespace hearsay::config {

// Returns "--max-jobs" for the setting "max_jobs".
std::string option_of(const api::QueueSetting& setting);
// Returns the value as people write it: "10GiB", "2d", "10/s". A flag's is "true" or "false".
std::string format_setting(const api::QueueSetting& setting, std::uint64_t value);
// Returns the options that make these changes, each after a space: " --max-rate 10/s --keyed".
std::string options_for(const api::QueueChanges& changes);

// The transport for kombu (client/python/hearsay/kombu.py) gives its queue QUEUE the name
// PREFIX.QUEUE, or QUEUE for the prefix "kombu", and first binds it to PREFIX//QUEUE. Returns
// "PREFIX/" if `pattern` is that first binding of the queue `name`.
std::optional<std::string> kombu_prefix(const std::string& name, const std::string& pattern);

}  // namespace hearsay::config
