"""Imitates a virtual machine that sleeps while its uptime stands still."""
import contextlib
import signal
import socket
import subprocess
import time

# The daemon's timers are absolute, so they have to move with its clock.
UPTIME_SHIM = r"""
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>
static long lost(void) {
    char seconds[32] = "";
    return readlink(getenv("UPTIME_LOST"), seconds, 31) > 0 ? atol(seconds) : 0;
}
int clock_gettime(clockid_t id, struct timespec *now) {
    int result = (int)syscall(SYS_clock_gettime, id, now);
    if (id == CLOCK_BOOTTIME) now->tv_sec -= lost();
    return result;
}
int timerfd_settime(int fd, int flags, const struct itimerspec *wanted, struct itimerspec *old) {
    struct itimerspec moved = *wanted;
    if (flags & TFD_TIMER_ABSTIME) moved.it_value.tv_sec += lost();
    return (int)syscall(SYS_timerfd_settime, fd, flags, &moved, old);
}
"""


def make_freezable(daemon):
    """From its next start on."""
    shim = daemon.folder / "uptime.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", shim], input=UPTIME_SHIM, text=True, check=True)
    daemon.environment.update(LD_PRELOAD=str(shim), UPTIME_LOST=str(daemon.folder / "uptime-lost"))
    return daemon


@contextlib.contextmanager
def frozen(daemon):
    """A daemon can be frozen once. A sleeping machine receives nothing, so its socket is filled with zeros first."""
    port = daemon.port()
    daemon.process.send_signal(signal.SIGSTOP)
    began = time.monotonic()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as filler:
        for size in [1200] * 1000 + [1] * 100:
            filler.sendto(bytes(size), ("127.0.0.1", port))
    try:
        yield
    finally:
        (daemon.folder / "uptime-lost").symlink_to(str(int(time.monotonic() - began)))
        daemon.process.send_signal(signal.SIGCONT)
