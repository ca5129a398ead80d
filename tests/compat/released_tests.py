"""Runs the end-to-end, cluster and library tests of a release, unchanged, against this build.

The release's own CMake files say which tests there are, and tests/tools/run.py runs them. They run in a copy of the
release in which all that is shipped from the source tree, such as the Python module, is this tree's. The library tests
run with the release's libraries, and again with this tree's: @new-library at this daemon, @old-daemon at its own.
"""
import ast
import contextlib
import dataclasses
import io
import pathlib
import re
import shutil
import sys

import all_routed
from differences import Difference, Outcome, is_within, outcome_of
from release import ROOT, Build, run, unpack

sys.path.append(str(ROOT / "tests/tools"))

from run import Job, Run, known_tests, reasons_for_skips

SUITES = ("e2e", "cluster", "libraries")
SHIPPED = ("client", "config", "packaging", "package.json", "pyproject.toml")
SKIP_BY_LANGUAGE = re.compile(r'@unittest\.skip(?:If|Unless)\(LANGUAGE (?:[=!]= "\w+"|in \([\w", ]+\)), "(.+)"\)')
CACHES = ("go-cache", "resolved")  # tests look for these in their tree's build/


def copy_of(old: Build, folder: pathlib.Path) -> pathlib.Path:
    """Without a build, so that no test can fall back on the release's programs."""
    shutil.rmtree(folder, ignore_errors=True)
    (folder / "build").mkdir(parents=True)
    unpack(old.commit, folder)
    run("git", "init", cwd=folder)  # tests of `go get` and npm ask git for the files
    objects = run("git", "rev-parse", "--path-format=absolute", "--git-path", "objects")
    (folder / ".git/objects/info/alternates").write_text(objects)  # others take earlier releases from the history
    (ROOT / "build/go-cache").mkdir(parents=True, exist_ok=True)
    for name in CACHES:
        (folder / "build" / name).symlink_to(ROOT / "build" / name)
    return folder


def with_shipped_files(new: Build, tree: pathlib.Path) -> pathlib.Path:
    """Go's tests stand beside the library, and stay those of the release."""
    for name in SHIPPED:
        if (new.source / name).is_file():
            shutil.copy(new.source / name, tree / name)
            continue
        for file in (tree / name).rglob("*"):
            if file.is_file() and not file.match("*_test.go"):
                file.unlink()
        shutil.copytree(new.source / name, tree / name, dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns("*_test.go", "__pycache__"))
    # One of them calls an unexported method that has gone, and would keep all the others from compiling.
    for test in tree.glob("client/go/hearsay/lines_test.go"):
        test.write_text(test.read_text().replace(".encode(nil)", ".draft().finish()"))
    return tree


def of_case(test: Job, case: str) -> Job:
    """`case`: SCRIPT.CLASS or SCRIPT.CLASS.METHOD."""
    if case == test.name:
        return dataclasses.replace(test, verdict="")
    command = test.command[:-1] if "." in test.name else test.command
    return dataclasses.replace(test, name=case, command=[*command, case.partition(".")[2]], verdict="")


def in_parts(test: Job) -> list[Job]:
    """run_tests() of tests/support stops at the first failure, so each of its cases becomes a test."""
    tree = ast.parse(pathlib.Path(test.folder, test.command[1]).read_text())
    cases = [ast.unparse(case) for node in ast.walk(tree)
             if isinstance(node, ast.Call) and ast.unparse(node.func) == "run_tests" for case in node.args]
    return [of_case(test, f"{test.name}.{case}") for case in cases] or [test]


def tests_of(old: Build, new: Build) -> list[Job]:
    place = new.build.resolve() / "compat" / old.commit
    listing = place / "listing"
    run("cmake", "--preset", "dev", "-B", listing, cwd=old.source)
    released = copy_of(old, place / "released")
    upgraded = with_shipped_files(new, copy_of(old, place / "upgraded"))

    def placed(test: Job, suffix: str, tree: pathlib.Path, programs: Build, library: Build) -> Job:
        def moved(text: str) -> str:
            return text.replace(str(listing), str(programs.build.resolve())) if str(listing) in text else \
                text.replace(str(old.source), str(tree))
        environment = {name: moved(value) for name, value in test.environment.items()}
        return dataclasses.replace(
            test, name=test.name + suffix, command=[moved(word) for word in test.command], folder=moved(test.folder),
            environment={**environment, "HEARSAY_LIBRARY": str(library.library.resolve())})

    tests = []
    for test in known_tests(listing):
        if not any(pathlib.Path(test.folder).is_relative_to(old.source / "tests" / suite) for suite in SUITES):
            continue
        if "libraries" not in test.labels:
            tests += in_parts(placed(test, "", upgraded, new, new))
            continue
        tests += [placed(test, "", released, new, old), placed(test, "@new-library", upgraded, new, new)]
        if test.name.startswith("libraries_scenarios_"):
            tests.append(placed(test, "@old-daemon", upgraded, old, new))
    return tests


def routed_tests_of(old: Build, new: Build) -> list[Job]:
    """The end-to-end tests of messaging, on daemons that route every topic."""
    tests = [test for test in tests_of(old, new) if any(is_within(test.name, name) for name in all_routed.MESSAGING)]
    support = pathlib.Path(tests[0].folder, "support").resolve()
    shutil.copy(all_routed.__file__, support)
    with open(support / "harness.py", "a") as harness:
        harness.write("\nimport sys\nfrom support import all_routed\nall_routed.route_all(sys.modules[__name__])\n")
    return tests


def chosen(tests: list[Job], words: list[str]) -> list[Job]:
    """By label, or by the name of a script, a class or a case. Long tests run only when they are named."""
    found = {}
    for word in words:
        matches = [test for test in tests if is_within(test.name, word)
                   or word in test.labels and (word == "long" or "long" not in test.labels)]
        matches = matches or [of_case(test, word) for test in tests if is_within(word, test.name)]
        if not matches and word not in SUITES:  # an early release lacks a suite
            sys.exit(f"compat: no scenario, test or label '{word}'; ./dev compat --list names them")
        found.update({test.name: test for test in matches})
    return list(found.values())


def skipped_here(test: Job, output: str) -> int:
    """The cases that this machine could not run. One that does not apply to a library runs on no machine."""
    inapplicable = SKIP_BY_LANGUAGE.findall(test.script) if test.verdict != "skipped" else []
    return sum(reason not in inapplicable for reason in reasons_for_skips(output, test.skipped))


class ReleasedRun(Run):
    """A run that judges by the list of expected differences."""

    def __init__(self, build: pathlib.Path, commit: str, tests: list[Job], listed: list[Difference],
                 jobs: int | None) -> None:
        super().__init__(build, tests, is_timed=False, again=f"./dev compat --release {commit}", builds_all=False)
        self.logs = build / "logs" / commit
        self.logs.mkdir(exist_ok=True)
        self.listed, self.jobs = listed, jobs
        self.outcomes: dict[str, Outcome] = {}

    def log_of(self, job: Job) -> pathlib.Path:
        return self.logs / super().log_of(job).name

    def may_start(self, job: Job) -> bool:
        return (self.jobs is None or len(self.running) < self.jobs) and super().may_start(job)

    def seconds_left(self) -> float:
        return super().seconds_left() * max(self.side_by_side / (self.jobs or self.side_by_side), 1)

    def look_at(self, process) -> None:
        job = self.running[process]
        if job in self.builds:
            return super().look_at(process)
        with contextlib.redirect_stdout(io.StringIO()):  # it would show an expected difference as a failure
            super().look_at(process)
        if process not in self.running:
            listed = [] if job.has_sanitizer_report else self.listed
            output = self.output_of(job)
            outcome = outcome_of(job.name, job.verdict, skipped_here(job, output), output, listed)
            self.outcomes[job.name] = outcome
            self.say(outcome.verdict, f"{job.name} ({job.seconds:.0f} s)")

    def try_alone(self) -> None:
        """As in `./dev test`, but only the cases that broke are run again."""
        if len(self.tests) == 1 and "." in self.tests[0].name:
            return
        for test in self.tests:
            outcome = self.outcomes.get(test.name)
            for case in list(outcome.broken) if outcome and not test.has_sanitizer_report else []:
                if case == test.name:
                    self.log_of(test).rename(self.log_of(test).with_suffix(".first"))
                if passed := self.outcome_alone(of_case(test, case)):
                    del outcome.broken[case]
                    outcome.retried.append(case)
                    outcome.expected += passed.expected
                    outcome.outdated += passed.outdated
                self.outcomes[test.name] = outcome

    def outcome_alone(self, case: Job) -> Outcome | None:
        """None unless it passes the retry and all confirmations."""
        for _ in self.runs_alone(case):
            outcome = self.outcomes.pop(case.name)
            if outcome.broken or outcome.skipped:
                return None
        return outcome

    def show(self, test: Job, outcome: Outcome) -> None:
        for each in outcome.expected:
            print(f"differs  {each.case}: {each.kind}: {each.reason}")
        for case in outcome.retried:
            print(f"RETRIED  {case}: failed, then did not alone; not counted as kept")
        if outcome.skipped:
            print(f"skipped  {outcome.skipped} in {test.name} ({self.log_of(test)})")
        for each in outcome.outdated:
            print(f"OUTDATED {each.case} no longer fails with '{each.fails_with}': remove it from the list")
        for case, failure in outcome.broken.items():
            print(f"BROKEN   {case} ({self.log_of(test)}); again: {self.again} {case}")
            print(*(f"    {line[:200]}" for line in failure.strip().splitlines()[-20:]), sep="\n")

    def report(self, stray_reports: str, note: str) -> bool:
        for test in self.tests:
            self.show(test, self.outcomes.get(test.name, Outcome()))
        print(stray_reports, end="")
        print(self.costs())
        return not stray_reports

    def verdicts(self) -> list[str]:
        """One for each test. A run that a sanitizer objects to has one more."""
        is_clean = self.run("")
        return [self.outcomes[test.name].verdict if test.name in self.outcomes else "NOT RUN"
                for test in self.tests] + ["BROKEN"] * (not is_clean)
