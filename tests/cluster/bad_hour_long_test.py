#!/usr/bin/env python3
"""One bad hour: a shop on eight hosts takes orders while one fault follows the other.

After each fault a ledger outside hearsay shows that every accepted order was shipped, and that the durable
subscriptions have seen what they must. `hearsay check` warns of each fault that needs a person, and of nothing else.
"""
import contextlib
import errno
import math
import time

from support.lab import main_of, run, start_hosts
from support.shop.application import APPS, GATEWAYS, NAMES
from support.shop.ledger import Allowance
from support.shop.plan import Plan
from support.shop.review import RECOVERY
from support.shop.workload import Workload
from support.waiting import eventually

LIFETIME = 60  # seconds, of a message by default
CATCH_UP = 10  # seconds for a host to fetch what it has missed; a guess for a busy machine
GAP_WITHIN = 8  # seconds: a hole is reported when it has been known for five
BACKLOG = 50  # jobs


def others_than(*names):
    return [name for name in NAMES if name not in names]


class BadHour(Plan):
    """Each fault lasts for a while, is repaired as a person would, and is then judged."""

    steps = ("rolling_deployment", "drained_restarts", "broken_worker", "downstream_outage", "partition", "full_disk",
             "ban", "host_replaced", "restart_of_all")

    @staticmethod
    def workload(share):
        return Workload()

    def endure(self, part=1):
        """In an hour a fault lasts for five minutes, after which a holder is replaced."""
        time.sleep(max(0, part * 0.75 * self.share - self.elapsed()))

    def require_warning(self, code, names):
        self.review.note(self.review.monitor.require_warning(code, names, RECOVERY))

    def await_gaps(self):
        """Hosts were cut off until now. Returns until when messages may have expired meanwhile. `check` may warn of the
        losses that are found before this returns, and of no later one."""
        monitor, judged_until = self.review.monitor, self.review.monitor.losses_until
        monitor.losses_until = math.inf
        self.shop.await_members()
        until = time.monotonic() - LIFETIME + CATCH_UP
        if until < self.began_at:
            monitor.losses_until, until = judged_until, -math.inf
        time.sleep(GAP_WITHIN)
        monitor.losses_until = min(monitor.losses_until, time.monotonic())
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
        for number, name in enumerate(self.shuffled(NAMES), 1):
            self.shop.stop_programs(name)
            self.shop.restart_daemon(name)
            self.shop.start_programs(name, self.version)
            self.review.await_orders()
            self.endure(number / len(NAMES))
        self.review.conclude(Allowance())

    def drained_restarts(self):
        """Each host is drained, and its programs are then killed, so they cannot finish anything by themselves."""
        for number, name in enumerate(self.shuffled(NAMES), 1):
            self.review.say(f"  {name} was drained in {self.shop.drain(name):.1f} s")
            self.shop.stop_programs(name)
            self.shop.restart_daemon(name)
            self.shop.start_programs(name, self.version)
            self.shop.hearsay(name, "drain", "--undo")
            self.review.await_orders()
            self.endure(number / len(NAMES))
        self.review.conclude(Allowance())

    def broken_worker(self):
        """It is deployed with a wrong setting, and fails every job. The others ship all orders meanwhile."""
        name = self.pick(APPS)
        *command, _ = self.version.command("shipper", name, self.shop.ledger, self.shop.workload)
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
        self.shop.lab.add_bridge("apart")
        for name in apart:
            self.shop.lab.replug(name, "apart")
        self.require_warning("member_failed", NAMES)
        self.review.await_orders()
        self.endure()
        for name in apart:
            self.shop.lab.replug(name, "br")
        run("ip", "-n", self.shop.lab.switch, "link", "del", "apart")
        allowed = Allowance(refusals=True, repeats=True, unflagged_jobs=True, lost_until=self.await_gaps())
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
        # What a host had accepted as it was banned is allowed again, so it is a gap if it has expired by now.
        allowed = Allowance(refusals=True, repeats=True, unflagged_jobs=True, unlogged=banned,
                            lost_until=min(self.await_gaps(), banned_at), silenced=dict.fromkeys(banned, banned_at))
        self.shop.hearsay(self.choices.choice(APPS), "queue", "retry", "shipping")
        cut_off = {(name, code) for name in banned for code in ("banned", "alone", "member_failed", "queue_copies")}
        cut_off |= {(banned[0], "calls_unanswered"), (banned[0], "calls_failing")}  # the gateway gets no prices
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
        start_hosts([new := self.add_host(name)])
        self.shop.join(name, self.shop.hearsay("admin", "network", "token", "--new"))
        self.shop.await_members()
        self.require_warning("name_of_another_key", ["admin"])
        self.shop.hearsay("admin", "network", "accept", new_key := new.ask(op="key")["node"])
        self.shop.hearsay("admin", "network", "role", "app", name)
        eventually(lambda: new.ask(op="queues")["queues"] and roles_on(new, new_key), "the new host to have its role")
        self.shop.start_programs(name, self.version)
        self.review.conclude(Allowance(refusals=True, unlogged=[name], repeats=True, silenced={name: died_at}),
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
                self.shop.stop_daemon(name)
        stopped_at = time.monotonic()
        for host in self.hosts.values():
            assert host.command("check").returncode == 2, f"check on {host.name} is not critical"
        self.endure(1 / 4)
        for name in self.shuffled(NAMES):
            start_hosts([self.hosts[name]])
            self.shop.start_programs(name, self.version)
        self.shop.await_members()
        time.sleep(GAP_WITHIN)
        allowed = Allowance(refusals=True, unlogged=crashed, repeats=True, lost_until=stopped_at,
                            silenced=dict.fromkeys(crashed, stopped_at))
        # A gateway may be back before any responder.
        self.review.conclude(allowed, {"member_failed", "queue_retrying", "queue_copies", "alone", "calls_unanswered"},
                             backoff=self.elapsed())


def roles_on(host, key):
    return [role for each in host.ask(op="network.rules")["hosts"] if each["id"] == key for role in each["roles"]]


def test():
    BadHour.run(__doc__)


if __name__ == "__main__":
    main_of(test)
