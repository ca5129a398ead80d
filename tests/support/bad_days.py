"""What befalls daemons in tests: a wall clock that is set, days of being off, an old backup."""
import atexit
import functools
import pathlib
import shutil
import subprocess
import tempfile

from support.harness import alive
from support.waiting import eventually

HOUR = 3600
DAY = 24 * HOUR

CLOCK_SHIM = r"""
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t id, struct timespec *now) {
    char ahead[32] = "";
    int result = (int)syscall(SYS_clock_gettime, id, now);
    if (id == CLOCK_REALTIME && readlink(getenv("CLOCK_AHEAD"), ahead, 31) > 0) now->tv_sec += atol(ahead);
    return result;
}
"""


@functools.cache
def clock_shim():
    folder = pathlib.Path(tempfile.mkdtemp(prefix="hearsay-clock-"))
    atexit.register(shutil.rmtree, folder)
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", folder / "clock.so"], input=CLOCK_SHIM,
                   text=True, check=True)
    return folder / "clock.so"


def set_clock(daemon, seconds_ahead):
    """From its next start on; at once, if its clock was set before its last start."""
    (daemon.folder / "clock.new").symlink_to(str(seconds_ahead))
    (daemon.folder / "clock.new").replace(daemon.folder / "clock")
    daemon.environment.update(LD_PRELOAD=str(clock_shim()), CLOCK_AHEAD=str(daemon.folder / "clock"))


def come_back(daemon, *to, ahead=None):
    """Starts it, anew if it runs, and links it with those."""
    daemon.stop()
    if ahead is not None:
        set_clock(daemon, ahead)
    daemon.start()
    link(daemon, *to)


def link(daemon, *to):
    for other in to:
        daemon.call("connect", address=other.address())
    eventually(lambda: daemon.call("status")["links"] >= len(to), f"the links of {daemon.name}")


def switch_off(daemon, seen_by):
    daemon.stop()
    eventually(lambda: daemon.name not in alive(seen_by), f"{daemon.name} to be gone")


def back_up(daemon):
    """Stops it."""
    daemon.stop()
    shutil.copytree(daemon.state, daemon.folder / "backup")


def restore(daemon):
    daemon.stop()
    shutil.rmtree(daemon.state)
    (daemon.folder / "backup").rename(daemon.state)


def findings(daemon):
    return {finding["code"] for finding in daemon.call("status")["findings"]}
