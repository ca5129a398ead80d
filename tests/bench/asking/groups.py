"""groups: queue groups, beside a JetStream work queue with 3 replicas in memory.

Each system has 3 nodes with default settings. Its clients are Python processes on plain sockets, which read what
has come and answer it in one write.

  throughput  One publisher, and on each node a worker with 256 unconfirmed jobs at most. The rounds alternate.
  slow        Workers with the default limit of 64 take 1 ms for a job, but one of them 10 ms. The ideal is the
              number of jobs over the sum of the workers' measured rates. The slow one is on each node in turn.
  bystander   What a fourth host without workers pays for each job, without and with a group on the other three.

HEARSAY_BENCH_SCALE=0.05 makes it a short test of function."""
import json
import multiprocessing
import os
import shutil
import socket
import statistics
import time
from collections.abc import Callable, Iterator
from typing import Any

from meters import processor_seconds
from support.api import Api, connect
from support.waiting import eventually
from systems import Hearsay

SCALE = float(os.environ.get("HEARSAY_BENCH_SCALE", "1"))
NODES = 3
ROUNDS = 6  # each node is the slow one twice
PAYLOAD = bytes(100)
WINDOW = 256  # of the publisher: jobs that it sends before it reads their acknowledgements
PATIENCE = 30  # seconds for one round
FORK = multiprocessing.get_context("fork")

Row = dict[str, Any]


class Client:
    """Takes what a socket has, as items that a subclass cuts off the bytes."""

    def __init__(self, sock: socket.socket) -> None:
        self.sock = sock
        self.sock.settimeout(PATIENCE)
        self.buffer = b""

    def cut(self, line: bytes) -> tuple[int, Any]:
        """How many bytes follow the line, and the item for it; None if it is of no interest."""
        raise NotImplementedError

    def read(self) -> list[Any]:
        """At least one item."""
        items: list[Any] = []
        while not items:
            if not (part := self.sock.recv(1 << 20)):
                raise ConnectionError("the server has closed the connection")
            self.buffer += part
            at = 0
            while (end := self.buffer.find(b"\n", at) + 1) > 0:
                size, item = self.cut(self.buffer[at:end])
                if end + size > len(self.buffer):
                    break
                at = end + size
                if item is not None:
                    items.append((item, self.buffer[end:at]))
            self.buffer = self.buffer[at:]
        return items


class HearsayClient(Client):
    place = "group"
    topics = ["jobs"]

    def cut(self, line: bytes) -> tuple[int, Any]:
        head = json.loads(line)
        if head.get("ok") is False:
            raise RuntimeError(head["error"]["message"])
        return head.get("size", 0), head

    def send(self, payload: bytes = b"", **request: Any) -> None:
        self.sock.sendall(json.dumps(request).encode() + b"\n" + payload)

    def publish(self, count: int) -> None:
        self.send(PAYLOAD * count, op="publish", topic="jobs", sizes=[len(PAYLOAD)] * count)
        self.read()

    def work(self, limit: int) -> None:
        options: dict[str, Any] = {self.place: "workers", "limit": limit}
        self.send(op="subscribe", topics=self.topics, **options)

    def take(self) -> list[str]:
        return [head["id"] for head, _ in self.read() if head.get("event") == "message"]

    def confirm(self, jobs: list[str]) -> None:
        self.send(op="confirm", messages=jobs)


class QueueClient(HearsayClient):
    place = "queue"


class NatsClient(Client):
    PULL = b"PUB $JS.API.CONSUMER.MSG.NEXT.jobs.workers %s %d\r\n%s\r\n"

    def __init__(self, sock: socket.socket) -> None:
        super().__init__(sock)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.inbox = b"inbox." + os.urandom(8).hex().encode()
        self.sock.sendall(b'CONNECT {"verbose":false}\r\nSUB %s 1\r\n' % self.inbox)

    def cut(self, line: bytes) -> tuple[int, Any]:
        """The item is the subject for the reply."""
        if line.startswith(b"PING"):
            self.sock.sendall(b"PONG\r\n")
        words = line.split()
        return (int(words[-1]) + 2, words[-2]) if words[0] == b"MSG" else (0, None)

    def request(self, subject: bytes, payload: bytes, count: int = 1) -> list[bytes]:
        self.sock.sendall(b"PUB %s %s %d\r\n%s\r\n" % (subject, self.inbox, len(payload), payload) * count)
        replies: list[bytes] = []
        while len(replies) < count:
            replies += [reply for _, reply in self.read()]
        return replies

    def publish(self, count: int) -> None:
        if refused := [reply for reply in self.request(b"jobs", PAYLOAD, count) if b'"error"' in reply]:
            raise RuntimeError(refused[0].decode())

    def pull(self, count: int) -> bytes:
        request = b'{"batch":%d}' % count
        return self.PULL % (self.inbox, len(request), request)

    def work(self, limit: int) -> None:
        self.sock.sendall(self.pull(limit))

    def take(self) -> list[bytes]:
        return [subject for subject, _ in self.read() if subject.startswith(b"$JS.ACK")]

    def confirm(self, jobs: list[bytes]) -> None:
        self.sock.sendall(b"".join(b"PUB %s 0\r\n\r\n" % subject for subject in jobs) + self.pull(len(jobs)))


Connect = Callable[[int], Any]  # to the node with that number


def start_hearsay(lab: Any, namespace: str, nodes: int,
                  client: type[HearsayClient] = HearsayClient) -> tuple[list[Any], Connect]:
    for old in list(lab.hosts.values()):
        lab.remove_host(old)
    system = Hearsay(lab, namespace, nodes)
    system.start()
    return system.hosts, lambda node: client(connect(system.hosts[node].socket, 5))


def start_nats(lab: Any, namespace: str, storage: str) -> Connect:
    addresses = [f"127.0.{int(storage == 'file')}.{node + 1}" for node in range(NODES)]
    for node, address in enumerate(addresses):
        lab.start_program(namespace, "nats-server", "-js", "-a", address, "-n", f"n{node}",
                          "-sd", lab.folder / f"js-{storage}{node}",
                          "--cluster_name", "bench", "--cluster", f"nats://{address}:6222", "--cluster_advertise",
                          f"{address}:6222", "--routes", ",".join(f"nats://{each}:6222" for each in addresses))

    def connect_to(node: int) -> NatsClient:
        with lab.inside(namespace):
            return NatsClient(socket.create_connection((addresses[node], 4222), 5))

    def creates(what: bytes, **config: Any) -> bool:
        try:
            client = connect_to(0)
            with client.sock:
                client.sock.settimeout(2)
                return b'"error"' not in client.request(b"$JS.API." + what, json.dumps(config).encode())[0]
        except OSError:  # there is no server or no leader yet
            return False

    eventually(lambda: creates(b"STREAM.CREATE.jobs", name="jobs", subjects=["jobs"], retention="workqueue",
                               storage=storage, num_replicas=NODES), "JetStream's stream")
    consumer = {"durable_name": "workers", "ack_policy": "explicit"}
    eventually(lambda: creates(b"CONSUMER.DURABLE.CREATE.jobs.workers", stream_name="jobs", config=consumer),
               "JetStream's consumer")
    return connect_to


def work(client: Any, limit: int, job_seconds: float, figures: Any) -> None:
    """`figures` are the jobs done, the time of the last, and the time spent on them."""
    client.work(limit)
    while True:
        jobs = client.take()
        for part in [[job] for job in jobs] if job_seconds else [jobs] * bool(jobs):
            begun = time.monotonic()
            if job_seconds:
                time.sleep(job_seconds)
            client.confirm(part)
            now = time.monotonic()
            figures[1:] = now, figures[2] + now - begun
            figures[0] += len(part)


class Processes:
    """Each runs a function with a client of its own, until the block ends."""

    def __init__(self, connect_to: Connect, nodes: range, function: Callable[[Any, int], None]) -> None:
        self.all = [FORK.Process(target=lambda node=node: function(connect_to(node), node), daemon=True)
                    for node in nodes]

    def __enter__(self) -> None:
        for process in self.all:
            process.start()
        time.sleep(1)  # until all nodes know of them

    def __exit__(self, *_: object) -> None:
        for process in self.all:
            process.kill()
            process.join()


def run_jobs(connect_to: Connect, count: int, limit: int, job_seconds: list[float],
             publish: Callable[[], None] | None = None, patience: float = PATIENCE) -> tuple[float, float, float]:
    """The seconds from the first publish to the last confirmation, the ideal for them, and the time of that."""
    figures = [FORK.RawArray("d", 3) for _ in job_seconds]
    with Processes(connect_to, range(NODES), lambda client, n: work(client, limit, job_seconds[n], figures[n])):
        begun = time.monotonic()
        publish() if publish else publish_all(connect_to, count, WINDOW)
        eventually(lambda: sum(each[0] for each in figures) >= count, "all jobs to be done", patience)
        time.sleep(0.2)  # the last confirmations reach their nodes
    if (done := sum(each[0] for each in figures)) != count:
        raise RuntimeError(f"{done:.0f} jobs were done for {count}")
    ended = max(each[1] for each in figures)
    return ended - begun, count / sum(each[0] / each[2] for each in figures if each[0]), ended


def publish_all(connect_to: Connect, count: int, window: int, pause: float = 0) -> None:
    client = connect_to(0)
    with client.sock:
        for sent in range(0, count, window):
            client.publish(min(window, count - sent))
            time.sleep(pause)


def compare(systems: dict[str, Connect], case: str, unit: str, measure: Callable[[Connect, int], float]) -> list[Row]:
    rounds = [{name: measure(system, number) for name, system in systems.items()} for number in range(ROUNDS)]
    by_system = {name: [each[name] for each in rounds] for name in systems}
    return [{"name": "groups", "case": case, "system": name, "unit": unit, "median": statistics.median(values),
             "min": min(values), "max": max(values)} for name, values in by_system.items()]


def jobs_per_second(connect_to: Connect, _: int) -> float:
    count = int(30_000 * SCALE)
    return count / run_jobs(connect_to, count, 256, [0] * NODES)[0]


def time_over_ideal(connect_to: Connect, turn: int) -> float:
    job_seconds = [0.01 if node == turn % NODES else 0.001 for node in range(NODES)]
    took, ideal, _ = run_jobs(connect_to, int(12_000 * SCALE), 64, job_seconds)
    return took / ideal


def bystander(lab: Any, namespace: str) -> Iterator[Row]:
    loads = {"one by one": (int(400 * SCALE), 1, 0.005), "in bulk": (int(30_000 * SCALE), WINDOW, 0)}
    for load, (count, window, pause) in loads.items():
        hosts, connect_to = start_hearsay(lab, namespace, NODES + 1)

        def spent(host: Any = hosts[-1]) -> tuple[float, int]:
            with Api(host.socket) as api:
                return processor_seconds([host.process.pid]), api.call("status")["counters"]["bytes_received"]

        for system in "no group", "group":
            costs = []

            def publish(load: tuple[Any, ...] = (connect_to, count, window, pause), costs: list[Any] = costs) -> None:
                costs.append(spent())
                publish_all(*load)

            if system == "group":
                run_jobs(connect_to, count, 256, [0] * NODES, publish)
            else:
                publish()
                time.sleep(0.2)
            for unit, factor, before, after in zip(("CPU us/job", "bytes/job"), (1e6, 1), costs[0], spent()):
                yield {"name": "groups", "case": f"bystander, {load}", "system": system, "unit": unit,
                       "median": factor * (after - before) / count}


def run(lab: Any, namespace: str) -> list[Row]:
    rows = list(bystander(lab, namespace))
    systems = {"hearsay": start_hearsay(lab, namespace, NODES)[1]}
    if shutil.which("nats-server"):
        systems["nats"] = start_nats(lab, namespace, "memory")
    rows += compare(systems, "throughput", "jobs/s", jobs_per_second)
    rows += compare(systems, "slow", "time/ideal", time_over_ideal)
    return rows


def targets(rows: list[Row]) -> Iterator[tuple[str, bool]]:
    medians = {(row["case"], row["system"]): row["median"] for row in rows}
    slow = medians["slow", "hearsay"]
    yield f"with one worker ten times slower, at most 1.2 times the ideal: {slow:.2f}", slow <= 1.2
    for (case, system), theirs in medians.items():
        ratio = medians[case, "hearsay"] / theirs if system == "nats" else None
        if ratio and case == "throughput":
            yield f"{case}: at least JetStream's jobs a second: {ratio:.2f} times", ratio >= 1
