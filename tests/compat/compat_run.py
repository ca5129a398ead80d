"""Runs scenarios and the tests of a release side by side, with tests/tools/run.py, and gives each its verdict."""
import contextlib
import dataclasses
import io
import pathlib
import re
import subprocess
import sys

from differences import Difference, Outcome, is_within, outcome_of
from release import ROOT

sys.path.append(str(ROOT / "tests/tools"))

from run import Job, Run, reasons_for_skips

ONLY_WITH_ALL = "only with --all"  # a label
SKIP_BY_LANGUAGE = re.compile(r'@unittest\.skip(?:If|Unless)\(LANGUAGE (?:[=!]= "\w+"|in \([\w", ]+\)), "(.+)"\)')


def of_case(test: Job, case: str) -> Job:
    """`case`: SCRIPT.CLASS or SCRIPT.CLASS.METHOD."""
    if case == test.name:
        return dataclasses.replace(test, verdict="")
    command = test.command[:-1] if "." in test.name else test.command
    return dataclasses.replace(test, name=case, command=[*command, case.partition(".")[2]], verdict="")


def chosen(tests: list[Job], words: list[str], is_all: bool) -> list[Job]:
    """By label, or by the name of a scenario, a script, a class or a case. Long tests run only when they are named."""
    found = {}
    for word in words:
        left_out = {"long", *([] if is_all else [ONLY_WITH_ALL])} if word != "long" else set()
        matches = [test for test in tests
                   if is_within(test.name, word) or word in test.labels and not test.labels & left_out]
        matches = matches or [of_case(test, word) for test in tests if is_within(word, test.name)]
        if not matches:
            sys.exit(f"compat: no scenario, test or label '{word}'; ./dev compat --list names them")
        found.update({test.name: test for test in matches})
    return list(found.values())


def skipped_here(test: Job, output: str) -> int:
    """The cases that this machine could not run. One that does not apply to a library runs on no machine."""
    inapplicable = SKIP_BY_LANGUAGE.findall(test.script) if test.verdict != "skipped" else []
    return sum(reason not in inapplicable for reason in reasons_for_skips(output, test.skipped))


class CompatRun(Run):
    """A run that judges by the list of expected differences. A timed one has the deadlines as written, and no retry."""

    def __init__(self, build: pathlib.Path, commit: str, tests: list[Job], listed: list[Difference],
                 jobs: int | None = None, is_timed: bool = False) -> None:
        super().__init__(build, tests, is_timed, again="./dev compat", builds_all=False)
        self.side_by_side = jobs or self.side_by_side
        self.logs = build / "logs" / commit
        self.logs.mkdir(exist_ok=True)
        self.listed = listed
        self.outcomes: dict[str, Outcome] = {}

    def log_of(self, job: Job) -> pathlib.Path:
        return self.logs / super().log_of(job).name

    def usual_of(self, job: Job) -> dict[str, float]:
        """A test of the libraries takes about as long with each version of them."""
        return super().usual_of(job) or self.usual.get(job.name.partition("@")[0], {})

    def look_at(self, process: subprocess.Popen[bytes]) -> None:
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
            self.say(outcome.verdict, f"{job.name} ({job.seconds:.0f} s, {job.processor_seconds:.0f} s of a core)")

    def try_alone(self) -> None:
        """As in `./dev test`, but only the cases that broke are run again."""
        if self.is_timed or len(self.tests) == 1 and "." in self.tests[0].name:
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
        if "scenarios" in test.labels and test.verdict == "ok":
            print(f"kept     {test.name}:", *self.output_of(test).splitlines()[-1:])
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
        self.report_costs()
        return not stray_reports

    def verdicts(self) -> list[str]:
        """One for each test. A run that a sanitizer objects to has one more."""
        is_clean = self.run("")
        return [self.outcomes[test.name].verdict if test.name in self.outcomes else "NOT RUN"
                for test in self.tests] + ["BROKEN"] * (not is_clean)
