"""A flood and alarms that share a router's queue with one TCP transfer."""
import contextlib
import socket
import threading
import time
from collections.abc import Iterator
from typing import Any

from support.host import Host
from support.lab import Lab, run
from support.topologies import add_sites, start
from support.traffic import Publisher, Reader, account, in_background

PORT = 5201
WARM_UP_SECONDS = 15  # to find the transfer, and to fill a third of a queue of 200 ms
LINE_SIZE = 1000
HEADERS_SIZE = 14 + 20 + 8  # Ethernet, IPv4, UDP


@contextlib.contextmanager
def tcp_transfer(lab: Lab, source: str, sink: str, address: str, algorithm: str) -> Iterator[None]:
    """From one namespace to `address` in another, as fast as it goes."""
    with lab.inside(sink):
        listener = socket.create_server((address, PORT))
    with lab.inside(source):
        sender = socket.socket()
    sender.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, algorithm.encode())
    sender.connect((address, PORT))
    receiver, _ = listener.accept()
    is_over = threading.Event()

    def send() -> None:
        while not is_over.is_set():
            sender.sendall(bytes(1 << 16))
        sender.shutdown(socket.SHUT_WR)

    def receive() -> None:
        while receiver.recv(1 << 20):
            pass

    with listener, sender, receiver:
        work = [in_background(send), in_background(receive)]
        try:
            yield
        finally:
            is_over.set()
            for each in work:
                each.result(60)


def bytes_received(host: Host) -> int:
    (link,) = host.ask(op="links")["links"]
    return int(link["bytes_received"] + HEADERS_SIZE * link["packets_received"])


def flood_beside_tcp(lab: Lab, algorithm: str | None, mbit: int = 20, queue_ms: int = 200, delay_ms: int = 0,
                     seconds: int = 20) -> dict[str, Any]:
    """`share`: the daemon's part of the link, with headers. `algorithm`: of TCP; None: there is no transfer."""
    ([source], [sink]), router = add_sites(lab, {"east": 1, "west": 1}, {"leaf": False})
    run("tc", "-n", router, "qdisc", "replace", "dev", "eth1", "root", "handle", "1:", "tbf", "rate", f"{mbit}mbit",
        "burst", "8k", "latency", f"{queue_ms}ms")
    if delay_ms:
        lab.add_delay("p-r1", "west", delay_ms)
    start(lab)
    log_reader, alarm_reader = Reader(sink, "logs"), Reader(sink, "alarm")
    with contextlib.ExitStack() as stack:
        if algorithm:
            stack.enter_context(tcp_transfer(lab, source.namespace, sink.namespace, "10.83.1.1", algorithm))
        logs = stack.enter_context(Publisher(source, "logs", mbit * 125_000 / LINE_SIZE, LINE_SIZE, burst=200))
        alarms = stack.enter_context(Publisher(source, "alarm", 8, burst=1))
        time.sleep(WARM_UP_SECONDS)
        alarm_reader.latencies_ms.clear()
        lines_before, bytes_before, began = log_reader.count(), bytes_received(sink), time.monotonic()
        time.sleep(seconds)
        took = time.monotonic() - began
        found = {"share": (bytes_received(sink) - bytes_before) / took / (mbit * 125_000),
                 "kB_per_s": (log_reader.count() - lines_before) * LINE_SIZE / took / 1000,
                 "p50_ms": alarm_reader.latency_ms(0.5), "p95_ms": alarm_reader.latency_ms(0.95)}
    return found | account((logs, [log_reader]), (alarms, [alarm_reader]))
