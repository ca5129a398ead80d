"""Narrow selections, in one network with hosts of a release."""
import json
import subprocess

from mixed import join_all, lan
from release import Build
from support.api import Listener
from support.waiting import eventually

TAGS = {"new1": "role=ops", "old1": "env=prod", "old2": "env=test", "new2": "env=test"}
# Keys of hosts that have yet to join. With them, the words of a letter do not suffice.
STRANGERS = [letter * 51 + "a" for letter in "bcdefghijklmnopq"]


def selection(old: Build, new: Build) -> str:
    with lan({name: old if name.startswith("old") else new for name in TAGS}) as hosts:
        join_all(hosts)
        sender, production, *wanted = hosts
        for host in hosts:
            host.run("tags", "set", TAGS[host.name], "site=a")
        eventually(lambda: all(one["tags"] for one in sender.ask(op="members")["members"]), "the tags", 15)
        listeners = {host.name: Listener(host.name, host.socket, ["t"]) for host in hosts[1:]}

        def has_got(name: str) -> set[bytes]:
            listeners[name].receive()
            return {payload for _, payload in listeners[name].messages}

        def publish(text: str, *words: str) -> list[str]:
            return list(json.loads(sender.run("publish", "t", text, "--json", *words))["too_old"])

        too_old = [] if old.knows_keepers else ["old2"]
        assert publish("where", "--to", "site=a", "--where", "env=test") == too_old
        assert publish("except", "--except", "env=prod") == too_old
        assert publish("pattern", "--to", "*2") == too_old
        many = [word for name in (*STRANGERS, "old2", "new2") for word in ("--to", name)]
        assert publish("many", "--lifetime", "2h", *many) == ([] if old.keeps_messages else ["old2"])
        live = {b"where", b"except", b"pattern"}
        expected = {"new2": live | {b"many"},
                    "old2": (live if old.knows_keepers else set()) | ({b"many"} if old.keeps_messages else set())}
        eventually(lambda: all(has_got(host.name) == expected[host.name] for host in wanted), "the messages", 20)

        if old.seals:
            eventually(lambda: all(one["tags"] for one in production.ask(op="members")["members"]), "the tags", 15)
        for words in (["--to", "site=a", "--except", "env=prod"], ["--where", "env=test"]):
            done = subprocess.run(production.inside([new.command, "--socket", production.socket, "publish", "t",
                                                     words[-2].strip("-") + " of an old daemon", *words]),
                                  capture_output=True, text=True, timeout=15, check=False)
            assert done.returncode == 0 if old.seals else done.returncode == 1 and "older" in done.stderr, done
        if old.seals:
            sent = {b"except of an old daemon", b"where of an old daemon"}
            eventually(lambda: all(sent <= has_got(host.name) for host in wanted), "the old daemon's messages", 20)
        sender.run("publish", "t", "last")
        eventually(lambda: has_got("old1"), "the message for all", 10)
        assert has_got("old1") == {b"last"}, has_got("old1")
        return ("no narrow selection reached the released host that it left out, and its daemon "
                + ("sent some too" if old.seals else "refused to send one"))
