"""flood_max: the highest rate at which 16 subscribers on 16 nodes get everything; 100 bytes.

One publisher, then four (the rate is theirs together). A trial offers a rate for some seconds; it
is carried when all of it was taken, each subscriber got each message once, and the last was there
within a tenth of the trial after its end. The rate is doubled (or halved) until one is carried and
one is not, then the gap is halved until it is below 5%. Between two trials the systems rest.

HEARSAY_BENCH_TRIAL sets the seconds of a trial (3), HEARSAY_BENCH_ROUNDS how often all is
repeated (1); figures are medians of the rounds."""
import time

from load import is_whole, load, medians, memory_mb, times
from rivals import present
from systems import Hearsay

NODES = 16
PAYLOAD = 100
FIRST_RATE = 2000
RATE_MIN = 60
RATE_MAX = 4_000_000
GAP = 1.05
NEAR_STEP = 1.2  # two more trials then close the gap
REST_SECONDS = 0.25  # a trial has ended only when all was delivered
PUBLISHERS = {"1": [0], "4": [0, 4, 8, 12]}
GOALS = {"nats": {"1": 1.5, "4": 1.3}}  # times its rate; of others: as much


def offer(system, namespace, publishers, rate, seconds, **options):
    share = rate / len(publishers)
    plans = [f"{number}:{share:g}:{int(share * seconds)}" for number in publishers]
    return load(system, namespace, plans, seconds=seconds, drain=max(2, seconds / 2),
                size=PAYLOAD, **options)


def is_carried(found, seconds):
    return is_whole(found) and found["publish_seconds"] <= seconds * 1.1 \
        and found["drain_seconds"] <= seconds * 0.1


def highest(system, namespace, publishers, seconds, rate=FIRST_RATE, step=2):
    """(messages a second, what was found at it); (0, last trial) when even the least is too much.
    A smaller `step` saves trials where `rate` is near."""
    good, best, bad = 0, None, None
    while RATE_MIN <= rate <= RATE_MAX:
        found = offer(system, namespace, publishers, rate, seconds)
        if is_carried(found, seconds):
            good, best = rate, found
        else:
            bad = rate
            time.sleep(REST_SECONDS)
        if good and bad and bad / good < GAP:
            break
        rate = (good * bad) ** 0.5 if good and bad else rate / step if bad else rate * step
        time.sleep(REST_SECONDS)
    return (good, best) if best else (0, found)


def highest_quickly(system, namespace, seconds):
    """Of one publisher. The search begins at the rate of an unpaced run, which also warms the system up."""
    unpaced = load(system, namespace, ["0:0"], seconds=seconds, size=PAYLOAD)["delivered_per_s"]
    return highest(system, namespace, [0], seconds, max(unpaced, RATE_MIN), NEAR_STEP)[0]


def rows_of(system, namespace, seconds, which=PUBLISHERS):
    for label, publishers in which.items():
        rate, found = highest(system, namespace, publishers, seconds)
        time.sleep(REST_SECONDS)
        half = offer(system, namespace, publishers, rate / 2, seconds) if rate else {}
        yield {
            "name": "flood_max", "system": system.name, "nodes": NODES, "publishers": label,
            "rate": rate, "payload_bytes": PAYLOAD, "delivered_ratio": found["ratio"],
            "repeated": found["repeated"], "out_of_order": found["out_of_order"],
            "p99_ms": found["p99_ms"], "half_p50_ms": half.get("p50_ms"),
            "half_p99_ms": half.get("p99_ms"), "rss_mb": memory_mb(system.pids()) or None,
        }


def run(lab, namespace):
    seconds = times("TRIAL", 3.0)
    found = {}
    systems = present(namespace) + [Hearsay]
    for _ in range(times("ROUNDS", 1)):
        for make in systems:
            system = make(lab, namespace, NODES)
            try:
                system.start()
                time.sleep(2)
                for row in rows_of(system, namespace, seconds):
                    found.setdefault((row["system"], row["publishers"]), []).append(row)
            finally:
                system.close()
    return [medians(rows, "rate", "half_p99_ms") for rows in found.values()]


def targets(rows):
    by_what = {(row["system"], row["publishers"]): row for row in rows}
    for label in PUBLISHERS:
        hearsay = by_what["hearsay", label]
        for (system, publishers), row in by_what.items():
            if publishers == label and row is not hearsay and row["rate"]:
                ratio = hearsay["rate"] / row["rate"]
                goal = GOALS.get(system, {}).get(label, 1)
                yield (f"{label} publishing: rate at least {goal} times that of {system}: "
                       f"{ratio:.2f}", ratio >= goal)
        p99 = hearsay["half_p99_ms"] or float("inf")
        yield f"{label} publishing: p99 at half of it at most 20 ms: {p99:.1f} ms", p99 <= 20
