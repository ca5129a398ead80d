"""handler_start: one host, a handler, 20 messages a second; until its program runs.

The program prints the time at which it runs, so that its own start counts, and so does the way of the
message from the publisher to the daemon: the delivery itself is a part of what is measured."""
import getpass
import os
import pathlib
import re
import subprocess
import time

from support.host import BUILD, end_with_parent
from support.waiting import eventually

RATE = 20
MESSAGES = 1000
PROGRAM = pathlib.Path(os.environ.get("HEARSAY_HANDLERS", BUILD / "handlers/hearsay-handlers"))


def start_handlers(host, text=None):
    for name in ("handlers.d", "runs", "run"):
        (host.folder / name).mkdir()
    (host.folder / "handlers.d/clock.toml").write_text(
        text or f'[[on]]\ntopic = "t"\nfrom = ["*"]\nuser = "{getpass.getuser()}"\n'
        'run = ["/usr/bin/date", "+%s%N"]\n')
    with open(host.folder / "printed", "wb") as log:
        process = subprocess.Popen(
            host.inside([PROGRAM, "--handlers", host.folder / "handlers.d", "--state",
                         host.folder / "runs", "--run", host.folder / "run", "--socket", host.socket]),
            stdout=log, stderr=log, stdin=subprocess.DEVNULL, preexec_fn=end_with_parent)
    while host.ask(op="status")["api"]["subscribers"] == 0:
        time.sleep(0.05)
    return process


def run_times(host):
    printed = (host.folder / "printed").read_text()
    return [int(moment) for moment in re.findall(r"^clock\.toml: (\d+)$", printed, re.M)]


def run(lab, namespace):
    host = lab.add_host("handler", namespace, discovery={"beacon": False})
    host.start()
    host.wait_ready()
    process = start_handlers(host)
    published = []
    try:
        with host.api() as api:
            # A service that has just started on a host without neighbours holds its first message for a second.
            api.publish("t", b"x")
            eventually(lambda: run_times(host), "the first run")
            for number in range(MESSAGES):
                published.append(time.time_ns())
                api.publish("t", b"x")
                time.sleep(max(0, 1 / RATE - (time.time_ns() - published[-1]) / 1e9))
        time.sleep(2)
    finally:
        process.terminate()
        process.wait(20)
    ran = run_times(host)[1:]
    lab.remove_host(host)
    took = sorted((end - begin) / 1e6 for begin, end in zip(published, ran))
    return [{"name": "handler_start", "messages": MESSAGES, "ran": len(ran),
             "p50_ms": took[len(took) // 2], "p99_ms": took[len(took) * 99 // 100],
             "max_ms": took[-1]}]


def targets(rows):
    """(what, is reached) for each goal."""
    row, = rows
    yield f"each ran once: {row['ran']} of {row['messages']}", row["ran"] == row["messages"]
    yield f"p99 below 20 ms: {row['p99_ms']:.1f} ms", row["p99_ms"] < 20
