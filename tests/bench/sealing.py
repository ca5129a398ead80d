"""sealing: what a sealed message for 100 hosts costs, and whether the daemon answers meanwhile.

The 100 are real daemons, started and stopped one by one, so that they take no processor time. One client pings
the sender, in alternating rounds without and with another that publishes sealed messages one after the other."""
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import micro
from support.host import Host
from support.waiting import eventually

RECIPIENTS = 100
ROUNDS = 5
MESSAGES = 40  # in a round
PING_PAUSE = 0.001  # seconds
GOAL_MS = 20.0
BLOCKED_SHARE = 0.25  # of the time to seal; a blocked event loop would delay most pings by nearly all of it


def publish_ms(sender: Host, keys: list[str]) -> list[float]:
    took = []
    with sender.api() as api:
        for _ in range(MESSAGES):
            began = time.perf_counter()
            reply = api.call("publish.sealed", bytes(1024), topic="bench", to=keys)
            took.append((time.perf_counter() - began) * 1000)
            assert len(reply["recipients"]) == RECIPIENTS, reply
    return took


def ping_ms(sender: Host, is_over: Any) -> list[float]:
    took = []
    with sender.api() as api:
        while not is_over():
            began = time.perf_counter()
            api.call("ping")
            took.append((time.perf_counter() - began) * 1000)
            time.sleep(PING_PAUSE)
    return took


def row_of(what: str, took: list[float]) -> dict[str, Any]:
    return {"name": "sealing", "what": what, "p50_ms": statistics.median(took),
            "p99_ms": statistics.quantiles(took, n=100)[-1]}


def start_host(lab: Any, namespace: Any, number: int) -> Host:
    host: Host = lab.add_host(f"n{number}", namespace, listen={"addresses": [f"127.0.0.{number}"]},
                              discovery={"beacon": False, "seeds": ["127.0.0.1"] if number > 1 else []})
    host.start()
    host.wait_ready()
    return host


def meet_recipients(lab: Any, namespace: Any, sender: Host) -> list[str]:
    """Their keys."""
    for number in range(2, RECIPIENTS + 2):
        host = start_host(lab, namespace, number)
        eventually(lambda: host.name in sender.states(), f"{host.name} is known to the sender", 10)
        host.stop()
    return [member["id"] for member in sender.ask(op="members")["members"] if member["name"] != sender.name]


def measure(lab: Any, namespace: Any) -> list[dict[str, Any]]:
    sender = start_host(lab, namespace, 1)
    keys = meet_recipients(lab, namespace, sender)
    idle: list[float] = []
    busy: list[float] = []
    published: list[float] = []
    with ThreadPoolExecutor(1) as pool:
        for _ in range(ROUNDS):
            idle += ping_ms(sender, pool.submit(time.sleep, 0.5).done)
            publishing = pool.submit(publish_ms, sender, keys)
            busy += ping_ms(sender, publishing.done)
            published += publishing.result()
    return [row_of("publish.sealed", published), row_of("ping, idle", idle), row_of("ping, sealing", busy)]


def run(lab: Any, namespace: Any) -> list[dict[str, Any]]:
    rows = [{"name": "sealing", "what": row["benchmark"], "cpu_ms": row["cpu_ns"] / 1e6}
            for row in micro.run_program("sealed")]
    return rows + measure(lab, namespace)


def targets(rows: list[dict[str, Any]]) -> Any:
    found = {row["what"]: row for row in rows}
    seal_ms = found[f"sealed: seal_message/{RECIPIENTS}"]["cpu_ms"]
    yield f"sealing for {RECIPIENTS} recipients under {GOAL_MS:g} ms: {seal_ms:.1f}", seal_ms < GOAL_MS
    delay_ms = found["ping, sealing"]["p50_ms"] - found["ping, idle"]["p50_ms"]
    yield (f"sealing delays a ping by under {BLOCKED_SHARE:.0%} of that: {delay_ms:.2f} ms",
           delay_ms < BLOCKED_SHARE * seal_ms)
