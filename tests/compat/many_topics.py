"""Batches of several topics, which hosts of the other version get when they join."""
import collections
import json
import threading
import time

from mixed import BuiltHost, join_all, lan
from release import Build
from support.api import Listener, pump
from support.topologies import counter
from support.traffic import in_background
from support.waiting import eventually

TOPICS = 200


def flood(host: BuiltHost, stopping: threading.Event) -> list[bytes]:
    """2,000 messages a second, each with its topic at the start of its payload."""
    sent: list[bytes] = []
    with host.api(timeout=30) as api:
        while not stopping.wait(0.05):
            texts = [b"jobs/%d %d" % (number % TOPICS, number) for number in range(len(sent), len(sent) + 100)]
            api.sock.sendall(b"".join(
                json.dumps({"op": "publish", "topic": text.split()[0].decode(), "size": len(text)}).encode()
                + b"\n" + text for text in texts))
            replies = [api.read()[0] for _ in texts]
            assert all(reply["ok"] for reply in replies), replies
            sent += texts
    return sent


def flood_while_hosts_join(publishing: Build, joining: Build) -> int:
    """Returns how many messages each host got."""
    with lan({"source": publishing, "second": publishing, "joiner": joining, "last": publishing}) as hosts:
        source, second, joiner, last = hosts
        join_all([source, second])
        token = source.run("network", "token")
        listeners = [Listener(host.name, host.socket, ["jobs/*"]) for host in hosts]
        time.sleep(1)  # until then a host does not mix
        stopping = threading.Event()
        flooding = in_background(lambda: flood(source, stopping))
        try:
            eventually(lambda: counter(source, "messages_published") >= 3000, "3,000 messages")
            signatures = counter(source, "batches_published")
            assert signatures < 600, f"{signatures} signatures for 3,000 messages"
            for host in (joiner, last):
                host.run("network", "join", input=token)
                pump(listeners, lambda: False, 1)
        finally:
            stopping.set()
        sent = collections.Counter(flooding.result())
        pump(listeners, lambda: all(len(each.messages) >= len(sent) for each in listeners), 30)
        pump(listeners, lambda: False, 1)  # for second copies
        for each in listeners:
            got = collections.Counter(payload for _, payload in each.messages)
            assert got == sent, f"{each.name}: {(sent - got).total()} lost, {(got - sent).total()} too many"
            assert all(payload.split()[0].decode() == head["topic"] for head, payload in each.messages), each.name
        assert counter(joiner, "refused_bad_body") == 0, "some batches could not be read"
        return len(sent)


def many_topics(old: Build, new: Build) -> str:
    """Each version reads the other's mixed batches."""
    count = flood_while_hosts_join(new, old) + flood_while_hosts_join(old, new)
    return (f"{count} messages on {TOPICS} topics came once on each host, also on two that joined meanwhile; each "
            "version read the other's mixed batches")
