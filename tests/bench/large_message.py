"""large_message: 1 MiB from one node, until the last byte is at the last one; in each of settings.py.

One message at a time, as many as the run is long; the nats-server mesh has its limit raised to take
them. Medians, the first and the slowest of all. HEARSAY_BENCH_ROUNDS says in how many new networks of each
system, in turn (1)."""
import time

from load import load, median, medians, times
from nats_mesh import NatsMesh
from settings import daemons_in_turn, settings
from systems import Hearsay

SIZE = 1 << 20
COUNT = 10
LIMIT_SECONDS = 15


def row_of(system, namespace, count):
    seconds, ratio = [], 1.0
    for _ in range(count):
        found = load(system, namespace, ["0:0:1"], size=SIZE, seconds=1, drain=LIMIT_SECONDS)
        ratio = min(ratio, found["ratio_min"])
        seconds.append(found["seconds"] if found["ratio_min"] == 1 else None)
        time.sleep(0.3)
    known = [value for value in seconds if value is not None]
    return {"name": "large_message", "system": system.name, "nodes": system.nodes, "payload_bytes": SIZE,
            "messages": count, "least_ratio": ratio,
            "median_ms": 1000 * median(known) if known else None,
            "first_ms": 1000 * seconds[0] if seconds[0] else None,
            "max_ms": 1000 * max(known) if known else None}


def run(lab, namespace):
    found = {}

    def measure(name, make, setting):
        with setting.network(make, lab, namespace) as system:
            row = row_of(system, namespace, times("COUNT", COUNT))
        found.setdefault((setting.name, name), []).append(row | {"system": name, "setting": setting.name})

    for turn in range(times("ROUNDS", 1)):
        for setting in settings("4,16,4@100,4@1000,16@100", namespace):
            for daemon in daemons_in_turn(turn):
                measure(daemon, Hearsay, setting)
            if NatsMesh.is_installed():
                measure("nats", NatsMesh, setting)
    return [medians(rows, "median_ms") for rows in found.values()]


def targets(rows):
    nats = {row["setting"]: row["median_ms"] for row in rows if row["system"] == "nats"}
    for row in rows:
        if row["system"] != "hearsay":
            continue
        where = row["setting"]
        yield f"{where}: all delivered: {row['least_ratio']:.2%} where least", row["least_ratio"] == 1
        if nats and row["median_ms"]:
            factor = row["median_ms"] / nats[where]
            yield f"{where}: median at most that of nats: {factor:.2f} times", factor <= 1
