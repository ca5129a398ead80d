"""Messages that live for days, beside hosts that know none."""
import json

from api import Listener
from lab import wait_until
from later_kinds import losses
from mixed import BuiltHost, join_all, lan, meet
from release import Build


def delivered(host: BuiltHost) -> int:
    return int(host.ask(op="status")["counters"]["messages_delivered"])


def kept_messages(old: Build, new: Build) -> str:
    with lan({"new1": new, "old1": old, "new2": new, "old2": old, "new3": new}) as hosts:
        join_all(hosts)
        publisher, old1, new2, old2, off = hosts
        off.stop()
        wait_until(lambda: all(host.ask(op="status")["links"] == 3 for host in hosts[:4]), 15, "new3 is gone")
        listener = Listener(old1.name, old1.socket, ["*"])
        before = losses(old1), losses(old2)
        sent = json.loads(publisher.run("publish", "deploy", "x" * 60_000, "--lifetime", "7d", "--json"))
        assert (sent["hosts"], sent["too_old"], sent["away"]) == (2, ["old1", "old2"], ["new3"]), sent
        wait_until(lambda: "  new3; too old: old1, old2" in publisher.run("kept"), 10, "new2 has got it")
        publisher.run("publish", "deploy", "brief")
        wait_until(lambda: delivered(old1) and delivered(old2), 10, "the old hosts hear what is not kept")
        listener.receive()
        assert [payload for _, payload in listener.messages] == [b"brief"], listener.messages
        assert (losses(old1), losses(old2)) == before, (losses(old1), losses(old2))
        old2.stop()
        old2.build = new
        for host in (off, old2):
            host.start()
            host.wait_ready()
        meet(hosts)
        wait_until(lambda: new2.run("kept").endswith("nobody; too old: old1\n"), 20, "new3 and old2 have got it")
        return "the old hosts were named and saw nothing of it; one that was off got it, and one that was upgraded"
