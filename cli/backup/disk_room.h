#pragma once

#include <cstdint>
#include <string>

namespace hearsay::client {

// Keeps a backup, restore or import from filling a disk.
class DiskRoom {
public:
    // `file` is open on that disk, and outlives this. `place` names the disk in messages. If the
    // daemon's queues are on it, they keep the room that they need to take jobs.
    DiskRoom(int file, std::string place, bool has_queues);

    // Throws std::runtime_error unless so many more bytes fit.
    void require(std::uint64_t bytes) const;

private:
    std::uint64_t free_bytes() const;

    int file_;
    std::string place_;
    bool has_queues_;
    std::uint64_t reserve_ = 0;
};

}  // namespace hearsay::client
