#include "daemon/loop/memory_limit.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>

#include "config/keys.h"

namespace hearsay::host {
namespace {

// Of the limit. What is left is for some slow readers, for messages on their way, and for the
// tables, which take 6 MB at rest.
constexpr std::uint64_t kStorePart = 4;
constexpr std::uint64_t kQueuePart = 16;

// Version 1 of control groups writes "no limit" as a number of about 2^63.
constexpr std::uint64_t kUnlimitedFrom = std::uint64_t{1} << 62;

// Of the group at `path` below `root`, and of all groups above it. A container may see the path of
// its group, although that group is its root.
std::uint64_t lowest_limit(const std::string& root, std::string path, const char* file) {
    std::uint64_t lowest = kUnlimitedFrom;
    for (;; path.resize(path.rfind('/'))) {
        // Version 2 writes "no limit" as "max".
        if (std::uint64_t limit = 0; std::ifstream(root + path + file) >> limit)
            lowest = std::min(lowest, limit);
        if (path.empty()) return lowest;
    }
}

// By sysinfo(2), which lxcfs does not change.
std::uint64_t machine_memory() {
    return static_cast<std::uint64_t>(sysconf(_SC_PHYS_PAGES)) *
           static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE));
}

// The file begins with a line such as "MemTotal:  262144 kB".
std::optional<std::uint64_t> shown_memory() {
    const char* const copy = std::getenv("HEARSAY_MEMINFO");
    std::string key;
    std::uint64_t kibibytes = 0;
    std::ifstream(copy != nullptr ? copy : "/proc/meminfo") >> key >> kibibytes;
    return key == "MemTotal:" && kibibytes > 0 ? std::optional(kibibytes << 10) : std::nullopt;
}

bool lower(std::uint64_t& value, const char* key, std::uint64_t most) {
    most = std::max(most, config::find_key(key)->bound.least);
    const bool is_too_high = value > most;
    if (is_too_high) value = most;
    return is_too_high;
}

}  // namespace

// A line of cgroups(7) is "0::/system.slice/hearsay.service", or in version 1
// "4:memory:/docker/1f".
std::optional<std::uint64_t> group_memory_limit(const std::string& own_group,
                                                const std::string& groups) {
    std::uint64_t lowest = kUnlimitedFrom;
    std::ifstream lines(own_group);
    for (std::string line; std::getline(lines, line);) {
        const std::size_t colon = line.find(":/");
        if (colon == line.npos) continue;
        const std::string hierarchy = line.substr(0, colon);
        const std::string path = line.substr(colon + 1);
        if (hierarchy == "0:")
            lowest = std::min(lowest, lowest_limit(groups, path, "/memory.max"));
        else if (hierarchy.ends_with(":memory"))
            lowest =
                std::min(lowest, lowest_limit(groups + "/memory", path, "/memory.limit_in_bytes"));
    }
    return lowest < kUnlimitedFrom ? std::optional(lowest) : std::nullopt;
}

std::optional<std::uint64_t> memory_limit() {
    const auto limit = group_memory_limit("/proc/self/cgroup", "/sys/fs/cgroup");
    const auto shown = shown_memory();
    if (!shown || *shown >= machine_memory()) return limit;
    return std::min(*shown, limit.value_or(*shown));
}

std::uint64_t usable_memory() {
    std::uint64_t usable = machine_memory();
    // A process of 32 bits has 3 GiB of addresses.
    if (sizeof(void*) == 4) usable = std::min(usable, std::uint64_t{2} << 30);
    return std::min(usable, memory_limit().value_or(usable));
}

std::int64_t resident_bytes() {
    std::int64_t size = 0, resident = 0, shared = 0;
    std::ifstream("/proc/self/statm") >> size >> resident >> shared;
    return (resident - shared) * sysconf(_SC_PAGESIZE);
}

bool fit_into_memory(config::Config& config, std::uint64_t limit) {
    const bool has_store = lower(config.limits.store, "limits.store", limit / kStorePart);
    return lower(config.api.subscriber_queue, "api.subscriber_queue", limit / kQueuePart) ||
           has_store;
}

}  // namespace hearsay::host
