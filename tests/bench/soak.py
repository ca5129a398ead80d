"""soak: 16 nodes at 5,000 messages a second for a long time, with loss, kills and pauses.

Every node loses 1% of what reaches it. Twelve run throughout: four of them publish, all of them
subscribe, and each message has to be at each of them. The other four are killed and started again, or
stopped (SIGSTOP) for some seconds, one after the other without end. Once a minute there is a row:
what was published and delivered in it, and the memory and file descriptors of the twelve.

Latency is that from a publisher to the eleven other undisturbed nodes. Its p99 has to be at most 100 ms
in every minute.

It alone shows that memory and descriptors stay flat: tests/cluster/bad_hour_long_test.py restarts every daemon.

HEARSAY_BENCH_MINUTES sets how long (20); 0.5 is half a minute. It is not among the benchmarks that run
unnamed."""
import concurrent.futures
import pathlib
import random
import time

from flood_loss import lose
from load import load, memory_mb, times
from systems import Hearsay

NODES = 16
STEADY = 12
PUBLISHERS = (0, 3, 6, 9)
RATE = 5000
PAYLOAD = 100
LOSS_PERCENT = 1
MINUTE = 60
DRAIN_SECONDS = 30
PAUSE_MAX = 8
WARM_UP_MINUTES = 3  # a message lives for one, and the allocator takes its time
FLAT = 1.1
P99_MS_MAX = 100


class SteadyNodes(Hearsay):
    """Only the nodes that are left in peace are published to and read from."""

    def endpoints(self):
        return super().endpoints()[:STEADY]

    def pids(self):
        return super().pids()[:STEADY]


class Trouble:
    """What befalls the others, one at a time; `pace` times as fast as in the soak."""

    def __init__(self, hosts, seed=1, pace=1):
        self.hosts = hosts
        self.order = random.Random(seed)
        self.pace = pace
        self.kills = 0
        self.pauses = 0

    def strike(self):
        victim = self.order.choice(self.hosts)
        if self.order.random() < 0.5:
            victim.kill()
            time.sleep(self.order.uniform(0, 3) / self.pace)
            victim.start()
            victim.wait_ready()
            self.kills += 1
        else:
            victim.pause(self.order.uniform(0.2, PAUSE_MAX) / self.pace)
            self.pauses += 1
        time.sleep(self.order.uniform(1, 5) / self.pace)


def descriptors(pids):
    """The most open files of any of these processes."""
    return max(len(list(pathlib.Path(f"/proc/{pid}/fd").iterdir())) for pid in pids)


def publish(system, namespace, number, seconds):
    """A topic of its own, so that nothing of the minute before is counted."""
    share = RATE / len(PUBLISHERS)
    plans = [f"{endpoint}:{share:g}:{int(share * seconds)}" for endpoint in PUBLISHERS]
    return load(system, namespace, plans, topic=f"soak{number}", size=PAYLOAD, seconds=seconds,
                drain=DRAIN_SECONDS, timeout=seconds + 3 * DRAIN_SECONDS)


def row_of(system, number, found, trouble):
    return {"name": "soak", "system": system.name, "nodes": NODES, "minute": number,
            "taken": found["published_per_s"], "least_ratio": found["ratio_min"],
            "repeated": found["repeated"], "lagged": found["lagged"], "p50_ms": found["p50_ms"],
            "p99_ms": found["p99_ms"], "drain_s": found["drain_seconds"], "kills": trouble.kills,
            "pauses": trouble.pauses, "rss_mb": memory_mb(system.pids()),
            "files": descriptors(system.pids())}


def run(lab, namespace):
    if namespace is None:
        raise RuntimeError("loss needs a namespace of its own")
    system = SteadyNodes(lab, namespace, NODES)
    rows = []
    try:
        system.start()
        lose(namespace, LOSS_PERCENT)
        trouble = Trouble(system.hosts[STEADY:])
        total = round(MINUTE * times("MINUTES", 20.0))
        # Daemons die with the thread that started them: this one makes the trouble.
        with concurrent.futures.ThreadPoolExecutor(1) as others:
            for begin in range(0, total, MINUTE):
                seconds = min(MINUTE, total - begin)
                found = others.submit(publish, system, namespace, len(rows) + 1, seconds)
                while not found.done():
                    trouble.strike()
                rows.append(row_of(system, len(rows) + 1, found.result(), trouble))
                print("  " + ", ".join(f"{key} {value:.5g}" if isinstance(value, (int, float))
                                       else f"{key} {value}"
                                       for key, value in list(rows[-1].items())[3:]), flush=True)
    finally:
        system.close()
    return rows


def targets(rows):
    least = min(row["least_ratio"] for row in rows)
    yield f"{len(rows)} minutes: nothing lost: {least:.4%} where least", least == 1
    slowest = min(row["taken"] for row in rows)
    yield f"taken at {RATE} a second: {slowest:.0f} where least", slowest >= 0.97 * RATE
    latest = max(row["p99_ms"] for row in rows)
    yield (f"p99 between undisturbed nodes at most {P99_MS_MAX} ms: {latest:.0f} ms in the worst minute",
           latest <= P99_MS_MAX)
    settled = rows[WARM_UP_MINUTES:]
    if len(settled) < 4:
        yield f"too short to say whether memory grows: {rows[-1]['rss_mb']:.0f} MB", False
    else:
        half = len(settled) // 2
        before = max(row["rss_mb"] for row in settled[:half])
        after = max(row["rss_mb"] for row in settled[half:])
        yield f"memory flat: {before:.0f} MB, later {after:.0f} MB", after <= FLAT * before
    files = [row["files"] for row in rows]
    yield f"file descriptors flat: {files[0]}, at the end {files[-1]}", files[-1] <= files[0]
