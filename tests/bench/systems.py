"""The systems that are compared, all behind the same few calls:

  start()            brings up `nodes` of them on loopback addresses and waits until all know all
  subscribe(topic)   one connection per node that reads messages; see Subscriber
  publisher(number)  a function that publishes one payload through that node, without waiting
  bodies(subscriber) the payloads a subscriber got, each with the moment its bytes were read
  watch_failures(number)  a connection to that node that hears of failed members; see Watcher
  revive(number)     starts a killed node again and waits until it is back; False where it is not done
  pids(), close()
"""
import contextlib
import json
import pathlib
import re
import shutil
import socket
import subprocess
import time

from msgpack_lite import Incomplete, Unpacker, pack
from support.api import connect
from support.host import end_with_parent
from support.waiting import eventually

FORM_SECONDS = 60
STOP_SECONDS = 5


class Subscriber:
    """Reads what comes and notes when; taking it apart waits until the measuring is over, so that
    it costs nobody else time."""

    def __init__(self, number, sock, begun=b""):
        self.number = number
        self.sock = sock
        self.sock.setblocking(False)
        self.parts = [(0, begun)] if begun else []

    def fileno(self):
        return self.sock.fileno()

    def read(self):
        try:
            part = self.sock.recv(1 << 20)
        except BlockingIOError:
            return
        self.parts.append((time.monotonic_ns(), part))

    def parsed(self, take_one):
        """(moment, value) for each value: the moment the last byte of it was read."""
        buffer, values = b"", []
        for moment, part in self.parts:
            buffer += part
            while (taken := take_one(buffer)) is not None:
                value, buffer = taken
                values.append((moment, value))
        return values

    def close(self):
        self.sock.close()


class Watcher:
    """Tells which nodes are said to have failed; `take_one` cuts one event off the bytes."""

    def __init__(self, number, sock, take_one, number_failed):
        self.number = number
        self.sock = sock
        self.sock.setblocking(False)
        self.buffer = b""
        self.take_one = take_one
        self.number_failed = number_failed

    def fileno(self):
        return self.sock.fileno()

    def failed(self):
        """The numbers in what has come since the last call."""
        try:
            self.buffer += self.sock.recv(1 << 16)
        except BlockingIOError:
            return []
        numbers = []
        while (taken := self.take_one(self.buffer)) is not None:
            event, self.buffer = taken
            numbers += self.number_failed(event)
        return numbers

    def close(self):
        self.sock.close()


def on_loopback(namespace, nodes):
    """Places, as settings.py has them."""
    return [(namespace, f"127.0.0.{number + 1}", f"127.0.0.{number + 1}") for number in range(nodes)]


class Hearsay:
    """hearsayd on 127.0.0.1 to 127.0.0.N of the lab's namespace, or at these places."""

    name = "hearsay"
    listen = {}

    def __init__(self, lab, namespace, nodes, places=None, **sections):
        self.lab = lab
        self.nodes = nodes
        self.places = places = places or on_loopback(namespace, nodes)
        for number, (place, address, _) in enumerate(places):
            lab.add_host(f"n{number}", place, listen={"addresses": [address], **self.listen},
                         discovery={"beacon": False, "seeds": [places[0][1]] if number else []},
                         **sections, **self.sections_of(number))
        self.hosts = list(lab.hosts.values())

    def sections_of(self, _number):
        """What the configuration of one node has beside that of all."""
        return {}

    def start(self):
        self.lab.start_all()
        eventually(lambda: all(h.ask(op="status")["members"]["alive"] == len(self.hosts)
                               for h in self.hosts), "all members known to all", FORM_SECONDS)

    def endpoints(self):
        """For hearsay_load."""
        return [host.socket for host in self.hosts]

    def subscribe(self, topic):
        subscribers = []
        for number, host in enumerate(self.hosts):
            sock = connect(host.socket, 5)
            sock.sendall(json.dumps({"op": "subscribe", "topics": [topic]}).encode() + b"\n")
            subscribers.append(Subscriber(number, sock, sock.recv(1 << 16)))
        return subscribers

    def publisher(self, number):
        sock = connect(self.hosts[number].socket, 5)

        def publish(payload):
            sock.sendall(b'{"op":"publish","topic":"bench","size":%d}\n' % len(payload) + payload)
            sock.setblocking(False)  # replies pile up unread only if nobody takes them
            try:
                sock.recv(1 << 16)
            except BlockingIOError:
                pass
            sock.setblocking(True)

        return publish

    def bodies(self, subscriber):
        def take_one(buffer):
            end = buffer.find(b"\n")
            if end < 0:
                return None
            line = json.loads(buffer[:end])
            size = line.get("size", 0)
            if len(buffer) < end + 1 + size:
                return None
            return (line, buffer[end + 1:end + 1 + size]), buffer[end + 1 + size:]

        return [(moment, payload) for moment, (line, payload) in subscriber.parsed(take_one)
                if line.get("event") == "message"]

    def watch_failures(self, number):
        sock = connect(self.hosts[number].socket, 5)
        sock.sendall(b'{"op":"events"}\n')
        sock.recv(1 << 16)

        def take_one(buffer):
            line, newline, rest = buffer.partition(b"\n")
            return (json.loads(line), rest) if newline else None

        def number_failed(event):
            is_failure = event.get("event") == "member_failed"
            return [int(event["name"][1:])] if is_failure and event["name"] else []

        return Watcher(number, sock, take_one, number_failed)

    def revive(self, number):
        self.hosts[number].process.wait(10)
        self.hosts[number].start()
        eventually(lambda: all(host.ask(op="status")["members"]["alive"] == self.nodes
                               for host in self.hosts), "the killed node is back", FORM_SECONDS)
        return True

    def pids(self):
        return [host.process.pid for host in self.hosts]

    def loopback_bytes(self):
        """Of all IP packets between the nodes so far, if these have a namespace to themselves."""
        lines = pathlib.Path(f"/proc/{self.pids()[0]}/net/dev").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.split()[0] == "lo:")

    def batches_published(self):
        return sum(host.ask(op="status")["counters"]["batches_published"] for host in self.hosts)

    def close(self):
        """Their folders go too: the next system of the lab has the same names."""
        running = [host.process for host in self.hosts if host.process]
        for process in running:  # all at once, since each takes a moment to leave
            process.terminate()
        deadline = time.monotonic() + STOP_SECONDS
        for process in running:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(max(0, deadline - time.monotonic()))
        for host in self.hosts:
            self.lab.remove_host(host)


class HearsayWithStockBuffers(Hearsay):
    """What Debian grants a socket if the package has not raised the limit."""

    name = "hearsay-208KiB"
    listen = {"receive_buffer": "208KiB", "send_buffer": "208KiB"}


class HearsayWithoutOffload(Hearsay):
    name = "hearsay-no-offload"
    listen = {"offload": False}


class HearsayUnordered(Hearsay):
    """Its subscribers ask for no order."""

    name = "hearsay-unordered"
    load_options = {"unordered": True}


class SerfAgent:
    """One serf agent with its defaults for a LAN, used by RPC and run like a Host of the lab
    (protocol: https://github.com/hashicorp/serf/blob/master/docs/agent/rpc.html.markdown)."""

    def __init__(self, lab, name, namespace, address, seed, log_level="err"):
        self.lab = lab
        self.name = name
        self.namespace = namespace
        self.address = address
        self.seed = seed
        self.log_level = log_level
        self.log_file = lab.folder / f"serf-{name}.log"
        self.process = None

    def start(self):
        prefix = ["ip", "netns", "exec", self.namespace] if self.namespace else []
        arguments = ["serf", "agent", f"-node={self.name}", f"-bind={self.address}:7946",
                     f"-rpc-addr={self.address}:7373", "-profile=lan", f"-log-level={self.log_level}"]
        if self.seed:
            arguments += [f"-retry-join={self.seed}:7946", "-retry-interval=1s"]
        # Without this, SIGTERM is a crash to the others.
        config = self.lab.folder / "serf.json"
        if not config.exists():
            config.write_text('{"leave_on_terminate": true}')
        with open(self.log_file, "ab") as log:
            self.process = subprocess.Popen(
                prefix + arguments + [f"-config-file={config}"], stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, preexec_fn=end_with_parent)
        self.lab.programs.append(self.process)

    def wait_ready(self):
        eventually(self.states, f"serf on {self.name} answers", FORM_SECONDS)

    def states(self):
        """Member states by name; none while the agent does not answer."""
        try:
            sock = self.session()
        except OSError:
            return {}
        with sock:
            sock.sendall(pack({"Command": "members", "Seq": 1}))
            members = Serf.reply(sock, 2)[1][b"Members"]
        return {member[b"Name"].decode(): member[b"Status"].decode() for member in members}

    def count_alive(self):
        """It costs less than states(). 0 while the agent does not answer."""
        try:
            with self.session() as sock:
                sock.sendall(pack({"Command": "stats", "Seq": 1}))
                counts = Serf.reply(sock, 2)[1][b"serf"]
        except OSError:
            return 0
        return int(counts[b"members"]) - int(counts[b"failed"]) - int(counts[b"left"])

    def session(self):
        with self.lab.inside(self.namespace):
            sock = socket.create_connection((self.address, 7373), 5)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.sendall(pack({"Command": "handshake", "Seq": 0}) + pack({"Version": 1}))
        Serf.reply(sock, 1)
        return sock

    def stream(self, kinds):
        sock = self.session()
        sock.sendall(pack({"Command": "stream", "Seq": 1}) + pack({"Type": kinds}))
        Serf.reply(sock, 1)
        return sock

    def publisher(self):
        sock = self.session()

        def publish(payload):
            body = {"Name": "b", "Payload": payload, "Coalesce": False}
            sock.sendall(pack({"Command": "event", "Seq": 2}) + pack(body))
            sock.setblocking(False)
            try:
                sock.recv(1 << 16)
            except BlockingIOError:
                pass
            sock.setblocking(True)

        return publish

    def kill(self):
        self.process.kill()
        self.process.wait(10)

    def stop(self):
        self.process.terminate()
        self.process.wait(30)


class Serf:
    """serf agents on 127.0.0.1 to 127.0.0.N."""

    name = "serf"
    PAYLOAD_MAX = 400  # a user event holds at most 512 bytes with its name and framing

    def __init__(self, lab, namespace, nodes):
        self.nodes = nodes
        self.agents = [SerfAgent(lab, f"n{number}", namespace, f"127.0.0.{number + 1}",
                                 "127.0.0.1" if number else None) for number in range(nodes)]

    @staticmethod
    def is_installed():
        return shutil.which("serf") is not None

    def start(self):
        for agent in self.agents:
            agent.start()
        eventually(lambda: all(list(agent.states().values()).count("alive") == self.nodes
                               for agent in self.agents),
                   "all serf members known to all", FORM_SECONDS)

    def session(self, number):
        return self.agents[number].session()

    @staticmethod
    def reply(sock, values):
        """The next so many values; the first is a header, whose error is raised."""
        buffer, taken = b"", []
        while len(taken) < values:
            try:
                unpacker = Unpacker(buffer)
                taken = [unpacker.value() for _ in range(values)]
            except Incomplete:
                taken = []
                part = sock.recv(1 << 16)
                if not part:
                    raise ConnectionError("serf closed the connection") from None
                buffer += part
        if taken[0][b"Error"]:
            raise RuntimeError(f"serf: {taken[0][b'Error'].decode()}")
        return taken

    @staticmethod
    def take_event(buffer):
        """The first event of a stream and the bytes after it; None while it is incomplete."""
        unpacker = Unpacker(buffer)
        try:
            unpacker.value()
            return unpacker.value(), buffer[unpacker.at:]
        except Incomplete:
            return None

    def subscribe(self, _topic):
        return [Subscriber(number, agent.stream("user")) for number, agent in enumerate(self.agents)]

    def publisher(self, number):
        return self.agents[number].publisher()

    def bodies(self, subscriber):
        return [(moment, event[b"Payload"]) for moment, event in subscriber.parsed(self.take_event)]

    def watch_failures(self, number):
        def number_failed(event):
            return [int(member[b"Name"][1:]) for member in event[b"Members"]]

        sock = self.agents[number].stream("member-failed")
        return Watcher(number, sock, self.take_event, number_failed)

    def revive(self, _number):
        return False

    def pids(self):
        return [agent.process.pid for agent in self.agents]

    def close(self):
        for agent in self.agents:
            if agent.process:
                agent.kill()


def version_of(system):
    if system == "serf":
        text = subprocess.run(["serf", "version"], capture_output=True, text=True, timeout=10)
        return re.split(r"\s", text.stdout.strip() + " ")[0]
    return None
