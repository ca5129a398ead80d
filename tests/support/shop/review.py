"""Judges the shop after each step of a scenario. The run goes on after a broken promise, to show the others too."""
import os
import pathlib
import shutil
import time

from support.shop.ledger import Allowance
from support.waiting import eventually

RECOVERY = 40  # seconds; every member list is right within 15, and the programs have to catch up


def usage_of(host):
    """The daemon's memory in MB, and its file descriptors."""
    process = pathlib.Path(f"/proc/{host.process.pid}")
    pages = int((process / "statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") / 1e6, len(list((process / "fd").iterdir()))


class Review:
    """With `keep`, the logs, the ledger and the last status of each host are copied there at the end."""

    def __init__(self, shop, monitor, keep=None):
        self.shop, self.monitor, self.keep = shop, monitor, keep
        self.step = "opening"
        self.broken = []
        self.began = time.monotonic()

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if self.keep:
            for host in self.shop.hosts.values():
                (host.folder / "status.json").write_text(host.command("status", "--json").stdout)
                (host.folder / "links").write_text(host.command("links").stdout)
            shutil.copytree(self.shop.lab.folder, self.keep, dirs_exist_ok=True,
                            ignore=shutil.ignore_patterns("api*", "ballast", "hub-*", "version*"))
        if kind or self.broken:
            print(self.shop.lab.logs())
        assert kind or not self.broken, f"{len(self.broken)} promises were broken:\n" + "\n".join(self.broken)

    def say(self, text):
        print(f"{time.monotonic() - self.began:6.0f} s  {text}", flush=True)

    def begin(self, step):
        self.step = step
        self.say(f"{step} (at {time.monotonic():.1f} in the ledger)")

    def note(self, sentences):
        for sentence in sentences:
            self.say(f"  BROKEN: {sentence}")
            self.broken.append(f"{self.step}: {sentence}")

    def await_orders(self):
        """The shop is open: it accepts a second's worth of orders more."""
        wanted = self.shop.ledger.count("orders") + self.shop.workload.orders * len(self.shop.customers)
        eventually(lambda: self.shop.ledger.count("orders") >= wanted, f"{self.step}: orders to be accepted", RECOVERY)

    def conclude(self, allowed, warnings=(), backoff=0):
        """All that was accepted is done, `check` is quiet, and it has warned of nothing but `warnings` meanwhile.
        Jobs may wait for `backoff` seconds until their next attempt."""
        crashes = self.shop.crashes()
        assert not crashes, f"{self.step}: {crashes}"
        self.monitor.await_quiet(RECOVERY + backoff)
        if self.shop.customers:
            self.await_orders()
        self.note(self.shop.ledger.audit(allowed, RECOVERY + backoff + self.shop.workload.longest_job))
        self.note(self.monitor.false_alarms(warnings))
        memory, descriptors = map(max, zip(*map(usage_of, self.shop.hosts.values())))
        self.say(f"  so far {self.totals()}; at most {memory:.0f} MB and {descriptors} descriptors in a daemon")

    def totals(self):
        return ", ".join(f"{count} {what}" for what, count in self.shop.ledger.totals.items() if count)

    def close_shop(self):
        """After the last order the queue is empty, and nothing is owed."""
        def is_empty(name):
            queue = self.shop.queue(name)
            counts = queue["counts"] or {}
            return [counts.get(key) for key in ("waiting", "delayed", "failed")] == [0, 0, 0] and not queue["only_here"]

        self.begin("closing")
        for name in list(self.shop.customers):
            self.shop.stop_program(name, "gateway")
        for name in self.shop.hosts:
            eventually(lambda: is_empty(name), f"an empty queue on {name}", RECOVERY + self.shop.workload.longest_job)
        self.conclude(Allowance())
