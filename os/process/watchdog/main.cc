// hearsay-watchdog PROGRAM [ARGUMENT...] runs a service under a watchdog that counts only the time
// in which the machine runs. systemd's own watchdog also counts a pause of a virtual machine, and
// then kills a healthy service (docs/decisions/building.md#watchdog).
//
// This process becomes PROGRAM, so it stays the unit's main process. Its child takes over the
// counting for the unit's WatchdogSec=. When PROGRAM has hung, the child tells a thread of PROGRAM,
// which asks systemd to act.
#include <poll.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <string>

#include "os/sd_notify.h"
#include "os/signals.h"
#include "os/standard_streams.h"

namespace hearsay::os {
namespace {

// A pause of any length counts as one tick. A hang is noticed up to one tick late.
constexpr int kTicksPerTimeout = 10;

// The ticks are SIGCONT, which also continues this process if the whole unit has been stopped, as
// by `systemctl kill --signal=STOP`.
bool start_ticks(Duration period) {
    sigevent event{};
    event.sigev_notify = SIGEV_SIGNAL;
    event.sigev_signo = SIGCONT;
    timespec each{};
    each.tv_sec = static_cast<time_t>(period / std::chrono::seconds(1));
    each.tv_nsec =
        static_cast<long>(std::chrono::nanoseconds(period % std::chrono::seconds(1)).count());
    const itimerspec schedule{each, each};
    timer_t timer{};
    return timer_create(CLOCK_MONOTONIC, &event, &timer) == 0 &&
           timer_settime(timer, 0, &schedule, nullptr) == 0;
}

// Returns when the service has closed its end of `signs`. Counting begins with its first sign.
void count_silence(pid_t service, int signs, Duration timeout) {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, nullptr);  // signals to the whole unit are meant for the service
    Signals ticks({SIGCONT});
    if (!start_ticks(timeout / kTicksPerTimeout)) return;
    std::optional<int> silent_ticks;
    for (;;) {
        std::array<pollfd, 2> events{{{signs, POLLIN, 0}, {ticks.fd(), POLLIN, 0}}};
        poll(events.data(), events.size(), -1);
        if (events[0].revents != 0) {
            std::array<char, 64> ignored{};
            if (read(signs, ignored.data(), ignored.size()) <= 0) return;
            silent_ticks = 0;
        } else if (ticks.take() && silent_ticks && ++*silent_ticks > kTicksPerTimeout) {
            const bool is_new = *silent_ticks == kTicksPerTimeout + 1;
            if (is_new) send(signs, "", 1, MSG_NOSIGNAL | MSG_DONTWAIT);
            kill(service, SIGCONT);  // a stopped process cannot pass the report on
        }
    }
}

// If a step fails, systemd goes on counting by itself.
void take_over_watchdog() {
    SdNotify manager = SdNotify::from_environment();
    const auto interval = manager.watchdog_interval();
    std::array<int, 2> ends{};
    if (!interval || socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) != 0) return;
    const pid_t service = getpid();
    const pid_t child = fork();
    if (child == 0) {
        close(ends[1]);
        count_silence(service, ends[0], 2 * *interval);
        _exit(0);
    }
    close(ends[0]);
    // Without a child, the service's first sign fails, and it gives the counting back to systemd.
    setenv(SdNotify::kWatchdogFdVariable, std::to_string(ends[1]).c_str(), 1);
    manager.disable_watchdog();
    manager.flush();
}

}  // namespace
}  // namespace hearsay::os

int main(int count, char** words) {
    hearsay::os::reserve_standard_streams();
    if (count < 2) {
        std::fputs("Usage: hearsay-watchdog PROGRAM [ARGUMENT...]\n", stderr);
        return EX_USAGE;
    }
    hearsay::os::take_over_watchdog();
    execv(words[1], words + 1);
    std::fprintf(stderr, "hearsay-watchdog: cannot start %s: %s\n", words[1], std::strerror(errno));
    return EX_OSERR;
}
