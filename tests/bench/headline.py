"""headline: the loads that users have, with the shipped configuration, beside NATS and Zenoh.

  1 many topics   2 many publishers   3 latency   4 and 5 slow links   6 highest rate   7 memory
  growth: what a host pays with 4 to 100 publishing hosts   four: four publishers at half of their highest rate

headline_rows.py measures them. HEARSAY_BENCH_ROWS chooses some, as 1,2,growth. Each system gets new networks in each of
HEARSAY_BENCH_ROUNDS (5), and the order alternates; with HEARSAY_BENCH_BEFORE that hearsayd takes its turn too. Growth
takes minutes, so it is measured in the first round only, unless it is chosen by name. Four is measured only by name."""
import functools
import time

import headline_rows as measures
from cases import shown
from load import median, times
from nats_mesh import NatsMesh
from rivals import present
from settings import Setting, daemons_in_turn
from systems import Hearsay
from zenoh import Zenoh

# The rows that share a network. A flood comes last, because it fills the stores.
NETWORKS = [
    (Setting("3"), {"1": measures.topics}),
    (Setting("16"), {"2": measures.chatter, "3": measures.quiet, "6": measures.loopback_rate}),
    (Setting("16@100"), {"4": measures.large, "5": measures.slow_rate}),
    (Setting("4"), {"7": measures.lone_memory, "6": measures.loopback_rate}),
    *((Setting(str(hosts)), {"growth": measures.growth}) for hosts in (4, 16, 64, 100)),
    *((Setting(where), {"four": functools.partial(measures.four_publishers, where)})
      for where in ("4", "4@1000", "4@100", "16")),
]
ROWS = sorted({row for _, rows in NETWORKS for row in rows})
# Neither stores messages, and an unpaced run tells nothing of a broker, which queues it.
RIVAL_ROWS = {NatsMesh: set(ROWS) - {"7", "four"}, Zenoh: {"6"}}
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
      for hosts in (4, 16) for rival, goal in (("zenoh", 1), ("nats", 1.5))),
    (measures.LONE_BYTES, AT_MOST, 300, None),
]


def chosen_rows(turn):
    named = set(times("ROWS", "").replace(",", " ").split())
    if unknown := named.difference(ROWS):
        raise RuntimeError(f"no row {', '.join(sorted(unknown))}; there are: {', '.join(ROWS)}")
    return named or set(ROWS) - ({"four", "growth"} if turn else {"four"})


def contenders(rivals, turn):
    """(name, class) of each."""
    others = ((rival.name, rival) for rival in rivals)
    own = ((daemon, Hearsay) for daemon in daemons_in_turn(turn))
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
        for setting, all_rows in NETWORKS:
            for name, make in contenders(rivals, turn):
                wanted = chosen_rows(turn).intersection(all_rows, RIVAL_ROWS.get(make, ROWS))
                if not wanted or make is not Hearsay and setting.nodes > RIVAL_HOSTS_MAX:
                    continue
                started = time.monotonic()
                with setting.network(make, lab, namespace) as system:
                    figures = [(row, figure) for row, measure in all_rows.items() if row in wanted
                               for figure in measure(system, namespace)]
                for row, figure in figures:
                    found.setdefault((row, figure.what, name), []).append(figure)
                print(f"  round {turn + 1}, {setting.name} hosts, {name} ({time.monotonic() - started:.0f} s): "
                      + ", ".join(f"[{row}] {shown(figure.value)}" for row, figure in figures), flush=True)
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
