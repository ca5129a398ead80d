"""due_runs: 1,000 runs of `hearsay once` are due on 10 hosts that restart at random; how many ran twice or not at all.

Every 2 to 10 s one host goes, in turn by kill -9 of all its programs and by a restart of its daemon alone. A run is
not retried, so one whose host was killed between its election and its first line is counted apart, as cut short."""
import collections
import itertools
import random
import subprocess
import time

from support.host import COMMAND
from support.serving import lines_of, machines_on_a_lan, wait_for_each_other
from support.waiting import eventually

HOSTS = 10
RUNS = 1000
PAUSE = 0.3  # between two that are due
DUTIES = 100  # so each is due every 30 s at most
OPEN_MAX = 25  # calls; more would measure what the processors of this one machine bear


def call(machine, number, notes):
    with (machine.folder / "said").open("a") as said:
        machine.programs.append(subprocess.Popen(
            [COMMAND, "--socket", machine.host.socket, "once", f"job{number % DUTIES}", "--within", "15s", "--",
             "sh", "-c", f"echo {number} >>{notes}"], stdin=subprocess.DEVNULL, stderr=said))


def open_calls(machine):
    machine.programs = [program for program in machine.programs if program.poll() is None]
    return len(machine.programs)


def restart(machine, is_crash):
    if is_crash:
        machine.kill()
    else:
        machine.host.stop()
    machine.host.start()


def elected_on(victim, survivor):
    """The duties whose last run has fallen to that host, and has no exit code."""
    return {row["duty"] for row in survivor.listed("duties")
            if row["label"] == victim.name and row["state"] in ("running", "unknown")}


def run(lab, _):
    machines = machines_on_a_lan(lab, HOSTS)
    notes = lab.folder / "notes"
    restarts = itertools.count()
    interrupted = set()  # numbers of runs
    try:
        lab.start_all()
        wait_for_each_other(machines)
        restart_at = time.monotonic() + 3
        for number in range(RUNS):
            eventually(lambda: sum(map(open_calls, machines)) < OPEN_MAX, "earlier calls end", 120)
            next_at = time.monotonic() + PAUSE
            for machine in random.sample(machines, HOSTS):
                call(machine, number, notes)
            if restart_at < next_at:
                time.sleep(max(0, restart_at - time.monotonic()))
                (victim, survivor), is_crash = random.sample(machines, 2), next(restarts) % 2
                restart(victim, is_crash)
                duties = elected_on(victim, survivor) if is_crash else set()
                interrupted |= {str(each) for each in range(number - DUTIES + 1, number + 1)
                                if f"job{each % DUTIES}" in duties}
                restart_at = time.monotonic() + random.uniform(2, 10)
            time.sleep(max(0, next_at - time.monotonic()))
        for machine in machines:
            for program in machine.programs:
                program.wait(60)
    finally:
        for machine in machines:
            machine.kill()
    counts = collections.Counter(lines_of(notes))
    missed = set(map(str, range(RUNS))) - counts.keys()
    return [{"name": "due_runs", "due": RUNS, "restarts": next(restarts),
             "twice": sum(count > 1 for count in counts.values()), "not_at_all": len(missed - interrupted),
             "cut_short": len(missed & interrupted),
             "complaints": sum(len(machine.said().splitlines()) for machine in machines)}]


def targets(rows):
    row, = rows
    yield f"none twice, none left out: {row['twice']}, {row['not_at_all']}", row["twice"] + row["not_at_all"] == 0
