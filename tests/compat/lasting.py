"""A network that a release has run for long: its keeper has seen more hosts than a list holds, and up to 0.3.0 it
offers the records of the dead for ever."""
import contextlib
import signal
import tempfile
import time

from full_host import FullHost, network
from mixed import BuiltHost
from release import Build
from support import harness
from support.harness import alive
from support.lab import Lab
from support.ports import reserve_port
from support.topologies import wait_until_all_know_all
from support.two_lans import require_that_restarts_fail_nobody, start_two_lans
from support.waiting import eventually
from support.years import Balancer, Calendar, Events, add_seen_hosts, let_hosts_pass


def upgrade_host(host: FullHost, new: Build, seed: FullHost | None = None) -> None:
    host.stop()
    host.build = new
    host.start()
    if seed:
        host.call("connect", address=seed.daemon.address())


def dead_among_older_hosts(folder: str, old: Build, new: Build) -> None:
    calendar = Calendar(folder)
    with contextlib.ExitStack() as stack:
        first, second, dead, fresh = hosts = [stack.enter_context(FullHost(old, folder, name))
                                              for name in ("first", "second", "dead", "fresh")]
        fresh.build = new
        for host in hosts:
            calendar.follow(host.daemon)
            host.start()
        token = first.call("network.create", name="office")["token"]
        for host in (second, dead):
            host.call("network.join", token=token, seeds=[first.daemon.address()])
        second.wait_for(dead, "alive")
        dead.stop(signal.SIGKILL)
        first.wait_for(dead, "failed")
        calendar.skip(hours=12)
        upgrade_host(second, old, first)
        second.wait_for(dead, "failed")
        calendar.skip(hours=13)
        events = Events(fresh.daemon)
        fresh.call("network.join", token=token, seeds=[second.daemon.address()])
        upgrade_host(first, new, second)
        eventually(lambda: alive(fresh.daemon) == {"first", "second", "fresh"}, "the living")
        time.sleep(3)  # more than a round of record repair
        assert old.has_queues or "dead" in second.daemon.members(), "0.3.0 no longer offers the record"
        assert "dead" not in {**first.daemon.members(), **fresh.daemon.members()}
        assert all(name != "dead" for _, name in events.close())


def servers_of_short_lived_hosts(folder: str, old: Build, new: Build, count: int = 40) -> None:
    """The release remembers the address of each in its state, and one that stays offers their records."""
    calendar = Calendar(folder)
    with contextlib.ExitStack() as stack:
        upgraded, older, fresh = hosts = [stack.enter_context(FullHost(old, folder, name))
                                          for name in ("upgraded", "older", "fresh")]
        for host in hosts:
            calendar.follow(host.daemon)
        token = upgraded.start().call("network.create", name="office")["token"]
        older.start().call("network.join", token=token, seeds=[upgraded.daemon.address()])
        upgraded.wait_for(older, "alive")
        let_hosts_pass(lambda name: calendar.follow(harness.Daemon(folder, name)), upgraded.daemon, count)
        calendar.skip(hours=1)
        upgrade_host(upgraded, new)  # it finds the other one among all that it remembers
        fresh.build = new
        watches = [Events(host.daemon) for host in (upgraded, fresh.start())]
        fresh.call("network.join", token=token, seeds=[older.daemon.address()])

        def lists_all(host: FullHost) -> bool:
            assert alive(host.daemon) <= {"upgraded", "older", "fresh"}
            return len(host.call("members")["members"]) == count + 3

        eventually(lambda: all(map(lists_all, (upgraded, fresh))), "the rows of all", 60)
        told = [event for events in watches for event in events.close()]
        assert not [name for _, name in told if name.startswith("pod")], told
        assert len(upgraded.call("links")["candidates"]) >= count // 2
        calendar.skip(hours=1)
        eventually(lambda: len(upgraded.call("links")["candidates"]) <= 4, "their addresses to be given up", 60)


def seed_that_leads_back(folder: str, old: Build, new: Build) -> None:
    port = reserve_port()
    with network(folder, server=old) as (server,), FullHost(old, folder, "caller", port) as caller:
        caller.start().call("network.join", token=server.call("network.token")["token"])
        for build in (old, new):
            with contextlib.closing(Balancer(port, server.daemon.port() if build is new else port)) as balancer:
                caller.daemon.write_config(f'[discovery]\nbeacon = false\nseeds = ["{balancer.address}"]\n')
                upgrade_host(caller, build)
                eventually(lambda: caller.call("status")["counters"]["refused_self"] > 0, "the seed to lead back")
                if build is new:
                    caller.wait_for(server, "alive")


def keeper_of_thousands(folder: str, old: Build, new: Build, bans_before_upgrade: bool) -> None:
    with network(folder, keeper=old) as (keeper,), FullHost(old, folder, "server") as server, \
            FullHost(old, folder, "laptop") as laptop:
        token = keeper.call("network.token")["token"]
        keeper.stop()
        add_seen_hosts(keeper.daemon, 4096, int(time.time() - 86400) * 1000)
        keeper.start()
        for host in (server, laptop):
            host.start().call("network.join", token=token, seeds=[keeper.daemon.address()])
            keeper.wait_for(host, "alive")
        if bans_before_upgrade:
            keeper.call("network.ban", member="laptop")
            eventually(lambda: server.call("network.rules")["own"] == "waiting", "the release to shut the server out")
        upgrade_host(keeper, new, server)
        keeper.wait_for(server, "alive")
        if bans_before_upgrade:
            keeper.call("network.accept", member="server")
        else:
            keeper.wait_for(laptop, "alive")
            keeper.call("network.ban", member="laptop")
        eventually(lambda: (rules := server.call("network.rules"))["own"] == "in" and len(rules["hosts"]) > 3000,
                   "the server to have the list, and be on it", 60)
        server.call("publish", b"", topic="t")


def lasting_network(old: Build, new: Build) -> str:
    if not old.has_headers:
        return "nothing to show: 0.3.0 stands for those before it"
    with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder:
        dead_among_older_hosts(folder, old, new)
    with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder:
        servers_of_short_lived_hosts(folder, old, new)
    with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder:
        seed_that_leads_back(folder, old, new)
    for bans_before_upgrade in (False,) if old.has_queues else (False, True):  # only 0.3.0 shuts the server out
        with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder:
            keeper_of_thousands(folder, old, new, bans_before_upgrade)
    return ("the dead that the release offers or remembers stay dead; a seed that led back is asked again; after "
            "4,096 hosts the upgraded keeper keeps or lets a server in")


def upgraded_two_lans(old: Build, new: Build) -> str:
    if not old.has_headers:
        return "nothing to show: 0.3.0 stands for those before it"
    with Lab() as lab:
        def add_host(name: str, namespace: str) -> BuiltHost:
            lab.hosts[name] = BuiltHost(old, name, lab.folder, lab.network, namespace)
            return lab.hosts[name]

        start_two_lans(lab, add_host)
        for host in lab.hosts.values():
            host.stop()
            host.build = new
        lab.start_all()
        wait_until_all_know_all(lab)
        require_that_restarts_fail_nobody(lab, 2)
    return "upgraded hosts of two unrouted LANs fail nobody after restarts of the host between them"
