"""Catching up beside hosts of a release, and readers' places over an upgrade or downgrade."""
import tempfile

from full_host import FullHost, network
from release import Build
from support.routes import await_route
from support.waiting import eventually

ROUNDS = 4
LARGE = 100_000


def catching_up(old: Build, new: Build) -> str:
    """The daemon's own uptime tells how long it took."""
    with tempfile.TemporaryDirectory() as place, network(place, old=old, new=new) as (_, host):
        host.stop()
        host.start()
        eventually(lambda: host.call("status")["sync"]["state"] == "current", "the host to catch up", 30)
        uptime = host.call("status")["self"]["uptime"]
        assert uptime < 9, f"it took {uptime} s"
    return f"a host whose only neighbour is of the release had caught up {uptime:.0f} s after its start"


def read_until_silent(host: FullHost, since: str | int | None, topic: str = "t/*",
                      name: str | None = None) -> list[tuple[str, bytes]]:
    messages = []
    with host.daemon.api() as api:
        api.call("subscribe", topics=[topic], since=since, ordered=True, name=name)
        while not api.is_silent(2):
            event, payload = api.read_event()
            if payload:
                messages.append((event["id"], payload.strip()))
    return messages


def bytes_stored(host: FullHost) -> int:
    return int(host.call("status")["tables"]["bytes_stored"])


def downgraded_reader(old: Build, new: Build) -> str:
    """A host fetches one route only when a reader looks back, who gets it ahead of what the host has logged."""
    with tempfile.TemporaryDirectory() as place, \
            network(place, source=new, b=new, c=new, d=new, e=new) as (source, *others):
        source.daemon.write_config('[flood]\nrouted = ["*"]\n')
        source.call("reload")
        sent = [b"%d" % number for number in range(2 * ROUNDS)]
        with source.daemon.api() as api:
            await_route(api, "t/b", lifetime=600)
            api.call("publish", sent[0].ljust(LARGE), topic="t/b", lifetime=600)
            eventually(lambda: any(bytes_stored(other) >= LARGE for other in others), "a spare copy")
            host = min(others, key=bytes_stored)
            host.enter_context(host.daemon.api()).call("subscribe", topics=["t/a"])
            await_route(api, "t/a", lifetime=600)
            for number in range(1, len(sent)):
                api.call("publish", sent[number], topic=("t/b", "t/a")[number % 2], lifetime=600)
        assert len(read_until_silent(host, 600, "t/a")) == ROUNDS
        assert bytes_stored(host) < LARGE, "the reader's host has a copy"
        before = read_until_silent(host, 600)
        assert [payload for _, payload in before] == sent, before
        host.restart_as(old).wait_for(source, "alive")
        eventually(lambda: len(read_until_silent(host, 600)) == len(sent), "the history to come again", 30)
        skipped = set(before[1:]) - set(read_until_silent(host, before[0][0]))
        assert not skipped, f"{len(skipped)} of {len(sent) - 1} messages were skipped"
    return "an ordered reader that had read a fetched message ahead skipped nothing after a downgrade"


def upgraded_route_reader(old: Build, new: Build) -> str:
    """By default the release numbers its routes apart from the flood. Its ids and positions must still hold."""
    with tempfile.TemporaryDirectory() as place, \
            network(place, source=old, reader=old, c=old, d=old, e=old) as (source, reader, *_):
        def publish_each(payload: bytes) -> list[bytes]:
            with source.daemon.api() as api:
                for topic in "t/a", "t/b":
                    await_route(api, topic, lifetime=600)
                    api.call("publish", topic.encode() + payload, topic=topic, lifetime=600)
            return [b"t/a" + payload, b"t/b" + payload]

        source.daemon.write_config('[flood]\nrouted = ["t/*"]\n')
        source.call("reload")
        with reader.daemon.api() as api:
            api.call("subscribe", topics=["t/*"], ordered=True, name="position")
            publish_each(b" is confirmed")
            unread = publish_each(b" is unread")
            last = read_until_silent(reader, 600)[1][0]
            api.call("confirm", message=last)
        for host, other in (reader, source), (source, reader):
            host.restart_as(new).wait_for(other, "alive")
            unread += publish_each(b" is from after the upgrade of " + host.name.encode())
        for since, name in (last, None), (None, "position"):
            got = [payload for _, payload in read_until_silent(reader, since, name=name)]
            assert got == unread, (name, got)
    return "a routed id and a position of the release resumed in order after the upgrade of reader and publisher"
