"""kept: until a host that comes back has 1,000 kept messages, and what they cost at rest.

The time is from the start of its process until it has delivered the last. The bytes that all nodes send at rest
are counted without kept messages and with them."""
import statistics
import time
from collections.abc import Iterator
from typing import Any

from support.api import Api
from support.waiting import eventually
from systems import Hearsay

NODES = 8
MESSAGES = 1000
PAYLOAD = bytes(1000)
ROUNDS = 3
# Records are compared more often for 15 s after a link has opened.
SETTLE_SECONDS = 17
REST_SECONDS = 15


def counted(host: Any, name: str) -> int:
    return int(host.ask(op="status")["counters"][name])


def bytes_at_rest(hosts: list[Any]) -> float:
    time.sleep(SETTLE_SECONDS)
    before = sum(counted(host, "bytes_sent") for host in hosts)
    time.sleep(REST_SECONDS)
    return (sum(counted(host, "bytes_sent") for host in hosts) - before) / REST_SECONDS / len(hosts)


def seconds_to_catch_up(publisher: Any, others: list[Any], away: Any) -> float:
    away.stop()
    wanted = publisher.ask(op="status")["kept"]["messages"] + MESSAGES
    with Api(publisher.socket) as api:
        for _ in range(MESSAGES):
            api.ask(PAYLOAD, op="publish", topic="deploy", size=len(PAYLOAD), lifetime=86400)
    eventually(lambda: all(counted(host, "messages_delivered") == wanted for host in others), "all have them", 60)
    begun = time.monotonic()
    away.start()
    away.wait_ready()
    eventually(lambda: counted(away, "messages_delivered") == MESSAGES, "it has caught up", 60)
    return time.monotonic() - begun


def run(lab: Any, namespace: Any) -> list[dict[str, Any]]:
    system = Hearsay(lab, namespace, NODES)
    try:
        system.start()
        *others, away = system.hosts
        without = bytes_at_rest(system.hosts)
        took = [seconds_to_catch_up(publisher, others, away) for publisher in others[:ROUNDS]]
        return [{"name": "kept", "nodes": NODES, "messages": MESSAGES, "median_s": statistics.median(took),
                 "max_s": max(took), "rest_bytes_per_second": without,
                 "rest_ratio": bytes_at_rest(system.hosts) / without}]
    finally:
        system.close()


def targets(rows: list[dict[str, Any]]) -> Iterator[tuple[str, bool]]:
    row, = rows
    yield f"within 2 s of its start: {row['max_s']:.2f} s", row["max_s"] <= 2
    yield f"at rest no more is sent than without them: ratio {row['rest_ratio']:.2f}", row["rest_ratio"] <= 1.05
