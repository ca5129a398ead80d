"""Runs scenarios side by side, each in a process of its own.

They share nothing: a lab names its namespaces after its process, and other hosts have their own folders and ports.
"""
import os
import pathlib
import sys

from release import ROOT

sys.path.append(str(ROOT / "tests/tools"))

from run import PER_CORE_MIN, Job, Run

VERDICTS = {"ok": "kept", "FAILED": "BROKEN", "": "NOT RUN"}
TIMEOUT = 1800  # only ends a hang; every wait of a scenario is bounded


def scenario_job(commit: str, name: str, command: list[str]) -> Job:
    return Job(f"{name} {commit}", command, os.getcwd(), {"cluster"}, timeout=TIMEOUT)


class ScenarioRun(Run):
    """One at a time, scenarios have their deadlines as written, and no retry."""

    ends_retries_at_failure = False  # each has a row in the table of promises

    def __init__(self, build: pathlib.Path, scenarios: list[Job], jobs: int | None) -> None:
        super().__init__(build, scenarios, is_timed=jobs == 1 or len(scenarios) == 1, again="./dev compat",
                         builds_all=False, per_core=PER_CORE_MIN)
        self.side_by_side = jobs or self.side_by_side
        self.builds, self.queue = [], list(scenarios)  # ./dev has built what they need

    def report(self, stray_reports: str, note: str) -> bool:
        for job in self.tests:
            name, commit = job.name.split()
            if job.verdict == "FAILED":
                print(f"BROKEN   {job.name} ({self.log_of(job)}); again: {self.again} --release {commit} {name}")
            elif job.verdict == "retried":
                print(f"RETRIED  {job.name}: failed, then did not alone: {self.log_of(job).with_suffix('.first')}")
            elif job.verdict:
                print(f"{job.name}:", *self.output_of(job).splitlines()[-1:])
        print(stray_reports, end="")
        print(self.costs())
        return not stray_reports

    def verdicts(self) -> list[str]:
        """One for each scenario. A run that a sanitizer objects to has one more."""
        is_clean = self.run("")
        return [VERDICTS.get(job.verdict, job.verdict) for job in self.tests] + ["BROKEN"] * (not is_clean)
