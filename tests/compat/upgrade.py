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
from support.waiting import eventually

RATE = 100     # messages a second of each publisher
BEFORE = 3.0   # seconds of talk before the stop, and after the start
# The daemon of 9dfde4d closes its subscribers first, and goes on delivering, to nobody, until its
# goodbye is acknowledged; it then saves that as delivered. What was published so shortly before the
# stop, or until the old process has ended, may therefore be missing. Nothing else may.
OLD_DAEMON_LOSES = 0.25


def module_of(build: Build) -> ModuleType:
    """The Python module as the release has it: a program is not changed by an upgrade."""
    file = build.python / "hearsay.py"  # a package from 0.3.0 on
    spec = importlib.util.spec_from_file_location(
        "released_hearsay", file if file.exists() else build.python / "hearsay/__init__.py")
    assert spec and spec.loader
    for name in [name for name in sys.modules if name.startswith(f"{spec.name}.")]:  # the parts of another build
        del sys.modules[name]
    module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


class Publisher(threading.Thread):
    """Notes when it has said what."""

    def __init__(self, host: BuiltHost, is_over: threading.Event) -> None:
        super().__init__(daemon=True)
        self.host, self.is_over = host, is_over
        self.said: dict[bytes, float] = {}

    def run(self) -> None:
        with Api(self.host.socket, 15) as api:
            while not self.is_over.wait(1 / RATE):
                text = f"{self.host.name} {len(self.said)}".encode()
                self.said[text] = time.monotonic()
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


def replace_daemon(host: BuiltHost, build: Build) -> tuple[float, float]:
    """When it was told to stop, and when it had."""
    told = time.monotonic()
    assert host.stop() == 0, f"{host.name} did not stop cleanly"
    ended = time.monotonic()
    host.build = build
    host.start()
    host.wait_ready()
    return told, ended


def require_all_once(said: dict[bytes, float], seen: list[bytes], told: float, ended: float) -> int:
    """How many were lost that the old daemon may lose."""
    twice = [text for text, count in collections.Counter(seen).items() if count > 1]
    assert not twice, f"{len(twice)} messages came twice, such as {twice[:3]}"
    missing = said.keys() - set(seen)
    lost = {text for text in missing if told - OLD_DAEMON_LOSES <= said[text] <= ended}
    assert missing == lost, (f"{len(missing - lost)} of {len(said)} messages never came, such as "
                             f"{sorted(missing - lost)[:3]}")
    return len(lost)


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
        told, ended = replace_daemon(host, new)
        time.sleep(BEFORE)
        is_quiet.set()
        for publisher in publishers:
            publisher.join(20)
        said = {text: at for publisher in publishers for text, at in publisher.said.items()}
        late = {text for text, at in said.items() if at > ended}
        eventually(lambda: late <= set(reader.seen), f"all {len(late)} messages said after the "
                   f"stop; missing: {sorted(late - set(reader.seen))[:5]}", 15)
        time.sleep(1)  # whatever comes twice comes now
        is_over.set()
        reader.join(5)
        meet(hosts)
        assert kept_by(host) == before, f"was {before}, is {kept_by(host)}"
        lost = require_all_once(said, reader.seen, told, ended)
        assert lost == 0 or old.commit == "9dfde4d", f"{lost} messages were lost as the daemon stopped"
        return (f"{len(said)} messages over an upgrade that took {ended - told:.2f} s to stop: none "
                f"came twice, {lost} were lost by the old daemon as it stopped, none else; identity, "
                "network and members are kept")


def there_and_back(old: Build, new: Build) -> str:
    """A host goes back to the release and forward again: each opens what the other has left, also the
    file of readers with a name, of which 9dfde4d knows nothing."""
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
