#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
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
    bool is_user_switch = false;  // su, runuser or sudo

    // Its command line; empty if it has ended.
    std::vector<std::string> words() const;
    // Never reaches another process that has got the same pid since.
    void send(int signal) const;
};

// The living ones. Orphans are found only if this process is a subreaper. None: /proc cannot be
// read.
//
// With `sessions`, only those in our session or one of these. A session that su, runuser or sudo
// has made for its command is added: that command has not asked to be detached.
std::optional<std::vector<Descendant>> find_descendants(std::set<pid_t>* sessions);

// Sends SIGKILL to every living process of a session. False: there was none.
bool kill_session(pid_t session);

}  // namespace hearsay::os
