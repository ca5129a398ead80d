"""What hosts of a release do not know, in one network with them."""
import json
import pathlib
import sys
import time

from mixed import BuiltHost, join_all, lan
from release import Build
from support.api import Api, Listener
from support.lab import Lab
from support.waiting import eventually, time_until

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
        expected = SHORT + (LONG if host.build.knows_keepers else 0)
        assert grown["batches_verified"] == expected, f"{host.name}: {grown}"
        assert grown["links_lost"] == grown["refused_bad_signature"] == 0, f"{host.name}: {grown}"
    return (f"{SHORT} batches of one chunk reached all hosts, {LONG} longer ones all but 9dfde4d; no link "
            "was closed")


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


def kept_network(old: Build, new: Build) -> str:
    """`a` keeps the network and puts `d` out; `old` knows nothing of it."""
    if old.knows_keepers:
        return "nothing to show: the release obeys a keeper, see roles_and_rules"
    with lan({"a": new, "b": new, "c": new, "d": new, "old": old}) as hosts:
        *kept, out, released = hosts
        join_all(hosts)
        listeners = [Listener(host.name, host.socket, ["t", "deploy*"]) for host in hosts[:4]]
        kept[0].run("network", "ban", "d")
        took = time_until(lambda: all(standing(host, "d") == "out" for host in hosts[:4]),
                          "the ban is in force", 1)
        # It tries some links yet, on which it is told nothing but the ban.
        eventually(lambda: neighbours(out) <= {"old"}, "d has no links with the others", 5)
        kept[0].run("network", "allow", "deploy*", "ops")
        eventually(lambda: all(host.ask(op="network.rules")["topics"] for host in kept),
                   "all know the rule", 2)
        kept[1].run("publish", "t", "inside")
        released.run("publish", "t", "from a released host")
        released.run("publish", "deploy", "against the rule, of which it knows nothing")
        time.sleep(1)
        for listener in listeners[:3]:
            listener.receive()
            heard = sorted(payload for _, payload in listener.messages)
            assert heard == [b"from a released host", b"inside"], f"{listener.name}: {heard}"
        old_ones = [host["name"] for host in kept[0].ask(op="network.rules")["hosts"]
                    if host["too_old"]]
        assert old_ones == ["old"], old_ones
        for host in kept:
            host.stop()
            host.start()
            host.wait_ready()
        eventually(lambda: len(neighbours(kept[0])) >= 3, "they are linked again", 10)
        eventually(lambda: neighbours(out) <= {"old"}, "d is out after a restart", 5)
        kept[0].run("network", "unban", "d")
        eventually(lambda: neighbours(out) >= {"a", "b", "c"}, "d is back", 30)
        return (f"a host was out everywhere in {took:.1f} s, stayed out over restarts and was let in "
                "again; a released host stays in, and nobody hears what a rule keeps from it")


def standing(host: BuiltHost, name: str) -> str:
    rules = json.loads(host.run("network", "rules", "--json"))
    return next(each["standing"] for each in rules["hosts"] if each["name"] == name)


def neighbours(host: BuiltHost) -> set[str]:
    return {link["name"] for link in host.ask(op="links")["links"]}


def questions(old: Build, new: Build) -> str:
    """Questions, messages to some hosts and values: hosts of 9dfde4d know none of them."""
    with lan({"new1": new, "old1": old, "new2": new, "old2": old, "new3": new}) as hosts:
        join_all(hosts)
        asker, others = hosts[0], hosts[1:]
        released = {host.name for host in hosts if not host.build.knows_keepers}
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
                assert set(asked["too_old"]) == released, asked
                missing = last_event(api)["missing"]
                assert missing == [], missing
            assert api.ask(op="set", key="k", value="v")["ok"]
        eventually(lambda: all(host.ask(op="get")["values"] for host in others
                               if host.build.knows_keepers), "the others know the value", 5)
        time.sleep(1)
        for listener in listeners:
            listener.receive()
            seen = [payload for event, payload in listener.messages if event["topic"] == "t"]
            expected = texts + ([b"for one"] * ROUNDS if listener.name == "new2" else [])
            assert sorted(seen) == sorted(expected), f"{listener.name}: {seen}"
            if listener.name in released:
                numbers = [event["seq"] for event, _ in listener.messages]
                assert numbers == list(range(numbers[0], numbers[0] + ROUNDS)), numbers
        for host in hosts:
            assert losses(host) == before[host.name], f"{host.name}: {losses(host)}"
            assert host.ask(op="status")["health"] == [], host.ask(op="status")["health"]
        return (f"{ROUNDS} questions: {len(released)} hosts were named as too old, all others answered; each got every "
                "message for all, no other, without a gap, and no link was closed")


def last_event(api: Api) -> dict[str, list[str]]:
    while (event := api.read_event()[0])["event"] != "asked":
        pass
    return event


def losses(host: BuiltHost) -> dict[str, int]:
    counters = host.ask(op="status")["counters"]
    return {name: counters[name] for name in ("links_lost", "refused_bad_signature",
                                              "refused_bad_path", "refused_malformed_frames")}
