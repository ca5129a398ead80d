"""slow_links: delivery over slow links, to leaves, between sites and to hosts that return.

The scenarios are those of tests/support/delivery.py. A requirement is reached when it holds in every run.
HEARSAY_BENCH_ROUNDS: the number of runs (5). HEARSAY_BENCH_CASES: rows or single cases, as 1,2-leaf,7 (all).
HEARSAY_BENCH_JOBS: at most so many run side by side (10; fewer of those that need the processor)."""
import dataclasses
import multiprocessing
import multiprocessing.connection
import os
import time
from collections.abc import Callable

from load import times
from nats_pair import nats_pair_beside_slow_host
from support import delivery
from support.lab import Lab
from support.topologies import diagnosis
from support.traffic import is_exactly_once

DELAY_MS = 20  # in each direction
OFFERED_KB_PER_S = 1000
# Runs side by side in each phase, for two cores. One that waits for its link takes a tenth of a core, one that
# measures a leaf's latency beside 1 MB/s half of one, and the rest all that they get.
JOBS = {"link": 10, "latency": 2, "processor": 2}


@dataclasses.dataclass
class Requirement:
    text: str
    holds: Callable[[dict], bool]


@dataclasses.dataclass
class Case:
    scenario: Callable[..., dict]
    options: dict
    requirements: list[Requirement]
    phase: str = "link"


def at_most(key, limit):
    return Requirement(f"{key} at most {limit}", lambda found: found[key] is not None and found[key] <= limit)


ONCE = Requirement("none lost, none twice, no gap", is_exactly_once)
# Gaps are right here: the rest has expired or was evicted.
ORDER = Requirement("the one-hour message is delivered, once",
                    lambda found: (found["accepted"], found["lost"], found["twice"]) == (1, 0, 0))
FULL_RATE = Requirement("95% of the offered rate", lambda found: found["kB_per_s"] >= 0.95 * OFFERED_KB_PER_S)
SLOWED = Requirement("the publisher is slowed and told why",
                     lambda found: found["told_why"] and not FULL_RATE.holds(found))
NAMED = Requirement("a finding names the slow host and flood.leaf", lambda found: found["named"])
ALARMS = [ONCE, at_most("alarms_refused", 0), at_most("max_ms", 1000)]
LEAF_ALARMS = [*ALARMS, at_most("p99_ms", 50)]
FULL, LEAF, DELAYED = {"is_leaf": False}, {"is_leaf": True}, {"delay_ms": DELAY_MS}

# A name starts with the row of the case. Those without requirements are for comparison.
CASES = {
    "1-sites": Case(delivery.overloaded_site_link, {}, [ONCE, SLOWED]),
    "1-sites-delay": Case(delivery.overloaded_site_link, DELAYED, [ONCE, SLOWED]),
    "1-relayed": Case(delivery.overloaded_site_link, {"is_relayed": True}, [ONCE, SLOWED]),
    "1-large": Case(delivery.overloaded_site_link, {"payload_size": 100_000}, [ONCE, SLOWED]),
    "1-short-lived": Case(delivery.overloaded_site_link, {"is_relayed": True, "lifetime": 10, "seconds": 30},
                          [at_most("untold", 0), at_most("twice", 0), SLOWED]),
    "2-full": Case(delivery.alarms_beside_logs, FULL, ALARMS),
    "2-full-delay": Case(delivery.alarms_beside_logs, FULL | DELAYED, ALARMS),
    "2-leaf": Case(delivery.alarms_beside_logs, LEAF, LEAF_ALARMS, phase="latency"),
    "2-leaf-delay": Case(delivery.alarms_beside_logs, LEAF | DELAYED, LEAF_ALARMS, phase="latency"),
    "3-window": Case(delivery.order_behind_many_batches, {}, [ORDER], phase="processor"),
    "4-store": Case(delivery.order_behind_full_store, {}, [ORDER], phase="processor"),
    "5-full": Case(delivery.pair_beside_slow_host, FULL, [ONCE, NAMED]),
    "5-leaf": Case(delivery.pair_beside_slow_host, LEAF, [ONCE, FULL_RATE]),
    "5-nats": Case(nats_pair_beside_slow_host, {}, []),
    "6-full": Case(delivery.bytes_to_bystander, FULL, []),
    "6-leaf": Case(delivery.bytes_to_bystander, LEAF, [at_most(key, 0.02) for key in ("logs", "letter", "answers")]),
    "7-default": Case(delivery.copies_between_sites, {"has_site_tag": False}, [ONCE]),
    "7-site-tag": Case(delivery.copies_between_sites, {"has_site_tag": True},
                       [ONCE, at_most("copies", 3), at_most("copies_by_bytes", 3)]),
}


def chosen_cases():
    words = set(times("CASES", "").replace(",", " ").split())
    if unknown := words - {word for name in CASES for word in (name, name[0])}:
        raise RuntimeError(f"no row or case {', '.join(sorted(unknown))}; there are: {', '.join(CASES)}")
    return [name for name in CASES if not words or words & {name, name[0]}]


def shown(value):
    if isinstance(value, float):
        return f"{value:.0f}" if value >= 100 else f"{value:.3g}"
    return str(value)


def measure(name, turn, results):
    """One run, in a process of its own: a Lab is named after its process, and readers must not share an interpreter."""
    case, started = CASES[name], time.monotonic()
    options = case.options | ({"fast_count": 5 + turn % 4} if case.scenario is delivery.alarms_beside_logs else {})
    with Lab() as lab:
        try:
            found = case.scenario(lab, **options)
        except Exception:
            print(f"  {name}, run {turn + 1}: FAILED\n{diagnosis(lab)}", flush=True)
            raise
        missed = [requirement.text for requirement in case.requirements if not requirement.holds(found)]
        details = f"\n    MISSED {'; '.join(missed)}\n{diagnosis(lab)}" if missed else ""
    print(f"  {name}, run {turn + 1} ({time.monotonic() - started:.0f} s, {sum(os.times()[:4]):.0f} s of a core): "
          + ", ".join(f"{key} {shown(value)}" for key, value in found.items()) + details, flush=True)
    results.put(found)


def side_by_side(runs, jobs):
    """Yields a row for each (case, turn); it has `error` where the scenario could not finish."""
    context, running = multiprocessing.get_context("fork"), {}
    while runs or running:
        if runs and len(running) < jobs:
            (name, turn), results = runs.pop(0), context.SimpleQueue()
            # As a daemon it gets SIGTERM when this process exits, and removes its namespaces.
            process = context.Process(target=measure, args=(name, turn, results), daemon=True)
            process.start()
            running[process.sentinel] = process, results, {"name": "slow_links", "case": name, "run": turn + 1}
            time.sleep(1)  # setting up several networks at once would delay the alarms of others
            continue
        for sentinel in multiprocessing.connection.wait(running):
            process, results, row = running.pop(sentinel)
            process.join()
            yield row | ({"error": f"exit code {process.exitcode}"} if results.empty() else results.get())


def run(_lab, _namespace):
    runs = [(name, turn) for turn in range(times("ROUNDS", 5)) for name in chosen_cases()]
    rows = []
    for phase, jobs in JOBS.items():
        rows += side_by_side([(name, turn) for name, turn in runs if CASES[name].phase == phase],
                             max(1, min(jobs, times("JOBS", jobs))))
    return sorted(rows, key=lambda row: (row["case"], row["run"]))


def by_case(rows):
    return {name: own for name in CASES if (own := [row for row in rows if row["case"] == name])}


def print_table(rows):
    """The range of each figure over the runs: the cases have too few columns in common for one table."""
    print()
    for name, runs in by_case(rows).items():
        figures = {}
        for row in runs:
            for key, value in row.items():
                if key not in ("name", "case", "run") and value is not None:
                    figures.setdefault(key, []).append(value)
        print(f"  {name:14}", ", ".join(f"{key} " + " to ".join(dict.fromkeys([shown(min(values)), shown(max(values))]))
                                        for key, values in figures.items()))


def targets(rows):
    for name, runs in by_case(rows).items():
        for requirement in CASES[name].requirements:
            held = sum("error" not in row and requirement.holds(row) for row in runs)
            yield f"{name}: {requirement.text}: {held} of {len(runs)} runs", held == len(runs)
