"""before_after: flood_quiet, large_message and flood_max with another hearsayd and with this one, in turn.

HEARSAY_BENCH_BEFORE is the path of the other. Each of HEARSAY_BENCH_ROUNDS (5) makes new networks of both, and who
goes first alternates. The ratio is the median of the rounds' own, so that a machine whose speed drifts cancels out;
above 1 this one is better. HEARSAY_BENCH_TRIAL sets the seconds of a trial (2)."""
import contextlib
import pathlib
import time

import flood_max
import flood_quiet
import host
import large_message
from load import median, times
from systems import Hearsay

FIRST_RATE = 64_000  # near the highest on two cores, which saves five trials
RATIO_MIN = 0.97
RATE = "flood_max, messages/s"


def figures_of(daemon, lab, namespace):
    seconds = times("TRIAL", 2.0)
    own, host.DAEMON = host.DAEMON, daemon
    try:
        with contextlib.closing(Hearsay(lab, namespace, flood_max.NODES)) as system:
            system.start()
            time.sleep(2)
            quiet = flood_quiet.loaded_row(system, namespace, 2 * seconds)
            large = large_message.row_of(system, namespace, 7)
        with contextlib.closing(Hearsay(lab, namespace, flood_max.NODES, **flood_max.throughput_sections())) as system:
            system.start()
            time.sleep(2)
            rate, _ = flood_max.highest(system, namespace, [0], seconds, FIRST_RATE)
    finally:
        host.DAEMON = own
    return {RATE: rate, "flood_quiet, p50 ms": quiet["p50_ms"], "flood_quiet, p99 ms": quiet["p99_ms"],
            "large_message, ms": large["median_ms"]}


def run(lab, namespace):
    other = pathlib.Path(times("BEFORE", ""))
    if not other.is_file():
        raise RuntimeError("set HEARSAY_BENCH_BEFORE to the path of the hearsayd to compare with")
    before, after = [], []
    sides = [(other.resolve(), before), (host.DAEMON, after)]
    for _ in range(times("ROUNDS", 5)):
        for daemon, found in sides:
            found.append(figures_of(daemon, lab, namespace))
        sides.reverse()
    rows = []
    for what in before[0]:
        ratios = [(new[what] / old[what]) ** (1 if what == RATE else -1) for old, new in zip(before, after)]
        rows.append({"name": "before_after", "what": what, "before": median([old[what] for old in before]),
                     "after": median([new[what] for new in after]), "ratio": median(ratios),
                     "least": min(ratios), "most": max(ratios)})
    return rows


def targets(rows):
    for row in rows:
        yield f"{row['what']}: ratio at least {RATIO_MIN}: {row['ratio']:.2f}", row["ratio"] >= RATIO_MIN
