"""flood_four: four publishers at half of what is taken of them together; in each of settings.py.

HEARSAY_BENCH_TRIAL sets the seconds of a trial (3), HEARSAY_BENCH_ROUNDS how often all is repeated (1)."""
import time

from flood_max import PAYLOAD, offer
from load import load, times
from settings import rounds


def figures_of(system, namespace):
    seconds = times("TRIAL", 3.0)
    publishers = range(0, system.nodes, system.nodes // 4)
    offer(system, namespace, publishers, 4000, 1)  # makes the trees
    most = load(system, namespace, [f"{number}:0" for number in publishers], size=PAYLOAD, seconds=seconds, drain=20)
    time.sleep(0.5)
    half = offer(system, namespace, publishers, most["delivered_per_s"] / 2, seconds)
    return {"highest": most["delivered_per_s"], "least_ratio": min(most["ratio_min"], half["ratio_min"]),
            "p50_ms": half["p50_ms"], "p99_ms": half["p99_ms"]}


def run(lab, namespace):
    return rounds("flood_four", figures_of, lab, namespace, "p99_ms")


def targets(rows):
    for row in rows:
        if row["system"] == "hearsay":
            yield f"{row['setting']}: all delivered: {row['least_ratio']:.2%} where least", row["least_ratio"] == 1
            yield f"{row['setting']}: p99 at most 20 ms: {row['p99_ms']:.1f} ms", row["p99_ms"] <= 20
