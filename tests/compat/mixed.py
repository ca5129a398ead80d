"""Networks of hosts that run different builds: tests/support/lab.py with a build for each host."""
import contextlib
import subprocess
from collections.abc import Iterator

from release import Build
from support.host import Host
from support.lab import Lab
from support.waiting import time_until


class BuiltHost(Host):
    """`build` may be changed while the daemon is stopped: that is an upgrade."""

    def __init__(self, build: Build, *arguments: object, **sections: dict[str, object]) -> None:
        super().__init__(*arguments, **sections)
        self.build = build

    def daemon_arguments(self) -> list[str]:
        return self.inside([self.build.daemon, "--config", self.folder / "hearsay.toml"])

    def run(self, *words: str, input: str = "", build: Build | None = None) -> str:
        """What the hearsay command prints, by default that of the host's own build."""
        done = subprocess.run(
            self.inside([(build or self.build).command, "--socket", self.socket, *words]),
            input=input, capture_output=True, text=True, timeout=15, check=False)
        assert done.returncode == 0, f"{self.name}: hearsay {' '.join(words)}: {done.stderr}"
        return done.stdout


@contextlib.contextmanager
def lab_with(builds: dict[str, Build]) -> Iterator[Lab]:
    """Started hosts on one LAN, in no network yet. Their logs are shown when something fails."""
    with Lab() as lab:
        lab.add_bridge("br")
        for number, (name, build) in enumerate(builds.items(), 1):
            namespace = lab.add_place(name, "br", f"10.79.0.{number}/24")
            lab.hosts[name] = BuiltHost(build, name, lab.folder, None, namespace)
        try:
            lab.start_all()
            yield lab
        except BaseException:
            print(lab.logs())
            raise


@contextlib.contextmanager
def lan(builds: dict[str, Build]) -> Iterator[list[BuiltHost]]:
    with lab_with(builds) as lab:
        yield list(lab.hosts.values())


def join_all(hosts: list[BuiltHost]) -> None:
    """The first one makes a network, the others join with its token, by the command of each."""
    token = hosts[0].run("network", "create", "office")
    for host in hosts[1:]:
        host.run("network", "join", input=token)
    meet(hosts)


def meet(hosts: list[BuiltHost]) -> float:
    return time_until(lambda: all(list(host.states().values()).count("alive") == len(hosts)
                                  for host in hosts), f"all {len(hosts)} hosts know all", 30)


def members_of(host: BuiltHost) -> dict[str, tuple[object, ...]]:
    """What all hosts must agree on."""
    return {member["name"]: tuple(str(member[key])
                                  for key in ("id", "state", "tags", "epoch", "version"))
            for member in host.ask(op="members")["members"]}


def require_agreement(hosts: list[BuiltHost]) -> None:
    lists = {host.name: members_of(host) for host in hosts}
    first = lists[hosts[0].name]
    for name, members in lists.items():
        assert members == first, f"{name} and {hosts[0].name} disagree: {members} and {first}"
