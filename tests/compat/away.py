"""Hosts before 0.3.0 read neither batches of several topics nor headers, and only a running publisher can sign
copies for them. Here it has stopped when such a host comes."""
import json
import tempfile
import time

from full_host import FullHost, network
from release import Build
from support.api import Listener, pump
from support.waiting import eventually

COUNT = 200


def publish(host: FullHost, prefix: str) -> set[bytes]:
    """Messages on many topics at once, every tenth with a header."""
    time.sleep(1.2)  # until then a host does not mix
    texts = [b"%s/%d" % (prefix.encode(), number) for number in range(COUNT)]
    with host.daemon.api() as api:
        api.sock.sendall(b"".join(
            json.dumps({"op": "publish", "topic": text.decode(), "size": len(text), "lifetime": 600,
                        **({} if number % 10 else {"headers": {"n": "1"}})}).encode() + b"\n" + text
            for number, text in enumerate(texts)))
        assert all(api.read()[0]["ok"] for _ in texts)
    return set(texts)


def delivered(host: FullHost) -> int:
    return host.call("status")["counters"]["messages_delivered"]


def known_member(folder: str, old: Build, new: Build) -> None:
    with network(folder, relay=new, sender=new, old=old) as (relay, sender, old_host):
        old_host.stop()
        relay.wait_for(old_host, "left")
        sender.stop()
        sender.start()
        eventually(lambda: len(sender.call("members")["members"]) == 3, "the sender to hear of the goodbye")
        publish(sender, "jobs")
        sender.stop()
        old_host.start()
        eventually(lambda: delivered(old_host) >= COUNT, "the host that was away to get all")
        time.sleep(1)  # for second copies
        assert delivered(old_host) == COUNT


def newcomer(folder: str, old: Build, new: Build) -> bool:
    """Returns whether it could read them."""
    with network(folder, first=new, gone=new) as (first, gone), FullHost(old, folder, "late") as late:
        sent = publish(gone, "jobs")
        gone.stop()
        assert first.command("check").returncode == 0
        late.start()
        listener = Listener(late.name, late.socket, ["jobs/*"])
        late.call("network.join", token=first.run("network", "token").strip(), seeds=[first.daemon.address()])

        def is_named() -> bool:
            done = first.command("check")
            return done.returncode != 0 and "late cannot read some messages from gone" in done.stdout

        pump([listener], lambda: len(listener.messages) == COUNT, 3)
        has_all = {payload for _, payload in listener.messages} == sent
        listener.close()
        if not has_all:
            eventually(is_named, "`check` to name the newcomer", 30)
        return has_all


def away(old: Build, new: Build) -> str:
    with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder:
        known_member(folder, old, new)
        has_read = newcomer(folder, old, new)
    return (f"a member that was shut down got all {COUNT} messages of a publisher that had restarted and stopped "
            f"since; a newcomer {'got them too' if has_read else 'could not read them, and `check` named it'}")
