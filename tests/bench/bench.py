#!/usr/bin/env python3
"""./dev bench [NAME...]: runs all benchmarks but the long ones, or the named ones, prints what they
found beside what they should, and writes build/bench.json. Each is bounded in time.

Exit code 1 when one could not run; a goal that is missed is only said."""
import argparse
import datetime
import json
import os
import pathlib
import platform
import subprocess
import sys
import time
import traceback

ROOT = pathlib.Path(__file__).resolve().parents[2]
os.environ.setdefault("HEARSAY_BUILD", str(ROOT / "build/release"))
sys.path[:0] = [str(ROOT / "tests" / name) for name in ("web", "bench/asking", "bench/days", "bench/peers")]
import ask  # noqa: E402
import at_once  # noqa: E402
import backlog  # noqa: E402
import calls  # noqa: E402
import catch_up  # noqa: E402
import celery_tasks  # noqa: E402
import churn  # noqa: E402
import cliffs  # noqa: E402
import day  # noqa: E402
import detection  # noqa: E402
import due_runs  # noqa: E402
import durable  # noqa: E402
import failover  # noqa: E402
import flood_burst  # noqa: E402
import flood_loss  # noqa: E402
import flood_overload  # noqa: E402
import flood_quiet  # noqa: E402
import follow  # noqa: E402
import groups  # noqa: E402
import handler_start  # noqa: E402
import headline  # noqa: E402
import heal  # noqa: E402
import idle  # noqa: E402
import join  # noqa: E402
import join_closed  # noqa: E402
import kept  # noqa: E402
import lookup  # noqa: E402
import micro  # noqa: E402
import page  # noqa: E402
import queues  # noqa: E402
import relay_ceiling  # noqa: E402
import rivals  # noqa: E402
import rolling  # noqa: E402
import run_all  # noqa: E402
import scale_out  # noqa: E402
import sealing  # noqa: E402
import share  # noqa: E402
import slow_links  # noqa: E402
import small_machine  # noqa: E402
import socket_io  # noqa: E402
import soak  # noqa: E402
import stalls  # noqa: E402
import sweep  # noqa: E402
import values  # noqa: E402
from support.lab import Lab, Skip, end_on_signals, run as run_command
from support.waiting import WaitTimeout
from systems import Serf, version_of  # noqa: E402

BENCHMARKS = {"flood_quiet": flood_quiet, "handler_start": handler_start, "idle": idle, "micro": micro,
              "ask": ask, "values": values, "detection": detection,
              "join": join, "join_closed": join_closed, "heal": heal, "stalls": stalls,
              "run_all": run_all, "headline": headline, "cliffs": cliffs, "sealing": sealing,
              "flood_burst": flood_burst, "flood_overload": flood_overload,
              "failover": failover, "lookup": lookup, "due_runs": due_runs, "durable": durable, "groups": groups,
              "backlog": backlog, "flood_loss": flood_loss, "catch_up": catch_up,
              "relay_ceiling": relay_ceiling, "page": page, "soak": soak, "at_once": at_once,
              "day": day, "slow_links": slow_links, "churn": churn,
              "scale_out": scale_out, "rolling": rolling, "kept": kept, "follow": follow, "share": share, "small_machine": small_machine,
              "socket_io": socket_io, "celery": celery_tasks, "calls": calls, "queues": queues, "sweep": sweep}
# Only when named: they take minutes, and what else runs here spoils them.
LONG = {"backlog", "groups", "scale_out", "churn", "headline", "cliffs", "slow_links", "day", "small_machine", "share", "run_all", "soak", "failover", "due_runs", "at_once", "rolling",
        "socket_io", "celery", "calls", "queues", "sweep"}
WITHOUT_NETWORK = {"small_machine", "join_closed", "micro", "relay_ceiling", "page", "socket_io"}
# Where no namespace can be made:
ON_LOOPBACK = {"flood_quiet", "handler_start", "ask", "values", "idle", "detection", "flood_burst", "flood_overload"}
MTU = 1500  # of loopback, so that datagrams are those of ordinary Ethernet
RESULT = ROOT / "build/bench.json"


def machine():
    def first_line(command):
        try:
            done = subprocess.run(command, capture_output=True, text=True, timeout=10, cwd=ROOT)
            return done.stdout.strip().split("\n")[0]
        except OSError:
            return ""

    model = ""
    with open("/proc/cpuinfo", encoding="utf-8") as file:
        for line in file:
            if line.startswith("model name"):
                model = line.split(":", 1)[1].strip()
                break
    return {
        "cpu": model, "cores": os.cpu_count(), "kernel": platform.release(),
        "memory_mb": os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") >> 20,
        "load_before": os.getloadavg()[0],
        "date": datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="seconds"),
        "commit": first_line(["git", "rev-parse", "--short", "HEAD"]),
        "serf": version_of("serf") if Serf.is_installed() else None,
        **rivals.versions(),
    }


def shown(value):
    if value is None:
        return "-"
    if isinstance(value, float):
        return f"{value:.3f}" if abs(value) < 100 else f"{value:.0f}"
    return str(value)


def print_table(rows):
    """Columns are the keys of the rows; those that are empty throughout are left out."""
    keys = [key for key in dict.fromkeys(key for row in rows for key in row)
            if key != "name" and any(row.get(key) is not None for row in rows)]
    lines = [keys] + [[shown(row.get(key)) for key in keys] for row in rows]
    widths = [max(len(line[column]) for line in lines) for column in range(len(keys))]
    for line in lines:
        print("  " + "  ".join(cell.rjust(width) for cell, width in zip(line, widths)))


def run_one(name):
    """Rows of one benchmark, in a namespace of its own where that can be made."""
    benchmark = BENCHMARKS[name]
    if name in WITHOUT_NETWORK:
        return benchmark.run(None, None)
    try:
        with Lab() as lab:
            namespace = lab.add_namespace("bench")
            run_command("ip", "-n", namespace, "link", "set", "lo", "mtu", str(MTU))
            return benchmark.run(lab, namespace)
    except Skip as skip:
        if name not in ON_LOOPBACK:
            raise RuntimeError(skip) from None
        print(f"  {skip}: on this host's own loopback addresses, with their MTU")
        with Lab(has_namespaces=False) as lab:
            return benchmark.run(lab, None)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(BENCHMARKS))
    names = parser.parse_args().names or [name for name in BENCHMARKS if name not in LONG]
    for name in names:
        if name not in BENCHMARKS:
            parser.error(f"no benchmark '{name}'; there are: {', '.join(BENCHMARKS)}")
    end_on_signals()

    report = {"schema": 1, "machine": machine(), "results": []}
    print("machine: " + ", ".join(f"{key} {value}" for key, value in report["machine"].items()))
    failures = 0
    for name in names:
        started = time.monotonic()
        print(f"\n{name}: {BENCHMARKS[name].__doc__.splitlines()[0].split(': ', 1)[1]}", flush=True)
        try:
            rows = run_one(name)
        except (RuntimeError, WaitTimeout, OSError, subprocess.SubprocessError):
            print(f"  FAILED: {traceback.format_exc()}")
            failures += 1
            continue
        getattr(BENCHMARKS[name], "print_table", print_table)(rows)
        failures += any("error" in row for row in rows)
        for what, is_reached in BENCHMARKS[name].targets(rows):
            print(f"  {'reached' if is_reached else 'MISSED '}  {what}")
        print(f"  ({time.monotonic() - started:.0f} s)")
        report["results"] += rows
    RESULT.parent.mkdir(exist_ok=True)
    RESULT.write_text(json.dumps(report, indent=1) + "\n")
    print(f"\nwritten to {RESULT.relative_to(ROOT)}")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
