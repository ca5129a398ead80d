#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "config/settings/config.h"

namespace hearsay::host {

// Returns the lowest limit of this process's control groups (MemoryMax= of a unit), in either
// version.
std::optional<std::uint64_t> group_memory_limit(const std::string& own_group,
                                                const std::string& groups);

// What the service manager or a container lets this process use. nullopt: as much as there is.
// In an LXC container the limit is on a group outside, and only /proc/meminfo shows it (lxcfs).
// The unit hides that file, and names a copy of it in HEARSAY_MEMINFO.
std::optional<std::uint64_t> memory_limit();

// That limit, or the machine's memory if it is less.
std::uint64_t usable_memory();

// The memory that this process has in use, without mapped files.
std::int64_t resident_bytes();

// Lowers the bounds that would not fit: a daemon that the kernel ends for its memory forgets all
// that it keeps for others. Whether any was too high.
bool fit_into_memory(config::Config& config, std::uint64_t limit);

}  // namespace hearsay::host
