"""The part `messages` of scale_out: flooded and routed topics, beside NATS.

Hosts talk in pairs, one way, each pair on its own topic, and two hosts do nothing. One network of hearsay has both
kinds of topic, and carries one kind at a time. Networks take long to settle, so all rounds use the same ones. Those
of a routed message alternate with NATS's.

  a message  100 bytes, one at a time with 5 ms between them, on loopback. CPU time and bytes on the wire are those of
             all daemons, less their idle cost. `uninvolved` is the CPU time of one of the two idle hosts.
  a job      The same for a durable queue with holders and workers on three hosts. All others are uninvolved.
  all pairs  Each host has a cable of 10 Mbit/s to one switch, and each pair keeps 8 messages of 8 KiB under way.
             The figure is the payload that all readers get together. capacity_plot.py draws it.

`routed %` is the share of the publishers' batches that took a route, and was not flooded after all."""
import contextlib
import json
import random
import selectors
import socket
import time
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from groups import PATIENCE, SCALE, Processes, QueueClient, work
from meters import processor_seconds
from nats_mesh import NatsMesh
from settings import Setting
from support.api import connect
from support.lab import require_neighbour_entries, run
from support.routes import repeat_until_routed
from support.waiting import eventually
from systems import Hearsay

COUNT = max(int(300 * SCALE), 30)
PAUSE = 0.005
TAIL = max(SCALE, 0.2)  # seconds, for the acknowledgements and heads that follow the last message
MBIT = 10
BULK_SIZE, BULK_WINDOW = 8 << 10, 8
# Seconds. The flood needs longer for as many messages.
BULK_SPANS = {"routed": 2, "nats": 2, "flood": 4}
# Seconds until the idle cost is steady. That of hearsay falls for 12 s. NATS's servers send each other statistics
# at doubling intervals up to 30 s, and each time that is more than all that is measured here.
SETTLE = max(34 * SCALE, 4)
# The idle cost is measured meanwhile, for each system in turn: after messages it would include their repair.
IDLE_FROM, IDLE = 0.55 * SETTLE, 0.15 * SETTLE
END = b"\xff"  # the last byte of each payload. It occurs nowhere else, so readers need not parse

Network = tuple[Any, dict[str, list["Pair"]]]  # the system, and its pairs by their kind of topic
Figure = tuple[str, str, str, float]  # case, unit, system, value


def payload_of(size: int) -> bytes:
    return random.Random(size).randbytes(size - 1).replace(END, b"\0") + END


class Pair:
    """A publisher on one host, and its reader on the next."""

    def __init__(self, system: Any, namespace: str, node: int, kind: str) -> None:
        self.topic, self.is_nats = f"{kind}/{node}", kind == "nats"
        if self.is_nats:
            with system.lab.inside(namespace):
                self.publisher, self.reader = (socket.create_connection((place[2], 4222), PATIENCE)
                                               for place in system.places[node:node + 2])
            for sock in self.publisher, self.reader:
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                sock.sendall(b'CONNECT {"verbose":false}\r\n')
            self.reader.sendall(f"SUB {self.topic} 1\r\n".encode())
        else:
            self.publisher, self.reader = (connect(path, PATIENCE) for path in system.endpoints()[node:node + 2])
            self.reader.sendall(json.dumps({"op": "subscribe", "topics": [self.topic]}).encode() + b"\n")

    def publish(self, payload: bytes, count: int = 1) -> None:
        form = b"PUB %s %d\r\n%s\r\n" if self.is_nats else b'{"op":"publish","topic":"%s","size":%d}\n%s'
        self.publisher.sendall(form % (self.topic.encode(), len(payload), payload) * count)

    def take_replies(self) -> None:
        replies = self.publisher.recv(1 << 16)
        if not replies or b'"ok":false' in replies or b"-ERR" in replies:
            raise RuntimeError(f"a publisher was refused: {replies[:300]!r}")

    def take_messages(self) -> int:
        if not (part := self.reader.recv(1 << 20)):
            raise RuntimeError("the server has closed a reader's connection")
        return part.count(END)

    def pass_one(self, payload: bytes) -> None:
        self.publish(payload)
        while not self.take_messages():
            pass
        if not self.is_nats:
            self.take_replies()


@contextlib.contextmanager
def network(lab: Any, namespace: str, name: str, hosts: int, places: Any = None) -> Iterator[Network]:
    make = NatsMesh if name == "nats" else partial(Hearsay, flood={"routed": ["routed/*"]})
    with contextlib.closing(make(lab, namespace, hosts, places)) as system, contextlib.ExitStack() as sockets:
        system.start()
        pairs = {kind: [Pair(system, namespace, node, kind) for node in range(0, hosts - 2, 2)]
                 for kind in (["nats"] if name == "nats" else ["routed", "flood"])}
        for pair in sum(pairs.values(), []):
            sockets.enter_context(pair.publisher)
            sockets.enter_context(pair.reader)
        time.sleep(2)  # until all know who reads what
        for pair in sum(pairs.values(), []):
            pair.pass_one(END)
        yield system, pairs


def with_routed_share(system: Any, kind: str, measure: Callable[[], dict[str, float]]) -> dict[str, float]:
    def counts() -> tuple[int, int]:
        publishers = [host.ask(op="status")["counters"] for host in system.hosts[:-2:2]]
        return (sum(one["batches_routed"] - one["routed_flooded"] for one in publishers),
                sum(one["batches_published"] for one in publishers))

    if kind != "routed":
        return measure()
    before, found = counts(), measure()
    routed, published = (now - then for now, then in zip(counts(), before))
    return found | {"routed %": 100 * routed / published}


def spent(system: Any, action: Callable[[], None]) -> tuple[list[float], float]:
    """The bytes and then each daemon's CPU seconds, and how long it took."""
    sent, cpu, begun = system.loopback_bytes(), [processor_seconds([pid]) for pid in system.pids()], time.monotonic()
    action()
    took, cpu = time.monotonic() - begun, [processor_seconds([pid]) - then for pid, then in zip(system.pids(), cpu)]
    return [system.loopback_bytes() - sent, *cpu], took


def idle_rates(system: Any) -> list[float]:
    amounts, took = spent(system, partial(time.sleep, IDLE))
    return [amount / took for amount in amounts]


def cost_of(system: Any, idle: list[float], step: Callable[[int], None], involved: int) -> dict[str, float]:
    """For one step. The hosts from `involved` on have no part."""
    def action() -> None:
        for number in range(COUNT):
            step(number)
            time.sleep(PAUSE)
        time.sleep(TAIL)

    busy, took = spent(system, action)
    sent, *cpu = ((amount - rate * took) / COUNT for amount, rate in zip(busy, idle))
    return {"CPU ms": 1000 * sum(cpu), "bytes": sent, "uninvolved us": 1e6 * sum(cpu[involved:]) / len(cpu[involved:])}


def message_costs(started: Network, idle: list[float], kind: str) -> Iterator[Figure]:
    system, pairs, payload = started[0], started[1][kind], payload_of(100)
    measure = partial(cost_of, system, idle, lambda n: pairs[n % len(pairs)].pass_one(payload), system.nodes - 2)
    for unit, value in with_routed_share(system, kind, measure).items():
        yield f"{system.nodes} hosts, a message", unit, kind, value


def job_costs(system: Any, idle: list[float], rounds: int) -> Iterator[Figure]:
    def connect_to(node: int) -> QueueClient:
        return QueueClient(connect(system.endpoints()[node], 5))

    def queue() -> dict[str, Any]:
        return api.call("queues")["queues"][0]

    def publish(_: int = 0) -> None:
        api.call("publish", payload, topic="jobs")

    payload = payload_of(100)
    with system.hosts[0].api(PATIENCE) as api:
        api.call("queue.create", queue="workers", topics=["jobs"], holders=["n0", "n1", "n2"])
        eventually(lambda: [one["state"] for one in queue()["holders"]] == ["ok"] * 3, "the holders")
        with Processes(connect_to, range(3), lambda client, _: work(client, 64, 0, [0, 0, 0])):
            repeat_until_routed(api, publish)
            for _ in range(rounds):
                for unit, value in cost_of(system, idle, publish, 3).items():
                    yield f"{system.nodes} hosts, a job", unit, "routed", value
            eventually(lambda: not queue()["counts"]["waiting"], "the jobs to be done")


def costs(lab: Any, namespace: str, hosts: int, rounds: int) -> Iterator[Figure]:
    """The flood comes last, as its repair goes on for a while."""
    with contextlib.ExitStack() as stack:
        networks = {}
        if NatsMesh.is_installed():
            other = lab.add_namespace("nats")  # hearsay's bytes are those of its loopback interface
            stack.callback(lab.remove_namespace, other)
            run("ip", "-n", other, "link", "set", "lo", "mtu", 1500)
            networks["nats"] = stack.enter_context(network(lab, other, "nats", hosts))
        begun = time.monotonic()
        ours = networks["routed"] = stack.enter_context(network(lab, namespace, "hearsay", hosts))
        time.sleep(max(0, begun + IDLE_FROM - time.monotonic()))
        idle = {kind: idle_rates(system) for kind, (system, _) in networks.items()}
        for pair in ours[1]["routed"]:  # a route that is opened is announced to all hosts, once
            pair.pass_one(END)
        time.sleep(max(0, begun + SETTLE - time.monotonic()))
        for kind in list(networks) * rounds:
            yield from message_costs(networks[kind], idle[kind], kind)
        yield from job_costs(ours[0], idle["routed"], rounds)
        for _ in range(rounds):
            yield from message_costs(ours, idle["routed"], "flood")


def carried(pairs: list[Pair], seconds: float) -> dict[str, float]:
    """Each pair has its window under way, before and afterwards."""
    payload, received = payload_of(BULK_SIZE), 0
    with selectors.DefaultSelector() as selector:
        for pair in pairs:
            for sock in pair.publisher, pair.reader:
                selector.register(sock, selectors.EVENT_READ, pair)
        # What has come since the last call is not counted.
        begin = time.monotonic() + 0.2
        while (now := time.monotonic()) < begin + seconds:
            for key, _ in selector.select(0.01):
                if key.fileobj is key.data.publisher:
                    key.data.take_replies()
                elif count := key.data.take_messages():
                    key.data.publish(payload, count)
                    received += count * (now >= begin)
    return {"Mbit/s": received * BULK_SIZE * 8 / 1e6 / seconds}


def capacities(started: Network, rounds: int) -> Iterator[Figure]:
    """The flood comes last, as it takes seconds to deliver what is under way."""
    system = started[0]
    for kind, pairs in started[1].items():
        seconds = max(BULK_SPANS[kind] * SCALE, 1)
        for pair in pairs:
            pair.publish(payload_of(BULK_SIZE), BULK_WINDOW)
        carried(pairs, seconds / 2)  # a warm-up
        for _ in range(rounds):
            for unit, value in with_routed_share(system, kind, partial(carried, pairs, seconds)).items():
                yield f"{system.nodes} hosts, all pairs", unit, kind, value


def figures(lab: Any, namespace: str, sizes: list[int], rounds: int) -> Iterator[Figure]:
    require_neighbour_entries(max(sizes) * (max(sizes) + 2))
    for hosts in sizes:
        yield from costs(lab, namespace, hosts, rounds)
        with Setting(f"{hosts}@{MBIT}").cables(lab, namespace) as places:
            for name in ["hearsay", "nats"][:1 + NatsMesh.is_installed()]:
                with network(lab, namespace, name, hosts, places) as started:
                    yield from capacities(started, rounds)


def targets(medians: dict[tuple[str, str, str], float]) -> Iterator[tuple[str, bool]]:
    least_mbit = {"16 hosts, all pairs": 50, "32 hosts, all pairs": 100}
    for (case, unit, name), ours in medians.items():
        if name != "routed":
            continue
        is_message, theirs = case.endswith("a message"), medians.get((case, unit, "nats"))
        if unit == "uninvolved us":
            yield f"{case}: under 10 us for an uninvolved host: {ours:.1f}", ours < 10
        elif unit == "Mbit/s" and case in least_mbit:
            yield f"{case}: at least {least_mbit[case]} Mbit/s: {ours:.1f}", ours >= least_mbit[case]
        elif is_message and unit == "bytes":
            yield f"{case}: at most 750 bytes: {ours:.0f}", ours <= 750
        elif is_message and unit == "CPU ms" and theirs:
            yield f"{case}: CPU at most 2 times NATS's: {ours / theirs:.2f}", ours <= 2 * theirs
