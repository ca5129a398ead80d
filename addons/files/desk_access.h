#pragma once

#include <sys/types.h>

#include <map>
#include <mutex>
#include <optional>
#include <vector>

#include "addons/files/local/io.h"

// Who may do what at the service's local socket, which the whole group `hearsay` can open.
namespace hearsay::files {

// The process at the other end, as the kernel reports it.
struct Caller {
    uid_t user = 0;
    std::vector<gid_t> groups;

    // Throws Trouble.
    static Caller at(const FileDescriptor& socket);
    // Root or the service's own user, who can read and change the store anyway.
    bool owns_store() const;
    bool is_in(std::optional<gid_t> group) const;
};

// Proof that a caller may publish offers. The command sends a random ticket in a question to its
// own host, which the daemon passes on only for such a user, and then shows it at the socket. So
// the rules of [api] are applied in one place. For any thread.
class Tickets {
public:
    void add(const std::string& ticket);
    // True once for each.
    bool redeem(const std::string& ticket);

private:
    static constexpr std::size_t kTicketsMax = 1024;
    static constexpr auto kLifetime = 1min;

    std::mutex mutex_;
    std::map<std::string, Clock::time_point> valid_until_;
};

}  // namespace hearsay::files
