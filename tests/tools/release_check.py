#!/usr/bin/env python3
"""Runs every check that a release must pass, keeps each result with the commit, and ends with one table.

A step that has passed on this commit is not run again, and neither is a test that has passed within a step. So an
interrupted run goes on where it stopped. The exit code is 0 only if all steps have passed."""
import argparse
import dataclasses
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
RESULTS = ROOT / "build/release-check"
ON_RELEASE_BUILD = "cmake --build --preset release && HEARSAY_BUILD=$PWD/build/release /usr/bin/python3"
# `long` comes before the week and the hour, because it installs and configures what they need.
STEPS = {
    "long": "./dev test --long",
    "sim": "./dev sim --long",
    "asan": "./dev test --asan",
    "tsan": "./dev test --tsan",
    "fuzz": "./dev fuzz",
    "compat": "./dev compat --all",
    "outside": "./dev outside",
    "deb": "./dev deb --check",
    "guest": "./dev guest",
    "week": f"{ON_RELEASE_BUILD} tests/cluster/ordinary_week_long_test.py --minutes 30",
    "hour": f"{ON_RELEASE_BUILD} tests/cluster/bad_hour_long_test.py --minutes 60",
}


@dataclasses.dataclass
class Result:
    commit: str  # on which the step ran
    exit_code: int
    seconds: int
    remark: str  # how many tests were flaky or skipped


def git(*words: str) -> str:
    return subprocess.run(["git", *words], cwd=ROOT, text=True, stdout=subprocess.PIPE).stdout.strip()


def commit_of(name: str) -> str:
    return (git("rev-parse", "--verify", "--quiet", "--end-of-options", name + "^{commit}")
            or sys.exit(f"dev: release-check: there is no commit '{name}'"))


def require_clean(commit: str) -> None:
    if git("status", "--porcelain") or commit_of("HEAD") != commit:
        sys.exit(f"dev: release-check: the files differ from commit {commit[:8]}, so no result would be true of it")


def path_of(commit: str, step: str, suffix: str) -> pathlib.Path:
    return RESULTS / commit / f"{step}.{suffix}"


def load(commit: str, step: str) -> Result | None:
    path = path_of(commit, step, "json")
    return Result(**json.loads(path.read_text())) if path.exists() else None


def save(commit: str, step: str, result: Result) -> None:
    draft = path_of(commit, step, "new")
    draft.write_text(json.dumps(dataclasses.asdict(result)))
    draft.rename(path_of(commit, step, "json"))


def has_passed(commit: str, step: str) -> bool:
    result = load(commit, step)
    return result is not None and result.exit_code == 0


def run(commit: str, step: str) -> None:
    require_clean(commit)
    log = path_of(commit, step, "log")
    print(f"== {step}: the output goes to {log.relative_to(ROOT)}", flush=True)
    began = time.monotonic()
    passes = {"HEARSAY_PASSES": str(path_of(commit, step, "passes"))} if STEPS[step].startswith("./dev test") else {}
    with log.open("a") as output:
        child = subprocess.Popen(STEPS[step], shell=True, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=output,
                                 stderr=subprocess.STDOUT, env=os.environ | passes)
        try:
            child.wait()
        finally:
            child.wait()  # Ctrl-C has reached the step too, and it removes its namespaces and processes
    require_clean(commit)
    remarks = re.findall(r"^\d+ passed, \d+ failed, (.*)", log.read_text(errors="replace"), re.MULTILINE)
    save(commit, step, Result(commit, child.returncode, round(time.monotonic() - began), "; ".join(remarks)))


def print_table(commit: str) -> bool:
    """Returns whether all steps have passed."""
    print(f"{'step':8} {'result':8} {'minutes':>7}  commit")
    for step in STEPS:
        result = load(commit, step)
        if result is None:
            print(f"{step:8} not run")
        else:
            verdict = "FAILED" if result.exit_code else "passed"
            print(f"{step:8} {verdict:8} {result.seconds / 60:7.0f}  {result.commit[:8]}  {result.remark}".rstrip())
    lacking = [step for step in STEPS if not has_passed(commit, step)]
    print(f"{commit[:8]} " + (f"cannot be released without: {' '.join(lacking)}" if lacking else "can be released"))
    return not lacking


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev release-check", description=__doc__)
    parser.add_argument("steps", nargs="*", metavar="STEP",
                        help=f"run only these, even if they have passed: {', '.join(STEPS)}")
    parser.add_argument("--list", action="store_true", help="print the table, and run nothing")
    parser.add_argument("--after", metavar="COMMIT",
                        help="after a fix: take that commit's passes for all steps but the named ones")
    options = parser.parse_args()
    if unknown := [step for step in options.steps if step not in STEPS]:
        parser.error(f"there is no step '{unknown[0]}'; there are: {', '.join(STEPS)}")
    if options.after and not options.steps:
        parser.error("--after needs the steps that the fix can affect")
    return options


def take_passes(earlier: str, commit: str, repeated: list[str]) -> None:
    if git("merge-base", earlier, commit) != earlier:
        sys.exit(f"dev: release-check: {earlier[:8]} is no ancestor of this commit")
    for step in STEPS:
        result = load(earlier, step)
        if result and result.exit_code == 0 and step not in repeated and load(commit, step) is None:
            save(commit, step, result)


def main() -> int:
    options = parse_options()
    commit = commit_of("HEAD")
    require_clean(commit)
    if options.list:
        return 0 if print_table(commit) else 1
    (RESULTS / commit).mkdir(parents=True, exist_ok=True)
    if options.after:
        take_passes(commit_of(options.after), commit, options.steps)
    for step in options.steps:
        if has_passed(commit, step):
            for suffix in ("passes", "log"):
                path_of(commit, step, suffix).unlink(missing_ok=True)
        path_of(commit, step, "json").unlink(missing_ok=True)
    try:
        for step in STEPS:
            if step in (options.steps or STEPS) and not has_passed(commit, step):
                run(commit, step)
    except KeyboardInterrupt:
        print_table(commit)
        return 128 + signal.SIGINT
    return 0 if print_table(commit) else 1


if __name__ == "__main__":
    sys.exit(main())
