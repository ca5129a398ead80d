"""Runs a plan: the steps that befall the open shop, one after the other, each in its share of the time."""
import argparse
import contextlib
import ctypes
import os
import pathlib
import random
import time

from support.host import ROOT, Host
from support.lab import Lab, Skip, run
from support.shop.application import NAMES, Shop, Version
from support.shop.ledger import Allowance
from support.shop.monitor import Monitor
from support.shop.review import RECOVERY, Review
from support.waiting import eventually

CLONE_NEWNS = 0x20000
DISK = 96 << 20  # bytes; a queue wants 32 MiB of them free


def have_own_mounts():
    """The hosts' disks then go with this process, however it ends."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        raise Skip(f"mount namespaces cannot be made here ({os.strerror(ctypes.get_errno())})")
    run("mount", "--make-rslave", "/")


def options_of(description, steps):
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("steps", nargs="*", metavar="STEP", help=f"only these, in this order: {', '.join(steps)}")
    parser.add_argument("--minutes", type=float, default=3, help="it runs for at least so long (3)")
    parser.add_argument("--load", type=float, default=1, help="a factor for the rates of orders and log lines (1)")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32), help="chooses the hosts")
    parser.add_argument("--keep", type=pathlib.Path, metavar="FOLDER", help="copy the logs and the ledger there")
    options = parser.parse_args()
    if unknown := set(options.steps) - set(steps):
        parser.error(f"there is no step {unknown.pop()}")
    return options


class Plan:
    """A subclass names its methods in `steps`. Each has `share` seconds, and ends with `review.conclude()`."""

    steps = ()

    def __init__(self, shop, version, choices, share):
        self.shop, self.version, self.choices, self.share = shop, version, choices, share
        self.hosts = shop.hosts
        self.review = None
        self.disks = []
        self.began_at = time.monotonic()

    @staticmethod
    def workload(share):
        raise NotImplementedError

    @classmethod
    def run(cls, description):
        options = options_of(description, cls.steps)
        steps = options.steps or cls.steps
        share = 60 * options.minutes / len(steps)
        print(f"seed {options.seed}", flush=True)
        have_own_mounts()
        with Lab() as lab, Shop(lab, cls.workload(share).times(options.load)) as shop, contextlib.ExitStack() as stack:
            plan = cls(shop, Version(ROOT, lab.folder / "version", "queue"), random.Random(options.seed), share)
            stack.callback(plan.remove_disks)
            for name in NAMES:
                plan.add_host(name)
            shop.create_network()
            shop.create_queue()
            plan.review = stack.enter_context(Review(shop, stack.enter_context(Monitor(shop.hosts)), options.keep))
            plan.follow(steps)

    def follow(self, steps):
        self.shop.open(self.version)
        self.review.conclude(Allowance())
        for number, step in enumerate(steps, 1):
            self.review.begin(step)
            eventually(lambda: len(self.shop.holders()) == 3, "three holders", RECOVERY)
            self.began_at = time.monotonic()
            getattr(self, step)()
            time.sleep(max(0, self.review.began + number * self.share - time.monotonic()))
        self.review.close_shop()

    def elapsed(self):
        """Since the step began."""
        return time.monotonic() - self.began_at

    def pick(self, names):
        self.review.say(f"  {(name := self.choices.choice(names))}")
        return name

    def shuffled(self, names):
        return self.choices.sample(list(names), len(names))

    def add_host(self, name):
        """With a small disk of its own."""
        self.shop.add(host := Host(name, self.shop.lab.folder, None, self.shop.place_of(name)))
        self.shop.configure(name)
        run("mount", "-t", "tmpfs", "-o", f"size={DISK},mode=700", "disk", host.state)
        self.disks.append(host.state)
        return host

    def remove_disks(self):
        for disk in self.disks:
            with contextlib.suppress(RuntimeError):
                run("umount", "--lazy", disk)
