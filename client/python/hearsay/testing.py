"""Real daemons for tests, without root or configuration: `hearsayd --dev` on loopback.

    import hearsay.testing

    with hearsay.testing.Network(2) as network:
        alpha, beta = network.hosts
        with hearsay.subscribe("t", path=beta.path) as messages, hearsay.Client(alpha.path) as client:
            client.publish("t", "hello")
            assert messages.receive(5).text() == "hello"

The daemon is $HEARSAYD, or the `hearsayd` in $PATH or /usr/sbin. It stops when this process ends.
"""
from __future__ import annotations

import os
import pathlib
import select
import shutil
import signal
import subprocess
import tempfile
import time

import hearsay

__all__ = ["Host", "Network"]

_PATIENCE = 30.0  # seconds; a start takes a hundredth of that unless the machine is overloaded


class Host:
    """One daemon of a Network. `path` is its socket. Socket, key and state outlast stop() and kill()."""

    def __init__(self, network: Network, name: str, folder: pathlib.Path) -> None:
        self.name = name
        self.path = str(folder / "hearsay.sock")
        self._network = network
        self._folder = folder
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def log(self) -> str:
        """What the daemon has logged, in all its runs."""
        return (self._folder / "log").read_text(errors="replace")

    def start(self) -> None:
        """Starts it again, and returns when all running hosts see each other."""
        if self._process is not None:
            return
        others = self._network._running()
        command = [_program(), "--dev", "--watch-stdin", "--name", self.name, "--dir", str(self._folder),
                   *(["--join", others[0].path] if others else [])]
        with (self._folder / "log").open("ab") as log:
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
        output = self._process.stdout
        if not output or not select.select([output], [], [], _PATIENCE)[0] or not output.readline():
            self.kill()
            raise hearsay.NotRunning(f"hearsayd --dev did not start:\n{self.log}")
        self._network._wait_until_joined()

    def stop(self) -> None:
        """Stops it in order, as for an upgrade."""
        self._end(signal.SIGTERM)

    def kill(self) -> None:
        """Ends it as a crash would."""
        self._end(signal.SIGKILL)

    def _end(self, number: int) -> None:
        process, self._process = self._process, None
        if process is not None:
            with process:  # closes its pipes and waits
                process.send_signal(number)

    def _sees(self, names: set[str]) -> bool:
        with hearsay.Client(self.path) as client:
            alive = {member["name"] for member in client.members() if member["state"] == "alive"}
            return names <= alive and (len(names) == 1 or bool(client.links()))


class Network:
    """So many running `hosts`, named host1, host2 and so on, that see each other and nobody else.

    `config` is TOML that each of them reads, as in hearsay.toml(5).
    """

    def __init__(self, hosts: int = 1, *, config: str = "") -> None:
        self.hosts: list[Host] = []
        # A socket's path has at most 107 bytes.
        self._folder = tempfile.mkdtemp(prefix="hearsay-", dir="/tmp" if len(tempfile.gettempdir()) > 60 else None)
        try:
            for number in range(1, hosts + 1):
                folder = pathlib.Path(self._folder, f"host{number}")
                folder.mkdir(0o700)
                (folder / "conf.d").mkdir(0o700)
                (folder / "conf.d/test.toml").write_text(config, encoding="utf-8")
                self.hosts.append(Host(self, folder.name, folder))
                self.hosts[-1].start()
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Ends the daemons and removes their state."""
        for host in self.hosts:
            host.kill()
        shutil.rmtree(self._folder, ignore_errors=True)

    def __enter__(self) -> Network:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _running(self) -> list[Host]:
        return [host for host in self.hosts if host._process is not None]

    def _wait_until_joined(self) -> None:
        running = self._running()
        deadline = time.monotonic() + _PATIENCE
        for host in running:
            while not host._sees({each.name for each in running}):
                if time.monotonic() > deadline:
                    raise hearsay.NoAnswer(f"{host.name} does not see the other hosts:\n{host.log}")
                time.sleep(0.01)


def _program() -> str:
    program = os.environ.get("HEARSAYD") or shutil.which("hearsayd") or "/usr/sbin/hearsayd"
    if not shutil.which(program):
        raise hearsay.NotRunning(f"there is no {program}: install hearsay, or set HEARSAYD to the daemon's path")
    return program
