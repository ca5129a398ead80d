"""Names of hosts that were accepted or reinstalled under 0.2.0, after the upgrade."""
import json
import shutil
import tempfile

from full_host import FullHost, network
from release import Build
from support.ports import reserve_port
from support.waiting import eventually


def key_of(host):
    return host.call("key")["node"]


def upgrade(host, build):
    host.stop()
    host.build = build
    host.start()


def reinstall(host, keeper):
    host.stop()
    keeper.wait_for(host, "left")
    shutil.rmtree(host.daemon.state)
    join(host, keeper)


def join(host, keeper):
    host.start().call("network.join", token=keeper.call("network.token")["token"], seeds=[keeper.daemon.address()])
    wait_until_alive(host, keeper)


def wait_until_alive(host, at):
    eventually(lambda: any(one["id"] == key_of(host) and one["state"] == "alive"
                           for one in at.call("members")["members"]), f"{host.name} to be met")


def assert_delivered(sender, host, *options):
    with host.daemon.api() as api:
        api.call("subscribe", topics=["t"])
        sender.run("publish", *options, "--to", host.name, "t", "for you")
        assert api.next_event("message")[1] == b"for you"


def check_reinstalled(old, new, has_same_address):
    with tempfile.TemporaryDirectory() as place, network(place, keeper=old) as (keeper,), \
            FullHost(old, place, "web1", reserve_port() if has_same_address else 0) as web1:
        join(web1, keeper)
        keeper.run("network", "role", "web", "web1")
        reinstall(web1, keeper)
        assert_delivered(keeper, web1)
        upgrade(keeper, new)
        web1.call("connect", address=keeper.daemon.address())
        wait_until_alive(web1, keeper)
        if has_same_address:  # 0.2.0 has recorded that the new key replaces the old one
            assert_delivered(keeper, web1)
        else:
            for word in ("web1", "web*"):
                assert keeper.command("publish", "--to", word, "t", "x").returncode == 1
        checked = keeper.command("check")
        assert checked.returncode == (0 if has_same_address else 1), checked
        assert "web1" in checked.stdout and f"network accept {key_of(web1)[:16]}" in checked.stdout, checked
        keeper.run("network", "accept", key_of(web1)[:16])
        assert_delivered(keeper, web1)
        assert "web1" not in keeper.run("check")


def check_invited(old, new):
    with tempfile.TemporaryDirectory() as place, network(place, keeper=old) as (keeper,), \
            FullHost(old, place, "db1") as db1:
        db1.start().call("network.join", token=keeper.call("network.invite")["token"], seeds=[keeper.daemon.address()])
        eventually(lambda: any(one.get("listed_name") == "db1" for one in keeper.call("network.rules")["hosts"]),
                   "db1 to be listed")
        keeper.run("network", "accept", "db1")
        assert_delivered(keeper, db1, "--sealed")
        upgrade(keeper, new)
        command = f"network accept {key_of(db1)[:16]}"
        line, = keeper.run("check").splitlines()
        assert line.startswith("OK - ") and command in line, line
        keeper.stop()  # as by a reboot after the upgrade
        assert "db1" in json.loads(keeper.start().run("check", "--json"))["advice"][0]
        db1.call("connect", address=keeper.daemon.address())
        wait_until_alive(db1, keeper)
        keeper.run(*command.split())
        assert_delivered(keeper, db1, "--sealed")
        assert "db1" not in keeper.run("check")


def confirmed_names(old: Build, new: Build) -> str:
    if old.commit != "0a01b83":
        return "only 0.2.0 sealed for names that nobody had confirmed"
    check_reinstalled(old, new, has_same_address=True)
    check_reinstalled(old, new, has_same_address=False)
    check_invited(old, new)
    return "a reinstalled host keeps its name, or `check` names it and an accepted one with the command"
