"""How each row of headline.py is measured. A function takes a running system and yields its figures.

All spans are multiples of HEARSAY_BENCH_TRIAL seconds (1). Payloads have 100 bytes, every host has one subscriber, and
a delivery is a message at a subscriber, also at that of the publisher's host."""
import dataclasses
import time

from load import family_of, load, median, memory_mb, times
from meters import cost_of
from rate_search import PAYLOAD, highest, highest_quickly
from systems import Hearsay

TOPIC_COUNTS = (1, 16, 17, 1000)
TOPICS_RATE = 20_000
TOPICS_WINDOW = 2048  # messages in flight: bounds the time that a system takes which cannot keep up
CHATTER_RATE = 10
QUIET_RATE = 50
LARGE_SIZE = 1 << 20
LARGE_COUNT = 3
# Where the search on slow links begins, and its step. An unpaced run cannot tell: a broker would queue many seconds'
# worth. A link carries 108,000 messages a second, and NATS sends 15 copies over one.
SLOW_SEARCH = {"hearsay": (40_000, 1.44), "nats": (7200, 1.2)}
LONE_RATE = 200  # of each host: 5 ms apart, which is more than a batch waits for company
GROWTH_RATE = 0.2  # of each host; with 100 hosts, the 2,000 deliveries a second take about a core
SETTLING_DELIVERIES = 5000  # a second
SETTLING_MESSAGES = 12  # a link is pruned after eight late copies of a publisher's messages
DRAIN_SECONDS = 20
STORE_MESSAGES = 700_000  # more than the default store of 64 MiB holds
BURST_COUNT = 50_000
BURST_REST_SECONDS = 12  # so long a publisher counts as busy after it has filled the stores

CHATTER_CPU, CHATTER_BYTES = "16 hosts at 10/s each: CPU for a delivery, us", "the same: bytes for a delivery"
QUIET_P50 = "16 hosts, one at 50/s: p50, ms"
LARGE = "16 hosts at 100 Mbit/s: 1 MiB to all, ms"
SLOW_RATE = "16 hosts at 100 Mbit/s: highest rate, 1/s"
BURST = f"{BURST_COUNT:,} at once to 4 hosts after another host's message, s"
LONE_BYTES = "memory for a stored lone message, bytes"


def topics_label(count):
    return f"topics {count:,}: CPU of 3 daemons for a message, us"


def rate_label(hosts):
    return f"{hosts} hosts on loopback: highest rate, 1/s"


@dataclasses.dataclass
class Figure:
    what: str
    value: float | None
    least_ratio: float = 1  # the share of the accepted messages at the subscriber that got least


def trial_seconds():
    return times("TRIAL", 1.0)


def plans_of(hosts, rate, seconds):
    return [f"{number}:{rate:g}:{max(1, round(rate * seconds))}" for number in range(hosts)]


def publish(system, namespace, hosts, rate, seconds):
    return load(system, namespace, plans_of(hosts, rate, seconds), size=PAYLOAD, seconds=seconds, drain=DRAIN_SECONDS)


def publish_elsewhere(system, namespace):
    """One message from the last host, as in any network that is in use. Links then keep their queues short."""
    load(system, namespace, [f"{system.nodes - 1}:0:1"], size=PAYLOAD, seconds=1, drain=DRAIN_SECONDS)


def fill_stores(system, namespace):
    """New memory costs more than the memory of a forgotten message, so filling is not measured."""
    if isinstance(system, Hearsay):
        load(system, namespace, [f"0:0:{STORE_MESSAGES}"], size=PAYLOAD, seconds=60, drain=DRAIN_SECONDS)


def chatter_cost(system, namespace, rate, seconds):
    return cost_of(system, namespace, plans_of(system.nodes, rate, seconds), system.loopback_bytes, size=PAYLOAD,
                   seconds=seconds, drain=DRAIN_SECONDS, timeout=seconds + 120)


def topics(system, namespace):
    def offer(count, seconds):
        return cost_of(system, namespace, [f"0:{TOPICS_RATE}"], topics=count, size=PAYLOAD, seconds=seconds,
                       window=TOPICS_WINDOW, drain=DRAIN_SECONDS)

    fill_stores(system, namespace)
    offer(1, trial_seconds() / 2)
    for count in TOPIC_COUNTS:
        cost = offer(count, 1.5 * trial_seconds())
        yield Figure(topics_label(count), cost.cpu_us / cost.found["accepted"], cost.found["ratio_min"])


def chatter(system, namespace):
    # Links count as clean after 3 s, and some tens of messages of each host then make the trees.
    publish(system, namespace, system.nodes, CHATTER_RATE, 6 if isinstance(system, Hearsay) else 1)
    cost = chatter_cost(system, namespace, CHATTER_RATE, 4 * trial_seconds())
    yield Figure(CHATTER_CPU, cost.cpu_us / cost.found["received"], cost.found["ratio_min"])
    yield Figure(CHATTER_BYTES, cost.counted / cost.found["received"])


def quiet(system, namespace):
    publish(system, namespace, 1, QUIET_RATE, 3 if isinstance(system, Hearsay) else 0.5)  # as in chatter()
    found = publish(system, namespace, 1, QUIET_RATE, 2 * trial_seconds())
    yield Figure(QUIET_P50, found["p50_ms"], found["ratio_min"])
    yield Figure("the same: p99, ms", found["p99_ms"])


def large(system, namespace):
    """One message at a time, until its last byte is at the last host."""
    runs = []
    for _ in range(LARGE_COUNT):
        runs.append(load(system, namespace, ["0:0:1"], size=LARGE_SIZE, seconds=1, drain=DRAIN_SECONDS))
        time.sleep(0.3)
    yield Figure(LARGE, median([1000 * found["seconds"] for found in runs if found["ratio_min"] == 1]),
                 min(found["ratio_min"] for found in runs))


def slow_rate(system, namespace):
    first, step = SLOW_SEARCH[family_of(system)]
    publish(system, namespace, 1, first / 3, 0.5)  # makes the tree of a busy publisher
    yield Figure(SLOW_RATE, highest(system, namespace, trial_seconds(), first, step))


def loopback_rate(system, namespace):
    fill_stores(system, namespace)
    yield Figure(rate_label(system.nodes), highest_quickly(system, namespace, trial_seconds()))


def burst(system, namespace):
    fill_stores(system, namespace)
    time.sleep(BURST_REST_SECONDS if isinstance(system, Hearsay) else 0)
    publish_elsewhere(system, namespace)
    found = load(system, namespace, [f"0:0:{BURST_COUNT}"], size=PAYLOAD, seconds=10, drain=DRAIN_SECONDS)
    yield Figure(BURST, found["seconds"], found["ratio_min"])


def four_publishers(where, system, namespace):
    """Four hosts publish as much as is accepted, and then half of that."""
    def offer(rate, seconds):
        plans = [f"{number}:{rate / 4:g}:{int(rate / 4 * seconds)}"
                 for number in range(0, system.nodes, system.nodes // 4)]
        return load(system, namespace, plans, size=PAYLOAD, seconds=seconds, drain=DRAIN_SECONDS)

    offer(4000, 1)  # makes the trees
    most = offer(0, 2 * trial_seconds())  # 0 is unpaced
    time.sleep(0.5)
    half = offer(most["delivered_per_s"] / 2, 2 * trial_seconds())
    yield Figure(f"{where} hosts, four publish: accepted, 1/s", most["delivered_per_s"], most["ratio_min"])
    yield Figure(f"{where} hosts, at half of that: p50, ms", half["p50_ms"], half["ratio_min"])
    yield Figure(f"{where} hosts, at half of that: p99, ms", half["p99_ms"])


def lone_memory(system, namespace):
    """Needs new daemons: those that have forgotten messages use that memory again."""
    sizes, batches = [], []

    def note():
        sizes.append([memory_mb([pid]) * (1 << 20) for pid in system.pids()])
        batches.append(system.batches_published())

    seconds = min(6 * trial_seconds(), 50)  # no message may expire
    publish(system, namespace, system.nodes, LONE_RATE, 1.5)  # uses up what the start has left free
    found = load(system, namespace, plans_of(system.nodes, LONE_RATE, seconds), at_pauses=(note, note), size=PAYLOAD,
                 seconds=seconds, drain=DRAIN_SECONDS)
    growth = median([after - before for before, after in zip(*sizes)])
    yield Figure(LONE_BYTES, growth / found["accepted"], found["ratio_min"])
    yield Figure("the same: messages in a batch (lone: 1)", found["accepted"] / (batches[1] - batches[0]))


def growth(system, namespace):
    """With settled trees, and with what an idle host costs. A long latency tells that the cores were too few."""
    hosts = system.nodes
    if isinstance(system, Hearsay):
        rate = min(CHATTER_RATE, SETTLING_DELIVERIES / hosts**2)
        publish(system, namespace, hosts, rate, SETTLING_MESSAGES / rate)
    seconds = max(1, round(10 * trial_seconds() * GROWTH_RATE)) / GROWTH_RATE
    cost = chatter_cost(system, namespace, GROWTH_RATE, seconds)
    where = f"{hosts} hosts at {GROWTH_RATE}/s each"
    yield Figure(f"{where}: CPU of a host, % of a core", cost.cpu_us / 1e4 / hosts / seconds, cost.found["ratio_min"])
    yield Figure(f"{where}: bytes/s to a host", cost.counted / hosts / seconds)
    yield Figure(f"{where}: p50, ms", cost.found["p50_ms"])
