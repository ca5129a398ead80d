"""durable: 1,000 durable messages from 16 connections, each of which waits for its acknowledgement.

One daemon stands beside one nats-server with a JetStream file stream, both with default settings and on the same
disk. The rounds alternate. A last round under strace counts the syncs."""
import concurrent.futures
import json
import shutil
import socket
import statistics
import time

from support.api import Api
from support.syscalls import Trace
from support.waiting import eventually
from systems import Hearsay

CONNECTIONS = 16
MESSAGES = 1000
PAYLOAD = bytes(100)
ROUNDS = 5


class JetStreamClient:
    def __init__(self, lab, namespace, number):
        with lab.inside(namespace):
            self.sock = socket.create_connection(("127.0.0.1", 4222), 10)
        self.file, self.inbox = self.sock.makefile("rb"), f"inbox.{number}"
        self.sock.sendall(f'CONNECT {{"verbose":false}}\r\nSUB {self.inbox} 1\r\n'.encode())

    def request(self, subject, payload):
        self.sock.sendall(f"PUB {subject} {self.inbox} {len(payload)}\r\n".encode() + payload + b"\r\n")
        while not (line := self.file.readline()).startswith(b"MSG"):
            assert line.startswith((b"INFO", b"PING")), line
        reply = json.loads(self.file.readline())
        assert "error" not in reply, reply


def jetstream(lab, namespace):
    server = lab.start_program(namespace, "nats-server", "-js", "-a", "127.0.0.1", "-sd", lab.folder / "jetstream")
    eventually(lambda: "Server is ready" in (lab.folder / "programs.log").read_text(), "nats-server")
    clients = [JetStreamClient(lab, namespace, number) for number in range(CONNECTIONS)]
    clients[0].request("$JS.API.STREAM.CREATE.jobs", b'{"name":"jobs","subjects":["jobs"],"storage":"file"}')
    return server, [lambda client=client: client.request("jobs", PAYLOAD) for client in clients]


def hearsay(lab, namespace):
    """A new one each time, as a host may have 1,024 durable messages."""
    for old in list(lab.hosts.values()):
        lab.remove_host(old)
    system = Hearsay(lab, namespace, 1)
    system.start()
    host, = system.hosts
    clients = [Api(host.socket) for _ in range(CONNECTIONS)]
    return host.process, [lambda api=api: api.publish("jobs", PAYLOAD, lifetime=86400) for api in clients]


def seconds_for(publishers):
    def publish_share(number):
        for _ in range(number, MESSAGES, CONNECTIONS):
            publishers[number]()
    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        begun = time.perf_counter()
        list(pool.map(publish_share, range(CONNECTIONS)))
        return time.perf_counter() - begun


def run(lab, namespace):
    systems = {"hearsay": lambda: hearsay(lab, namespace)}
    if shutil.which("nats-server"):
        stream = jetstream(lab, namespace)
        systems["JetStream"] = lambda: stream
    rounds = [{name: seconds_for(system()[1]) for name, system in systems.items()} for _ in range(ROUNDS)]
    rows = []
    for name, system in systems.items():
        process, publishers = system()
        with Trace(lab.folder / "strace", [process], "delay_enter=1us") as disk:
            seconds_for(publishers)
        took = [each[name] for each in rounds]
        rows.append({"name": "durable", "system": name, "median_s": statistics.median(took), "min_s": min(took),
                     "max_s": max(took), "syncs": len(disk.read().syncs)})
    return rows


def targets(rows):
    yield f"concurrent messages share a sync: {rows[0]['syncs']} for {MESSAGES}", rows[0]["syncs"] <= MESSAGES / 2
