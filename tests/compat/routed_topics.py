"""Routed topics beside hosts of a release. One before 0.4.0 knows no routes, and was promised every message."""
import collections
import itertools
import signal
import tempfile
import time

from full_host import FullHost, network
from release import Build
from support.api import Listener, pump
from support.routes import await_route, repeat_until_routed, routed_count
from support.waiting import PATIENCE, eventually

COUNT = 100
LARGE = 300_000
LIFETIME = 600
# For so long a batch names the last one of another stream: twice PublisherOrder::kPatience. A host before 0.3.0
# cannot read such a batch, and only a running publisher can sign a copy for it (away.py).
FOLLOWS_SECONDS = 10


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


def joins_later(old: Build, new: Build, is_publisher_stopped: bool) -> None:
    """One sequence needs a running publisher to sign copies, so only that case has it."""
    with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder, FullHost(old, folder, "late") as late, \
            network(folder, seed=new, source=new, reader=new, c=new, d=new) as (seed, source, reader, *_):
        at_reader = Listener(reader.name, reader.socket, ["t"])
        numbering = "" if is_publisher_stopped else "one_sequence = true\n"
        source.daemon.write_config('[flood]\nrouted = ["*"]\n' + numbering)
        source.call("reload")
        with source.daemon.api() as api:
            await_route(api, "t", lifetime=LIFETIME)
        if is_publisher_stopped and not old.has_headers:
            time.sleep(FOLLOWS_SECONDS)
        sent, routed = publish(source, b"before")
        assert routed == COUNT, f"only {routed} messages were routed among new hosts"
        if is_publisher_stopped:
            source.stop()
        late.start()
        at_late = Listener(late.name, late.socket, ["t"])
        late.call("network.join", token=seed.run("network", "token").strip(), seeds=[seed.daemon.address()])
        require_once(at_late, sent)
        if not is_publisher_stopped:
            source.wait_for(late, "alive")
            before = source.call("status")["counters"]["batches_routed"]
            sent += publish(source, b"beside")[0]
            assert source.call("status")["counters"]["batches_routed"] == before, "a route beside the release"
            require_once(at_late, sent)
        require_once(at_reader, sent)
        numbers = {payload: (head["epoch"], head["seq"]) for head, payload in at_reader.messages}
        assert [numbers[text] for text in sent] == sorted(numbers[text] for text in sent), "seq has gone back"
        for listener in (at_reader, at_late):
            listener.close()


def joins_after_jobs(old: Build, new: Build) -> None:
    """The routes of a queue leave their publisher's other messages readable for every release."""
    with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder, FullHost(old, folder, "late") as late, \
            network(folder, seed=new, source=new, b=new, c=new, d=new, e=new) as (seed, source, *_):
        source.call("queue.create", queue="work", topics=["jobs"])
        with source.daemon.api() as api:
            repeat_until_routed(api, lambda: api.call("publish", b"", topic="jobs"))
        time.sleep(FOLLOWS_SECONDS)
        sent, _ = publish(source, b"flooded")
        source.stop()
        at_late = Listener(late.name, late.start().socket, ["t"])
        late.call("network.join", token=seed.run("network", "token").strip(), seeds=[seed.daemon.address()])
        require_once(at_late, sent)
        at_late.close()


def is_there_first(old: Build, new: Build) -> None:
    """It gets every message although it has no subscriber."""
    with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder, \
            network(folder, old=old, source=new, b=new, c=new, d=new) as (old_host, source, *_):
        source.daemon.write_config('[flood]\nrouted = ["*"]\n')
        source.call("reload")
        time.sleep(2)  # twice as long as new hosts take to begin
        sent, _ = publish(source, b"beside")
        assert source.call("status")["counters"]["batches_routed"] == 0, "a route beside the release"
        eventually(lambda: old_host.call("status")["counters"]["messages_delivered"] >= len(sent), "all to come")
        if old.knows_keepers:
            values = old_host.call("get", keys=["*"])["values"]
            assert not [one for one in values if one["key"].startswith("hearsay/route/")], values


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
    if old.has_queues:
        routes_between(old, new)
        routes_between(new, old)
        return (f"each version got {COUNT} messages on the other's route once, and later readers of both fetched "
                "them after the publisher had died")
    is_there_first(old, new)
    joins_after_jobs(old, new)
    for is_publisher_stopped in (False, True):
        joins_later(old, new, is_publisher_stopped)
    return (f"nothing was routed beside a host of the release; one that joined later got {COUNT} routed messages "
            "once, also after their publisher had stopped")
