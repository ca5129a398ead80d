"""How long messages take between healthy hosts while others are in trouble, and to a host that is busy.

Each scenario takes an empty Lab and returns figures for `./dev bench churn`. They are measured by hearsay_load, which
keeps to its schedule while a daemon makes it wait, so a publisher's wait counts as latency."""
import time

from flood_loss import lose
from load import load
from soak import LOSS_PERCENT, NODES, PUBLISHERS, STEADY, Trouble
from support.lab import run
from support.topologies import add_fast_hosts, counter, start, wait_until_all_know_all
from support.traffic import in_background

LINE_SIZE = 200
DRAIN_SECONDS = 15


class Measured:
    """The hosts that hearsay_load publishes to and reads from."""

    name = "hearsay"

    def __init__(self, hosts):
        self.hosts = hosts

    def endpoints(self):
        return [host.socket for host in self.hosts]

    def start_load(self, publishers, rate, size, seconds, topic="load"):
        """A Future of its report. The caller's thread stays free to start daemons, which end with their thread."""
        share = rate / len(publishers)
        plans = [f"{number}:{share:g}:{int(share * seconds)}" for number in publishers]
        return in_background(lambda: load(self, None, plans, topic=topic, size=size, seconds=seconds,
                                          drain=DRAIN_SECONDS))

    def figures(self, *reports):
        """The worst of each."""
        return {"accepted": sum(report["accepted"] for report in reports),
                "least_ratio": min(report["ratio_min"] for report in reports),
                "gaps": sum(counter(host, "batches_missed") for host in self.hosts),
                **{key: max(report[key] for report in reports)
                   for key in ("refused", "repeated", "p50_ms", "p99_ms", "max_ms")}}


def add_lossy_hosts(lab, count, percent):
    hosts = add_fast_hosts(lab, count)
    for host in hosts:
        # Single datagrams are to be lost, not the bundles that a virtual cable carries.
        run("ip", "-n", host.namespace, "link", "set", "eth0", "gso_max_segs", 1)
    start(lab)
    for host in hosts:
        lose(host.namespace, percent)
    return hosts


def relays_in_trouble(lab, seed, rate=140, size=1000, seconds=45):
    """The soak at a low rate, with its faults closer together. Only hosts that are never disturbed are measured.

    Messages are larger than the soak's, so that a restarted relay has megabytes to fetch, as it has there."""
    hosts = add_lossy_hosts(lab, NODES, LOSS_PERCENT)
    steady, trouble = Measured(hosts[:STEADY]), Trouble(hosts[STEADY:], seed, pace=2)
    report = steady.start_load(PUBLISHERS, rate, size, seconds)
    while not report.done():
        trouble.strike()
    return steady.figures(report.result()) | {"kills": trouble.kills, "pauses": trouble.pauses}


def pair_beside_fault(lab, is_killed, strikes=2):
    """One host sends another 1 MB/s. The pair cannot stand still for longer than its slowest message takes, `max_ms`.

    The load lasts until the third host has been found to have failed. A paused one resumes under load."""
    *pair, third = add_fast_hosts(lab, 3)
    start(lab)
    measured, reports = Measured(pair), []
    for strike in range(strikes):
        if third.process.poll() is not None:
            third.start()
            third.wait_ready()
        wait_until_all_know_all(lab)
        report = measured.start_load([0], 1e6 / LINE_SIZE, LINE_SIZE, seconds=5.5, topic=f"load{strike}")
        time.sleep(2)
        if is_killed:
            third.kill()
        else:
            third.pause(2.5)
        reports.append(report.result())
    return measured.figures(*reports)


def busy_receiver(lab, seconds=12):
    """500 kB/s at 10% loss each way, to a host that stands still for 20 ms of every 30.
    `blames_bandwidth`: the publisher's status named a slow host at some time."""
    source, sink = add_lossy_hosts(lab, 2, 10)
    measured = Measured([source, sink])
    report = measured.start_load([0], 500_000 / LINE_SIZE, LINE_SIZE, seconds)
    started, cycles, is_blamed = time.monotonic(), 0, False
    while not report.done():
        sink.pause(0.02)
        time.sleep(0.01)
        cycles += 1
        if cycles % 10 == 0:
            is_blamed |= bool(source.ask(op="status")["delivery"]["slow_hosts"])
    return measured.figures(report.result()) | {
        "cycle_ms": 1000 * (time.monotonic() - started) / cycles, "blames_bandwidth": is_blamed}
