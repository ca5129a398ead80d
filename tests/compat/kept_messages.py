"""Messages that live for days, in one network with hosts of a release."""
import json

from mixed import BuiltHost, join_all, lan, meet
from release import Build
from support.waiting import eventually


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


def kept_messages(old: Build, new: Build) -> str:
    """Both versions store, forward and withdraw each other's durable messages, and read each other's summaries."""
    for first, second in ((old, new), (new, old)):
        handed_on(first, second)
        summary_is_read(first, second)
    return "each build stored a message of the other, handed it on, and withdrew it from the other's state folder"
