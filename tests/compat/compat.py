#!/usr/bin/env python3
"""Shows with real daemons that this tree keeps what the newest release has promised.

Without names it runs the scenarios of scenarios.py, and beside them the release's own tests against this build.
Ends with 1 when a promise is broken, and otherwise with 77 when something had to be skipped.
"""
import argparse
import collections
import os
import signal
import sys
import traceback

from compat_run import CompatRun, Job, chosen
from differences import LIST, differences_of, is_within, not_run_of
from release import GOLDEN, Build, newest_release, release, this_tree
from released_tests import tests_of
from scenarios import SCENARIOS
from support.lab import SKIPPED, Skip

BY_NAME = {scenario.__name__: scenario for scenario in SCENARIOS}
FAILING = {"BROKEN", "OUTDATED", "NOT RUN"}
SCENARIO_TIMEOUT = 1800  # only ends a hang; every wait of a scenario is bounded


def run_scenario(name: str, old: Build) -> int:
    """Prints what was seen, and returns the exit code."""
    try:
        print(BY_NAME[name](old, this_tree()))
        return 0
    except Skip as skip:
        print(f"skipped: {skip}")
        return SKIPPED
    except Exception:
        traceback.print_exc(file=sys.stdout)
        return 1


def scenario_jobs() -> list[Job]:
    """Scenarios share nothing: a lab names its namespaces after its process, and other hosts have their own folders."""
    command = [sys.executable, os.path.abspath(__file__), "--in-this-process"]
    return [Job(name, [*command, name], os.getcwd(), {"scenarios"}, timeout=SCENARIO_TIMEOUT)
            for name in BY_NAME]


def exit_code_of(verdicts: list[str]) -> int:
    if not verdicts or FAILING & set(verdicts):
        return 1
    return SKIPPED if "skipped" in verdicts else 0


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev compat", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", default=["scenarios", "tests"],
                        help="scenarios, tests, e2e, cluster, libraries, long; a scenario; a test, or TEST.CLASS.CASE")
    parser.add_argument("--all", action="store_true", help="also run the release's tests with the label `slow`")
    parser.add_argument("--jobs", type=int, choices=range(1, 13), metavar="N",
                        help="run at most N scenarios or tests at a time (default: five for each core)")
    parser.add_argument("--in-this-process", action="store_true", help=argparse.SUPPRESS)  # one scenario of a run
    parser.add_argument("--list", action="store_true", help="name the scenarios and the tests")
    return parser.parse_intermixed_args()


def main() -> int:
    options = parse_options()
    commit = newest_release([folder.name for folder in GOLDEN.iterdir()])
    if options.in_this_process:
        return run_scenario(options.names[0], release(commit))
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(130))
    print(f"== release {commit}: building, which takes minutes the first time", file=sys.stderr, flush=True)
    old, new = release(commit), this_tree()
    jobs, listed, not_run = scenario_jobs(), differences_of(commit), not_run_of(commit)
    has_only_scenarios = set(options.names) <= {"scenarios", *BY_NAME}
    if not has_only_scenarios:
        tests = tests_of(old, new, set(not_run))
        for each in listed:
            if not any(is_within(each.case, test.name) for test in tests):
                sys.exit(f"compat: {LIST.name} lists {each.case}, which is no test of {commit}")
        jobs += tests
    if options.list:
        print(*(job.name for job in jobs), sep="\n")
        return 0
    wanted = chosen(jobs, options.names, options.all)
    is_timed = has_only_scenarios and 1 in (options.jobs, len(wanted))
    verdicts = CompatRun(new.build.resolve(), commit, wanted, listed, options.jobs, is_timed).verdicts()
    if "tests" in options.names:
        print(*(f"not run  {name}: {reason}" for name, reason in not_run.items()), sep="\n")
    if left_out := len(chosen(jobs, options.names, is_all=True)) - len(wanted):
        print(f"tests that only --all runs: {left_out}")
    print(", ".join(f"{count} {verdict}" for verdict, count in collections.Counter(verdicts).most_common()))
    return exit_code_of(verdicts)


if __name__ == "__main__":
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    sys.exit(main())
