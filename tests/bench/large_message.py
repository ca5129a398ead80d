"""large_message: 1 MiB from one of 16 nodes, until the last byte is at the last one.

One message at a time, as many as the run is long; the nats-server mesh has its limit raised to take
them. Medians, the first and the slowest of all. HEARSAY_BENCH_ROUNDS says in how many new networks of each
system, in turn (1)."""
import time

from load import load, median, medians, times
from nats_mesh import NatsMesh
from systems import Hearsay

NODES = 16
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
    return {"name": "large_message", "system": system.name, "nodes": NODES, "payload_bytes": SIZE,
            "messages": count, "least_ratio": ratio,
            "median_ms": 1000 * median(known) if known else None,
            "first_ms": 1000 * seconds[0] if seconds[0] else None,
            "max_ms": 1000 * max(known) if known else None}


def run(lab, namespace):
    found = {}
    for _ in range(times("ROUNDS", 1)):
        for make in [Hearsay] + [NatsMesh] * NatsMesh.is_installed():
            system = make(lab, namespace, NODES)
            try:
                system.start()
                time.sleep(2)
                row = row_of(system, namespace, times("COUNT", COUNT))
                found.setdefault(system.name, []).append(row)
            finally:
                system.close()
    return [medians(rows, "median_ms") for rows in found.values()]


def targets(rows):
    hearsay = rows[0]
    yield f"all delivered: {hearsay['least_ratio']:.2%} where least", hearsay["least_ratio"] == 1
    if len(rows) > 1 and hearsay["median_ms"]:
        factor = hearsay["median_ms"] / rows[1]["median_ms"]
        yield f"median at most that of nats: {factor:.2f} times", factor <= 1
