"""Routes of each version, whose readers and spare copies are on hosts of the other."""
import collections
import itertools
import signal
import tempfile

from full_host import FullHost, network
from release import Build
from support.api import Listener, pump
from support.routes import await_route, routed_count
from support.waiting import PATIENCE

COUNT = 100
LARGE = 300_000
LIFETIME = 600


def publish(host: FullHost, prefix: bytes) -> tuple[list[bytes], int]:
    """The payloads, and how many of them took a route."""
    texts = [b"%s %d" % (prefix, number) for number in range(COUNT - 1)] + [prefix.ljust(LARGE)]
    with host.daemon.api() as api:
        before = routed_count(api)
        for text in texts:
            api.call("publish", text, topic="t", lifetime=LIFETIME)
        return texts, routed_count(api) - before


def require_once(listener: Listener, sent: list[bytes]) -> None:
    def got() -> collections.Counter[bytes]:
        return collections.Counter(payload for _, payload in listener.messages if payload)

    pump([listener], lambda: got().total() >= len(sent), PATIENCE)
    pump([listener], lambda: False, 1)  # for second copies
    wanted = collections.Counter(sent)
    assert got() == wanted, f"{listener.name}: {(wanted - got()).total()} lost, {(got() - wanted).total()} too many"
    assert not listener.events, f"{listener.name}: {listener.events}"


def routes_between(publishing: Build, reading: Build) -> None:
    """All other hosts are of the second version, so it also holds the spare copies and serves them."""
    with tempfile.TemporaryDirectory() as folder, FullHost(publishing, folder, "late") as late, \
            network(folder, source=publishing, reader=reading, c=reading, d=reading, e=reading) as hosts:
        source, reader, *others = hosts
        at_reader = Listener(reader.name, reader.socket, ["t"])
        source.daemon.write_config('[flood]\nrouted = ["*"]\n')
        source.call("reload")
        with source.daemon.api() as api:
            await_route(api, "t", lifetime=LIFETIME)
        sent, routed = publish(source, b"routed")
        assert routed == COUNT, f"only {routed} messages were routed"
        require_once(at_reader, sent)
        at_reader.close()
        spared = [host for host in others if host.call("status")["tables"]["bytes_stored"] < LARGE]
        assert 0 < len(spared) < len(others), f"{len(spared)} hosts without a reader have no copy"
        late.start().call("network.join", token=source.call("network.token")["token"], seeds=[reader.daemon.address()])
        late.wait_for(source, "alive")
        source.stop(signal.SIGKILL)
        for host in (spared[0], late):
            with host.daemon.api() as api:
                api.call("subscribe", topics=["t"], since=LIFETIME)
                payloads = filter(None, (api.next_event("message")[1] for _ in itertools.count()))
                assert sorted(itertools.islice(payloads, COUNT)) == sorted(sent), f"{host.name} fetched others"


def routed_topics(old: Build, new: Build) -> str:
    """Each version reads, holds and serves the other's routes."""
    routes_between(old, new)
    routes_between(new, old)
    return (f"each version got {COUNT} messages on the other's route once, and later readers of both fetched them "
            "after the publisher had died")
