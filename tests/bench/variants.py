"""variants: one publisher on one topic, also with redundancy 2, beside NATS, NATS with TLS and Zenoh.

One publisher and a subscriber on every node, in each of settings.py. Each system gets a new network in each of
HEARSAY_BENCH_ROUNDS (5), and the order alternates. It measures:
- the highest lossless rate of 100-byte messages, as flood_max does, and the latency at 50 a second
- at a quarter of that rate, with 200-byte messages: the processor time of daemons and clients for each delivery, and
  the bytes received from other nodes for each payload byte
- the time for 1 MiB to reach all nodes"""
from flood_max import highest_quickly, offer
from large_message import row_of as large_message_row
from load import is_whole, load, medians, memory_mb, times
from meters import processor_seconds
from nats_mesh import NatsMesh, NatsTlsMesh
from rivals import present
from settings import daemons_in_turn, settings
from support.lab import run as run_command
from systems import Hearsay
from zenoh import Zenoh

QUIET_RATE = 50
QUIET_SECONDS = 1.5
LINE_BYTES = 200
LARGE_COUNT = 3
RATE_GOALS = {"4": 1.25, "16": 1.5}  # times that of NATS
WIRE_GOAL = 1.4


def received_bytes(namespaces, interface):
    """With the headers of one packet for each that the kernel has left unsegmented."""
    path = f"/sys/class/net/{interface}/statistics/rx_bytes"
    return sum(int(run_command("ip", "netns", "exec", each, "cat", path)) for each in namespaces)


def costs_of(system, namespace, setting, rate, seconds):
    def wire():
        return received_bytes(setting.namespaces, "eth0") if setting.mbit else received_bytes([namespace], "lo")

    processor, received = processor_seconds(system.pids()), wire()
    found = load(system, namespace, [f"0:{rate:g}:{int(rate * seconds)}"], seconds=seconds, size=LINE_BYTES)
    processor, received = processor_seconds(system.pids()) - processor, wire() - received
    if not is_whole(found):
        return {"cpu_us": None, "wire_per_byte": None}
    # On loopback, a broker's clients cannot be told from its routes.
    has_wire = setting.mbit or system.name != "nats"
    return {"cpu_us": 1e6 * (processor + found["cpu_seconds"]) / found["received"],
            "wire_per_byte": received / (found["accepted"] * LINE_BYTES * (system.nodes - 1)) if has_wire else None}


def figures_of(system, namespace, setting):
    seconds = times("TRIAL", 1.0)
    quiet = offer(system, namespace, [0], QUIET_RATE, QUIET_SECONDS)
    large = large_message_row(system, namespace, LARGE_COUNT)
    rate = highest_quickly(system, namespace, seconds)
    memory = memory_mb(system.pids())
    return {"rate": rate, "p50_ms": quiet["p50_ms"], **costs_of(system, namespace, setting, max(rate / 4, 1), seconds),
            "large_ms": large["median_ms"], "rss_mb": memory or None}


def contenders(rivals, setting, turn):
    """(name, class, configuration) of each."""
    def others():
        for rival in rivals:
            if not (setting.mbit and rival is Zenoh):  # its peers are all in the namespace of the load
                yield rival.label, rival, {}

    def own():
        for daemon in daemons_in_turn(turn):
            yield daemon, Hearsay, {}
        if not setting.mbit:
            yield "hearsay, redundancy 2", Hearsay, {"flood": {"redundancy": 2}}

    for group in (others, own) if turn % 2 else (own, others):
        yield from group()


def run(lab, namespace):
    rivals = present(namespace, [NatsMesh, NatsTlsMesh, Zenoh])
    found = {}
    for turn in range(times("ROUNDS", 5)):
        for setting in settings("4,16,4@100,4@1000", namespace):
            for name, make, sections in contenders(rivals, setting, turn):
                rows = found.setdefault((setting.name, name), [])
                with setting.network(make, lab, namespace, **sections) as system:
                    rows.append({"name": "variants", "system": name, "setting": setting.name,
                                 **figures_of(system, namespace, setting)})
    return [medians(rows, "rate", "p50_ms", "large_ms") for rows in found.values()]


def targets(rows):
    by_what = {(row["setting"], row["system"]): row for row in rows}
    for (where, system), own in by_what.items():
        if system != "hearsay":
            continue
        if own["wire_per_byte"]:
            yield (f"{where}: at most {WIRE_GOAL} wire bytes a payload byte: {own['wire_per_byte']:.2f}",
                   own["wire_per_byte"] <= WIRE_GOAL)
        for rival, goal in (("nats", RATE_GOALS.get(where, 1)), ("zenoh", 1)):
            if other := by_what.get((where, rival), {}).get("rate"):
                yield (f"{where}: rate at least {goal} times that of {rival}: {own['rate'] / other:.2f}",
                       own["rate"] >= goal * other)
        for key, what in (("p50_ms", "latency"), ("large_ms", "time for 1 MiB")):
            if own[key] and (other := by_what.get((where, "nats"), {}).get(key)):
                yield f"{where}: {what} at most that of nats: {own[key] / other:.2f} times", own[key] <= other
