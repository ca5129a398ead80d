#!/usr/bin/env python3
"""Builds and runs the tests that CMake knows, so that no core waits (docs/decisions/building.md#test-runs).

First the programs are built. Then the tests of real daemons, which mostly wait, run side by side, and what
they leave of the processors compiles and runs the others.
"""
import argparse
import atexit
import collections
import compileall
import contextlib
import dataclasses
import difflib
import json
import os
import pathlib
import random
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterator

from sanitizer_reports import UNKNOWN_TEST, SanitizerReports

SKIPPED = 77
CORES = len(os.sched_getaffinity(0))
# Tests of real daemons side by side, for each core. Those above the minimum start only while a core has time for them.
PER_CORE_MIN, PER_CORE = 3, 5
USUAL_LOAD = 1 / 6  # the mean share of a core that such a test uses; those of the libraries are taken for twice that
SIDE_BY_SIDE_MAX = 12
SLACK = 5  # times as long as alone may anything take beside others
CONFIRMATIONS = 3  # passes in a row that must follow a successful retry
PROGRAMS, TESTS = "build programs", "build tests"
ROOT = pathlib.Path(__file__).resolve().parents[2]
USUAL_SECONDS = pathlib.Path(__file__).with_name("seconds.json")


@dataclasses.dataclass
class Job:
    name: str
    command: list[str]
    folder: str
    labels: set[str]
    environment: dict[str, str] = dataclasses.field(default_factory=dict)
    timeout: float = float("inf")
    is_alone: bool = False
    verdict: str = ""
    has_sanitizer_report: bool = False
    skipped: int = 0  # cases, or 1 for a test that ends before it comes to any
    began: float = 0
    yielded: float = 0  # seconds in which other tests had the processor first; they do not count for the timeout
    seconds: float = 0
    processor_seconds: float = 0

    @property
    def waits(self) -> bool:
        return bool(self.labels & {"e2e", "cluster", "libraries", "scenarios"})  # the last: ./dev compat

    @property
    def is_in_real_time(self) -> bool:
        return self.waits or "clock" in self.labels

    @property
    def script(self) -> str:
        """The source of a Python test."""
        return "".join(pathlib.Path(self.folder, word).read_text() for word in self.command[:2]
                       if word.endswith("_test.py"))

    @property
    def uses_unittest(self) -> bool:
        return bool(re.search(r"^ +(async )?def test\w*\(self", self.script, re.MULTILINE))


def known_tests(build: pathlib.Path) -> list[Job]:
    listed = subprocess.check_output(["ctest", "--show-only=json-v1"], cwd=build)
    jobs = []
    for test in json.loads(listed)["tests"]:
        has = {entry["name"]: entry["value"] for entry in test["properties"]}
        jobs.append(Job(test["name"], test.get("command", []), has["WORKING_DIRECTORY"], set(has.get("LABELS", [])),
                        dict(entry.split("=", 1) for entry in has.get("ENVIRONMENT", [])),
                        has.get("TIMEOUT", 600), has.get("RUN_SERIAL", False)))
    return jobs


def chosen(tests: list[Job], words: list[str], is_long: bool) -> list[Job]:
    known = {word for test in tests for word in test.labels | {test.name}}
    for word in set(words) - known:
        near = difflib.get_close_matches(word, known, 1)
        sys.exit(f"dev: no test or label '{word}'; " + (f"did you mean {near[0]}? " if near else "")
                 + "./dev test --list names them")
    if not words:  # "later": another step of .ci/run runs it
        return [test for test in tests if is_long or not test.labels & {"long", "later"}]
    return [test for test in tests if test.name in words or (
        test.labels & set(words) and (is_long or "long" in words or "long" not in test.labels))]


def left_out(known: list[Job]) -> str:
    """What a run without names does not cover, and the commands that do."""
    long = sum("long" in test.labels for test in known)
    later = sum("later" in test.labels and "long" not in test.labels for test in known)
    return f"tests left to later steps: {later} (./dev test later); long tests: {long} (./dev test --long)"


def programs_of(tests: list[Job], build: pathlib.Path) -> list[str]:
    """The targets that their command lines name. ctest shows no command before its program is built."""
    names = {test.name for test in tests}
    programs = set()
    for file in build.rglob("CTestTestfile.cmake"):
        if file.is_relative_to(build / "compat"):  # a release's tests, which `./dev compat` has configured
            continue
        for name, command in re.findall(r"^add_test\((\S+) (.*)", file.read_text(), re.MULTILINE):
            if name.strip("[=]") in names:
                programs.update(re.findall(rf'"{re.escape(str(build))}/([^"]+)"', command))
    return sorted(programs)


def compile_shared_modules(tree: pathlib.Path = ROOT) -> None:
    """Tests write no bytecode, so each of some 300 starts of Python would compile these again."""
    for folder in ("tests/support", "client/python"):
        compileall.compile_dir(tree / folder, quiet=2)


def count_in(output: str, pattern: str) -> int:
    return sum(map(int, re.findall(pattern, output, re.MULTILINE)))


def judge(exit_code: int, output: str) -> tuple[str, int]:
    """The verdict, and how many cases were skipped: by unittest, or with a line `skipped: why`."""
    skipped = count_in(output, r"^(?:OK|FAILED) \(.*\bskipped=(\d+)")
    is_all_skipped = skipped > 0 and skipped == count_in(output, r"^Ran (\d+) tests? in ")
    skipped += len(re.findall(r"^skipped: ", output, re.MULTILINE))
    if exit_code == SKIPPED or (exit_code == 0 and is_all_skipped):
        return "skipped", max(skipped, 1)
    # unittest and Catch2 exit with 0 when a filter matches no case.
    if re.search(r"^(Ran 0 tests in |No tests ran$)", output, re.MULTILINE):
        return "skipped" if exit_code == 0 and skipped else "FAILED", skipped
    return "FAILED" if exit_code else "ok", skipped


def reasons_for_skips(output: str, count: int) -> list[str]:
    """One for each of the `count` skipped cases."""
    found = re.findall(r"^skipped: (.*)|(?:^|\.\.\. )skipped ['\"](.*)['\"]$", output, re.MULTILINE)
    return ([plain or quoted for plain, quoted in found] + ["no reason is given"] * count)[:count]


def has_run_nothing(job: Job, output: str) -> bool:
    """A Python test that never starts its cases exits with 0 too: silently, or without unittest's summary."""
    if job.uses_unittest:
        return not count_in(output, r"^Ran (\d+) tests? in ")
    return bool(job.script) and not output.strip()


def minutes(seconds: float) -> str:
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def read_seconds(file: pathlib.Path) -> dict[str, dict[str, float]]:
    """By job: its "wall" seconds and, if they are known, its "cpu" seconds."""
    return json.loads(file.read_text()) if file.exists() else {}


def write_seconds(file: pathlib.Path, seconds: dict[str, dict[str, float]]) -> None:
    lines = (f"{json.dumps(name)}: {json.dumps(seconds[name])}" for name in sorted(seconds))
    file.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def cache_hits_in(log: pathlib.Path) -> str:
    """ccache's statistics log has a line `# SOURCE` for each call, and then one for each result."""
    lines = log.read_text(errors="replace").splitlines() if log.exists() else []
    hits = lines.count("direct_cache_hit") + lines.count("preprocessed_cache_hit")
    return f" ({hits} of {sum(line.startswith('#') for line in lines)} units from the cache)" if lines else ""


class Run:
    def __init__(self, build: pathlib.Path, tests: list[Job], is_timed: bool, again: str, builds_all: bool,
                 installer: int = 0, per_core: int = PER_CORE, passes: pathlib.Path | None = None) -> None:
        self.installer = installer
        self.passes = passes
        self.side_by_side = min(per_core * CORES, SIDE_BY_SIDE_MAX)
        self.build, self.tests, self.is_timed, self.again = build, tests, is_timed, again
        self.running: dict[subprocess.Popen[bytes], Job] = {}
        self.retry_seconds = 0.0  # of a core
        self.usual = read_seconds(USUAL_SECONDS)
        folders = [f"{path.parent.name}/all" for path in build.glob("*/cmake_install.cmake")]
        ninja = ["ninja", f"-j{CORES}"]
        self.builds = [Job(PROGRAMS, ninja + sorted(set(folders) - {"tests/all"}), str(build), set())]
        targets = ["all"] if builds_all else programs_of(tests, build)
        if targets:
            self.builds.append(Job(TESTS, ninja + targets, str(build), set()))
        self.queue = self.builds + sorted(tests, key=self.expected, reverse=True)
        (build / "logs").mkdir(exist_ok=True)
        self.cache_log = build / f"logs/ccache.{os.getpid()}.log"  # another run may use the same build
        atexit.register(self.cache_log.unlink, missing_ok=True)

    def run(self, note: str) -> bool:
        self.began = self.last_said = time.monotonic()
        self.sanitizers = SanitizerReports(self.build)
        try:
            self.work()
            self.try_alone()
        finally:
            self.interrupt()
            stray_reports = self.sanitizers.take()
            self.sanitizers.close()
        return self.report(stray_reports, note)

    def work(self) -> None:
        while (self.queue or self.running) and not any(job.verdict == "FAILED" for job in self.builds):
            self.look_at_installer()
            for job in list(self.queue):
                if self.may_start(job):
                    self.start(job)
            self.wait_for_change()

    def wait_for_change(self) -> None:
        """Until a job or the installer has ended. Nothing else lets a queued job start."""
        state = len(self.running), self.installer
        while any(state) and state == (len(self.running), self.installer):
            time.sleep(0.05)
            self.look_at_installer()
            for process in list(self.running):
                self.look_at(process)
            if time.monotonic() - self.last_said > 15:
                self.say("...", ", ".join([*map(self.state_of, self.running.values()),
                                           *["installing packages"] * bool(self.installer)]))

    def try_alone(self) -> None:
        """A daemon that others keep from the processor is rightly taken for failed, so its test is retried."""
        if self.is_timed or len(self.tests) == 1 or self.queue or self.running:
            return
        for job in self.tests:
            if job.verdict == "FAILED" and job.is_in_real_time and not job.has_sanitizer_report:
                self.log_of(job).rename(self.log_of(job).with_suffix(".first"))
                if all(again.verdict == "ok" for again in self.runs_alone(job)):
                    job.verdict = "retried"
                else:
                    return  # the run has failed, whatever the other retries would show

    def runs_alone(self, job: Job) -> Iterator[Job]:
        """The retry and its confirmations, each when it has ended. The caller stops at the first that fails."""
        for number in range(1 + CONFIRMATIONS):
            self.say("again", f"{job.name}, alone" + (f", to confirm ({number} of {CONFIRMATIONS})" if number else ""))
            again = dataclasses.replace(job, verdict="")
            self.queue.append(again)
            self.work()
            self.retry_seconds += again.processor_seconds
            yield again

    def may_start(self, job: Job) -> bool:
        others = list(self.running.values())
        if others and any(each.is_alone or (self.is_timed and each.waits) for each in [job, *others]):
            return False
        if job.name == PROGRAMS:
            return True
        if not all(build.verdict for build in self.builds[:1]) or (job.name != TESTS and self.installer):
            return False
        if job.waits:
            waiting = [job, *(other for other in others if other.waits)]
            has_room = len(waiting) <= PER_CORE_MIN * CORES or sum(map(self.load_of, waiting)) <= CORES
            return has_room and len(waiting) <= self.side_by_side
        is_built = job.name == TESTS or "source" in job.labels or bool(self.builds[-1].verdict)
        return is_built and sum(not other.waits for other in others) <= CORES

    def look_at_installer(self) -> None:
        """The installer is never ended from here, since an interrupted dpkg needs a repair by hand."""
        try:
            if self.installer and os.waitpid(self.installer, os.WNOHANG)[0]:
                self.installer = 0
        except ChildProcessError:  # it has ended before
            self.installer = 0

    def start(self, job: Job) -> None:
        self.queue.remove(job)
        if not job.command:  # ctest names none before its program is built
            job.command = next(test.command for test in known_tests(self.build) if test.name == job.name)
        yields = not job.is_in_real_time and job.name != PROGRAMS
        environment = {"HEARSAY_SLACK": str(1 if self.is_timed else SLACK), **os.environ, **job.environment,
                       **self.sanitizers.environment(job.name)}
        if job in self.builds:
            environment["CCACHE_STATSLOG"] = str(self.cache_log)
        command = job.command + ["-v"] * job.uses_unittest  # only then does it name what it skips, and why
        job.began = time.monotonic()
        with self.log_of(job).open("wb") as log:
            # A group, not a session: Linux shares the processors evenly between sessions, however nice.
            self.running[subprocess.Popen(["nice", "-n", "19" if yields else "0", *command], cwd=job.folder,
                                          env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                          process_group=0)] = job

    def look_at(self, process: subprocess.Popen[bytes]) -> None:
        job = self.running[process]
        seconds = time.monotonic() - job.began
        if not job.is_in_real_time and any(other.is_in_real_time for other in self.running.values()):
            job.yielded += seconds - job.seconds
        job.seconds = seconds
        before = os.times()
        is_late = process.poll() is None
        if is_late and job.seconds - job.yielded < job.timeout:
            return
        self.end([process])
        job.processor_seconds = sum(os.times()[2:4]) - sum(before[2:4])
        output = self.output_of(job)
        job.verdict, job.skipped = judge(1 if is_late else process.returncode, output)
        if job.verdict == "ok" and has_run_nothing(job, output):
            job.verdict, output = "FAILED", f"{output}no case was run: does the script call its main function?\n"
            self.log_of(job).write_text(output)
        if reports := self.sanitizers.take(job.name):
            job.verdict, job.has_sanitizer_report = "FAILED", True
            self.log_of(job).write_text(output + reports)
        self.say(job.verdict, f"{job.name} ({'stopped after ' if is_late else ''}{job.seconds:.0f} s, "
                              f"{job.processor_seconds:.0f} s of a core)")
        # The copy of a job that is retried is not among the tests, and a flaky test has not passed.
        if self.passes and job.verdict == "ok" and any(job is test for test in self.tests):
            with self.passes.open("a") as passes:
                print(job.name, file=passes)
        if job.verdict == "FAILED":
            print(*output.splitlines()[-100:], *reports.splitlines()[:100], sep="\n", flush=True)

    def end(self, processes: list[subprocess.Popen[bytes]]) -> None:
        """With all that they have started. They get the time to remove their namespaces."""
        for number in (signal.SIGINT, signal.SIGKILL):
            for process in processes:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, number)
            for process in processes:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(10)
        for process in processes:
            del self.running[process]

    def interrupt(self) -> None:
        self.end(list(self.running))

    def log_of(self, job: Job) -> pathlib.Path:
        return self.build / "logs" / f"{job.name.replace(' ', '_')}.log"

    def output_of(self, job: Job) -> str:
        return self.log_of(job).read_text(errors="replace")

    def state_of(self, job: Job) -> str:
        steps = re.findall(r"^\[(\d+/\d+)\]", self.output_of(job), re.MULTILINE) if job in self.builds else []
        return " ".join([job.name, *steps[-1:]])

    def usual_of(self, job: Job) -> dict[str, float]:
        return self.usual.get(job.name, {})

    def expected(self, job: Job) -> float:
        """The longest tests start first, so a long one that nobody has timed must not be taken for a short one."""
        guess = 120 if "long" in job.labels else 15 if job.waits else 2
        return self.usual_of(job).get("wall", guess)

    def load_of(self, job: Job) -> float:
        """The share of a core that it usually takes."""
        if "cpu" in self.usual_of(job):
            return self.usual_of(job)["cpu"] / max(self.expected(job), 1)
        return USUAL_LOAD * (2 if "libraries" in job.labels else 1)

    def seconds_left(self) -> float:
        def left(jobs: list[Job], at_once: int) -> float:
            each = [max(self.expected(job) - job.seconds, 2) for job in jobs if not job.verdict]
            return max([sum(each) / at_once, *each])

        waiting = left([job for job in self.tests if job.waits], 1 if self.is_timed else self.side_by_side)
        computing = left(self.builds[1:], 1) + left([job for job in self.tests if not job.waits], CORES)
        return left(self.builds[:1], 1) + (waiting + computing if self.is_timed else max(waiting, computing))

    def say(self, verdict: str, text: str) -> None:
        self.last_said = time.monotonic()
        done = sum(bool(test.verdict) for test in self.tests)
        print(f"[{done:3}/{len(self.tests)}, about {minutes(self.seconds_left())} left] {verdict:7} {text}", flush=True)

    def report_skips(self) -> None:
        by_reason: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
        for job in self.tests:
            for reason in reasons_for_skips(self.output_of(job), job.skipped) if job.skipped else []:
                by_reason[reason][job.name] += 1
        for reason, counts in sorted(by_reason.items()):
            print(f"{counts.total()} skipped: {reason}: {', '.join(f'{name} ({n})' for name, n in counts.items())}")
        if by_reason:
            print(f"the logs in {self.build / 'logs'} name the skipped cases")

    def report_costs(self) -> None:
        """The file of times also keeps those of earlier runs in this build, so that CI's steps add up."""
        file = self.build / "logs" / USUAL_SECONDS.name
        measured = {job.name: {"wall": round(job.seconds), "cpu": round(job.processor_seconds, 1)}
                    for job in self.builds + self.tests if job.verdict == "ok"}
        write_seconds(file, self.usual | read_seconds(file) | measured)
        costliest = sorted(self.tests, key=lambda job: job.processor_seconds, reverse=True)[:10]
        print("most core-seconds:", ", ".join(f"{job.name} {job.processor_seconds:.0f}" for job in costliest))
        print(self.costs())

    def costs(self) -> str:
        building, testing = (sum(job.processor_seconds for job in jobs) for jobs in (self.builds, self.tests))
        return (f"{minutes(time.monotonic() - self.began)} on {CORES} cores, {sum(os.times()[:4]):.0f} core-seconds: "
                f"{building:.0f} to build{cache_hits_in(self.cache_log)}, {testing:.0f} to test"
                + (f", {self.retry_seconds:.0f} to retry" if self.retry_seconds else ""))

    def report(self, stray_reports: str, note: str) -> bool:
        jobs = self.builds + self.tests
        self.report_skips()
        for job in jobs:
            log = self.log_of(job)
            if job.verdict == "retried":
                print(f"FLAKY {job.name}: failed beside other tests, then passed alone. This is a fault to trace: "
                      f"{log.with_suffix('.first')}")
            if job.verdict == "FAILED":
                seed = job.environment.get("HEARSAY_SIM_SEED")
                again = f"HEARSAY_SIM_SEED={seed} {self.again}" if seed else self.again
                print(f"FAILED {job.name} ({log}); again: {again}{'' if job in self.builds else ' ' + job.name}")
        verdicts = [test.verdict for test in self.tests]
        if stray_reports:
            print(f"{stray_reports}FAILED {UNKNOWN_TEST}: the sanitizer reports above")
        if "" in verdicts:
            print(f"{verdicts.count('')} not run")
        if note:
            print(note)
        failed = sum(job.verdict == "FAILED" for job in jobs) + bool(stray_reports)
        skipped = sum(test.skipped for test in self.tests)
        self.report_costs()
        flaky = verdicts.count("retried")
        print(f"{verdicts.count('ok')} passed, {failed} failed" + (f", {flaky} flaky" if flaky else "")
              + (f", {skipped} {'case' if skipped == 1 else 'cases'} skipped" if skipped else ""))
        return not failed and bool({"ok", "retried"} & set(verdicts))  # a run that checked nothing proves nothing


def draw_seed(tests: list[Job]) -> None:
    """Long simulations play new events in each run. The others keep the seed for which their costs have limits."""
    simulations = [test for test in tests if {"sim", "long"} <= test.labels]
    seed = os.environ.get("HEARSAY_SIM_SEED") or str(random.randrange(10**6, 10**9))
    for test in simulations:
        test.environment["HEARSAY_SIM_SEED"] = seed
    if simulations:
        print(f"the long simulations run with HEARSAY_SIM_SEED={seed}", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="a folder that CMake has configured")
    parser.add_argument("words", nargs="*", help="names or labels of tests")
    parser.add_argument("--long", action="store_true", help="the long ones too; daemons get the machine and no slack")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--again", default="./dev test", help="what is typed before the name of a failed test")
    parser.add_argument("--installer", type=int, default=0, metavar="PID",
                        help="a child process that installs packages: the tests wait for it, the builds do not")
    parser.add_argument("--per-core", type=int, default=PER_CORE, metavar="N",
                        help="how many tests of real daemons run side by side for each core")
    options = parser.parse_intermixed_args()
    known = known_tests(options.build)
    tests = chosen(known, options.words, options.long or options.list)
    if options.list:
        print(*(f"{test.name:36} {' '.join(sorted(test.labels))}" for test in tests), sep="\n")
        return 0
    # The tests of this runner must not inherit it.
    passes = pathlib.Path(name).resolve() if (name := os.environ.pop("HEARSAY_PASSES", "")) else None
    passed = set(passes.read_text().split()) if passes and passes.exists() else set()
    if earlier := [test for test in tests if test.name in passed]:
        print(f"{len(earlier)} tests are not run again, since {passes} lists them as passed")
        tests = [test for test in tests if test.name not in passed]
        if not tests:
            return 0
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(130))
    compile_shared_modules()
    draw_seed(tests)
    builds_all = options.long and not options.words
    note = "" if options.words or options.long else left_out(known)
    run = Run(options.build.resolve(), tests, options.long, options.again, builds_all, options.installer,
              options.per_core, passes)
    return 0 if run.run(note) else 1


if __name__ == "__main__":
    sys.exit(main())
