#pragma once

#include <sys/types.h>

#include <cstdint>
#include <vector>

namespace hearsay::os {

// A process below this one, as /proc has shown it.
struct Descendant {
    pid_t pid = 0;
    pid_t parent = 0;
    pid_t group = 0;
    pid_t session = 0;
    std::uint64_t start_time = 0;
    bool is_zombie = false;

    // Never reaches another process that has got the same pid since.
    void send(int signal) const;
};

// The living ones; with `in_our_session`, only those that have not left it by setsid(2). Orphans
// are found only if this process is a subreaper. None without /proc.
std::vector<Descendant> find_descendants(bool in_our_session);

}  // namespace hearsay::os
