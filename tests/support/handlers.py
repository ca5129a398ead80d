"""hearsay-handlers beside a daemon on loopback."""
import getpass
import json
import os
import pathlib
import shutil
import signal
import subprocess
import uuid

from support.harness import Case
from support.host import BUILD
from support.waiting import eventually

PROGRAM = os.environ.get("HEARSAY_HANDLERS", str(BUILD / "handlers/hearsay-handlers"))


class Handlers:
    """The service at one daemon, with its folders below that daemon's."""

    def __init__(self, daemon):
        self.daemon = daemon
        self.files = daemon.folder / "handlers.d"
        self.ran = daemon.folder / "ran"
        self.socket = f"{daemon.folder}/api"
        self.process = None
        for name in ("handlers.d", "runs", "run"):
            (daemon.folder / name).mkdir()
        self.system = daemon.folder / "system"  # what the service takes for the root of its host
        self.new_boot()

    def new_boot(self):
        """From the service's next start on, its host has rebooted."""
        shutil.rmtree(self.system, ignore_errors=True)
        self.write_system_file("proc/sys/kernel/random/boot_id", f"{uuid.uuid4()}\n")

    def begin_shutdown(self):
        """systemd says that it is stopping, which the service sees within a second. Nothing is stopped."""
        self.write_system_file("usr/bin/systemctl", "#!/bin/sh\necho SystemState=stopping\n").chmod(0o755)
        (self.system / "run/systemd/system").mkdir(parents=True, exist_ok=True)

    def write_system_file(self, name, text):
        file = self.system / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def write(self, name, script, more="", topic="t", publisher="*"):
        """A handler whose script has $OUT."""
        program = self.daemon.folder / f"{name}.sh"
        program.write_text(f"#!/bin/sh\nOUT={self.ran}\n{script}\n")
        program.chmod(0o755)
        self.write_file(name, f'[[on]]\ntopic = "{topic}"\nfrom = ["{publisher}"]\n'
                              f'run = ["{program}"]\nuser = "{getpass.getuser()}"\n{more}\n')

    def write_file(self, name, text):
        """As one change of the folder: a draft inside it would make the service read it too early."""
        new = self.daemon.folder / f".{name}.new"
        new.write_text(text)
        new.replace(self.files / f"{name}.toml")

    def begin(self, *options):
        with (self.daemon.folder / "handlers.log").open("a") as log:
            self.process = subprocess.Popen(
                [PROGRAM, "--handlers", str(self.files), "--state", str(self.daemon.folder / "runs"),
                 "--run", str(self.daemon.folder / "run"), "--socket", self.socket, *options],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env={**os.environ, "HEARSAY_SYSTEM_ROOT": str(self.system)})

    def start(self):
        self.begin()
        eventually(lambda: self.daemon.call("status")["api"]["subscribers"] > 0 or self.is_over(),
                   "hearsay-handlers to subscribe")
        return self

    def processor_time(self):
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def is_over(self):
        return self.process.poll() is not None

    def stop(self, number=signal.SIGTERM):
        if self.process is not None and not self.is_over():
            self.process.send_signal(number)
            self.process.wait(20)

    @property
    def log(self):
        return (self.daemon.folder / "handlers.log").read_text()

    def lines(self):
        return self.ran.read_text().splitlines() if self.ran.exists() else []

    def shown(self, *words):
        """What `hearsay handlers WORDS` does."""
        return self.daemon.command("handlers", *words, "--file", str(self.daemon.folder / "run/status"))

    def status(self):
        return {one["name"]: one for one in json.loads(self.shown("--json").stdout)["handlers"]}

    def has_count(self, name, key, count):
        """False also until the service has written its status."""
        shown = self.shown("--json").stdout
        return bool(shown) and any(one["name"] == f"{name}.toml" and one.get(key) == count
                                   for one in json.loads(shown)["handlers"])


class HandlersCase(Case):
    def handlers_at(self, daemon):
        handlers = Handlers(daemon)
        self.addCleanup(handlers.stop, signal.SIGKILL)
        return handlers

    def alone(self):
        a = self.daemon("alpha").start()
        a.call("network.create", name="office")
        return a, self.handlers_at(a)


def set_role(keeper, member, role, *seen_by, on=True):
    """Gives or revokes it, and waits until those daemons know."""
    keeper.call("network.role", member=member, name=role, on=on)
    for daemon in seen_by:
        eventually(lambda d=daemon: on == any(host["name"] == member and role in host["roles"]
                                              for host in d.call("network.rules")["hosts"]),
                   f"{daemon.name} to hear of the role")


def sleeping(seconds):
    """Whether a `sleep SECONDS` runs somewhere."""
    for command in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if command.read_bytes() == f"sleep\0{seconds}\0".encode():
                return True
        except OSError:
            pass  # it has ended
    return False
