#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "config/settings/config.h"
#include "daemon/api/access/rights.h"
#include "os/file_descriptor.h"

namespace hearsay::host {

// The listening socket of the local API as a file: made, given its mode and group, removed.
class ControlSocket {
public:
    // Throws StartupError. `warn` gets a sentence for what does not keep the daemon from running.
    // A socket file that nothing listens on any more is replaced; one that somebody listens on,
    // or a file that is no socket, is left alone.
    ControlSocket(const config::Api& api, const AccountNames& names,
                  const std::function<void(std::string_view)>& warn);
    // Removes the file, unless it is another's by now.
    ~ControlSocket();
    ControlSocket(const ControlSocket&) = delete;
    ControlSocket& operator=(const ControlSocket&) = delete;

    // Non-blocking.
    int fd() const { return fd_.get(); }
    // False once somebody has removed the file: nobody can connect any more.
    bool is_in_place() const;
    // Gives the file to its group, if that was not known before and is now.
    void follow_group(const std::function<void(std::string_view)>& warn);

private:
    void bind_and_listen();

    std::string path_;
    os::FileDescriptor fd_;
    std::string group_name_;
    std::optional<Account> group_;  // to be given the file
    dev_t device_ = 0;
    ino_t inode_ = 0;
};

// Who is connected to `fd`, as the kernel says. False when it does not.
bool read_peer(int fd, Peer& peer);

}  // namespace hearsay::host
