#!/usr/bin/env python3
"""One bad hour: a shop on eight hosts takes orders while one fault follows the other.

After each fault a ledger outside hearsay shows that every accepted order was shipped, and that the durable
subscriptions have seen what they must. `hearsay check` warns of each fault that needs a person, and of nothing else.
"""
import argparse
import contextlib
import ctypes
import errno
import math
import os
import pathlib
import random
import time

from support.host import ROOT, Host
from support.lab import Lab, Skip, main_of, run, start_hosts
from support.shop.application import APPS, GATEWAYS, NAMES, Shop, Version, programs_of
from support.shop.ledger import Allowance
from support.shop.monitor import Monitor
from support.shop.review import RECOVERY, Review
from support.waiting import eventually

CLONE_NEWNS = 0x20000
DISK = 96 << 20  # bytes; a queue wants 32 MiB of them free
LIFETIME = 60  # seconds, of a message by default
LOSS_SHOWN_FOR = 600  # seconds for which `check` warns of missed messages
CATCH_UP = 10  # seconds for a host to fetch what it has missed; a guess for a busy machine
GAP_WITHIN = 8  # seconds: a hole is reported when it has been known for five
BACKLOG = 50  # jobs


def have_own_mounts():
    """The hosts' disks then go with this process, however it ends."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        raise Skip(f"mount namespaces cannot be made here ({os.strerror(ctypes.get_errno())})")
    run("mount", "--make-rslave", "/")


def others_than(*names):
    return [name for name in NAMES if name not in names]


class BadHour:
    """Each fault lasts for at least `seconds`, is repaired as a person would, and is then judged."""

    def __init__(self, shop, review, version, choices, seconds):
        self.shop, self.review, self.version, self.choices, self.seconds = shop, review, version, choices, seconds
        self.hosts = shop.hosts
        self.struck_at = time.monotonic()

    def strike(self, fault):
        self.review.begin(fault.__name__)
        eventually(lambda: len(self.shop.holders()) == 3, "three holders", RECOVERY)
        self.struck_at = time.monotonic()
        fault(self)

    def elapsed(self):
        return time.monotonic() - self.struck_at

    def endure(self, share=1):
        time.sleep(max(0, share * self.seconds - self.elapsed()))

    def require_warning(self, code, names):
        self.review.note(self.review.monitor.require_warning(code, names, RECOVERY))

    def pick(self, names):
        self.review.say(f"  {(name := self.choices.choice(names))}")
        return name

    def allow_expiry(self):
        """Hosts were cut off until now. Returns until when messages may have expired meanwhile, of which `check`
        rightly warns."""
        until = time.monotonic() - LIFETIME + CATCH_UP
        if until < self.struck_at:
            return -math.inf
        for name in NAMES:
            self.review.monitor.lasting[name, "messages_missed"] = time.monotonic() + RECOVERY + LOSS_SHOWN_FOR
        return until

    @contextlib.contextmanager
    def carrier_down(self):
        """Begins once jobs have piled up, so that what happens within finds a queue with something to lose."""
        carrier = self.shop.ledger.shipped.book.path
        carrier.chmod(0o444)
        eventually(lambda: (self.shop.queue()["counts"] or {}).get("delayed", 0) >= BACKLOG, "a backlog", RECOVERY)
        yield
        carrier.chmod(0o666)

    # ---- the faults

    def rolling_deployment(self):
        """Each host's programs are drained, and its daemon is restarted. That costs nothing."""
        for number, name in enumerate(self.choices.sample(NAMES, len(NAMES)), 1):
            self.shop.stop_programs(name)
            assert self.hosts[name].stop() == 0, f"{name} did not stop cleanly"
            start_hosts([self.hosts[name]])
            self.shop.start_programs(name, self.version)
            self.review.await_orders()
            self.endure(number / len(NAMES))
        self.review.conclude(Allowance())

    def drained_restarts(self):
        """Each host is drained, and its programs are then killed, so they cannot finish anything by themselves."""
        for number, name in enumerate(self.choices.sample(NAMES, len(NAMES)), 1):
            began = time.monotonic()
            self.shop.hearsay(name, "drain", "--timeout", f"{RECOVERY}s")
            self.review.say(f"  {name} was drained in {time.monotonic() - began:.1f} s")
            # The others are no responders or workers, so a drain does not concern them.
            for program in reversed(programs_of(name)):
                if program not in ("pricer", "shipper"):
                    self.shop.stop_program(name, program)
            self.shop.kill_programs(name)
            assert self.hosts[name].stop() == 0, f"{name} did not stop cleanly"
            start_hosts([self.hosts[name]])
            self.shop.start_programs(name, self.version)
            self.shop.hearsay(name, "drain", "--undo")
            self.review.await_orders()
            self.endure(number / len(NAMES))
        self.review.conclude(Allowance())

    def broken_worker(self):
        """It is deployed with a wrong setting, and fails every job. The others ship all orders meanwhile."""
        name = self.pick(APPS)
        *command, _ = self.version.command("shipper", self.hosts[name], self.shop.ledger)
        self.shop.stop_program(name, "shipper")
        self.shop.start_program(name, "shipper", self.version, [*command, "/nonexistent"])
        self.require_warning("queue_broken_worker", [name])
        self.endure()
        self.review.note(self.shop.ledger.audit(Allowance(), RECOVERY))
        self.shop.stop_program(name, "shipper")
        self.shop.start_program(name, "shipper", self.version)
        self.review.conclude(Allowance(), {(name, "queue_broken_worker")})

    def downstream_outage(self):
        """Every job fails. The pause between its attempts grows to about the length of the outage."""
        with self.carrier_down():
            self.require_warning("queue_retrying", NAMES)
            self.endure(1 / 2)
        self.review.conclude(Allowance(), {"queue_retrying"}, backoff=self.elapsed())

    def partition(self):
        """A gateway, two workers and the bookkeeper are cut off from the others, and both sides go on."""
        apart = ["books", self.pick(GATEWAYS), *self.choices.sample(APPS, 2)]
        for name in apart:
            self.shop.lab.replug(name, "apart")
        self.require_warning("member_failed", NAMES)
        self.review.await_orders()
        self.endure()
        for name in apart:
            self.shop.lab.replug(name, "br")
        self.shop.await_members()
        allowed = Allowance(refusals=True, repeats=True, unflagged_jobs=True, lost_until=self.allow_expiry())
        time.sleep(GAP_WITHIN)
        self.review.conclude(allowed, {"member_failed", "queue_copies"})

    def full_disk(self):
        """On a holder, and on the bookkeeper's host. Two other holders are enough for every order."""
        full = [self.pick(self.shop.holders()), "books"]
        ballasts = [self.hosts[name].folder / "state/ballast" for name in full]
        with self.carrier_down():
            for ballast in ballasts:
                with ballast.open("wb", buffering=0) as file:
                    try:
                        while True:
                            file.write(bytes(1 << 20))
                    except OSError as error:
                        assert error.errno == errno.ENOSPC, error
        self.require_warning("disk", ["books"])
        self.require_warning("queue_disk", NAMES)
        self.endure()
        self.review.note(self.shop.ledger.audit(Allowance(), RECOVERY))
        for ballast in ballasts:
            ballast.unlink()
        self.review.conclude(Allowance(), {"disk", "queue_disk", "queue_retrying"})

    def ban(self):
        """A gateway and a holder are banned by mistake. The gateway's orders are kept as failed meanwhile."""
        banned = [self.pick(GATEWAYS), self.pick(self.shop.holders())]
        with self.carrier_down():
            for name in banned:
                self.shop.hearsay("admin", "network", "ban", name)
        self.require_warning("banned", banned)
        banned_at = time.monotonic()
        self.require_warning("queue_failed", others_than(*banned))
        self.review.await_orders()
        self.endure()
        for name in banned:
            self.shop.hearsay("admin", "network", "unban", name)
        self.shop.await_members()
        # What a host had accepted as it was banned is allowed again, so it is a gap if it has expired by now.
        allowed = Allowance(refusals=True, repeats=True, unflagged_jobs=True,
                            lost_until=min(self.allow_expiry(), banned_at), silenced=dict.fromkeys(banned, banned_at))
        self.shop.hearsay(self.choices.choice(APPS), "queue", "retry", "shipping")
        time.sleep(GAP_WITHIN)
        cut_off = {(name, code) for name in banned for code in ("banned", "alone", "member_failed", "queue_copies")}
        self.review.conclude(allowed, {"queue_failed", "queue_retrying", *cut_off})

    def host_replaced(self):
        """A holder dies with its disk. A new machine takes its name, its address and its role."""
        name = self.pick(self.shop.holders())
        old = self.hosts[name]
        key = old.ask(op="key")["node"]
        with self.carrier_down():
            old.kill()
            self.shop.kill_programs(name)
            died_at = time.monotonic()
        self.require_warning("member_failed", others_than(name))
        self.endure()
        self.shop.hearsay("admin", "forget", key)
        run("umount", old.folder / "state")
        old.folder.rename(old.folder.with_name(f"{name}-{key[:8]}"))
        start_hosts([new := add_host(self.shop, name)])
        self.shop.join(name, self.shop.hearsay("admin", "network", "token", "--new"))
        self.shop.await_members()
        self.require_warning("name_of_another_key", ["admin"])
        self.shop.hearsay("admin", "network", "accept", new_key := new.ask(op="key")["node"])
        self.shop.hearsay("admin", "network", "role", "app", name)
        eventually(lambda: new.ask(op="queues")["queues"] and roles_on(new, new_key), "the new host to have its role")
        self.shop.start_programs(name, self.version)
        self.review.conclude(Allowance(refusals=True, repeats=True, silenced={name: died_at}),
                             {"member_failed", "queue_retrying", "name_of_another_key", (name, "no_network")})

    def restart_of_all(self):
        """The power fails. Half of the hosts have a battery, and shut down."""
        crashed = self.choices.sample(NAMES, len(NAMES) // 2)
        self.review.say(f"  {', '.join(crashed)} crash")
        with self.carrier_down():
            for name in crashed:
                self.hosts[name].kill()
                self.shop.kill_programs(name)
            for name in others_than(*crashed):
                self.shop.stop_programs(name)
                assert self.hosts[name].stop() == 0, f"{name} did not stop cleanly"
        stopped_at = time.monotonic()
        for host in self.hosts.values():
            assert host.command("check").returncode == 2, f"check on {host.name} is not critical"
        self.endure(1 / 4)
        for name in self.choices.sample(NAMES, len(NAMES)):
            start_hosts([self.hosts[name]])
            self.shop.start_programs(name, self.version)
        self.shop.await_members()
        time.sleep(GAP_WITHIN)
        allowed = Allowance(refusals=True, repeats=True, lost_until=stopped_at,
                            silenced=dict.fromkeys(crashed, stopped_at))
        self.review.conclude(allowed, {"member_failed", "queue_retrying", "queue_copies", "alone"},
                             backoff=self.elapsed())


FAULTS = {fault.__name__: fault for fault in (
    BadHour.rolling_deployment, BadHour.drained_restarts, BadHour.broken_worker, BadHour.downstream_outage,
    BadHour.partition, BadHour.full_disk, BadHour.ban, BadHour.host_replaced, BadHour.restart_of_all)}


def roles_on(host, key):
    return [role for each in host.ask(op="network.rules")["hosts"] if each["id"] == key for role in each["roles"]]


def add_host(shop, name):
    """With a small disk of its own."""
    shop.add(host := Host(name, shop.lab.folder, None, shop.places[name]))
    shop.configure(name)
    run("mount", "-t", "tmpfs", "-o", f"size={DISK},mode=700", "disk", host.folder / "state")
    return host


def remove_disks(lab):
    for host in lab.hosts.values():
        with contextlib.suppress(RuntimeError):
            run("umount", "--lazy", host.folder / "state")


def test():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("faults", nargs="*", metavar="FAULT", help=f"only these, in this order: {', '.join(FAULTS)}")
    parser.add_argument("--minutes", type=float, default=3, help="about how long it runs (3)")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32), help="chooses the hosts")
    parser.add_argument("--keep", type=pathlib.Path, metavar="FOLDER", help="copy the logs and the ledger there")
    options = parser.parse_args()
    if unknown := set(options.faults) - set(FAULTS):
        parser.error(f"there is no fault {unknown.pop()}")
    faults = [FAULTS[name] for name in options.faults or FAULTS]
    share = 60 * options.minutes / len(faults)
    print(f"seed {options.seed}", flush=True)

    have_own_mounts()
    with Lab() as lab, Shop(lab) as shop, contextlib.ExitStack() as stack:
        stack.callback(remove_disks, lab)
        version = Version(ROOT, lab.folder / "version", "queue")
        lab.add_bridge("apart")
        for name in NAMES:
            add_host(shop, name)
        shop.create_network()
        shop.create_queue()
        review = stack.enter_context(Review(shop, stack.enter_context(Monitor(shop.hosts)), options.keep))
        shop.open(version)
        review.conclude(Allowance())
        # In an hour a fault lasts for over five minutes, after which a holder is replaced.
        hour = BadHour(shop, review, version, random.Random(options.seed), 0.75 * share)
        for number, fault in enumerate(faults, 1):
            hour.strike(fault)
            time.sleep(max(0, review.began + number * share - time.monotonic()))
        review.begin("closing")
        for name in GATEWAYS:
            shop.stop_program(name, "gateway")
        review.require_empty_queue()
        review.conclude(Allowance())


if __name__ == "__main__":
    main_of(test)
