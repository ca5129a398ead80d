"""The part `shapes` of scale_out: one publisher among 16 hosts, in the shapes that routes find hard.

  services  It sends 100 bytes to each of eleven hosts in turn, 300 messages a second, on one connection or on eleven.
            The figure is the bytes on the wire for a message, less the idle cost.
  gateways  Six hosts subscribe to one topic for each user. The figure is the hosts that a message reaches, but for its
            publisher. The topics are `user/N`, or `user/GATEWAY/N` in the case `by prefix`.
  fan-out   Each host has a cable of 10 Mbit/s, and 2, 4 or 8 read one topic. The figure is the payload that one gets.
"""
import contextlib
import json
import selectors
import socket
import time
from collections.abc import Iterator
from functools import partial
from typing import Any

from groups import PATIENCE, SCALE
from scale_messages import BULK_SIZE, BULK_WINDOW, END, MBIT, Figure, idle_rates, payload_of, spent
from settings import Setting
from support.api import connect
from support.lab import require_neighbour_entries
from systems import Hearsay

HOSTS = 16
SERVICES, RATE = 11, 300
GATEWAYS, SAMPLES = 6, 180
PATTERNS_MAX = 256  # of a connection
SECONDS = max(4 * SCALE, 1)
NEWS = 2  # seconds until all know who reads what


class Shape(contextlib.ExitStack):
    """A new network for each case, so that none finds the routes of another. Host 0 publishes."""

    def __init__(self, lab: Any, namespace: str, places: Any = None) -> None:
        super().__init__()
        self.system = Hearsay(lab, namespace, HOSTS, places, flood={"routed": ["routed/*"]})
        self.callback(self.system.close)
        self.system.start()

    def connect(self, host: int) -> socket.socket:
        return self.enter_context(connect(self.system.endpoints()[host], PATIENCE))

    def subscribe(self, host: int, topics: list[str]) -> socket.socket:
        sock = self.connect(host)
        sock.sendall(json.dumps({"op": "subscribe", "topics": topics}).encode() + b"\n")
        take_replies(sock)
        return sock

    def delivered_elsewhere(self) -> int:
        return sum(host.ask(op="status")["counters"]["messages_delivered"] for host in self.system.hosts[1:])


def publish(sock: socket.socket, topics: list[str], payload: bytes) -> None:
    sock.sendall(b"".join(b'{"op":"publish","topic":"%s","size":%d}\n%s' % (topic.encode(), len(payload), payload)
                          for topic in topics))


def take_replies(sock: socket.socket) -> None:
    replies = sock.recv(1 << 16)
    if not replies or b'"ok":false' in replies:
        raise RuntimeError(f"a request was refused: {replies[:300]!r}")


def services(shape: Shape, rounds: int) -> Iterator[Figure]:
    topics = {kind: [f"{kind}/service{host}" for host in range(1, SERVICES + 1)] for kind in ("routed", "flood")}
    for host in range(SERVICES):
        shape.subscribe(1 + host, [names[host] for names in topics.values()])
    socks, turns, payload = [shape.connect(0) for _ in range(SERVICES)], int(SECONDS * RATE / SERVICES), payload_of(100)

    def send(kind: str, connections: int) -> None:
        for _ in range(turns):
            for number in range(connections):
                publish(socks[number], topics[kind][number::connections], payload)
            time.sleep(SERVICES / RATE)
            for sock in socks[:connections]:
                take_replies(sock)

    time.sleep(NEWS)
    idle = idle_rates(shape.system)[0]
    send("routed", SERVICES)  # opens the routes
    for kind, connections in [("routed", 1), ("routed", SERVICES)] * rounds + [("flood", 1)] * rounds:
        (sent, *_), took = spent(shape.system, partial(send, kind, connections))
        yield f"services, {connections} connections", "bytes each", kind, (sent - idle * took) / (turns * SERVICES)


def gateways(shape: Shape, users: int, is_by_prefix: bool) -> Iterator[Figure]:
    topics = [f"routed/user/{f'{user % GATEWAYS}/' * is_by_prefix}{user}" for user in range(users)]
    for gateway in range(GATEWAYS):
        own = topics[gateway::GATEWAYS]
        for first in range(0, len(own), PATTERNS_MAX):
            shape.subscribe(1 + gateway, own[first:first + PATTERNS_MAX])
    sock = shape.connect(0)
    for _ in range(2):  # the first time opens the routes
        time.sleep(NEWS)
        before = shape.delivered_elsewhere()
        for number in range(SAMPLES):
            publish(sock, [topics[number * 7919 % users]], END)
            take_replies(sock)
            time.sleep(0.005)
    time.sleep(NEWS)
    reached = (shape.delivered_elsewhere() - before) / SAMPLES
    yield f"gateways, {users} topics{' by prefix' * is_by_prefix}", "hosts reached", "routed", reached


def fanned_out(shape: Shape, topic: str, readers: int) -> float:
    """The slowest reader has its window under way. The first half of the time is a warm-up."""
    counts = {shape.subscribe(host, [topic]): 0 for host in range(1, readers + 1)}
    sock, payload, sent, before = shape.connect(0), payload_of(BULK_SIZE), 0, 0
    time.sleep(NEWS)
    with selectors.DefaultSelector() as selector:
        for one in sock, *counts:
            selector.register(one, selectors.EVENT_READ, one)
        begin = time.monotonic() + SECONDS
        while (now := time.monotonic()) < begin + SECONDS:
            least = min(counts.values())
            before = least if now < begin else before
            publish(sock, [topic] * (least + BULK_WINDOW - sent), payload)
            sent = least + BULK_WINDOW
            for key, _ in selector.select(0.01):
                if key.data is sock:
                    take_replies(sock)
                else:
                    counts[key.data] += key.data.recv(1 << 20).count(END)
    return (least - before) * BULK_SIZE * 8 / 1e6 / SECONDS


def figures(lab: Any, namespace: str, rounds: int) -> Iterator[Figure]:
    require_neighbour_entries(HOSTS * (HOSTS + 2))
    with Shape(lab, namespace) as shape:
        yield from services(shape, rounds)
    for users, is_by_prefix in (180, False), (10_000, False), (10_000, True):
        with Shape(lab, namespace) as shape:
            yield from gateways(shape, users, is_by_prefix)
    with Setting(f"{HOSTS}@{MBIT}").cables(lab, namespace) as places, Shape(lab, namespace, places) as shape:
        for kind, readers in ("routed", 2), ("routed", 4), ("routed", 8), ("flood", 8):
            for turn in range(rounds):
                yield f"fan-out, {readers} readers", "Mbit/s each", kind, \
                    fanned_out(shape, f"{kind}/{readers}/{turn}", readers)


def targets(medians: dict[tuple[str, str, str], float]) -> Iterator[tuple[str, bool]]:
    for (case, unit, name), ours in medians.items():
        if (case, name) == ("services, 1 connections", "routed"):
            ratio = ours / medians[f"services, {SERVICES} connections", unit, name]
            yield f"services: one connection takes at most twice the bytes of eleven: {ratio:.2f}", ratio <= 2
        elif unit == "hosts reached":
            yield f"{case}: a message reaches its reader and at most a spare: {ours:.1f}", ours <= 2
        elif (unit, name) == ("Mbit/s each", "routed"):
            ratio = ours / medians["fan-out, 8 readers", unit, "flood"]
            yield f"{case}: at least two thirds of the flood: {ratio:.2f}", ratio >= 2 / 3
