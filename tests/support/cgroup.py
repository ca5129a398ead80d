"""Daemons under a memory limit that the kernel enforces, in a control group below the test's own."""
import contextlib
import os
import pathlib
import re
import signal

from support import sanitizer_runtime
from support.harness import Daemon
from support.jobs import JobsCase
from support.machine import Skip
from support.uids import api_as
from support.waiting import eventually

GROUPS = pathlib.Path("/sys/fs/cgroup")


def own_group():
    """The folder of this process's group, and whether that is of version 1."""
    paths = dict(line.split(":", 2)[1:] for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
    if "memory" in paths:
        return GROUPS / "memory" / paths["memory"].lstrip("/"), True
    return GROUPS / paths.get("", "").lstrip("/"), False


def pass_on_memory_controller(parent, cleanup):
    """In version 2, a group with processes cannot limit its children. So the test steps down if it is alone in its
    group, as under `systemd-run --scope -p Delegate=yes`."""
    control = parent / "cgroup.subtree_control"
    if "memory" in control.read_text().split():
        return
    if (parent / "cgroup.procs").read_text().split() != [str(os.getpid())]:
        raise OSError("other processes share this one's group")
    leaf = parent / "test"
    leaf.mkdir()
    cleanup.callback(leaf.rmdir)
    (leaf / "cgroup.procs").write_text("0")
    cleanup.callback((parent / "cgroup.procs").write_text, "0")
    control.write_text("+memory")
    cleanup.callback(control.write_text, "-memory")


@contextlib.contextmanager
def memory_group(limit):
    """Yields the folder of a new group without swap, and removes it."""
    parent, is_v1 = own_group()
    folder = parent / f"hearsay-test-{os.getpid()}"
    with contextlib.ExitStack() as cleanup:
        try:
            if not is_v1:
                pass_on_memory_controller(parent, cleanup)
            folder.mkdir()
            cleanup.callback(folder.rmdir)
            (folder / ("memory.limit_in_bytes" if is_v1 else "memory.max")).write_text(str(limit))
            swap = folder / ("memory.memsw.limit_in_bytes" if is_v1 else "memory.swap.max")
            if swap.exists():
                swap.write_text(str(limit if is_v1 else 0))
        except OSError as error:
            raise Skip(f"needs the right to make a control group with a memory limit: {error}") from None
        yield folder


class Confined(Daemon):
    group = None

    def daemon_arguments(self):
        return ["sh", "-ec", 'echo $$ >"$0"; exec "$@"', str(self.group / "cgroup.procs"), *super().daemon_arguments()]


def peak_of(host):
    """The most memory that the daemon's process has had, in bytes."""
    return int(re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{host.process.pid}/status").read_text())[1]) << 10


class ConfinedCase(JobsCase):
    """self.host is the daemon under test."""

    def confine(self, limit, member=None):
        """Starts it in a network of its own, or in that of `member`. Without a limit it gets no group."""
        if sanitizer_runtime.preload():
            self.skipTest("a sanitizer has a heap of its own")
        self.host = (Confined if limit else Daemon)(self.folder, "confined")
        if limit:
            self.host.group = self.enterContext(memory_group(limit))
        self.daemons.append(self.host.start())
        if not member:
            self.host.call("network.create", name="office")
            return self.host
        self.host.call("network.join", token=member.call("network.token")["token"], seeds=[member.address()])
        eventually(lambda: list(self.host.states().values()) == ["alive"] * 2, "both hosts")
        return self.host

    def connect(self, uid=0):
        return self.enterContext(api_as(uid, self.host))

    def assert_alive(self):
        self.assertNotEqual(self.host.process.poll(), -signal.SIGKILL, "the kernel has ended the daemon")
        use = self.host.call("status")["api"]
        print(f"peak {peak_of(self.host) >> 20} MiB; {use['memory'] >> 20} of {use['memory_limit'] >> 20} MiB charged")
