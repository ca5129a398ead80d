#include "client/interrupt.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>

#include "client/fork_count.h"

namespace hearsay::client {

Interrupt::~Interrupt() {
    if (fd_ >= 0) close(fd_);
}

void Interrupt::raise() {
    const int error = errno;
    is_raised_ = true;
    nudge();
    errno = error;
}

void Interrupt::nudge() {
    if (const int fd = fd_; fd >= 0) eventfd_write(fd, 1);
}

void Interrupt::begin(bool ends_on_signal) {
    ends_on_signal_ = ends_on_signal;
    has_signal_ = false;
}

int Interrupt::poll(int fd, short events, int timeout_ms, short* ready) {
    *ready = 0;
    pollfd entries[] = {{fd, events, 0}, {own_fd(), POLLIN, 0}};
    if (is_raised_) return 1;  // looked at after own_fd(): what comes later is seen there
    const int count = ::poll(entries, 2, timeout_ms);
    if (count < 0 && errno == EINTR) has_signal_ = true;
    if (count <= 0) return count;
    *ready = entries[0].revents;
    eventfd_t raised = 0;
    if (entries[1].revents != 0) eventfd_read(entries[1].fd, &raised);
    return count;
}

bool Interrupt::is_over() {
    if (!is_raised_.load() || !is_raised_.exchange(false)) return is_by_signal();
    has_signal_ = false;
    return true;
}

int Interrupt::own_fd() {
    if (fd_ >= 0 && forks_ == fork_count()) return fd_;
    // A child must not take away what wakes its parent.
    if (const int inherited = fd_.exchange(-1); inherited >= 0) close(inherited);
    forks_ = fork_count();
    fd_ = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    return fd_;
}

}  // namespace hearsay::client
