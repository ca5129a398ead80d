"""Hosts on loopback, for unittest.

Each listens on 127.0.0.1 and sends no beacons, so nothing leaves this machine. It gets a new port at every start,
unless the test reserves one.
"""
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

from support.api import Api
from support.host import COMMAND, DAEMON, Host
from support.ports import reserve_port
from support.waiting import PATIENCE, eventually

HEARSAYD, HEARSAY = str(DAEMON), str(COMMAND)  # tests/compat puts the programs of a release here
BUFFER_LIMIT = pathlib.Path("/proc/sys/net/core/rmem_max")


class Daemon(Host):
    """A Host in no network yet, whose configuration is given as text."""

    def __init__(self, folder, name, config="", listen_port=0):
        super().__init__(name, folder, None)
        self.listen_port = listen_port
        self.state.rmdir()  # the daemon is to make it
        self.write_config(config)

    def receive_buffer(self):
        """A small buffer makes a host set receive windows. Beta sets none, so that most tests run with and without."""
        may_be_large = BUFFER_LIMIT.exists() and int(BUFFER_LIMIT.read_text()) >= 2 << 20
        return "2MiB" if self.name == "beta" and may_be_large else "128KiB"

    def write_config(self, more="", listen=None):
        listen = listen or f'addresses = ["127.0.0.1"]\nport = {self.listen_port}\n'
        self.config_file.write_text(
            f'[node]\nname = "{self.name}"\nstate_dir = "{self.state}"\n'
            f"[listen]\n{listen}receive_buffer = \"{self.receive_buffer()}\"\nsend_buffer = \"128KiB\"\n"
            f'[api]\nsocket = "{self.socket}"\ngroup = ""\n' + (
                more if "[discovery]" in more else "[discovery]\nbeacon = false\n" + more))

    def daemon_arguments(self):
        return [HEARSAYD, "--config", str(self.config_file)]

    def command_line(self, *words):
        return [HEARSAY, "--socket", str(self.socket), *words]

    def start(self, wait=True):
        super().start()
        return self.wait_ready(PATIENCE) if wait else self

    def run_to_end(self):
        """Exit code and lines of a daemon that is expected not to stay."""
        result = subprocess.run(self.daemon_arguments(), text=True, stdin=subprocess.DEVNULL, capture_output=True,
                                timeout=PATIENCE, check=False)
        return result.returncode, result.stderr.splitlines()

    def api(self):
        return Api(self.socket, PATIENCE, retry=False)

    def port(self):
        return int(self.call("status")["self"]["addresses"][0].rsplit(":", 1)[1])

    def address(self):
        return f"127.0.0.1:{self.port()}"

    def stop(self, number=signal.SIGTERM):
        """The exit code."""
        code, self.process = self.end(number, PATIENCE), None
        return code


class Case(unittest.TestCase):
    """A test with a folder; its daemons are ended whatever happens, their logs shown if it fails."""

    keeps_ports = False  # whether the daemons made from now on come back at their old address after a restart

    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="hearsay-e2e-")
        self.daemons = []

    def tearDown(self):
        for daemon in self.daemons:
            daemon.stop(signal.SIGKILL)
            daemon.remove_memory_files()
        result = self._outcome.result
        failed = any(test is self for test, _ in result.errors + result.failures)
        if failed:
            for daemon in self.daemons:
                print(f"---- log of {daemon.name}\n{daemon.log}", flush=True)
        shutil.rmtree(self.folder, ignore_errors=True)

    def daemon(self, name, config=""):
        daemon = Daemon(self.folder, name, config, reserve_port() if self.keeps_ports else 0)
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
