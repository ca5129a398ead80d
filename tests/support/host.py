"""The daemon of every test: with a state folder, configuration and API socket of its own. Every wait is bounded."""
import atexit
import contextlib
import ctypes
import json
import os
import pathlib
import re
import signal
import subprocess
import threading
import time

from support.api import Api
from support.waiting import SLACK, eventually

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("HEARSAY_BUILD", ROOT / "build/dev"))
DAEMON = pathlib.Path(os.getenv("HEARSAY_DAEMON") or os.getenv("HEARSAYD") or BUILD / "daemon/hearsayd")
COMMAND = pathlib.Path(os.getenv("HEARSAY_COMMAND") or os.getenv("HEARSAY") or BUILD / "client/hearsay")
PRCTL, PR_SET_PDEATHSIG = ctypes.CDLL(None).prctl, 1


def end_with_parent():
    """A daemon must not outlive the script that started it, however that ends."""
    PRCTL(PR_SET_PDEATHSIG, signal.SIGKILL)


def toml_text(sections):
    """TOML writes strings, numbers, booleans and lists as JSON does."""
    lines = []
    for section, keys in sections.items():
        lines.append(f"[{section}]")
        lines += [f"{key} = {json.dumps(value)}" for key, value in keys.items()]
    return "\n".join(lines) + "\n"


class Host:
    """`namespace` is None for the one we are in. `sections` overrides the configuration. The folder outlives stop()."""

    def __init__(self, name, folder, network, namespace=None, **sections):
        self.name, self.namespace = name, namespace
        self.folder = pathlib.Path(folder) / name
        self.folder.mkdir()
        self.socket, self.state = self.folder / "api", self.folder / "state"
        self.config_file = self.folder / "hearsay.toml"
        self.process = None
        self.environment = {}
        self.state.mkdir(mode=0o700)
        if network:
            token = self.state / "network"
            token.touch(mode=0o600)
            token.write_text(network.token() + "\n")
        config = {
            "node": {"name": name, "state_dir": str(self.state)},
            "api": {"socket": str(self.socket), "group": ""},
        }
        for section, keys in sections.items():
            config.setdefault(section, {}).update(keys)
        self.config_file.write_text(toml_text(config))

    def inside(self, arguments):
        prefix = ["ip", "netns", "exec", self.namespace] if self.namespace else []
        return prefix + [str(argument) for argument in arguments]

    def daemon_arguments(self):
        return self.inside([DAEMON, "--config", self.config_file])

    def command_line(self, *words):
        return self.inside([COMMAND, "--socket", self.socket, *words])

    def start(self):
        is_lasting = threading.current_thread() is threading.main_thread()  # the kernel takes a thread for the parent
        with (self.folder / "log").open("ab") as log:
            self.process = subprocess.Popen(
                self.daemon_arguments(), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env={**os.environ, **self.environment}, preexec_fn=end_with_parent if is_lasting else None)
        return self

    def answers(self):
        try:
            with Api(self.socket, 5 * SLACK, retry=False) as api:
                return api.ask(op="ping")["ok"]
        except OSError:
            return False

    def wait_ready(self, timeout=10.0):
        """Until the API answers."""
        eventually(lambda: self.process.poll() is not None or self.answers(), f"{self.name} to answer", timeout)
        if self.process.poll() is not None:
            raise RuntimeError(f"{self.name}: the daemon ended with {self.process.returncode}\n{self.log_tail()}")
        return self

    def api(self, timeout=5.0):
        return Api(self.socket, timeout * SLACK)

    def ask(self, **request):
        with self.api() as api:
            return api.ask(**request)

    def call(self, op, payload=None, **keys):
        with self.api() as api:
            return api.call(op, payload, **keys)

    def members(self):
        return {member["name"]: member for member in self.call("members")["members"]}

    def states(self):
        """Member states by name, as this host sees them."""
        return {name: member["state"] for name, member in self.members().items()}

    def command(self, *words, timeout=20, text=True, **options):
        """What `hearsay WORDS` at this host does: exit code, output, errors."""
        return subprocess.run(self.command_line(*words), stdin=subprocess.DEVNULL, capture_output=True, text=text,
                              timeout=timeout * SLACK, **options)

    def pause(self, seconds):
        """SIGSTOP, and SIGCONT after so long."""
        self.process.send_signal(signal.SIGSTOP)
        try:
            time.sleep(seconds)
        finally:
            self.process.send_signal(signal.SIGCONT)

    def end(self, number, seconds):
        """Sends the signal; the exit code."""
        if self.process:
            self.process.send_signal(number)
            code = self.process.wait(seconds)
            # The next start needs the record, and the log that names it may be gone when the script ends.
            with contextlib.suppress(OSError):
                for file in self.memory_files():
                    atexit.register(file.unlink, missing_ok=True)
            return code

    def kill(self):
        return self.end(signal.SIGKILL, 10)

    def stop(self, timeout=5.0):
        """SIGTERM, and SIGKILL if that is not enough; the exit code."""
        try:
            return self.end(signal.SIGTERM, timeout * SLACK)
        except subprocess.TimeoutExpired:
            return self.kill()

    def memory_files(self):
        """The records of delivered requests, which a killed daemon leaves in a tmpfs."""
        keys = set(re.findall(r"in the network .* as .* \((\w{16})\)", self.log))
        files = (folder / f"hearsay-{key}.requests"
                 for folder in (pathlib.Path(self.socket).parent, pathlib.Path("/dev/shm")) for key in keys)
        return [file for file in files if file.exists()]

    def remove_memory_files(self):
        for file in self.memory_files():
            file.unlink(missing_ok=True)

    @property
    def log(self):
        return (self.folder / "log").read_text(errors="replace") if (self.folder / "log").exists() else ""

    def log_tail(self, lines=20):
        return "\n".join(f"    {self.name}| {line}" for line in self.log.splitlines()[-lines:])
