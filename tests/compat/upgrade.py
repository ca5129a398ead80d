"""An upgrade in place: a host's daemon is replaced while the others go on talking."""
import collections
import importlib.util
import sys
import threading
import time
from types import ModuleType

from mixed import BuiltHost, join_all, lan, meet, members_of
from release import Build
from support.api import Api
from support.waiting import SLACK, becomes_true

RATE = 100     # messages a second of each publisher
BEFORE = 3.0   # seconds of talk before the stop, and after the start


def module_of(build: Build) -> ModuleType:
    """The Python module as the release has it: a program is not changed by an upgrade."""
    spec = importlib.util.spec_from_file_location("released_hearsay", build.python / "hearsay/__init__.py")
    assert spec and spec.loader
    for name in [name for name in sys.modules if name.startswith(f"{spec.name}.")]:  # the parts of another build
        del sys.modules[name]
    module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


class Publisher(threading.Thread):
    """Notes what it has said."""

    def __init__(self, host: BuiltHost, is_over: threading.Event) -> None:
        super().__init__(daemon=True)
        self.host, self.is_over = host, is_over
        self.said: list[bytes] = []

    def run(self) -> None:
        with Api(self.host.socket, 15) as api:
            while not self.is_over.wait(1 / RATE):
                text = f"{self.host.name} {len(self.said)}".encode()
                self.said.append(text)
                api.publish("flow", text)


class Reader(threading.Thread):
    """A program that goes on with the last message it has seen whenever the daemon is back."""

    def __init__(self, hearsay: ModuleType, host: BuiltHost, is_over: threading.Event) -> None:
        super().__init__(daemon=True)
        self.hearsay, self.host, self.is_over = hearsay, host, is_over
        self.seen: list[bytes] = []
        self.times_connected = 0

    def run(self) -> None:
        last: str | float = 60.0
        while not self.is_over.is_set():
            try:
                with self.hearsay.subscribe("flow", path=str(self.host.socket), since=last) as flow:
                    self.times_connected += 1
                    while not self.is_over.is_set():
                        if message := flow.receive(timeout=0.2):
                            last = message.id
                            self.seen.append(message.payload)
            except self.hearsay.Error:
                time.sleep(0.02)  # no daemon for now


def kept_by(host: BuiltHost) -> dict[str, object]:
    return {"identity": host.ask(op="key")["node"], "network": host.ask(op="network.token")["token"],
            "members": {name: values[0] for name, values in members_of(host).items()}}


def replace_daemon(host: BuiltHost, build: Build) -> None:
    assert host.stop() == 0, f"{host.name} did not stop cleanly"
    host.build = build
    host.start()
    host.wait_ready()


def upgrade(old: Build, new: Build) -> str:
    """Of 4 hosts one is upgraded while the others publish and a program there reads."""
    with lan({"upgraded": old, "old1": old, "new1": new, "new2": new}) as hosts:
        join_all(hosts)
        host, *others = hosts
        before = kept_by(host)
        is_quiet, is_over = threading.Event(), threading.Event()
        publishers = [Publisher(other, is_quiet) for other in others]
        reader = Reader(module_of(old), host, is_over)
        for thread in (reader, *publishers):
            thread.start()
        time.sleep(BEFORE)
        replace_daemon(host, new)
        time.sleep(BEFORE)
        is_quiet.set()
        for publisher in publishers:
            publisher.join(20)
        said = collections.Counter(text for publisher in publishers for text in publisher.said)
        becomes_true(lambda: said.keys() <= set(reader.seen), 15 * SLACK)
        time.sleep(1)  # whatever comes twice comes now
        is_over.set()
        reader.join(5)
        meet(hosts)
        assert kept_by(host) == before, f"was {before}, is {kept_by(host)}"
        seen = collections.Counter(reader.seen)
        assert seen == said, f"never came: {sorted(said - seen)[:5]}; came twice: {sorted(seen - said)[:5]}"
        return f"{len(said)} messages came once each over an upgrade; identity, network and members are kept"


def there_and_back(old: Build, new: Build) -> str:
    """A host goes back to the release and forward again: each opens what the other has left, also the
    file of readers with a name."""
    with lan({"changed": new, "other": new}) as hosts:
        join_all(hosts)
        host, other = hosts
        before = kept_by(host)
        hearsay = module_of(new)
        for text in ("at first", "at last"):
            with hearsay.follow("t", name="jobs", path=str(host.socket)) as messages:
                other.run("publish", "t", text)
                assert messages.receive(timeout=20).text() == text
            for build in (old, new) if text == "at first" else ():
                replace_daemon(host, build)
                meet(hosts)
                assert kept_by(host) == before, f"was {before}, is {kept_by(host)}"
        return "identity, network and members are kept, and the reader goes on"
