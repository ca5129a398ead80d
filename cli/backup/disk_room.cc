#include "cli/backup/disk_room.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include <stdexcept>

#include "api/transfer.h"
#include "cli/shared/visit.h"

namespace hearsay::client {

// A disk that is short of room already is only kept from getting worse for the queues.
DiskRoom::DiskRoom(int file, std::string place, bool has_queues)
    : file_(file), place_(std::move(place)), has_queues_(has_queues) {
    const std::uint64_t free = free_bytes();
    for (const std::uint64_t limit : {api::kQueueFreeBytesFloor, api::kQueueFreeBytesMin})
        if (has_queues && free >= limit) reserve_ = limit;
}

// Some network file systems tell no size. Root can use blocks that the daemon cannot.
std::uint64_t DiskRoom::free_bytes() const {
    struct statvfs disk {};
    if (fstatvfs(file_, &disk) != 0 || disk.f_blocks == 0) return UINT64_MAX;
    const bool has_all = geteuid() == 0 && (!has_queues_ || disk.f_bavail == 0);
    return std::uint64_t{has_all ? disk.f_bfree : disk.f_bavail} * disk.f_frsize;
}

void DiskRoom::require(std::uint64_t bytes) const {
    const std::uint64_t free = free_bytes();
    if (bytes == 0 || (bytes <= free && reserve_ <= free - bytes)) return;
    std::string text = "there is no room on the disk of " + place_ + ": " + size_text(bytes) +
                       " more are needed, and " + size_text(free) + " are free";
    if (reserve_ > 0) text += ", of which the queues need " + size_text(reserve_) + " to take jobs";
    throw std::runtime_error(text);
}

}  // namespace hearsay::client
