"""flood_overload: one node publishes as much as is taken, while a second says 50 messages a second.

In each setting: the quiet one alone, the busy one alone, and both, on one topic and to the same readers.
In one more trial the quiet program is on the busy host itself, with a topic and readers of its own ("at_home").
HEARSAY_BENCH_TRIAL sets the seconds of a trial (3; twice that for both), HEARSAY_BENCH_ROUNDS how often all is
repeated (1), HEARSAY_BENCH_SETTINGS the settings, as 4,16@100."""
import concurrent.futures

from load import load, medians, memory_mb, times
from settings import Setting, daemons_in_turn
from systems import Hearsay

PAYLOAD = 100
BUSY = "0:0"
QUIET_RATE = 50
MEMORY_MAX_MB = 192  # the store of 64 MiB, what the kernel and clients have not read, and the rest


def figures_of(system, namespace):
    def trial(*plans, seconds=times("TRIAL", 3.0), **options):
        return load(system, namespace, plans, size=PAYLOAD, seconds=seconds, drain=20, **options)

    quiet = f"{system.nodes // 2}:{QUIET_RATE}"
    trial(BUSY, seconds=1)  # makes the tree
    highest = trial(BUSY)["delivered_per_s"]  # before anybody knows of a quiet one
    alone = trial(quiet, seconds=max(2.5, times("TRIAL", 3.0)))  # or the first of them is the p99
    both = trial(BUSY, quiet, seconds=2 * times("TRIAL", 3.0))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        flood = pool.submit(trial, BUSY)
        at_home = trial(f"0:{QUIET_RATE}", topic="alarm")
        flood.result()
    beside = both["publishers"][1]
    return {"highest": highest, "taken": both["delivered_per_s"], "taken_share": both["delivered_per_s"] / highest,
            "least_ratio": both["ratio_min"], "alone_p99_ms": alone["p99_ms"], "quiet_p50_ms": beside["p50_ms"],
            "quiet_p99_ms": beside["p99_ms"], "quiet_factor": beside["p99_ms"] / alone["p99_ms"],
            "at_home_p99_ms": at_home["p99_ms"], "rss_mb": memory_mb(system.pids())}


def run(lab, namespace):
    """A row for each setting and daemon: medians of new networks that take turns, and the least that was delivered."""
    settings = [Setting(name) for name in times("SETTINGS", "4,16,4@100,4@1000").split(",")]
    found = {}
    for turn in range(times("ROUNDS", 1)):
        for setting in [each for each in settings if namespace or not each.mbit]:
            for daemon in daemons_in_turn(turn):
                with setting.network(Hearsay, lab, namespace) as system:
                    found.setdefault((setting.name, daemon), []).append(
                        {"name": "flood_overload", "system": daemon, "setting": setting.name,
                         **figures_of(system, namespace)})
    return [medians(rows, "taken_share", "quiet_p99_ms") | {"least_ratio": min(row["least_ratio"] for row in rows)}
            for rows in found.values()]


def targets(rows):
    for row in rows:
        if row["system"] != "hearsay":
            continue
        where = row["setting"]
        yield f"{where}: accepted messages delivered: {row['least_ratio']:.2%} where least", row["least_ratio"] == 1
        yield f"{where}: taken of the highest rate at least 80%: {row['taken_share']:.0%}", row["taken_share"] >= 0.8
        yield (f"{where}: a quiet publisher's p99 at most 3 times as long: {row['quiet_factor']:.1f} times",
               row["quiet_factor"] <= 3)
        yield f"{where}: memory at most {MEMORY_MAX_MB} MB: {row['rss_mb']:.0f}", row["rss_mb"] <= MEMORY_MAX_MB
