#pragma once

#include <sys/socket.h>

#include <string>

#include "base/endpoint.h"
#include "os/file_descriptor.h"

namespace hearsay::os {

struct ListenOptions {
    std::string setting;  // where the user chooses the address, for the error message
    int type = SOCK_STREAM;
    bool is_blocking = true;
    bool is_dual_stack = true;      // [::] also accepts IPv4, and is 0.0.0.0 without IPv6
    bool may_appear_later = false;  // the host need not have the address yet
};

struct Listener {
    FileDescriptor socket;
    Endpoint address;  // with the port that the kernel chose for port 0
};

// A datagram socket reports the destination of each datagram (IP_PKTINFO), so that a reply can
// have it as its source. Throws std::runtime_error with the cause and what to do.
Listener listen_at(Endpoint address, const ListenOptions& options);

}  // namespace hearsay::os
