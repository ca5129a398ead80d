#include "daemon/loop/memory_limit.h"

#include <unistd.h>

#include <algorithm>
#include <fstream>

#include "config/keys.h"

namespace hearsay::host {
namespace {

// Of the limit. What is left is for some slow readers, for messages on their way, and for the
// tables, which take 6 MB at rest.
constexpr std::uint64_t kStorePart = 4;
constexpr std::uint64_t kQueuePart = 16;

// As cgroups(7) has it: "0::/system.slice/hearsay.service". Those of version 1 have other numbers.
std::optional<std::string> path_in(const std::string& own_group) {
    std::ifstream lines(own_group);
    for (std::string line; std::getline(lines, line);)
        if (line.starts_with("0::/")) return line.substr(3);
    return std::nullopt;
}

bool lower(std::uint64_t& value, const char* key, std::uint64_t most) {
    most = std::max(most, config::find_key(key)->bound.least);
    const bool is_too_high = value > most;
    if (is_too_high) value = most;
    return is_too_high;
}

}  // namespace

std::optional<std::uint64_t> memory_limit(const std::string& own_group, const std::string& groups) {
    std::optional<std::uint64_t> lowest;
    auto path = path_in(own_group);
    while (path) {
        std::uint64_t limit = 0;  // the file says "max" where there is none
        if (std::ifstream(groups + *path + "/memory.max") >> limit)
            lowest = std::min(limit, lowest.value_or(limit));
        if (path->empty()) break;
        path->resize(path->rfind('/'));
    }
    return lowest;
}

// Under version 1 of control groups, a container sees its own limit in that file.
std::uint64_t usable_memory() {
    std::uint64_t usable = static_cast<std::uint64_t>(sysconf(_SC_PHYS_PAGES)) *
                           static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE));
    if (std::uint64_t limit = 0;
        std::ifstream("/sys/fs/cgroup/memory/memory.limit_in_bytes") >> limit)
        usable = std::min(usable, limit);
    // A process of 32 bits has 3 GiB of addresses.
    if (sizeof(void*) == 4) usable = std::min(usable, std::uint64_t{2} << 30);
    return std::min(usable, memory_limit().value_or(usable));
}

bool fit_into_memory(config::Config& config, std::uint64_t limit) {
    const bool has_store = lower(config.limits.store, "limits.store", limit / kStorePart);
    return lower(config.api.subscriber_queue, "api.subscriber_queue", limit / kQueuePart) ||
           has_store;
}

}  // namespace hearsay::host
