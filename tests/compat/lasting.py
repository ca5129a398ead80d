"""A network that a release has run for long: it offers the records of the dead for ever, and its keeper has seen more
hosts than a list holds."""
import contextlib
import signal
import tempfile
import time

from full_host import FullHost, network
from release import Build
from support.harness import alive
from support.waiting import eventually
from support.years import Calendar, Events, add_seen_hosts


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
        assert "dead" in second.daemon.members(), "the release no longer offers the record"
        assert "dead" not in {**first.daemon.members(), **fresh.daemon.members()}
        assert all(name != "dead" for _, name in events.close())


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
        return "nothing to show: the newest release stands for those before it"
    with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder:
        dead_among_older_hosts(folder, old, new)
    for bans_before_upgrade in (False, True):
        with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder:
            keeper_of_thousands(folder, old, new, bans_before_upgrade)
    return "the dead that the release offers stay dead; after 4,096 hosts the upgraded keeper keeps or lets a server in"
