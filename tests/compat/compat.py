#!/usr/bin/env python3
"""Shows with real daemons that this tree keeps what a release has promised: `./dev compat [NAME...]`.

Each scenario is a function of scenarios.py, given the programs of the release and those of this tree;
names choose among them. Ends with 1 when a promise is broken, with 77 where no network namespaces can
be made.
"""
import os
import sys
import time
import traceback
from collections.abc import Callable

from release import GOLDEN, Build, release, this_tree
from scenarios import SCENARIOS
from support.lab import SKIPPED, Skip

Scenario = Callable[[Build, Build], str]


def chosen(names: list[str]) -> list[Scenario]:
    by_name = {scenario.__name__: scenario for scenario in SCENARIOS}
    if unknown := set(names) - set(by_name):
        sys.exit(f"compat: no scenario {', '.join(sorted(unknown))}; there are: {', '.join(by_name)}")
    return [by_name[name] for name in names] or SCENARIOS


def run(scenario: Scenario, old: Build, new: Build) -> tuple[bool, str]:
    """Whether the promise holds, and what was seen."""
    try:
        return True, scenario(old, new)
    except Skip:
        raise
    except Exception as failure:
        is_told = isinstance(failure, AssertionError) and str(failure)
        return False, str(failure) if is_told else traceback.format_exc()


def main() -> None:
    scenarios = chosen(sys.argv[1:])
    rows, is_kept = [], True
    for folder in sorted(GOLDEN.iterdir()):
        print(f"== release {folder.name}: building, which takes minutes the first time", flush=True)
        old = release(folder.name)
        for scenario in scenarios:
            name = scenario.__name__.replace("_", " ")
            print(f"== {name}", flush=True)
            started = time.monotonic()
            is_good, seen = run(scenario, old, this_tree())
            is_kept &= is_good
            print(seen, flush=True)
            rows.append(f"{folder.name}  {name:32} {time.monotonic() - started:5.0f} s  "
                        f"{'kept' if is_good else 'BROKEN'}")
    print("== promises\n" + "\n".join(rows))
    sys.exit(0 if is_kept else 1)


if __name__ == "__main__":
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    try:
        main()
    except Skip as skip:
        print(f"skipped: {skip}")
        sys.exit(SKIPPED)
