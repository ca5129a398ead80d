"""scale_out: what a request or a message costs a network of 4, 16 and 32 hosts, and how much it carries, beside NATS.

Both have default settings, and Python clients on plain sockets. Their rounds alternate. The part `requests`:

  cost     Hosts ask in pairs, each pair on its own topic, and two hosts do nothing. One request is open at a time,
           with 5 ms between them. CPU time and bytes on the wire are those of all daemons, less what as long an idle
           time costs.
  latency  Three hosts: one asks the other two, back to back.
  rate     The same with 256 requests in flight.

The parts `messages` and `shapes` are described in scale_messages.py and scale_shapes.py.
HEARSAY_BENCH_PARTS=messages chooses parts,
HEARSAY_BENCH_NETWORKS=4,16 the sizes and HEARSAY_BENCH_ROUNDS=1 the rounds.
HEARSAY_BENCH_SCALE=0.05 makes it a short test of function."""
import contextlib
import json
import socket
import statistics
import time
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import scale_messages
import scale_shapes
from groups import SCALE, Connect, HearsayClient, NatsClient, Processes, Row
from load import times
from meters import processor_seconds
from nats_mesh import NatsMesh
from support.api import connect
from systems import Hearsay

HOSTS = [int(count) for count in times("NETWORKS", "4,16,32").split(",")]
PARTS = times("PARTS", "requests,messages,shapes").split(",")
ROUNDS = times("ROUNDS", 3)
PAUSE = 0.005
IN_FLIGHT = 256
# The size of a request and of its reply, and the most bytes that both may take on the wire.
SIZES = {100: 1300, 64 << 10: 150_000}


class HearsayRequests(HearsayClient):
    def listen(self, topic: str) -> None:
        self.send(op="answer", topics=[topic], limit=IN_FLIGHT)

    def ask(self, topic: str, payload: bytes, count: int = 1) -> None:
        line = json.dumps({"op": "ask", "topic": topic, "one": True, "size": len(payload)}).encode()
        self.sock.sendall((line + b"\n" + payload) * count)

    def echo(self) -> int:
        """Answers what has come, and returns how many that were."""
        replies = [b'{"op":"reply","question":"%s","size":%d}\n%s' % (head["question"].encode(), len(body), body)
                   for head, body in self.read() if head.get("event") == "question"]
        if replies:
            self.sock.sendall(b"".join(replies))
        return len(replies)

    def take_replies(self) -> int:
        statuses = [head["status"] for head, _ in self.read() if head.get("event") == "answer"]
        if set(statuses) - {"ok"}:
            raise RuntimeError(f"requests have failed: {set(statuses)}")
        return len(statuses)


class NatsRequests(NatsClient):
    def listen(self, topic: str) -> None:
        self.sock.sendall(b"SUB %s responders 2\r\n" % topic.encode())

    def ask(self, topic: str, payload: bytes, count: int = 1) -> None:
        self.sock.sendall(b"PUB %s %s %d\r\n%s\r\n" % (topic.encode(), self.inbox, len(payload), payload) * count)

    def echo(self) -> int:
        replies = [b"PUB %s %d\r\n%s" % (subject, len(body) - 2, body) for subject, body in self.read()]
        self.sock.sendall(b"".join(replies))
        return len(replies)

    def take_replies(self) -> int:
        return len(self.read())


@contextlib.contextmanager
def network(lab: Any, namespace: str, name: str, hosts: int) -> Iterator[tuple[Any, Connect]]:
    system = (Hearsay if name == "hearsay" else NatsMesh)(lab, namespace, hosts)

    def connect_to(node: int) -> Any:
        if name == "hearsay":
            return HearsayRequests(connect(system.endpoints()[node], 5))
        with lab.inside(namespace):
            return NatsRequests(socket.create_connection((system.places[node][2], 4222), 5))

    try:
        system.start()
        time.sleep(4 if hosts > 4 else 1)  # the links settle
        yield system, connect_to
    finally:
        system.close()


def spent(system: Any, work: Callable[[], None]) -> tuple[float, float, float]:
    """CPU seconds, bytes and seconds."""
    sent, cpu, begun = system.loopback_bytes(), processor_seconds(system.pids()), time.monotonic()
    work()
    took, cpu = time.monotonic() - begun, processor_seconds(system.pids()) - cpu
    return cpu, system.loopback_bytes() - sent, took


def costs(system: Any, connect_to: Connect) -> Iterator[tuple[str, str, float]]:
    pairs = [(f"price{node}", connect_to(node), connect_to(node + 1)) for node in range(0, system.nodes - 2, 2)]
    for topic, _, responder in pairs:
        responder.listen(topic)
    time.sleep(1)

    def ask(count: int, payload: bytes) -> None:
        for number in range(count):
            topic, asker, responder = pairs[number % len(pairs)]
            asker.ask(topic, payload)
            for step in responder.echo, asker.take_replies:
                while not step():
                    pass
            time.sleep(PAUSE)

    for size in SIZES:
        count, payload = int(500 * SCALE), bytes(size)
        ask(2 * len(pairs), payload)
        cpu, sent, took = spent(system, partial(ask, count, payload))
        idle_cpu, idle_sent, _ = spent(system, partial(time.sleep, took))
        case = f"{system.nodes} hosts, {size} bytes"
        yield case, "CPU ms", 1000 * (cpu - idle_cpu) / count
        yield case, "bytes", (sent - idle_sent) / count


def respond(client: Any, _: int) -> None:
    client.listen("price")
    while True:
        client.echo()


def speeds(_: Any, connect_to: Connect) -> Iterator[tuple[str, str, float]]:
    payload = bytes(min(SIZES))
    with Processes(connect_to, range(1, 3), respond):
        asker, took = connect_to(0), []
        for _ in range(int(2000 * SCALE)):
            begun = time.perf_counter()
            asker.ask("price", payload)
            while not asker.take_replies():
                pass
            took.append(time.perf_counter() - begun)
        yield "back to back", "p50 ms", 1000 * statistics.median(took)
        count, done, begun = int(100_000 * SCALE), 0, time.perf_counter()
        asker.ask("price", payload, IN_FLIGHT)
        while done < count:
            done += (replies := asker.take_replies())
            asker.ask("price", payload, replies)
        yield f"{IN_FLIGHT} in flight", "requests/s", done / (time.perf_counter() - begun)


def request_figures(lab: Any, namespace: str) -> Iterator[scale_messages.Figure]:
    for hosts, measure in [(3, speeds)] + [(hosts, costs) for hosts in HOSTS]:
        for name in ["hearsay", "nats"][:1 + NatsMesh.is_installed()] * ROUNDS:
            with network(lab, namespace, name, hosts) as (system, connect_to):
                for case, unit, value in measure(system, connect_to):
                    yield case, unit, name, value


def run(lab: Any, namespace: str) -> list[Row]:
    parts = {"requests": request_figures(lab, namespace),
             "messages": scale_messages.figures(lab, namespace, HOSTS, ROUNDS),
             "shapes": scale_shapes.figures(lab, namespace, ROUNDS)}
    if unknown := set(PARTS) - set(parts):
        raise RuntimeError(f"there is no part '{unknown.pop()}', only {', '.join(parts)}")
    figures: dict[tuple[str, str, str], list[float]] = {}
    for part in PARTS:
        for case, unit, name, value in parts[part]:
            figures.setdefault((case, unit, name), []).append(value)
    return [{"name": "scale_out", "case": case, "unit": unit, "system": name, "median": statistics.median(values),
             "min": min(values), "max": max(values)} for (case, unit, name), values in sorted(figures.items())]


def targets(rows: list[Row]) -> Iterator[tuple[str, bool]]:
    medians = {(row["case"], row["unit"], row["system"]): row["median"] for row in rows}
    yield from scale_messages.targets(medians)
    yield from scale_shapes.targets(medians)
    for (case, unit, name), ours in medians.items():
        theirs = medians.get((case, unit, "nats"))
        if name == "hearsay" and unit == "bytes":
            most = SIZES[int(case.split()[-2])]
            yield f"{case}: at most {most} bytes: {ours:.0f}", ours <= most
        elif name == "hearsay" and theirs and unit == "requests/s":
            yield f"{case}: NATS's requests a second: {ours / theirs:.2f} times", ours >= theirs
        elif name == "hearsay" and theirs:
            yield f"{case}: {unit} at most 2 times NATS's: {ours / theirs:.2f}", ours <= 2 * theirs
