"""One network for all cases of a test of sealed messages, and the search for what must stay secret."""
import base64
import getpass
import json
import os
import shutil
import signal
import tempfile
import unittest

from support.api import Listener
from support.background import write_toml
from support.handlers import Handlers
from support.harness import Daemon, alive
from support.waiting import PATIENCE, eventually


def new_marker():
    return "marker-" + os.urandom(12).hex()


def encodings(marker):
    """Plain, in hex, and in base64 at each of the three offsets, without the digits that depend on its neighbours."""
    data = marker.encode()
    return [data, data.hex().encode(), data.hex().upper().encode(),
            *(base64.b64encode(bytes(offset) + data)[4:-4] for offset in range(3))]


def places_with(marker, contents):
    """The names of those `contents` that have the marker."""
    return {name for name, data in contents.items() if any(form in data for form in encodings(marker))}


def files_below(folder):
    contents = {}
    for path in folder.rglob("*"):
        try:
            if path.is_file():
                contents[str(path.relative_to(folder))] = path.read_bytes()
        except FileNotFoundError:
            pass  # a draft that has been renamed
    return contents


class SharedNetwork(unittest.TestCase):
    """NAMES are the hosts. The first is the keeper, and every host runs commands for it."""

    NAMES = ()

    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.mkdtemp(prefix="hearsay-e2e-")
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.hosts = {name: Daemon(cls.folder, name) for name in cls.NAMES}
        cls.keeper, *others = cls.hosts.values()
        cls.path = f"{cls.keeper.folder}/api"
        for host in cls.hosts.values():
            cls.addClassCleanup(host.stop, signal.SIGKILL)
            host.start()
        token = cls.keeper.call("network.create", name="office")["token"]
        for host in others:
            host.call("network.join", token=token, seeds=[cls.keeper.address()])
        for host in cls.hosts.values():
            eventually(lambda: alive(host) == set(cls.NAMES), f"all members alive on {host.name}")
        cls.keys = {name: member["id"] for name, member in cls.keeper.members().items()}

    @classmethod
    def give_role(cls, role, *names):
        for name in names:
            cls.keeper.call("network.role", member=cls.keys[name], name=role)

    @classmethod
    def allow_runs(cls, *names, **keys):
        """Returns the services by the names of their hosts."""
        services = {name: Handlers(cls.hosts[name]) for name in names}
        for service in services.values():
            cls.addClassCleanup(service.stop, signal.SIGKILL)
            write_toml(service.files / "run.toml", "[[run]]", from_=[cls.keys[cls.keeper.name]],
                       user=getpass.getuser(), **keys)
            service.begin()
        # Until its first report it catches up on a second connection, which would confuse a count of subscribers.
        for service in services.values():
            eventually(lambda: [one["state"] for one in service.daemon.call("status")["components"]
                                if one["name"] == "handlers"] == ["running"], "hearsay-handlers to report")
        return services

    def typed(self, *words, code=0, at=None):
        done = (at or self.keeper).command(*words)
        self.assertEqual(done.returncode, code, done)
        return done

    def switch_off(self, host):
        host.stop()
        eventually(lambda: self.keeper.members()[host.name]["state"] == "left", f"{host.name} to be missed")

    def switch_on(self, host):
        host.start().call("connect", address=self.keeper.address())
        eventually(lambda: host.name in alive(self.keeper) and self.keeper.name in alive(host), "it to be back")


class Bystander:
    """What root sees on a host that subscribes to everything."""

    def __init__(self, host, sender):
        self.host, self.sender = host, sender
        self.listener = Listener(host.name, host.folder / "api", ["*"], PATIENCE, events=True)

    def close(self):
        self.listener.close()

    def catch_up(self):
        """Until it has all that the sender has published and keeps."""
        wanted = {one["id"] for one in self.sender.call("kept")["kept"]}
        eventually(lambda: wanted <= {one["id"] for one in self.host.call("kept")["kept"]}, "it to keep them too")
        # Each is on disk before the next one is listed as received.
        last = self.sender.call("publish", b"", topic="last", lifetime=7200)["message"]
        eventually(lambda: self.host.name not in self.sender.call("kept", message=last)["kept"][0]["waiting"],
                   "its receipt")
        eventually(lambda: self.listener.receive() or any(head["id"] == last for head, _ in self.listener.messages),
                   "the last message")

    def contents(self):
        """All its files, which include state and logs, and all that its API gives."""
        self.catch_up()
        replies = [self.host.call(op) for op in ("status", "topics", "get", "members")]
        return {**files_below(self.host.folder),
                "api: kept": json.dumps(self.host.call("kept", payloads=True)).encode(),
                "api: subscribe": repr((self.listener.messages, self.listener.events)).encode(),
                "api: others": json.dumps(replies).encode()}


def publish_sealed(daemon, payloads, **keys):
    """Publishes them in one request, and returns how many batches, and so signatures, they have taken."""
    with daemon.api() as api:
        reply = api.ask(b"".join(payloads), op="publish.sealed", sizes=list(map(len, payloads)), **keys)
    return len({message.split("/")[0] for message in reply["messages"]})
