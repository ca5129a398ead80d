#pragma once

#include <functional>

#include "addons/files/local/io.h"

namespace hearsay::files {

struct DoorLimits {
    std::size_t in_all;
    std::size_t of_one_address;  // or, at a Unix socket, of one user
};

// From now on `serve` runs for each connection, in a thread of its own, where what it throws ends
// that connection. One beyond the limits is closed. `flags` are those of accept4(2).
void open_door(FileDescriptor door, int flags, DoorLimits limits,
               std::function<void(FileDescriptor)> serve);

}  // namespace hearsay::files
