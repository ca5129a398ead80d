"""hearsay-watchdog, with a socket in the place of systemd. `./dev guest` has systemd and a paused machine."""
import contextlib
import ctypes
import os
import pathlib
import resource
import signal
import socket
import struct
import time
import unittest

from support.harness import Case
from support.host import BUILD
from support.waiting import PATIENCE, eventually

TIMEOUT = 3  # seconds of WatchdogSec=
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207


def is_running(pid):
    with contextlib.suppress(OSError):
        return "State:\tZ" not in pathlib.Path(f"/proc/{pid}/status").read_text()


class Watchdog(Case):
    def setUp(self):
        super().setUp()
        self.manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.manager.bind(f"{self.folder}/notify")
        self.manager.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        self.host = self.daemon("alpha")
        self.host.environment = {"NOTIFY_SOCKET": f"{self.folder}/notify", "WATCHDOG_USEC": str(TIMEOUT * 10**6)}
        arguments = [str(BUILD / "os/hearsay-watchdog"), *self.host.daemon_arguments()]
        self.host.daemon_arguments = lambda: arguments
        self.pid = self.host.start().process.pid
        self.assertEqual(self.next_about_watchdog(), "WATCHDOG_USEC=0")
        self.counter = int(pathlib.Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text())

    def next_about_watchdog(self, seconds=PATIENCE):
        self.manager.settimeout(seconds)
        with contextlib.suppress(TimeoutError):
            while True:
                line, [(_, _, credentials)], _, _ = self.manager.recvmsg(4096, socket.CMSG_SPACE(12))
                self.assertEqual(struct.unpack("3i", credentials)[0], self.pid, "systemd hears only the main process")
                if line.startswith(b"WATCHDOG"):
                    return line.decode()

    def trace(self, request, pid):
        libc = ctypes.CDLL(None, use_errno=True)
        if libc.ptrace(request, pid, None, None) != 0:
            self.skipTest(f"ptrace: {os.strerror(ctypes.get_errno())}")

    def freeze(self, pid):
        self.trace(PTRACE_SEIZE, pid)
        self.trace(PTRACE_INTERRUPT, pid)  # unlike SIGSTOP, this outlasts a SIGCONT
        os.waitpid(pid, 0x40000000)  # __WALL

    def test_a_pause_of_both_processes_is_no_hang_but_a_stopped_daemon_is(self):
        self.freeze(self.counter)
        os.kill(self.pid, signal.SIGSTOP)
        time.sleep(2 * TIMEOUT)
        self.trace(PTRACE_DETACH, self.counter)
        time.sleep(TIMEOUT / 10)  # the counter wakes first, as systemd did when it killed a healthy daemon
        os.kill(self.pid, signal.SIGCONT)
        self.assertIsNone(self.next_about_watchdog(1.5 * TIMEOUT))
        for pid in (self.pid, self.counter):  # as `systemctl kill --signal=STOP` does
            os.kill(pid, signal.SIGSTOP)
        self.assertEqual(self.next_about_watchdog(), "WATCHDOG=trigger")

    def test_a_hang_is_reported_although_the_loop_can_take_no_signal_and_has_left_no_descriptor(self):
        time.sleep(TIMEOUT)  # counting begins with its first sign
        self.freeze(self.pid)  # only that thread, as on a dead disk
        resource.prlimit(self.pid, resource.RLIMIT_NOFILE, (0, 0))
        self.assertEqual(self.next_about_watchdog(), "WATCHDOG=trigger")

    def test_systemd_counts_again_if_the_counter_is_killed(self):
        os.kill(self.counter, signal.SIGKILL)
        self.assertEqual([self.next_about_watchdog() for _ in range(3)],
                         [f"WATCHDOG_USEC={TIMEOUT * 10**6}", "WATCHDOG=1", "WATCHDOG=1"])

    def test_the_counter_ignores_signals_to_the_unit_and_ends_with_the_daemon(self):
        for number in (signal.SIGHUP, signal.SIGTERM):
            os.kill(self.counter, number)
        self.assertIsNone(self.next_about_watchdog(TIMEOUT))
        self.assertEqual(self.host.stop(), 0)
        eventually(lambda: not is_running(self.counter), "the counter to end")


if __name__ == "__main__":
    unittest.main(verbosity=2)
