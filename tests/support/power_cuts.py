"""A host on a loop-mounted disk that loses power and fills up, and work that remembers what it was promised."""
import collections
import contextlib
import ctypes
import errno
import fcntl
import os
import pathlib
import random
import signal
import struct
import subprocess
import threading
import time
import unittest

from support import machine
from support.api import Refused
from support.bad_days import findings, link
from support.handlers import HandlersCase
from support.jobs import count_on, queue_on
from support.kept import keep, kept
from support.sharing import FileHost
from support.waiting import PATIENCE, SLACK, becomes_true, eventually

CLONE_NEWNS = 0x20000
# FS_IOC_SHUTDOWN with NOLOGFLUSH, as xfstests use it: from then on nothing reaches the disk, not even the journal.
SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2
SIZE = 320 << 20  # XFS takes no less than 300 MB
REFUSALS = ("cannot_write_state", "not_saved", "queue_full", "no_holder")


class LoopDisk:
    """Mounted in a namespace of this process, so that it goes away however the test ends."""

    def __init__(self, kind, image, top):
        self.image, self.top = image, top
        machine.require(f"mkfs.{kind}", machine.NAMESPACES)
        assert ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0
        subprocess.run(["mount", "--make-rprivate", "/"], check=True)
        with open(image, "wb") as file:
            file.truncate(SIZE)
        subprocess.run([f"mkfs.{kind}", "-q", image], check=True)
        top.mkdir()
        if problem := self.try_mount():
            raise unittest.SkipTest(f"no loop device with {kind}: {problem}")

    def try_mount(self):
        return subprocess.run(["mount", "-o", "loop", self.image, self.top], capture_output=True, text=True).stderr

    def unmount(self):
        subprocess.run(["umount", "--lazy", self.top], check=True)

    def cut_power(self, processes):
        """They are killed first, so that none sees an error that a real power cut would not show it."""
        for process in processes:
            process.kill()
        top = os.open(self.top, os.O_RDONLY)
        fcntl.ioctl(top, SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        os.close(top)
        for process in processes:
            process.wait(PATIENCE)
        eventually(lambda: subprocess.run(["umount", self.top], capture_output=True).returncode == 0, "a free disk")
        assert not (problem := self.try_mount()), problem

    def fill(self):
        with open(self.top / "ballast", "wb") as ballast:
            taken, step = 0, SIZE
            while step >= 1024:
                try:
                    os.posix_fallocate(ballast.fileno(), taken, step)
                    taken += step
                except OSError as error:
                    assert error.errno == errno.ENOSPC, error
                    step //= 2

    def make_room(self):
        (self.top / "ballast").unlink(missing_ok=True)


class Register:
    """A setting. After a restart it has the last value that was acknowledged, or one that was tried later."""

    def __init__(self, write, read):
        self.write, self.read = write, read
        self.possible, self.in_force, self.count = [None], None, 0

    def step(self, _):
        self.count += 1
        value = f"v{self.count}"
        self.possible.append(value)
        try:
            warnings = self.write(value).get("warnings", [])
        except Refused as error:
            self.in_force = value if error.code == "not_saved" else self.in_force
            raise
        self.in_force = value
        if not any("a restart of this host can undo it" in warning for warning in warnings):
            self.possible = [value]

    def note_all_saved(self):
        self.possible = [self.in_force]

    def check(self):
        self.in_force = self.read()
        assert self.in_force in self.possible, f"{self.in_force} is none of {self.possible}"
        self.note_all_saved()


class Jobs:
    """Durable messages, of which some are withdrawn, with a durable subscription and a handler."""

    def __init__(self, host, service):
        self.host, self.service = host, service
        self.waiting, self.withdrawn, self.published = [], set(), set()
        self.seen, self.confirmed = set(), set()

    def publish(self, draw):
        # Most are withdrawn soon, so that the file is also written anew.
        if len(self.waiting) > 20:
            message = self.waiting.pop(draw.randrange(len(self.waiting)))
            self.host.call("withdraw", message=message)
            self.withdrawn.add(message)
        else:
            self.waiting.append(keep(self.host, draw.randbytes(draw.choice([10, 3000, 60_000])), "jobs"))

    def publish_for_handler(self, _):
        self.published.add(keep(self.host, b"x", "handled"))
        time.sleep(0.1)

    def read(self, until=None):
        with self.host.api() as api, self.host.api() as other:
            api.call("subscribe", topics=["jobs"], name="worker")
            while until is None or not until <= self.seen:
                head, _ = api.next_event("message")
                assert head["id"] not in self.confirmed, f"{head} was confirmed"
                assert head["repeat"] or head["id"] not in self.seen, f"{head} repeats without the flag"
                self.seen.add(head["id"])
                with contextlib.suppress(Refused):
                    other.call("confirm", message=head["id"], name="worker")
                    self.confirmed.add(head["id"])

    def check(self):
        here = {message["id"] for message in kept(self.host)}
        assert not (lost := {*self.waiting, *self.published} - here), f"lost: {lost}"
        assert not (back := self.withdrawn & here), f"withdrawn, and back: {back}"

    def check_handler(self):
        def runs():
            return [line.split() for line in self.service.lines()]

        def missed():
            return self.published - {message for message, _ in runs()}
        assert becomes_true(lambda: not missed(), PATIENCE * SLACK), f"never handled: {missed()}\n{self.service.log}"
        unflagged = collections.Counter(message for message, is_repeat in runs() if is_repeat == "0")
        assert max(unflagged.values(), default=1) == 1, f"run twice without the flag: {unflagged.most_common(1)}"


class Queue:
    """A durable queue that this host alone holds. Some of its jobs are cancelled."""

    def __init__(self, host):
        self.host, self.waiting, self.cancelled = host, [], set()
        host.call("queue.create", queue="work", topics=["work"], holders=[host.name])

    def step(self, draw):
        if len(self.waiting) > 20:
            job = self.waiting.pop(draw.randrange(len(self.waiting)))
            self.host.call("queue.cancel", queue="work", messages=[job])
            self.cancelled.add(job)
        else:
            payload = draw.randbytes(draw.choice([10, 3000, 60_000]))
            self.waiting.append(self.host.call("publish", payload, topic="work")["message"])

    def check(self):
        eventually(lambda: count_on(self.host, "waiting") is not None, "the database to open")
        here = {job["id"] for job in self.host.call("queue.jobs", queue="work", limit=1000)["jobs"]}
        assert not (lost := {*self.waiting} - here), f"lost: {lost}"
        assert not (back := self.cancelled & here), f"cancelled, and back: {back}"
        assert not (problem := queue_on(self.host).get("problem")), problem


class PowerCuts(HandlersCase):
    """alpha keeps the network and has the disk. beta shares files with it."""

    def set_up(self, kind):
        a, b = self.a, self.b = self.daemon("alpha"), self.daemon("beta")
        self.disk = LoopDisk(kind, pathlib.Path(self.folder, "image"), a.folder / "disk")
        self.service, self.files, self.sender = self.handlers_at(a), FileHost(a), FileHost(b)
        (a.folder / "runs").rmdir()
        for name in ("state", "runs"):
            (self.disk.top / name).mkdir(0o700)
            (a.folder / name).symlink_to(self.disk.top / name)
        os.sync()
        self.files.folder = self.disk.top / "files"
        b.start().call("network.join", token=a.start().call("network.create", name="office")["token"])
        link(a, b)
        self.service.write("job", "echo $HEARSAY_ID $HEARSAY_REPEAT >> $OUT", "again = true", topic="handled")
        self.files.configure(folder=str(self.files.folder))
        self.sender.configure()
        self.sender.start()
        self.jobs, self.queue, self.shared = Jobs(a, self.service), Queue(a), {}
        a.call("subscribe", topics=["jobs"], name="worker")
        self.registers = [
            Register(lambda value: a.call("set", key="k", value=value),
                     lambda: next((one["value"] for one in a.call("get", keys=["k"])["values"]), None)),
            Register(lambda value: a.call("tags.set", tags=[f"k={value}"], persist=True),
                     lambda: a.call("tags")["tags"].get("k")),
            Register(lambda value: a.call("network.allow", topic="closed", roles=[value], sure=True),
                     lambda: next((rule["roles"][0] for rule in a.call("network.rules")["topics"]), None))]

    def tearDown(self):
        if hasattr(self, "sender"):
            for program in (self.files, self.sender):
                program.kill()
            self.disk.unmount()
        super().tearDown()

    def share(self, draw):
        original = self.b.folder / f"file{draw.randrange(3)}"
        content = draw.randbytes(draw.choice([1, 400_000]))
        original.write_bytes(content)
        self.shared[original.name] = None  # the old content or the new
        with subprocess.Popen(self.b.command_line("share", original), stdin=subprocess.DEVNULL,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as command:
            while command.poll() is None and not self.is_over.wait(0.01):
                pass
            command.kill()
        if command.returncode == 0:
            self.shared[original.name] = content

    @contextlib.contextmanager
    def work(self, draw):
        """All goes on at once, until the block ends or the daemon does."""
        self.is_over, failures = threading.Event(), []

        def repeat(step, seed):
            own_draw = random.Random(seed)
            while not self.is_over.wait(own_draw.uniform(0, 0.01)):
                try:
                    step(own_draw)
                except Refused as error:
                    failures.extend([] if error.code in REFUSALS else [error])
                except (ConnectionError, FileNotFoundError):
                    return
                except Exception as error:
                    return failures.append(error)

        steps = [self.jobs.publish, self.jobs.publish_for_handler, self.queue.step, self.share,
                 *(one.step for one in self.registers)]
        self.writers = [threading.Thread(target=repeat, args=(step, draw.random())) for step in steps]
        reader = threading.Thread(target=repeat, args=(lambda _: self.jobs.read(), 0))
        for thread in (*self.writers, reader):
            thread.start()
        try:
            yield failures
        finally:
            self.is_over.set()
            self.disk.cut_power([self.a.process, self.service.process, self.files.service])
            for thread in (*self.writers, reader):
                thread.join()
        self.assertEqual(failures, [])

    def let_it_catch_up(self):
        """What a full disk has refused is saved by itself, and the health says when."""
        self.is_over.set()
        for thread in self.writers:
            thread.join()
        self.disk.make_room()
        eventually(lambda: "disk" not in findings(self.a), "the health to recover")
        for register in self.registers:
            register.note_all_saved()

    def check_alone(self):
        """beta would make up for what alpha has lost, so it is paused."""
        self.b.process.send_signal(signal.SIGSTOP)
        self.disk.make_room()
        for name, content in self.shared.items():
            self.assertTrue(content is None or (self.files.folder / name).read_bytes() == content, name)
        self.a.start()
        for checked in (self.jobs, self.queue, *self.registers):
            checked.check()
        self.jobs.read(until=set(self.jobs.waiting))
        self.b.process.send_signal(signal.SIGCONT)

    def survive(self, kind, rounds):
        seed = int(os.environ.get("HEARSAY_SEED", 1))
        self.set_up(kind)
        for number in range(rounds):
            print(f"{kind}, seed {seed}, round {number}", flush=True)
            draw = random.Random(f"{kind} {seed} {number}")
            self.a.call("connect", address=self.b.address())
            self.service.start()
            self.files.start()
            with self.work(draw) as failures:
                # On a slow machine, a few short rounds would end before the first one.
                eventually(lambda: failures or self.jobs.withdrawn and self.queue.cancelled, "a withdrawal")
                time.sleep(draw.uniform(0.05, 0.8))
                if number % 3 != 0:
                    self.disk.fill()
                    time.sleep(draw.uniform(0.1, 0.5))
                if number % 3 == 2:
                    self.let_it_catch_up()
            self.check_alone()
        self.service.start()
        self.jobs.check_handler()
        self.assertTrue(self.jobs.withdrawn and self.jobs.confirmed and self.jobs.published)
