"""Real daemons on loopback, driven through their local API; the standard library only.

Every daemon listens on 127.0.0.1 at a port of its own choice and sends no beacons, so nothing
leaves this machine. Every wait is bounded.
"""
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

from support.api import Api
from support.host import BUILD
from support.waiting import PATIENCE, eventually

HEARSAYD = os.environ.get("HEARSAYD", str(BUILD / "daemon/hearsayd"))
HEARSAY = os.environ.get("HEARSAY", str(BUILD / "client/hearsay"))


class Daemon:
    """hearsayd in a folder of its own, which outlives stop() and start()."""

    def __init__(self, folder, name, config=""):
        self.folder = pathlib.Path(folder) / name
        self.folder.mkdir()
        self.name = name
        self.process = None
        self.environment = {}
        self.write_config(config)

    @property
    def state(self):
        return self.folder / "state"

    @property
    def config_file(self):
        return self.folder / "hearsay.toml"

    @property
    def log(self):
        return (self.folder / "log").read_text() if (self.folder / "log").exists() else ""

    def write_config(self, more="", listen='addresses = ["127.0.0.1"]\nport = 0\n'):
        self.config_file.write_text(
            f'[node]\nname = "{self.name}"\nstate_dir = "{self.state}"\n'
            f"[listen]\n{listen}receive_buffer = \"128KiB\"\nsend_buffer = \"128KiB\"\n"
            f'[api]\nsocket = "{self.folder}/api"\ngroup = ""\n' + (
                more if "[discovery]" in more else "[discovery]\nbeacon = false\n" + more))

    def start(self, wait=True):
        with (self.folder / "log").open("a") as log:
            self.process = subprocess.Popen(
                [HEARSAYD, "--config", str(self.config_file)], stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, env={**os.environ, **self.environment})
        if wait:
            eventually(lambda: self.process.poll() is not None or self.answers(),
                       f"{self.name} to answer")
            assert self.process.poll() is None, f"{self.name} ended at once:\n{self.log}"
        return self

    def answers(self):
        try:
            with self.api() as api:
                return api.call("ping")["ok"]
        except (FileNotFoundError, ConnectionError):
            return False

    def run_to_end(self):
        """Exit code and lines of a daemon that is expected not to stay."""
        result = subprocess.run([HEARSAYD, "--config", str(self.config_file)], text=True,
                                stdin=subprocess.DEVNULL, capture_output=True, timeout=PATIENCE,
                                check=False)
        return result.returncode, result.stderr.splitlines()

    def api(self):
        return Api(self.folder / "api", PATIENCE, retry=False)

    def call(self, op, payload=None, **keys):
        with self.api() as api:
            return api.call(op, payload, **keys)

    def command_line(self, *words):
        return [HEARSAY, "--socket", f"{self.folder}/api", *words]

    def command(self, *words, text=True):
        """What `hearsay WORDS` at this daemon does: exit code, output, errors."""
        return subprocess.run(self.command_line(*words), stdin=subprocess.DEVNULL, text=text,
                              capture_output=True, timeout=PATIENCE, check=False)

    def port(self):
        return int(self.call("status")["self"]["addresses"][0].rsplit(":", 1)[1])

    def address(self):
        return f"127.0.0.1:{self.port()}"

    def members(self):
        return {m["name"]: m for m in self.call("members")["members"]}

    def stop(self, number=signal.SIGTERM):
        """The exit code."""
        if self.process is None:
            return None
        if self.process.poll() is None:
            self.process.send_signal(number)
        code = self.process.wait(PATIENCE)
        self.process = None
        return code


class Case(unittest.TestCase):
    """A test with a folder; its daemons are ended whatever happens, their logs shown if it fails."""

    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="hearsay-e2e-")
        self.daemons = []

    def tearDown(self):
        for daemon in self.daemons:
            daemon.stop(signal.SIGKILL)
        result = self._outcome.result
        failed = any(test is self for test, _ in result.errors + result.failures)
        if failed:
            for daemon in self.daemons:
                print(f"---- log of {daemon.name}\n{daemon.log}", flush=True)
        shutil.rmtree(self.folder, ignore_errors=True)

    def daemon(self, name, config=""):
        daemon = Daemon(self.folder, name, config)
        self.daemons.append(daemon)
        return daemon

    def network_of(self, *names, config=""):
        """Started daemons in one network, each given the first one as seed, all linked up."""
        first, *others = [self.daemon(name, config).start() for name in names]
        token = first.call("network.create", name="office")["token"]
        for other in others:
            other.call("network.join", token=token, seeds=[first.address()])
        everybody = [first, *others]
        for daemon in everybody:
            eventually(lambda d=daemon: alive(d) == set(names), f"all members alive on {daemon.name}")
        return everybody


def key_of(daemon):
    return daemon.call("key")["node"]


def alive(daemon):
    return {m["name"] for m in daemon.call("members")["members"] if m["state"] == "alive"}
