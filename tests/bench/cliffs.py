"""cliffs: what a message costs three daemons as each quantity that other benchmarks hold fixed is raised.

Every series gets a new network. One host publishes at a fixed rate, with a request for each message, and every host has
one subscriber, unless the series says otherwise. Steps are tenfold, or lie on both sides of a constant in the code. The
figure is the processor time of the daemons for each accepted message, also where they do not keep up.

HEARSAY_BENCH_SERIES chooses some, as topics,sizes. HEARSAY_BENCH_TRIAL sets the seconds of a step (1.5),
HEARSAY_BENCH_ROUNDS how often all is repeated (1); with HEARSAY_BENCH_BEFORE that hearsayd takes its turn too."""
import dataclasses
import itertools

from load import medians, times
from meters import cost_of
from settings import Setting, daemons_in_turn
from systems import Hearsay

HOSTS = "3"
PAYLOAD = 100
RATE = 20_000
LONE_RATE = 200  # each message is a batch of its own
FAN_OUT_RATE = 2000
BYTES_PER_SECOND_MAX = 10_000_000
WINDOW = 2048  # messages in flight: bounds the time of a step that is not kept up with
LONG_MESSAGES = 120_000  # more than the most topics that repeat
STEP_MAX = 2
ADDRESSEE = 1
TAGS = [f"t{bit}" for bit in range(10)]


@dataclasses.dataclass
class Step:
    label: str
    options: dict  # of hearsay_load
    rate: float = RATE  # of all publishers together
    publishers: int = 1
    work: float = 1  # the cost may grow in proportion to this, within a series
    seconds_min: float = 0


class TaggedHearsay(Hearsay):
    """Three hosts are too few for many addressees, so each set of one host's tags stands for one."""

    def sections_of(self, number):
        return {"node": {f"tags.{tag}": "on" for tag in TAGS}} if number == ADDRESSEE else {}


def size_step(size, rate):
    return Step(f"{size:,}", {"size": size}, min(rate, BYTES_PER_SECOND_MAX / size), work=size)


def addressed_step(label, selections):
    return Step(label, {"to": selections, "subscribe": ADDRESSEE})


def tag_sets(count):
    return [",".join(f"{tag}=on" for bit, tag in enumerate(TAGS) if number >> bit & 1)
            for number in range(1, count + 1)]


SERIES = {
    # Releases before 0.3.0 keep 16 batches open, and the table of recent topics has 256.
    "topics": [*(Step(f"{count:,}", {"topics": count}) for count in (1, 10, 16, 17, 100, 256, 257, 1000, 10_000)),
               Step("100,000", {"topics": 100_000}, seconds_min=LONG_MESSAGES / RATE),
               Step("all distinct", {"topics": 1 << 32, "topic": "other"}, seconds_min=LONG_MESSAGES / RATE)],
    "lifetimes": [Step(f"{count:,}", {"lifetimes": count}) for count in (1, 10, 16, 17, 100, 1000)],
    # A connection may have 256 patterns. They meet one topic, and then ten in turn.
    "patterns": [Step(str(count), {"patterns": count}) for count in (1, 10, 100, 256)],
    "patterns_10_topics": [Step(str(count), {"patterns": count, "topics": 10}) for count in (1, 10, 100, 256)],
    # Connections to one host, which takes 256. The others keep one subscriber each.
    "subscribers": [Step(str(count), {"subscribe": [0, 2] + [1] * count}, FAN_OUT_RATE, work=count + 2)
                    for count in (1, 10, 64, 65, 250)],
    "publishers": [Step(str(count), {}, publishers=count) for count in (1, 10, 64, 65, 250)],
    # On the topic bench/0 a chunk holds a payload of 889 bytes, and a flooded batch one of 44,860 (wire/limits.h).
    "sizes": [size_step(size, LONE_RATE) for size in (100, 880, 900, 9000, 44_000, 46_000, 450_000)],
    # Here messages share batches. Up to 2,048 bytes may overtake others, and two of 23,000 overfill a batch.
    "sizes_in_flood": [size_step(size, RATE) for size in (100, 880, 900, 2000, 2100, 22_000, 23_000)],
    # Only the addressee has a subscriber.
    "addressees": [addressed_step("everybody", []), addressed_step("1 by name", [f"n{ADDRESSEE}"]),
                   *(addressed_step(f"{count:,} by tags", tag_sets(count)) for count in (1, 10, 16, 17, 100, 1000))],
}


def figures_of(system, namespace, step, seconds):
    plans = [f"0:{step.rate / step.publishers:g}"] * step.publishers
    options = {"topics": 1, "size": PAYLOAD, "window": max(1, WINDOW // step.publishers), **step.options}
    cost = cost_of(system, namespace, plans, system.batches_published, seconds=seconds, drain=20, **options)
    accepted = cost.found["accepted"]
    return {"offered": float(step.rate), "taken": cost.found["published_per_s"], "messages": accepted,
            "in_a_batch": accepted / max(1, cost.counted), "cpu_us": cost.cpu_us / accepted,
            "least_ratio": cost.found["ratio_min"]}


def chosen_series():
    names = times("SERIES", "").replace(",", " ").split() or list(SERIES)
    if unknown := set(names).difference(SERIES):
        raise RuntimeError(f"no series {', '.join(sorted(unknown))}; there are: {', '.join(SERIES)}")
    return names


def jump(earlier, later, added_work):
    """By what factor the dearer of two neighbours exceeds the other, beyond what added work explains."""
    return max(later / earlier / added_work, earlier / later, 1.0)


def rows_of(series, daemon, rounds):
    """`rounds`: for each round, the figures of each step."""
    rows = [{"name": "cliffs", "series": series, "system": daemon, "step": step.label, **medians(figures, "cpu_us"),
             "least_ratio": min(each["least_ratio"] for each in figures), "jump": None}
            for step, figures in zip(SERIES[series], zip(*rounds))]
    for (step, row), (next_step, next_row) in itertools.pairwise(zip(SERIES[series], rows)):
        next_row["jump"] = jump(row["cpu_us"], next_row["cpu_us"], next_step.work / step.work)
    return rows


def run(lab, namespace):
    seconds = times("TRIAL", 1.5)
    found = {}
    for turn, series in itertools.product(range(times("ROUNDS", 1)), chosen_series()):
        for daemon in daemons_in_turn(turn):
            with Setting(HOSTS).network(TaggedHearsay, lab, namespace) as system:
                figures_of(system, namespace, SERIES[series][0], seconds / 3)  # the first load meets cold memory
                found.setdefault((series, daemon), []).append(
                    [figures_of(system, namespace, step, max(seconds, step.seconds_min)) for step in SERIES[series]])
    return [row for (series, daemon), rounds in found.items() for row in rows_of(series, daemon, rounds)]


def targets(rows):
    own = [row for row in rows if row["system"] == "hearsay"]
    for series, steps in itertools.groupby(own, lambda row: row["series"]):
        earlier, later = max(itertools.pairwise(steps), key=lambda pair: pair[1]["jump"])
        yield (f"{series}: no step costs over {STEP_MAX} times its neighbour, beyond added work: "
               f"{later['jump']:.2f} between {earlier['step']} and {later['step']}", later["jump"] <= STEP_MAX)
    losses = [f"{row['series']} {row['step']}: {row['least_ratio']:.2%}" for row in own if row["least_ratio"] < 1]
    yield "; ".join(["every accepted message is delivered", *losses]), not losses
