"""idle: what a daemon costs when nothing is published: memory, CPU, traffic.

The rows are one of 16 on loopback, and one of 60 on a LAN. Each has the mean of its hosts, and the memory of the
largest. HEARSAY_BENCH_TRIAL sets the seconds of each (20)."""
import contextlib
import os
import time

from lan import Lan, form, row
from load import times
from meters import processor_seconds
from systems import Hearsay

NODES = 16
LAN_NODES = 60
COUNTERS = ("datagrams_sent", "bytes_sent", "datagrams_received", "bytes_received")
LIMITS = {"rss_mb": 12, "cpu_percent": 0.5}
LAN_LIMITS = {"rss_mb": 12, "cpu_percent": 0.3, "bytes_sent": 3000, "bytes_received": 3000, "datagrams_sent": 25,
              "datagrams_received": 25}


def cpu_seconds(pid):
    with open(f"/proc/{pid}/stat", encoding="ascii") as file:
        fields = file.read().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def rss_mb(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as file:
        line = next(line for line in file if line.startswith("VmRSS:"))
    return int(line.split()[1]) / 1024


def measure(hosts):
    """Counters are given for a second. They are read outside the span of the processor time, as reading costs some."""
    def counted():
        counters = [host.ask(op="status")["counters"] for host in hosts]
        return {name: sum(each[name] for each in counters) for name in COUNTERS}

    pids = [host.process.pid for host in hosts]
    before, cpu, started = counted(), processor_seconds(pids), time.monotonic()
    time.sleep(times("TRIAL", 20.0))
    cpu, host_seconds = processor_seconds(pids) - cpu, (time.monotonic() - started) * len(hosts)
    rates = {name: (count - before[name]) / host_seconds for name, count in counted().items()}
    links = sum(host.ask(op="status")["links"] for host in hosts)
    return row("idle", len(hosts), links=links / len(hosts), rss_mb=max(map(rss_mb, pids)),
               cpu_percent=100 * cpu / host_seconds, **rates)


def on_loopback(lab, namespace):
    with contextlib.closing(Hearsay(lab, namespace, NODES)) as system:
        system.start()
        time.sleep(3)
        return measure(system.hosts)


def on_lan(lab):
    lan = Lan(lab, "i", LAN_NODES).start()
    form(lan)
    time.sleep(20)  # surplus links are closed
    return measure(lan.hosts)


def run(lab, namespace):
    return [on_loopback(lab, namespace)] + ([on_lan(lab)] if namespace else [])


def targets(rows):
    for found, limits in zip(rows, (LIMITS, LAN_LIMITS)):
        for key, most in limits.items():
            yield f"one of {found['nodes']}: {key} at most {most}: {found[key]:.2f}", found[key] <= most
