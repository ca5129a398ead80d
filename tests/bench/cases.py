"""Benchmarks that are a table of scenarios with requirements. A requirement is reached when it holds in every run.

HEARSAY_BENCH_CASES: rows or single cases, as 1,2-leaf,7 (all). HEARSAY_BENCH_ROUNDS: the number of runs (5).
HEARSAY_BENCH_JOBS: at most so many run side by side (as many as the benchmark allows for their phase).
HEARSAY_BENCH_KEEP: a directory that gets each run's logs, configurations and final `status --json`."""
import dataclasses
import multiprocessing
import multiprocessing.connection
import os
import pathlib
import shutil
import time
from collections.abc import Callable

from load import times
from support.lab import Lab
from support.topologies import diagnosis
from support.traffic import is_exactly_once

DIAGNOSED_HOSTS_MAX = 20  # the lines of more hosts would bury the figures


@dataclasses.dataclass
class Requirement:
    text: str
    holds: Callable[[dict], bool]


@dataclasses.dataclass
class Case:
    """`scenario` takes an empty Lab and the options, and returns figures. Without requirements it is a comparison."""
    scenario: Callable[..., dict]
    options: dict
    requirements: list[Requirement]
    phase: str = "link"
    options_of_turn: Callable[[int], dict] = lambda _turn: {}


def at_most(key, limit):
    return Requirement(f"{key} at most {limit}", lambda found: found[key] is not None and found[key] <= limit)


ONCE = Requirement("none lost, none twice, no gap", is_exactly_once)


def shown(value):
    """None stands for what did not happen within the scenario's time."""
    if isinstance(value, float):
        return f"{value:.0f}" if value >= 100 else f"{value:.3g}"
    return "never" if value is None else str(value)


def shown_range(values):
    known = sorted(value for value in values if value is not None)
    ends = known[:1] + known[-1:] + [None] * (None in values)
    return " to ".join(dict.fromkeys(map(shown, ends)))


def keep_files(lab, folder):
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for host in lab.hosts.values():
        if host.process and host.process.poll() is None:
            (folder / f"{host.name}.status.json").write_text(host.command("status", "--json").stdout)
    for path in (*lab.folder.glob("*/log"), *lab.folder.glob("*/hearsay.toml")):
        shutil.copy(path, folder / f"{path.parent.name}.{path.name}")
    for path in lab.folder.glob("*.log"):
        shutil.copy(path, folder)


@dataclasses.dataclass
class Table:
    """The name of a case starts with its row, as in 2-leaf. Phases follow each other; `jobs` says how many runs of
    each go side by side."""
    name: str
    cases: dict[str, Case]
    jobs: dict[str, int]

    def chosen_cases(self):
        words = set(times("CASES", "").replace(",", " ").split())
        words_of = {name: {name, name.partition("-")[0]} for name in self.cases}
        if unknown := words.difference(*words_of.values()):
            raise RuntimeError(f"no row or case {', '.join(sorted(unknown))}; there are: {', '.join(self.cases)}")
        return [name for name in self.cases if not words or words & words_of[name]]

    def measure(self, name, turn, results):
        """One run, in a process of its own: a Lab is named after its process, and readers must not share an
        interpreter."""
        case, started = self.cases[name], time.monotonic()
        with Lab() as lab:
            try:
                found = case.scenario(lab, **case.options, **case.options_of_turn(turn))
            except Exception:
                print(f"  {name}, run {turn + 1}: FAILED\n{diagnosis(lab)}", flush=True)
                raise
            finally:
                if kept := times("KEEP", ""):
                    keep_files(lab, pathlib.Path(kept) / f"{self.name}-{name}-run{turn + 1}")
            details = [f"    {'holds ' if each.holds(found) else 'MISSED'} {each.text}" for each in case.requirements]
            if len(lab.hosts) <= DIAGNOSED_HOSTS_MAX and not all(each.holds(found) for each in case.requirements):
                details.append(diagnosis(lab))
        cost = f"{time.monotonic() - started:.0f} s, {sum(os.times()[:4]):.0f} s of a core"
        figures = ", ".join(f"{key} {shown(value)}" for key, value in found.items())
        print("\n".join([f"  {name}, run {turn + 1} ({cost}): {figures}", *details]), flush=True)
        results.put(found)

    def side_by_side(self, runs, jobs):
        """Yields a row for each (case, turn); it has `error` where the scenario could not finish."""
        context, running = multiprocessing.get_context("fork"), {}
        while runs or running:
            if runs and len(running) < jobs:
                (name, turn), results = runs.pop(0), context.SimpleQueue()
                # As a daemon it gets SIGTERM when this process exits, and removes its namespaces.
                process = context.Process(target=self.measure, args=(name, turn, results), daemon=True)
                process.start()
                running[process.sentinel] = process, results, {"name": self.name, "case": name, "run": turn + 1}
                time.sleep(1)  # setting up several networks at once would delay the messages of others
                continue
            for sentinel in multiprocessing.connection.wait(running):
                process, results, row = running.pop(sentinel)
                process.join()
                yield row | ({"error": f"exit code {process.exitcode}"} if results.empty() else results.get())

    def run(self, _lab, _namespace):
        names = self.chosen_cases()
        runs = [(name, turn) for turn in range(times("ROUNDS", 5)) for name in names]
        rows = []
        for phase, jobs in self.jobs.items():
            rows += self.side_by_side([(name, turn) for name, turn in runs if self.cases[name].phase == phase],
                                      max(1, min(jobs, times("JOBS", jobs))))
        return sorted(rows, key=lambda row: (names.index(row["case"]), row["run"]))

    def by_case(self, rows):
        return {name: own for name in self.cases if (own := [row for row in rows if row["case"] == name])}

    def print_ranges(self, rows):
        """The range of each figure over the runs: the cases have too few columns in common for one table."""
        print()
        for name, runs in self.by_case(rows).items():
            figures = {}
            for row in runs:
                for key, value in row.items():
                    if key not in ("name", "case", "run"):
                        figures.setdefault(key, []).append(value)
            print(f"  {name:16}", ", ".join(f"{key} {shown_range(values)}" for key, values in figures.items()))

    def targets(self, rows):
        for name, runs in self.by_case(rows).items():
            for requirement in self.cases[name].requirements:
                held = sum("error" not in row and requirement.holds(row) for row in runs)
                yield f"{name}: {requirement.text}: {held} of {len(runs)} runs", held == len(runs)
