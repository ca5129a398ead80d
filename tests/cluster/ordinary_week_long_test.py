#!/usr/bin/env python3
"""An ordinary week: the shop of the bad hour takes orders while an operator does what the manual says.

Nothing breaks, so the ledger allows nothing: no lost or repeated job, no failed request, no gap, no disorder and no
false deletion.
"""
import collections
import concurrent.futures
import dataclasses
import json
import time

from support.lab import main_of, run, start_hosts
from support.multihomed import link_of
from support.shop.application import PROGRAMS, kind_of
from support.shop.ledger import Allowance, Book
from support.shop.plan import Plan
from support.shop.workload import ordinary_workload
from support.waiting import SLACK, eventually

LONGEST_JOB = 60  # seconds
# Seconds: beyond the six after which a host once took itself for complete, and in a long run beyond the 30 for which a
# holder withholds its backlog. Messages live for 60, and an isolated host gives up held values after 45.
LATE_MIN, LATE_MAX = 8, 35
NEARLY_ALONE = 25  # a holder that has no network for so long is left without it until it has gone on alone
LAPTOP_MBIT, LAPTOP_DELAY = 1, 40  # milliseconds, each way
WIFI_MBIT = 10
BACKLOG = 60  # transfers: more than the clerks prefetch
RECALL_TIME = 0.5  # seconds from a pause until the workers know of it; their prefetched jobs would take four times that
STOCK_BUFFERS = '[listen]\nreceive_buffer = "208KiB"\nsend_buffer = "208KiB"\n'  # what Debian grants by default
LOOKS = (("status",), ("members",), ("network", "rules"), ("queue", "list"), ("queue", "show", "shipping"),
         ("clients",), ("get", "stock/*"))


class OrdinaryWeek(Plan):
    steps = ("deployment", "restarts", "late_reboots", "replacement", "scaling", "new_acl", "rotation", "restore",
             "pause", "second_path", "laptop")

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.roles = {"web": "web", "app": "app"}  # by kind of host
        self.numbers = collections.Counter(web=2, app=4, books=1, admin=1)  # the highest in a name

    @staticmethod
    def workload(share):
        return dataclasses.replace(ordinary_workload(min(0.3 * share, LONGEST_JOB)), has_transfers=True)

    def add_host(self, name):
        """Every second one has small socket buffers, as in a container."""
        host = super().add_host(name)
        if len(self.disks) % 2:
            (host.folder / "conf.d/buffers.toml").write_text(STOCK_BUFFERS)
        return host

    def conclude(self, warnings=()):
        self.review.conclude(Allowance(), warnings)

    def administer(self, *words):
        return self.shop.hearsay(self.shop.names_of("admin")[0], *words)

    def in_turn(self, names):
        for name in self.shuffled(names):
            self.review.say(f"  {name}")
            yield name
            self.review.await_orders()

    # ---- what an operator does with one host

    def invitation(self, kind, *options):
        role = ("--role", self.roles[kind]) if kind in self.roles else ()
        return self.administer("network", "token", "--new", *role, *options)

    def add_machine(self, kind):
        self.numbers[kind] += 1
        return self.add_host(f"{kind}{self.numbers[kind]}")

    def commission(self, host, token):
        self.review.monitor.ignored.add((host.name, "no_network"))
        start_hosts([host])
        self.shop.join(host.name, token)
        self.shop.hearsay(host.name, "wait", "--synced")
        self.review.monitor.ignored.remove((host.name, "no_network"))
        self.shop.start_programs(host.name, self.version)

    def switch_off(self, name):
        """For good. The others may list it for a day, and keep its values for an hour."""
        for key in (f"open/{name}", f"stock/{name}"):
            self.shop.ledger.begin_absence(key)
        self.shop.stop_programs(name)
        self.shop.stop_daemon(name)
        self.hosts.pop(name).remove_memory_files()

    def decommission(self, name):
        self.shop.drain(name)
        self.shop.hearsay(name, "queue", "retire")
        self.switch_off(name)
        self.administer("forget", name)
        self.shop.await_copies(self.shop.names_of("admin")[0])

    # ---- the steps

    def deployment(self):
        """A responder or a worker has its successor before it gets SIGTERM. The other programs are restarted."""
        with concurrent.futures.ThreadPoolExecutor(len(self.hosts)) as pool:
            endings = []
            for name in self.in_turn(self.hosts):
                with self.shop.closed(name):
                    for program in self.shop.programs_of(name):
                        if program in PROGRAMS["app"]:
                            old = self.shop.running[name, program]
                            self.shop.start_program(name, program, self.version)
                            endings.append(pool.submit(self.shop.end_process, old, name, program))
                        else:
                            self.shop.stop_program(name, program)
                            self.shop.start_program(name, program, self.version)
            for ending in endings:
                ending.result()
        self.conclude()

    def restarts(self):
        """Of each daemon, as by an upgrade of its package: under its programs, their calls and their running jobs."""
        for name in self.in_turn(self.hosts):
            with self.shop.closed(name):
                self.shop.restart_daemon(name)
                self.shop.await_copies(name)
        self.conclude()

    def late_reboots(self):
        """Of one host of each kind, and a holder of each queue. Daemon and programs start long before the network.

        The watcher runs on, as one that keeps what it knew: a new one could not be told of a deletion.
        """
        late = min(max(self.share / 5, LATE_MIN), LATE_MAX)
        holder = self.choices.choice([name for name in self.shop.holders() if kind_of(name) == "app"])
        names = [holder, *(self.choices.choice(self.shop.names_of(kind)) for kind in ("web", "books", "admin"))]
        if not set(names) & set(keyed_holders := self.shop.holders("transfers")):
            names.append(self.choices.choice(keyed_holders))
        warnings = {(name, code) for name in names for code in ("interface_down", "alone", "queue_copies")}
        for name in self.in_turn(names):
            host, programs = self.hosts[name], [each for each in self.shop.programs_of(name) if each != "watcher"]
            holds_keyed_queue = name in self.shop.holders("transfers")
            self.shop.drain(name)
            with self.shop.closed(name):
                self.shop.stop_programs(name, programs)
                self.shop.stop_daemon(name)
                host.remove_memory_files()
                run("ip", "-n", host.namespace, "link", "set", "eth0", "down")
                start_hosts([host])
                for program in programs:
                    if program != "gateway":  # the load balancer would find it unhealthy
                        self.shop.start_program(name, program, self.version)
                time.sleep(late)
                if late >= NEARLY_ALONE and holds_keyed_queue:
                    self.review.note(self.review.monitor.require_warning("queue_order", [name], 10))
                    warnings |= {"queue_order", (name, "queue_no_worker")}  # the host is drained
                run("ip", "-n", host.namespace, "link", "set", "eth0", "up")
                self.shop.await_copies(name)
                self.shop.hearsay(name, "drain", "--undo")
                if "gateway" in programs:
                    self.shop.start_program(name, "gateway", self.version)
        self.conclude(warnings)

    def replacement(self):
        """Every machine gets a successor under a new name, and is then decommissioned."""
        for name in self.in_turn(self.hosts):
            kind = kind_of(name)
            token = self.invitation(kind)
            self.commission(new := self.add_machine(kind), token)
            if kind == "admin":
                self.shop.hearsay(new.name, "network", "keeper", "import",
                                  input=self.administer("network", "keeper", "export"))
            self.review.await_orders()
            self.decommission(name)
        self.conclude()

    def scaling(self):
        """Ephemeral hosts take the network beyond a full mesh. An autoscaler then shuts all of them down at once."""
        names = []
        for kind, count in (("app", 2), ("web", 1)):
            token = self.invitation(kind, "--passing")
            for _ in range(count):
                self.commission(new := self.add_machine(kind), token)
                names.append(new.name)
        self.conclude()
        time.sleep(max(0, self.share / 3 - self.elapsed()))
        with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
            list(pool.map(self.switch_off, names))
        self.conclude()

    def new_acl(self):
        """The rights of the gateways and of the workers move to new roles, and the old roles are revoked."""
        for kind, topics in (("web", ("orders/*", "price")), ("app", ("hearsay/queue/shipping",))):
            old, new, names = self.roles[kind], f"{self.roles[kind]}2", self.shop.names_of(kind)
            self.administer("network", "role", new, *names)
            for topic in topics:
                self.administer("network", "allow", topic, new)
            self.administer("network", "role", old, *names, "--remove")
            self.roles[kind] = new
            self.review.await_orders()
        self.conclude()

    def rotation(self):
        """Decommissioned hosts stay admitted, so the command names them, and has to be told to finish without them."""
        old = self.administer("network", "token")
        first = self.hosts[self.shop.names_of("admin")[0]].command("network", "rotate", "--wait", "0s", "--json")
        lacking = {host["name"] for host in json.loads(first.stdout)["lacking"]}
        assert not lacking & self.hosts.keys() and first.returncode == bool(lacking), first.stderr
        if lacking:
            self.administer("network", "rotate", "--wait", "0s", "--force")
        assert self.administer("network", "token") != old
        self.conclude()

    def restore(self):
        """A holder is backed up at work. Later its disk is wiped and gets that backup, whose jobs are done by then."""
        name = self.pick(self.shop.holders())
        host, backup = self.hosts[name], self.shop.lab.folder / "backup"
        key = host.ask(op="key")["node"]
        self.shop.hearsay(name, "backup", backup)
        self.conclude()
        self.shop.drain(name)
        with self.shop.closed(name):
            self.shop.stop_programs(name)
            self.shop.stop_daemon(name)
            host.remove_memory_files()
            run("find", host.state, "-mindepth", "1", "-delete")
            self.shop.hearsay(name, "restore", backup, "--config", host.config_file)
            start_hosts([host])
            self.shop.start_programs(name, self.version)
            self.shop.await_copies(name)
        assert host.ask(op="key")["node"] == key, "the restored host is another member"
        self.shop.hearsay(name, "drain", "--undo")
        self.conclude()

    def pause(self):
        """A first pause makes a backlog, so that the second one meets workers that have prefetched jobs."""
        ledger = self.shop.ledger
        self.administer("queue", "pause", "transfers")
        eventually(lambda: ledger.read() or len(ledger.transferred.open) >= BACKLOG, "a backlog", 60)
        self.administer("queue", "resume", "transfers")
        done = len(ledger.transferred.done)
        eventually(lambda: ledger.read() or len(ledger.transferred.done) > done, "the clerks to go on")
        self.administer("queue", "pause", "transfers")
        recalled_at = time.monotonic() + RECALL_TIME * SLACK
        time.sleep(4 * RECALL_TIME * SLACK)
        self.review.note(f"a transfer began during the pause: {entry}"
                         for entry in Book(ledger.transferred.book.path).new_entries() if entry["began"] > recalled_at)
        self.administer("queue", "resume", "transfers")
        self.conclude()

    def second_path(self):
        """A holder on Wi-Fi gets a cable to another one. Their link moves there, and back when the cable goes."""
        lab, (near, far, *_) = self.shop.lab, (self.hosts[name] for name in self.shuffled(self.shop.holders()))
        lab.limit_bandwidth(near.namespace, "eth0", WIFI_MBIT)
        lab.limit_bandwidth(lab.switch, f"p-{near.name}", WIFI_MBIT)
        lab.add_bridge("cable")
        for number, host in enumerate((near, far), 1):
            lab.plug(host.namespace, "eth1", "cable", f"c-{host.name}", f"10.81.0.{number}/24")
        eventually(lambda: link_of(near, far.name).get("interface") == "eth1", "the link to move to the cable", 60)
        self.review.await_orders()
        for host in (near, far):
            run("ip", "-n", host.namespace, "link", "del", "eth1")
        eventually(lambda: link_of(near, far.name).get("interface") == "eth0", "the link to move back")
        for namespace, device in ((near.namespace, "eth0"), (lab.switch, f"p-{near.name}")):
            run("tc", "-n", namespace, "qdisc", "del", "dev", device, "root")
        self.conclude()

    def laptop(self):
        """It joins over a slow link, reads all logs, asks what someone on call would, and leaves."""
        token = self.invitation("laptop", "--passing")
        name = (host := self.add_machine("laptop")).name
        self.shop.lab.set_cable(name, LAPTOP_MBIT)
        self.shop.lab.add_delay(f"p-{name}", "br", LAPTOP_DELAY)
        self.commission(host, token)
        viewed = self.shop.ledger.viewed
        while self.elapsed() < max(self.share / 2, 15):
            for words in LOOKS:
                self.shop.hearsay(name, *words)
            seen = len(viewed.done)
            eventually(lambda: viewed.read() or len(viewed.done) > seen, "the laptop to read the logs")
            time.sleep(3)
        self.switch_off(name)
        self.conclude({"slow_host", (name, "congested"), (name, "slow_uplink")})


def test():
    OrdinaryWeek.run(__doc__)


if __name__ == "__main__":
    main_of(test)
