#include "client/readiness.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "client/fork_count.h"

namespace hearsay::client {
namespace {

bool watch_input(int epoll, int fd) {
    epoll_event event{EPOLLIN, {}};
    return epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

// A time of zero stops the timer. Setting it also clears an expiry.
void set_timer(int timer, const Deadline& at) {
    constexpr std::int64_t kSecondNs = 1'000'000'000;
    const std::int64_t ns =
        at ? std::max<std::int64_t>(at->time_since_epoch() / std::chrono::nanoseconds(1), 1) : 0;
    const itimerspec setting{
        {}, {static_cast<time_t>(ns / kSecondNs), static_cast<long>(ns % kSecondNs)}};
    timerfd_settime(timer, TFD_TIMER_ABSTIME, &setting, nullptr);
}

}  // namespace

void Readiness::open() {
    const int number = std::exchange(epoll_, -1);
    close();
    epoll_ = epoll_create1(EPOLL_CLOEXEC);
    if (number >= 0) {
        const bool is_replaced = dup3(epoll_, number, O_CLOEXEC) >= 0;
        ::close(is_replaced ? std::exchange(epoll_, number) : number);
    }
    event_ = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    timer_ = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    forks_ = fork_count();
    if (!watch_input(epoll_, event_) || !watch_input(epoll_, timer_)) close();
}

void Readiness::close() {
    for (int* const fd : {&epoll_, &event_, &timer_})
        if (*fd >= 0) ::close(std::exchange(*fd, -1));
    socket_ = -1;
    is_ready_ = false;
    wake_at_.reset();
}

void Readiness::update(int socket, bool is_ready, const Deadline& wake_at) {
    if (forks_ != fork_count()) open();
    if (socket >= 0 && socket_ < 0 && watch_input(epoll_, socket)) socket_ = socket;
    if (std::exchange(is_ready_, is_ready) != is_ready) {
        eventfd_t count = 0;
        is_ready ? eventfd_write(event_, 1) : eventfd_read(event_, &count);
    }
    if (std::exchange(wake_at_, wake_at) != wake_at) set_timer(timer_, wake_at);
}

void Readiness::forget_socket() {
    const int socket = std::exchange(socket_, -1);
    if (socket >= 0 && forks_ == fork_count()) epoll_ctl(epoll_, EPOLL_CTL_DEL, socket, nullptr);
}

}  // namespace hearsay::client
