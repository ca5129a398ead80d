"""Messages that live for days, in one network with hosts of a release."""
import json

from later_kinds import losses
from mixed import BuiltHost, join_all, lan, meet
from release import Build
from support.api import Listener
from support.waiting import eventually


def delivered(host: BuiltHost) -> int:
    return int(host.ask(op="status")["counters"]["messages_delivered"])


def handed_on(ends: Build, between: Build) -> None:
    """The publisher is offline when the recipient is back, so the message comes from the other build."""
    with lan({"publisher": ends, "between": between, "off": ends}) as hosts:
        join_all(hosts)
        publisher, relay, off = hosts
        off.stop()
        eventually(lambda: publisher.states()["off"] == "left", "one has left", 15)
        sent = json.loads(publisher.run("publish", "deploy", "x" * 60_000, "--lifetime", "7d", "--json"))
        assert (sent["hosts"], sent["too_old"], sent["away"]) == (2, [], ["off"]), sent
        eventually(lambda: publisher.ask(op="kept")["kept"][0]["waiting"] == ["off"], "the receipt", 15)
        publisher.stop()
        off.start()
        off.wait_ready()
        eventually(lambda: [one["bytes"] for one in off.ask(op="kept")["kept"]] == [60_000], "it is handed on", 20)
        publisher.build = between
        publisher.start()
        publisher.wait_ready()
        publisher.ask(op="withdraw", message=sent["message"])
        eventually(lambda: not any(host.ask(op="kept")["kept"] for host in (relay, off)), "it is withdrawn", 20)


def kept_bytes(host: BuiltHost) -> int:
    return int(host.ask(op="status")["kept"]["bytes"])


def shrink_store(host: BuiltHost) -> None:
    host.stop()
    with (host.folder / "hearsay.toml").open("a") as config:
        config.write('\n[limits]\nstore = "4MiB"\n')
    host.start()
    host.wait_ready()


def withdraw_many(publisher: BuiltHost) -> None:
    with publisher.api() as api:
        for _ in range(350):  # a store of 4 MiB is summarised at 341
            api.call("withdraw", message=api.publish("t", b"x", lifetime=86400))


def summary_is_read(publishing: Build, reading: Build) -> None:
    """The other host is offline until the summary has replaced the withdrawal of a message that it has."""
    with lan({"publisher": publishing, "other": reading}) as hosts:
        join_all(hosts)
        publisher, other = hosts
        shrink_store(publisher)
        meet(hosts)
        sent = json.loads(publisher.run("publish", "t", "x", "--lifetime", "1d", "--json"))
        eventually(lambda: other.ask(op="kept")["kept"], "both have the message", 20)
        other.stop()
        publisher.ask(op="withdraw", message=sent["message"])
        withdraw_many(publisher)
        other.start()
        other.wait_ready()
        eventually(lambda: not other.ask(op="kept")["kept"] and kept_bytes(publisher) == kept_bytes(other) < 50_000,
                   "both have the summary in place of the message", 30)


def withdrawals_wait_for_the_upgrade(old: Build, new: Build) -> None:
    """fa1f5ea cannot read a summary, so there is none until it is upgraded, also while it is offline."""
    with lan({"publisher": new, "other": old}) as hosts:
        join_all(hosts)
        publisher, other = hosts
        shrink_store(publisher)
        meet(hosts)
        withdraw_many(publisher)
        eventually(lambda: 300_000 < kept_bytes(publisher) == kept_bytes(other), "both have every withdrawal", 30)
        for host in (other, publisher):
            host.stop()
        publisher.start()
        publisher.wait_ready()
        withdraw_many(publisher)
        assert kept_bytes(publisher) > 600_000, kept_bytes(publisher)
        other.build = new
        other.start()
        other.wait_ready()
        meet(hosts)
        withdraw_many(publisher)
        eventually(lambda: kept_bytes(publisher) == kept_bytes(other) < 350_000, "both have the summary", 30)


def kept_messages(old: Build, new: Build) -> str:
    if old.keeps_messages:
        handed_on(old, new)
        handed_on(new, old)
        if old.seals:
            summary_is_read(old, new)
            summary_is_read(new, old)
        else:
            withdrawals_wait_for_the_upgrade(old, new)
        return "each build stored a message of the other, handed it on, and withdrew it from the other's state folder"
    with lan({"new1": new, "old1": old, "new2": new, "old2": old, "new3": new}) as hosts:
        join_all(hosts)
        publisher, old1, new2, old2, off = hosts
        off.stop()
        eventually(lambda: all(host.ask(op="status")["links"] == 3 for host in hosts[:4]), "new3 is gone", 15)
        listener = Listener(old1.name, old1.socket, ["*"])
        before = losses(old1), losses(old2)
        sent = json.loads(publisher.run("publish", "deploy", "x" * 60_000, "--lifetime", "7d", "--json"))
        assert (sent["hosts"], sent["too_old"], sent["away"]) == (2, ["old1", "old2"], ["new3"]), sent
        eventually(lambda: "  new3; too old: old1, old2" in publisher.run("kept"), "new2 has got it", 10)
        publisher.run("publish", "deploy", "brief")
        eventually(lambda: delivered(old1) and delivered(old2), "the old hosts hear what is not kept", 10)
        listener.receive()
        assert [payload for _, payload in listener.messages] == [b"brief"], listener.messages
        assert (losses(old1), losses(old2)) == before, (losses(old1), losses(old2))
        old2.stop()
        old2.build = new
        for host in (off, old2):
            host.start()
            host.wait_ready()
        meet(hosts)
        eventually(lambda: new2.run("kept").endswith("nobody; too old: old1\n"), "new3 and old2 have got it", 20)
        return "the old hosts were named and saw nothing of it; one that was off got it, and one that was upgraded"
