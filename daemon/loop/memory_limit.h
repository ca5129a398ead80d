#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "config/settings/config.h"

namespace hearsay::host {

// What the service manager or a container lets this process use: the lowest of its control groups
// (MemoryMax= of a unit), in either version. nullopt: as much as there is. Nothing else reads it.
std::optional<std::uint64_t> memory_limit(const std::string& own_group = "/proc/self/cgroup",
                                          const std::string& groups = "/sys/fs/cgroup");

// That limit, or the machine's memory if it is less.
std::uint64_t usable_memory();

// The memory that this process has in use, without mapped files.
std::int64_t resident_bytes();

// Lowers the bounds that would not fit: a daemon that the kernel ends for its memory forgets all
// that it keeps for others. Whether any was too high.
bool fit_into_memory(config::Config& config, std::uint64_t limit);

}  // namespace hearsay::host
