"""The shop (tests/support/shop) as the release runs it, upgraded host by host while it takes orders."""
import contextlib
import dataclasses
import random
from collections.abc import Iterator

from mixed import BuiltHost
from release import Build
from support.lab import Lab, start_hosts
from support.shop.application import APPS, GATEWAYS, NAMES, Shop, Version
from support.shop.ledger import Allowance
from support.shop.monitor import Monitor
from support.shop.review import Review
from support.shop.workload import Workload, ordinary_workload
from support.waiting import eventually

LONGEST_JOB = 10  # seconds
# The filter of each leaf. The first is upgraded before all other hosts, and the second after them.
LEAVES = {"web1": "[]", "books": '["orders/*"]'}


@contextlib.contextmanager
def open_shop(old: Build, new: Build, workload: Workload,
              leaves: dict[str, str]) -> Iterator[tuple[Shop, Review, dict[Build, Version]]]:
    """The shop runs on the release. The programs of both builds are ready to be started."""
    with Lab() as lab, Shop(lab, workload) as shop:
        versions = {build: Version(build.source, lab.folder / f"version-{name}", "queue")
                    for name, build in (("old", old), ("new", new))}
        for name in NAMES:
            shop.add(BuiltHost(old, name, lab.folder, None, shop.place_of(name)))
            shop.configure(name)
        for name, topics in leaves.items():
            (shop.hosts[name].folder / "conf.d/leaf.toml").write_text(f"[flood]\nleaf = true\ntopics = {topics}\n")
        shop.create_network()
        shop.create_queue()
        with Monitor(shop.hosts) as monitor, Review(shop, monitor) as review:
            shop.open(versions[old])
            review.conclude(Allowance())
            yield shop, review, versions
            review.close_shop()


def replace_daemon(shop: Shop, name: str, build: Build) -> None:
    shop.stop_daemon(name)
    shop.hosts[name].build = build
    start_hosts([shop.hosts[name]])


def require_routed_logs(shop: Shop) -> None:
    """Every host sends its log lines on a route to the one host that reads them."""
    def routes_logs(host: BuiltHost) -> bool:
        status = host.ask(op="status")
        return status["counters"]["batches_routed"] > status["counters"]["routed_flooded"] and any(
            route["topics"][0].startswith("logs/") and [reader["label"] for reader in route["readers"]] == ["admin"]
            for route in status["delivery"].get("routes", []))

    for name in set(NAMES) - {"admin"}:
        eventually(lambda: routes_logs(shop.hosts[name]), f"{name} to route its logs")


def loaded_upgrade(old: Build, new: Build) -> str:
    """As apt does it, each daemon is replaced under its programs. What those have at hand is cut off."""
    with open_shop(old, new, Workload(), leaves={}) as (shop, review, versions):
        for name in random.sample(NAMES, len(NAMES)):
            review.begin(f"the daemon of {name}")
            replace_daemon(shop, name, new)
            shop.await_members()
            review.conclude(Allowance(refusals=name in APPS + GATEWAYS, unlogged=[name], repeats=name in APPS))
        require_routed_logs(shop)
        review.begin("the programs")
        for name in NAMES:
            shop.stop_programs(name)
            shop.start_programs(name, versions[new])
            review.await_orders()
        review.conclude(Allowance())
    return f"8 hosts were upgraded under load, and every accepted order was shipped and booked: {review.totals()}"


class Rollout:
    """Changes the version of one host after the other, and notes which versions have worked together."""

    def __init__(self, shop: Shop, review: Review, versions: dict[Build, Version]) -> None:
        self.shop, self.review, self.versions = shop, review, versions
        self.leaves_on_hubs: set[tuple[Build, Build]] = set()
        self.had_mixed_holders = False  # of the keyed queue

    def change(self, name: str, build: Build) -> None:
        """The host's programs finish what they have and end, and those of that build take their place."""
        shop = self.shop
        self.review.begin(f"{name} changes to {build.commit or 'this tree'}")
        with shop.closed(name):
            shop.stop_programs(name)
            replace_daemon(shop, name, build)
            shop.await_copies(name)
            shop.start_programs(name, self.versions[build])
        transferred = shop.ledger.transferred
        transferred.read()
        done = len(transferred.done)
        eventually(lambda: transferred.read() or len(transferred.done) > done, "keyed jobs to be done")
        require_routed_logs(shop)
        self.review.conclude(Allowance())
        self.had_mixed_holders |= len({shop.hosts[holder].build for holder in shop.holders("transfers")}) == 2
        for leaf in (shop.hosts[each] for each in LEAVES):
            hubs = eventually(lambda: leaf.ask(op="status")["delivery"]["hubs"], f"the hubs of {leaf.name}")
            self.leaves_on_hubs.update((leaf.build, shop.hosts[hub["label"]].build) for hub in hubs)


def lossless_upgrade(old: Build, new: Build) -> str:
    """With the workload and the ledger of the ordinary week, which allows nothing."""
    workload = dataclasses.replace(ordinary_workload(LONGEST_JOB), has_transfers=True)
    with open_shop(old, new, workload, LEAVES) as (shop, review, versions):
        require_routed_logs(shop)
        rollout, rolled_back = Rollout(shop, review, versions), None
        first, last = LEAVES
        full_hosts = [name for name in NAMES if name not in LEAVES]
        for name in (first, *random.sample(full_hosts, len(full_hosts)), last):
            rollout.change(name, new)
            if not rolled_back and name in shop.holders("transfers"):
                rollout.change(name, old)
                assert name in shop.holders("transfers"), f"{name} no longer holds the keyed queue after its rollback"
                rollout.change(name, new)
                rolled_back = name
        assert rolled_back, "no holder of the keyed queue was rolled back"
        assert shop.queue(queue="transfers")["keyed"] and rollout.had_mixed_holders, "no keyed queue had both versions"
        assert {(old, new), (new, old)} <= rollout.leaves_on_hubs, "a leaf never had a hub of the other version"
    return (f"8 hosts were upgraded one by one under load, with a keyed queue, routes, two leaves and a rollback of "
            f"{rolled_back}, and nothing failed or came twice: {review.totals()}")
