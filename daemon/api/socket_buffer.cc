#include "daemon/api/socket_buffer.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

namespace hearsay::host {
namespace {

// The kernel may exceed a buffer by half, so 256 small ones hold at most 3 MiB.
constexpr int kSmallSocketBuffer = 8 << 10;
// What the kernel adds to a short write: an sk_buff, and the rounding of its allocator.
constexpr std::size_t kWriteOverhead = 1024;

}  // namespace

SocketBuffer::SocketBuffer(int fd, const MemoryAccount& memory) : fd_(fd), charge_(memory) {
    socklen_t size = sizeof usual_size_;
    getsockopt(fd_, SOL_SOCKET, SO_SNDBUF, &usual_size_, &size);
}

// A program that has never read much may be stuck. Its messages are cheaper in its backlog, which
// shares them with other subscribers.
void SocketBuffer::fit() {
    const auto usual = static_cast<std::size_t>(usual_size_);
    const MemoryNeed need = written_ > 2 * usual ? MemoryNeed::backlog : MemoryNeed::spare;
    const bool is_short =
        !charge_.account().has_room(usual - std::min(usual, charge_.size()), need);
    if (std::exchange(is_small_, is_short) == is_short) return;
    const int half = (is_small_ ? kSmallSocketBuffer : usual_size_) / 2;  // the kernel doubles it
    setsockopt(fd_, SOL_SOCKET, SO_SNDBUF, &half, sizeof half);
}

void SocketBuffer::note_written(std::size_t size) {
    written_ += size;
    charge_.set(charge_.size() + size + kWriteOverhead);
    if (charge_.size() > measured_ + kSmallSocketBuffer) measure();
}

std::size_t SocketBuffer::measure() {
    int unread = 0;
    if (charge_.size() > 0) ioctl(fd_, SIOCOUTQ, &unread);
    charge_.set(measured_ = static_cast<std::size_t>(unread));
    return measured_;
}

}  // namespace hearsay::host
