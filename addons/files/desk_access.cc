#include "addons/files/desk_access.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace hearsay::files {

Caller Caller::at(const FileDescriptor& socket) {
    ucred credentials{};
    socklen_t size = sizeof credentials;
    if (getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &credentials, &size) != 0)
        fail("cannot identify the calling user");
    // The first call gives the size. Before Linux 4.13 only the primary group is known.
    std::vector<gid_t> groups;
    size = 0;
    if (getsockopt(socket.get(), SOL_SOCKET, SO_PEERGROUPS, nullptr, &size) != 0 &&
        errno == ERANGE) {
        groups.resize(size / sizeof(gid_t));
        if (getsockopt(socket.get(), SOL_SOCKET, SO_PEERGROUPS, groups.data(), &size) != 0)
            fail("cannot identify the calling user");
    }
    groups.push_back(credentials.gid);
    return {credentials.uid, std::move(groups)};
}

bool Caller::owns_store() const { return user == 0 || user == geteuid(); }

bool Caller::is_in(std::optional<gid_t> group) const {
    return group && std::ranges::count(groups, *group) > 0;
}

void Tickets::add(const std::string& ticket) {
    const std::lock_guard lock(mutex_);
    std::erase_if(valid_until_, [](const auto& each) { return each.second < Clock::now(); });
    if (valid_until_.size() < kTicketsMax) valid_until_.emplace(ticket, Clock::now() + kLifetime);
}

bool Tickets::redeem(const std::string& ticket) {
    const std::lock_guard lock(mutex_);
    const auto found = valid_until_.extract(ticket);
    return found && found.mapped() >= Clock::now();
}

}  // namespace hearsay::files
