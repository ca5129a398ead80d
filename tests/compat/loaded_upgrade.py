"""The shop of the bad hour (tests/support/shop) as a release runs it, upgraded host by host while it takes orders."""
import random

from mixed import BuiltHost
from release import Build
from support.lab import Lab, start_hosts
from support.shop.application import APPS, GATEWAYS, NAMES, Shop, Version
from support.shop.ledger import Allowance
from support.shop.monitor import Monitor
from support.shop.review import Review
from support.shop.workload import ordinary_workload
from support.waiting import eventually

LONGEST_JOB = 10  # seconds


def upgrade_daemon(shop: Shop, review: Review, name: str, new: Build) -> None:
    """As apt does it, under the running programs. A request or a job that they have at hand is cut off."""
    review.begin(f"the daemon of {name}")
    host = shop.hosts[name]
    shop.stop_daemon(name)
    host.build = new
    review.monitor.ignored.discard((name, "port_blocked"))
    shop.configure(name)
    start_hosts([host])
    shop.await_members()
    review.conclude(Allowance(refusals=name in APPS + GATEWAYS, unlogged=[name], repeats=name in APPS))


def move_to_queue(shop: Shop, review: Review, version: Version) -> None:
    """The queue exists before the group's first worker goes, so an order may be shipped by both, and by no fewer."""
    review.begin("the programs, and a durable queue for the group")
    shop.create_queue()
    for name in NAMES:
        shop.stop_programs(name)
        if name in APPS:
            shop.hearsay(name, "groups", "--leave", "shipping")
        shop.start_programs(name, version)
        review.await_orders()
    review.conclude(Allowance())


def upgrade_programs(shop: Shop, review: Review, version: Version) -> None:
    review.begin("the programs")
    for name in NAMES:
        shop.stop_programs(name)
        shop.start_programs(name, version)
        review.await_orders()
    review.conclude(Allowance())


def loaded_upgrade(old: Build, new: Build) -> str:
    if not old.has_headers:
        return "the release has no queue groups and no example to run"
    with Lab() as lab, Shop(lab) as shop:
        before = Version(old.source, lab.folder / "version-old", "queue" if old.has_queues else "group")
        after = Version(new.source, lab.folder / "version-new", "queue")
        for name in NAMES:
            shop.add(BuiltHost(old, name, lab.folder, None, shop.place_of(name)))
            if old.has_queues:
                shop.configure(name)
        shop.create_network()
        if old.has_queues:
            shop.create_queue()
        with Monitor(shop.hosts) as monitor, Review(shop, monitor) as review:
            # 0.3.0 can blame a firewall for a host that is restarting, so only upgraded hosts are judged on that.
            monitor.ignored.update({(name, "port_blocked") for name in NAMES if not old.has_queues})
            shop.open(before)
            review.conclude(Allowance())
            for name in random.sample(NAMES, len(NAMES)):
                upgrade_daemon(shop, review, name, new)
            eventually(lambda: all(host.ask(op="status")["counters"]["batches_routed"] for host in shop.hosts.values()),
                       "the logs to be routed")
            (upgrade_programs if old.has_queues else move_to_queue)(shop, review, after)
            review.close_shop()
        return f"8 hosts were upgraded under load, and every accepted order was shipped and booked: {review.totals()}"


def upgrade_host(shop: Shop, name: str, new: Build, version: Version) -> None:
    """The programs finish what they have and end, since 0.4.0 can neither drain a host nor resume a job."""
    with shop.closed(name):
        shop.stop_programs(name)
        shop.stop_daemon(name)
        shop.hosts[name].build = new
        start_hosts([shop.hosts[name]])
        shop.await_copies(name)
        shop.start_programs(name, version)


def lossless_upgrade(old: Build, new: Build) -> str:
    """With the workload and the ledger of the ordinary week, which allows nothing."""
    if not old.has_queues:
        return "the release has no durable queues"
    with Lab() as lab, Shop(lab, ordinary_workload(LONGEST_JOB)) as shop:
        before = Version(old.source, lab.folder / "version-old", "queue")
        after = Version(new.source, lab.folder / "version-new", "queue")
        for name in NAMES:
            shop.add(BuiltHost(old, name, lab.folder, None, shop.place_of(name)))
            shop.configure(name)
        shop.create_network()
        shop.create_queue()
        with Monitor(shop.hosts) as monitor, Review(shop, monitor) as review:
            shop.open(before)
            review.conclude(Allowance())
            for name in random.sample(NAMES, len(NAMES)):
                review.begin(f"the upgrade of {name}")
                upgrade_host(shop, name, new, after)
                review.conclude(Allowance())
            review.close_shop()
        return f"8 hosts were upgraded one by one under load, and nothing failed or came twice: {review.totals()}"
