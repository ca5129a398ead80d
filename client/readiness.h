#pragma once

#include <cstdint>

#include "client/connection.h"

namespace hearsay::client {

// The descriptor of hearsay_fd(). The socket itself would not do: it is replaced when the daemon
// restarts, and it is not readable for what a call has read already. So this is an epoll instance
// over the socket, an eventfd for what has been read, and a timerfd for the next attempt to
// connect.
class Readiness {
public:
    Readiness() = default;
    ~Readiness() { close(); }
    Readiness(const Readiness&) = delete;
    Readiness& operator=(const Readiness&) = delete;

    // -1: it is not open.
    int fd() const { return epoll_; }
    // Makes a new instance, with the number of the old one if there is one. It stays closed if the
    // system refuses a descriptor.
    void open();
    void close();

    // `socket` may be -1. Without `wake_at` only the socket and `is_ready` make it readable.
    void update(int socket, bool is_ready, const Deadline& wake_at);
    // Must precede the closing of the socket, which epoll goes on watching while a child has a
    // copy.
    void forget_socket();

private:
    int epoll_ = -1;
    int event_ = -1;
    int timer_ = -1;
    int socket_ = -1;
    bool is_ready_ = false;
    Deadline wake_at_;
    std::uint32_t forks_ = 0;  // when it was opened; a child must not change its parent's instance
};

}  // namespace hearsay::client
