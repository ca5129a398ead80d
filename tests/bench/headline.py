"""headline: the loads that users have, with the shipped configuration, beside NATS and Zenoh.

  1 many topics   2 many publishers   3 latency   4 and 5 slow links   6 highest rate   7 memory   8 a burst
  sockets: the highest rate with Debian's stock socket buffers, and without offload
  order: the highest rate, beside that of subscribers that ask for no order
  growth: what a host pays with 4 to 100 publishing hosts   four: four publishers at half of their highest rate

headline_rows.py measures them. HEARSAY_BENCH_ROWS chooses some, as 1,2,growth. Each system gets a new network for each
row in each of HEARSAY_BENCH_ROUNDS (5), on which another host has published. The order alternates; with
HEARSAY_BENCH_BEFORE that hearsayd takes its turn too. Growth takes minutes, so it is measured in the first round only,
unless it is chosen by name. Four, order and sockets are measured only by name."""
import functools
import time

import headline_rows as measures
from cases import shown
from load import median, times
from nats_mesh import NatsMesh, NatsTlsMesh
from rivals import present
from settings import Setting, daemons_in_turn
from systems import Hearsay, HearsayUnordered, HearsayWithoutOffload, HearsayWithStockBuffers
from zenoh import Zenoh

MEASURES = [
    ("1", Setting("3"), measures.topics),
    ("2", Setting("16"), measures.chatter),
    ("3", Setting("16"), measures.quiet),
    ("4", Setting("16@100"), measures.large),
    ("5", Setting("16@100"), measures.slow_rate),
    *((row, Setting(hosts), measures.loopback_rate) for row in ("6", "order", "sockets") for hosts in ("4", "16")),
    ("7", Setting("4"), measures.lone_memory),
    ("8", Setting("4"), measures.burst),
    *(("growth", Setting(str(hosts)), measures.growth) for hosts in (4, 16, 64, 100)),
    *(("four", Setting(where), functools.partial(measures.four_publishers, where))
      for where in ("4", "4@1000", "4@100", "16")),
]
ROWS = sorted({row for row, _, _ in MEASURES})
BY_NAME = {"four", "order", "sockets"}
VARIANTS = {"order": (Hearsay, HearsayUnordered), "sockets": (HearsayWithStockBuffers, HearsayWithoutOffload)}
# No rival stores messages, and an unpaced run tells nothing of a broker, which queues it.
RIVAL_ROWS = {NatsMesh: set(ROWS) - {"7", *BY_NAME}, NatsTlsMesh: set("1234568"), Zenoh: {"6"}}
RIVAL_HOSTS_MAX = 16  # a full mesh of 64 NATS servers had not formed after 30 s on two cores

AT_MOST, AT_LEAST = "at most", "at least"
# (figure, bound, goal, the figure and system that the goal is a multiple of, if any)
GOALS = [
    *((measures.topics_label(count), AT_MOST, 2, (measures.topics_label(1), "hearsay"))
      for count in measures.TOPIC_COUNTS[1:]),
    (measures.CHATTER_CPU, AT_MOST, 1.25, (measures.CHATTER_CPU, "nats")),
    (measures.CHATTER_BYTES, AT_MOST, 700, None),
    (measures.QUIET_P50, AT_MOST, 1.3, (measures.QUIET_P50, "nats")),
    (measures.LARGE, AT_MOST, 230, None),
    (measures.SLOW_RATE, AT_LEAST, 4, (measures.SLOW_RATE, "nats")),
    *((measures.rate_label(hosts), AT_LEAST, goal, (measures.rate_label(hosts), rival))
      for hosts, rival, goal in ((4, "zenoh", 1.1), (4, "nats", 1.3), (16, "zenoh", 1.1), (16, "nats", 1.5))),
    *((measures.rate_label(hosts), AT_LEAST, 0.9, (measures.rate_label(hosts), HearsayUnordered.name))
      for hosts in (4, 16)),
    (measures.BURST, AT_MOST, 0.3, None),
    (measures.LONE_BYTES, AT_MOST, 300, None),
]


def chosen_rows(turn):
    named = set(times("ROWS", "").replace(",", " ").split())
    if unknown := named.difference(ROWS):
        raise RuntimeError(f"no row {', '.join(sorted(unknown))}; there are: {', '.join(ROWS)}")
    return named or set(ROWS) - BY_NAME - ({"growth"} if turn else set())


def contenders(row, rivals, turn):
    """(name, class) of each."""
    others = ((rival.name, rival) for rival in rivals if row in RIVAL_ROWS[rival])
    variants = VARIANTS.get(row, (Hearsay,))[::-1 if turn % 2 else 1]
    own = ((make.name.replace("hearsay", daemon), make) for daemon in daemons_in_turn(turn) for make in variants)
    for group in (others, own) if turn % 2 else (own, others):
        yield from group


def summary(row, system, figures):
    values = [figure.value for figure in figures]
    known = [value for value in values if value is not None]
    return {"name": "headline", "row": row, "what": figures[0].what, "system": system, "median": median(values),
            "least": min(known, default=None), "most": max(known, default=None), "rounds": values,
            "least_ratio": min(figure.least_ratio for figure in figures)}


def run(lab, namespace):
    rivals = present(namespace, list(RIVAL_ROWS))
    found = {}
    for turn in range(times("ROUNDS", 5)):
        for row, setting, measure in (each for each in MEASURES if each[0] in chosen_rows(turn)):
            for name, make in contenders(row, rivals if setting.nodes <= RIVAL_HOSTS_MAX else [], turn):
                started = time.monotonic()
                with setting.network(make, lab, namespace) as system:
                    measures.publish_elsewhere(system, namespace)
                    figures = list(measure(system, namespace))
                for figure in figures:
                    found.setdefault((row, figure.what, name), []).append(figure)
                print(f"  round {turn + 1}, {setting.name} hosts, {name} ({time.monotonic() - started:.0f} s): [{row}] "
                      + ", ".join(shown(figure.value) for figure in figures), flush=True)
    return sorted((summary(row, name, figures) for (row, _, name), figures in found.items()),
                  key=lambda each: each["row"])


def print_table(rows):
    """A line for each figure and a column for each system: the median, and the range of the rounds."""
    systems = list(dict.fromkeys(row["system"] for row in rows))
    cells = {}
    for row in rows:
        spread = f" ({shown(row['least'])} to {shown(row['most'])})" if row["least"] != row["most"] else ""
        cells.setdefault((row["row"], row["what"]), {})[row["system"]] = shown(row["median"]) + spread
    lines = [["row", "", *systems]] + [[*key, *(own.get(name, "") for name in systems)] for key, own in cells.items()]
    widths = [max(map(len, column)) for column in zip(*lines)]
    print()
    for line in lines:
        print("  " + "  ".join(cell.ljust(width) for cell, width in zip(line, widths)).rstrip())


def targets(rows):
    by_what = {(row["what"], row["system"]): row for row in rows}
    for what, bound, goal, base in GOALS:
        if (what, "hearsay") not in by_what or base and base not in by_what:
            continue
        own = by_what[what, "hearsay"]
        divisor = by_what[base]["median"] if base else 1
        value = own["median"] / divisor if own["median"] is not None and divisor else None
        unit = f" times that of {base[1] if base[0] == what else 'one topic'}" if base else ""
        yield (f"{own['row']}: {what}: {bound} {goal}{unit}: {shown(value)}",
               value is not None and (value <= goal if bound == AT_MOST else value >= goal))
    losses = [f"{row['system']} in row {row['row']}: {row['least_ratio']:.2%}"
              for row in rows if row["least_ratio"] < 1]
    yield "; ".join(["every accepted message is delivered", *losses]), not losses
