"""Narrow selections, in one network with hosts of a release."""
import json

from mixed import BuiltHost, join_all, lan
from release import Build
from support.api import Listener
from support.waiting import eventually

TAGS = {"new1": "role=ops", "old1": "env=prod", "old2": "env=test", "new2": "env=test"}
# Keys of hosts that have yet to join. With them, the words of a letter do not suffice.
STRANGERS = [letter * 51 + "a" for letter in "bcdefghijklmnopq"]


def selection(old: Build, new: Build) -> str:
    """A narrow selection reaches the same hosts of both versions."""
    with lan({name: old if name.startswith("old") else new for name in TAGS}) as hosts:
        join_all(hosts)
        sender, production, *wanted = hosts
        for host in hosts:
            host.run("tags", "set", TAGS[host.name], "site=a")
        eventually(lambda: all(one["tags"] for host in hosts for one in host.ask(op="members")["members"]),
                   "the tags", 15)
        listeners = {host.name: Listener(host.name, host.socket, ["t"]) for host in hosts[1:]}

        def has_got(name: str) -> set[bytes]:
            listeners[name].receive()
            return {payload for _, payload in listeners[name].messages}

        def publish(host: BuiltHost, text: str, *words: str) -> None:
            sent = json.loads(host.run("publish", "t", text, "--json", *words, build=new))
            assert sent["too_old"] == [], sent
            eventually(lambda: all(text.encode() in has_got(each.name) for each in wanted), f"`{text}`", 20)

        for host in (sender, production):
            publish(host, f"where of {host.name}", "--to", "site=a", "--where", "env=test")
            publish(host, f"except of {host.name}", "--except", "env=prod")
            publish(host, f"pattern of {host.name}", "--to", "*2")
        publish(sender, "many", "--lifetime", "2h",
                *(word for name in (*STRANGERS, "old2", "new2") for word in ("--to", name)))
        sender.run("publish", "t", "last")
        eventually(lambda: has_got("old1"), "the message for all", 10)
        assert has_got("old1") == {b"last"}, has_got("old1")
        return "the narrow selections of both versions reached the hosts that they named, and not the one left out"
