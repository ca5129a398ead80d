"""Kinds of batches that neither version knows, and the requests and addressed messages that both do."""
import pathlib
import sys
import time

from mixed import BuiltHost, join_all, lan
from release import Build
from support.api import Api, Listener
from support.lab import Lab
from support.waiting import eventually

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "interop"))

from protocol import batch  # noqa: E402
from protocol.names import Identity, Network  # noqa: E402
from protocol.peer import Peer, chunks_of, wall_ms  # noqa: E402

KIND = 77
ROUNDS = 20  # of questions
TRIES = 8
SHORT, LONG = 10, 8  # batches of one chunk, and of several


def later_kinds(old: Build, new: Build) -> str:
    """A member that knows more than both publishes at a new host."""
    with lan({"new1": new, "old1": old, "new2": new, "old2": old}) as hosts:
        join_all(hosts)
        network = Network.from_token(hosts[0].run("network", "token").split()[-1])
        with Lab.inside(None, hosts[0].namespace):
            peer = Peer(Identity(), network)
        try:
            peer.dial(("127.0.0.1", 4327))
            assert peer.run_until(lambda: len(peer.members()) == len(hosts) + 1, 10), peer.refused
            seen = growth_by_publishing(peer, hosts)
        finally:
            peer.close()
    for host, grown in zip(hosts, seen):
        assert grown["batches_verified"] == SHORT + LONG, f"{host.name}: {grown}"
        assert grown["links_lost"] == grown["refused_bad_signature"] == 0, f"{host.name}: {grown}"
    return f"{SHORT} batches of one chunk and {LONG} longer ones reached all hosts, and no link was closed"


def growth_by_publishing(peer: Peer, hosts: list[BuiltHost]) -> list[dict[str, int]]:
    """About three seconds after the peer has joined, hosts suspect it, and it refutes that. Those records are verified
    batches too, so only a round without them counts."""
    first = [counters_of(host) for host in hosts]
    for number in range(TRIES):
        version = peer.version
        peer.run_until(lambda: False, 1.0)
        for counters, host in zip(first, hosts):
            counters["batches_verified"] = counters_of(host)["batches_verified"]
        publish(peer, number * (SHORT + LONG))
        peer.run_until(lambda: False, 2.0)
        seen = [{name: count - before[name] for name, count in counters_of(host).items()}
                for host, before in zip(hosts, first)]
        peer.run_until(lambda: False, 0.5)
        if peer.version == version:
            return seen
    raise AssertionError(f"the peer was suspected in each of {TRIES} rounds")


def counters_of(host: BuiltHost) -> dict[str, int]:
    counters = host.ask(op="status")["counters"]
    return {name: counters.get(name, 0)
            for name in ("batches_verified", "links_lost", "refused_bad_signature")}


def publish(peer: Peer, earlier: int) -> None:
    for number in range(SHORT + LONG):
        payloads = [b"x" * (100 if number < SHORT else 2500)]
        made = batch.Batch.make(peer.network.id, peer.identity,
                                batch.pieces_at(payloads, batch.cuts_for(payloads, 0)),
                                epoch=peer.epoch, seq=earlier + number + 1, created_ms=wall_ms(),
                                lifetime_ms=60_000, kind=KIND, flags=0)
        for link in peer.links.values():
            link.chunks += chunks_of(made)


def questions(old: Build, new: Build) -> str:
    """Questions, messages to some hosts and values."""
    with lan({"new1": new, "old1": old, "new2": new, "old2": old, "new3": new}) as hosts:
        join_all(hosts)
        asker, others = hosts[0], hosts[1:]
        listeners = [Listener(host.name, host.socket, ["*"]) for host in hosts]
        before = {host.name: losses(host) for host in hosts}
        texts = []
        with Api(asker.socket) as api:
            for number in range(ROUNDS):
                texts.append(b"%d" % number)
                api.publish("t", texts[-1])
                told = api.ask(b"for one", op="publish", topic="t", size=7, to=["new2"])
                assert told["hosts"] == 1 and told["too_old"] == [], told
                asked = api.ask(b"?" * 3000, op="ask", topic="load", size=3000)
                assert asked["too_old"] == [], asked
                missing = last_event(api)["missing"]
                assert missing == [], missing
            assert api.ask(op="set", key="k", value="v")["ok"]
        eventually(lambda: all(host.ask(op="get")["values"] for host in others), "the others know the value", 5)
        time.sleep(1)
        for listener in listeners:
            listener.receive()
            seen = [payload for event, payload in listener.messages if event["topic"] == "t"]
            expected = texts + ([b"for one"] * ROUNDS if listener.name == "new2" else [])
            assert sorted(seen) == sorted(expected), f"{listener.name}: {seen}"
        for host in hosts:
            assert losses(host) == before[host.name], f"{host.name}: {losses(host)}"
            assert host.ask(op="status")["health"] == [], host.ask(op="status")["health"]
        return (f"all hosts answered {ROUNDS} questions; each got every message for all and none for another host, and "
                "no link was closed")


def last_event(api: Api) -> dict[str, list[str]]:
    while (event := api.read_event()[0])["event"] != "asked":
        pass
    return event


def losses(host: BuiltHost) -> dict[str, int]:
    counters = host.ask(op="status")["counters"]
    return {name: counters[name] for name in ("links_lost", "refused_bad_signature",
                                              "refused_bad_path", "refused_malformed_frames")}
