#!/usr/bin/env python3
"""Shows with real daemons that this tree keeps what the releases have promised.

Without names it runs each scenario of scenarios.py with each release, and then the tests of the newest release
against this build. Ends with 1 when a promise is broken, and otherwise with 77 when something had to be skipped.
"""
import argparse
import collections
import os
import signal
import sys
import time
import traceback
from collections.abc import Callable

from differences import LIST, differences_of, is_within
from release import GOLDEN, Build, newest_release, release, this_tree
from released_tests import SUITES, ReleasedRun, chosen, routed_tests_of, tests_of
from scenario_run import ScenarioRun, scenario_job
from scenarios import SCENARIOS
from support.lab import SKIPPED, Skip

Scenario = Callable[[Build, Build], str]
BY_NAME = {scenario.__name__: scenario for scenario in SCENARIOS}
GROUPS = {"scenarios": list(BY_NAME), "tests": list(SUITES)}
FAILING = {"BROKEN", "OUTDATED", "NOT RUN"}


def run(scenario: Scenario, old: Build, new: Build) -> tuple[str, str]:
    """The verdict, and what was seen."""
    try:
        return "kept", scenario(old, new)
    except Skip as skip:
        return "skipped", f"skipped: {skip}"
    except Exception as failure:
        is_told = isinstance(failure, AssertionError) and str(failure)
        return "BROKEN", str(failure) if is_told else traceback.format_exc()


def built(commit: str) -> Build:
    print(f"== release {commit}: building, which takes minutes the first time", flush=True)
    return release(commit)


def released_run(commit: str, words: list[str], jobs: int | None) -> ReleasedRun:
    tests, listed = tests_of(built(commit), this_tree()), differences_of(commit)
    for each in listed:
        if not any(is_within(each.case, test.name) for test in tests):
            sys.exit(f"compat: {LIST.name} lists {each.case}, which is no test of {commit}")
    return ReleasedRun(this_tree().build.resolve(), commit, chosen(tests, words), listed, jobs)


def routed_run(commit: str, words: list[str], jobs: int | None) -> ReleasedRun:
    tests = chosen(routed_tests_of(release(commit, with_programs=False), this_tree()), words or ["e2e"])
    listed = differences_of(commit) + differences_of(f"{commit}-routed")
    routed = ReleasedRun(this_tree().build.resolve(), commit, tests, listed, jobs)
    routed.again += " --routed"
    return routed


def scenario_run(commits: list[str], names: list[str], jobs: int | None) -> ScenarioRun:
    for commit in commits:
        built(commit)
    command = [sys.executable, os.path.abspath(__file__), "--in-this-process", "--release"]
    return ScenarioRun(this_tree().build.resolve(), [scenario_job(commit, name, [*command, commit, name])
                                                     for commit in commits for name in names], jobs)


def exit_code_of(verdicts: list[str]) -> int:
    if not verdicts or FAILING & set(verdicts):
        return 1
    return SKIPPED if "skipped" in verdicts else 0


def options_of(releases: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev compat", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME",
                        help="scenarios, tests, e2e, cluster, libraries, long; a scenario; a test, or TEST.CLASS.CASE")
    parser.add_argument("--release", choices=releases, help="only this one, also for the tests")
    parser.add_argument("--jobs", type=int, choices=range(1, 13), metavar="N",
                        help="at most so many scenarios or tests at a time")
    parser.add_argument("--routed", action="store_true", help="the release's tests of messaging, all topics routed")
    parser.add_argument("--in-this-process", action="store_true", help=argparse.SUPPRESS)  # one scenario of a run
    parser.add_argument("--list", action="store_true", help="name the scenarios and the tests")
    return parser.parse_intermixed_args()


def main() -> int:
    releases = sorted(folder.name for folder in GOLDEN.iterdir())
    options = options_of(releases)
    if options.in_this_process:
        verdict, seen = run(BY_NAME[options.names[0]], release(options.release), this_tree())
        print(seen)
        return exit_code_of([verdict])
    tested = options.release or newest_release(releases)
    if options.list:
        print(*BY_NAME, *(test.name for test in tests_of(release(tested), this_tree())), sep="\n")
        return 0
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(130))
    if options.routed:
        return exit_code_of(routed_run(tested, options.names, options.jobs).verdicts())
    names = [name for word in options.names or GROUPS for name in GROUPS.get(word, [word])]
    scenarios = [name for name in dict.fromkeys(names) if name in BY_NAME]
    words = [name for name in names if name not in BY_NAME]
    tests = released_run(tested, words, options.jobs) if words else None  # a mistyped name shows at once

    rows, verdicts = [], []
    if scenarios:
        together = scenario_run([options.release] if options.release else releases, scenarios, options.jobs)
        verdicts += together.verdicts()
        for job, verdict in zip(together.tests, verdicts):
            name, commit = job.name.split()
            rows.append(f"{commit:9} {name:32} {job.seconds:5.0f} s  {verdict}")
    if tests:
        print(f"== the tests of {tested}", flush=True)
        started = time.monotonic()
        counts = collections.Counter(tests.verdicts())
        verdicts += counts
        rows.append(f"{tested:9} {'its own tests':32} {time.monotonic() - started:5.0f} s  "
                    + (", ".join(f"{count} {verdict}" for verdict, count in counts.most_common()) or "NOT RUN"))
    print("== promises\n" + "\n".join(rows))
    return exit_code_of(verdicts)


if __name__ == "__main__":
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    sys.exit(main())
