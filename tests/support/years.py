"""Days that pass at once, hosts that pass by the hundred, and a load balancer. The daemons may be of any release."""
import atexit
import functools
import hashlib
import os
import pathlib
import select
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import threading
import time

from support.harness import alive
from support.waiting import eventually

# Both clocks of the daemon jump, as after a suspend. Its timers are set by the kernel's clock.
SHIM = r"""
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>
static long skipped(void) {
    char text[32] = "";
    return readlink(getenv("TIME_SKIPPED"), text, 31) > 0 ? atol(text) : 0;
}
int clock_gettime(clockid_t id, struct timespec *now) {
    int result = (int)syscall(SYS_clock_gettime, id, now);
    if (id == CLOCK_REALTIME || id == CLOCK_BOOTTIME) now->tv_sec += skipped();
    return result;
}
int timerfd_settime(int fd, int flags, const struct itimerspec *wanted, struct itimerspec *old) {
    struct itimerspec spec = *wanted;
    if ((flags & TFD_TIMER_ABSTIME) && (spec.it_value.tv_sec || spec.it_value.tv_nsec)) {
        spec.it_value.tv_sec -= skipped();
        if (spec.it_value.tv_sec < 1) spec.it_value.tv_sec = 1;
    }
    return (int)syscall(SYS_timerfd_settime, fd, flags, &spec, old);
}
"""


@functools.cache
def shim():
    folder = pathlib.Path(tempfile.mkdtemp(prefix="hearsay-years-"))
    atexit.register(shutil.rmtree, folder)
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", folder / "skip.so"], input=SHIM, text=True, check=True)
    return folder / "skip.so"


class Calendar:
    """The time of all daemons that follow it."""

    def __init__(self, folder):
        self.link = pathlib.Path(folder) / "skipped"
        self.seconds = 0

    def follow(self, daemon):
        """Before its start."""
        daemon.environment.update(LD_PRELOAD=str(shim()), TIME_SKIPPED=str(self.link))
        return daemon

    def skip(self, hours):
        self.seconds += hours * 3600
        self.link.with_suffix(".new").symlink_to(str(self.seconds))
        self.link.with_suffix(".new").replace(self.link)


class Events:
    """The joins and failures that a daemon tells of, from now on."""

    def __init__(self, daemon):
        self.api = daemon.api()
        self.api.call("events")

    def close(self):
        """All of them, as (kind, name)."""
        with self.api:
            self.api.call("ping")
            return [(event["event"], event["name"]) for event, _ in self.api.events
                    if event["event"] in ("member_joined", "member_failed")]


class Balancer:
    """A UDP load balancer on loopback. Its first flow goes to the first port, and those a second later to the other."""

    def __init__(self, first, later):
        self.ports = first, later
        self.front = self.new_socket()
        self.address = "127.0.0.1:%d" % self.front.getsockname()[1]
        self.is_over = False
        self.thread = threading.Thread(target=self.forward)
        self.thread.start()

    @staticmethod
    def new_socket():
        sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        sock.bind(("127.0.0.1", 0))
        return sock

    def forward(self):
        began = caller = None
        with self.front, self.new_socket() as back:
            while not self.is_over:
                for sock in select.select([self.front, back], [], [], 0.05)[0]:
                    data, source = sock.recvfrom(65536)
                    if sock is back:
                        self.front.sendto(data, caller)
                        continue
                    began, caller = began or time.monotonic(), source
                    back.sendto(data, ("127.0.0.1", self.ports[time.monotonic() - began > 1]))

    def close(self):
        self.is_over = True
        self.thread.join()


def let_hosts_pass(new_daemon, seed, count, together=10):
    """Each joins at `seed` and ends, every other one by a crash."""
    token, staying = seed.call("network.token")["token"], alive(seed)
    for first in range(0, count, together):
        pods = [new_daemon(f"pod{number}") for number in range(first, min(first + together, count))]
        for pod in pods:
            pod.start(wait=False)
        for pod in pods:
            eventually(pod.answers, f"{pod.name} to answer")
            pod.call("network.join", token=token, seeds=[seed.address()])
        eventually(lambda: set(seed.members()) >= {pod.name for pod in pods}, "the pods to join")
        for number, pod in enumerate(pods):
            pod.process.send_signal(signal.SIGKILL if number % 2 else signal.SIGTERM)
        for pod in pods:
            pod.stop()
            shutil.rmtree(pod.folder)
    eventually(lambda: all(member["state"] in ("failed", "left") for name, member in seed.members().items()
                           if name not in staying), "the pods to be gone", 60)


def add_seen_hosts(keeper, count, since_ms):
    """To the file `decisions` of a stopped keeper, in the first stored format of such items."""
    file = keeper.state / "decisions"
    first_line, content = file.read_bytes().split(b"\n", 1)
    for number in range(count):
        item = os.urandom(32) + struct.pack("<Q", since_ms) + b"pod%d" % number
        content += struct.pack("<BH", 3, len(item)) + item
    checksum = hashlib.blake2b(content, digest_size=32).hexdigest()[:16].encode()
    file.write_bytes(b"%s %d %s\n%s" % (first_line.rsplit(b" ", 2)[0], len(content), checksum, content))
