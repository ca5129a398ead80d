"""before_after: short forms of six benchmarks with another hearsayd and with this one, in turn.

HEARSAY_BENCH_BEFORE is the path of the other. Each of HEARSAY_BENCH_ROUNDS (5) makes new networks of both, and who
goes first alternates. The ratio is the median of the rounds' own, so that a machine whose speed drifts cancels out;
above 1 this one is better. HEARSAY_BENCH_TRIAL sets the seconds of a trial (2). A p99 needs more rounds than the
rest: HEARSAY_BENCH_TAILS=1 measures only those."""
import pathlib
import time

import detection
import flood_loss
import flood_max
import flood_quiet
import large_message
from load import median, memory_mb, times
from settings import Setting, daemons_in_turn
from systems import Hearsay

RATIO_MIN = 0.97
RATE = "flood_max, messages/s"


def at_rest(system, seconds):
    """Processor time and bytes of all nodes."""
    def used():
        return (sum(int(pathlib.Path(f"/proc/{pid}/schedstat").read_text().split()[0]) for pid in system.pids()),
                sum(host.ask(op="status")["counters"]["bytes_sent"] for host in system.hosts))
    before = used()
    time.sleep(seconds)
    cpu, sent = ((now - then) / seconds / system.nodes for now, then in zip(used(), before))
    return {"idle, % of a core": cpu / 1e7, "idle, bytes/s": sent, "idle, MB": memory_mb(system.pids())}


def figures_of(lab, namespace):
    seconds = times("TRIAL", 2.0)
    setting = Setting(str(flood_max.NODES))
    with setting.network(Hearsay, lab, namespace) as system:
        time.sleep(1)
        found = {} if times("TAILS", 0) else at_rest(system, 2 * seconds)
        quiet = flood_quiet.loaded_row(system, namespace, 4 * seconds)
        found |= {"flood_quiet, p50 ms": quiet["p50_ms"], "flood_quiet, p99 ms": quiet["p99_ms"]}
        flood_loss.lose(namespace)
        for rate in flood_loss.RATES:
            found[f"flood_loss at {rate}/s, p99 ms"] = flood_loss.offer(system, namespace, rate, 2 * seconds)["p99_ms"]
        flood_loss.nft(namespace, "delete table inet loss")
        if times("TAILS", 0):
            return found
        found["large_message, ms"] = large_message.row_of(system, namespace, 7)["median_ms"]
        living = list(range(system.nodes))
        found["detection, s"] = median([max(detection.trial(system, living, living.pop())[0]) for _ in range(3)])
    with setting.network(Hearsay, lab, namespace) as system:
        found[RATE] = flood_max.highest_quickly(system, namespace, seconds)
    return found


def run(lab, namespace):
    other = pathlib.Path(times("BEFORE", ""))
    if not other.is_file():
        raise RuntimeError("set HEARSAY_BENCH_BEFORE to the path of the hearsayd to compare with")
    before, after = [], []
    for turn in range(times("ROUNDS", 5)):
        for daemon in daemons_in_turn(turn):
            (before if daemon == "before" else after).append(figures_of(lab, namespace))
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
