"""Leaves and hubs of different builds."""
import contextlib
import time

from mixed import BuiltHost, join_all, lab_with, lan, meet
from release import Build
from support.api import Listener
from support.topologies import counter, neighbours
from support.traffic import Publisher, Reader, account, is_exactly_once
from support.waiting import eventually

LEAF_IS_SERVED = "messages to and from the leaf came once, also by tag, by name and as a hub failed"


def exchange(hosts: list[BuiltHost], topic: str, meanwhile=lambda: None) -> None:
    """Every host publishes messages of one chunk, of several, and one that is fetched. Every host reads them."""
    def flows_of(size, rate):
        publishers = [Publisher(host, f"{topic}/{host.name}/{size}", rate, size) for host in hosts]
        return [(publisher, [Reader(host, publisher.topic) for host in hosts]) for publisher in publishers]

    flows = flows_of(200, 10) + flows_of(8000, 2) + flows_of(300_000, 0.01)
    with contextlib.ExitStack() as running:
        for publisher, _ in flows:
            running.enter_context(publisher)
        time.sleep(1)
        meanwhile()
        time.sleep(1)
    found = account(*flows)
    assert is_exactly_once(found), f"{topic}: {found}"


def make_leaf(host: BuiltHost) -> None:
    host.stop()
    with (host.folder / "hearsay.toml").open("a") as config:
        config.write('[flood]\nleaf = true\ntopics = ["alarm/*"]\n')
    host.start()
    host.wait_ready()


def require_filtered(leaf: BuiltHost, others: list[BuiltHost]) -> int:
    """The bytes that the leaf receives while the others exchange 1 MB outside its filter."""
    before = counter(leaf, "bytes_received")
    exchange(others, "logs")
    unwanted = counter(leaf, "bytes_received") - before
    assert unwanted < 50_000, f"the leaf received {unwanted} bytes while others exchanged 1 MB of logs"
    return unwanted


def require_addressed(leaf: BuiltHost, senders: list[BuiltHost]) -> None:
    """Outside its filter, the leaf gets what is addressed to its tag or its name, and nothing else."""
    leaf.run("tags", "set", "role=kiosk")
    senders[0].run("tags", "set", "role=db")
    eventually(lambda: all(sum(bool(member["tags"]) for member in host.ask(op="members")["members"]) == 2
                           for host in senders), "all see the tags", 15)
    listener = Listener(leaf.name, leaf.socket, ["orders"])
    expected = []
    for sender in senders:
        sender.run("publish", "orders", "for all")
        sender.run("publish", "orders", "for another tag", "--to", "role=db")
        for whom in ("role=kiosk", leaf.name):
            for padding in (0, 8000):  # one chunk, and several
                text = f"{sender.name} to {whom}".ljust(padding)
                sender.run("publish", "orders", text, "--to", whom)
                expected.append(text.encode())
    eventually(lambda: listener.receive() or len(listener.messages) >= len(expected), "the addressed messages", 20)
    time.sleep(2)  # for second copies, and for gaps, which follow an inquiry after a second
    listener.receive()
    got = sorted(payload for _, payload in listener.messages)
    assert got == sorted(expected), [payload.strip() for payload in got]
    assert listener.events == [], listener.events


def require_no_refusals(hosts: list[BuiltHost]) -> None:
    for host in hosts:
        for name in ("refused_bad_signature", "refused_malformed_frames", "refused_bad_record"):
            assert counter(host, name) == 0, f"{host.name}: {name}"


def leaf_on_hubs(of_leaf: Build, of_hubs: Build) -> int:
    """A full host of the leaf's build joins late, so that it is no hub until one fails."""
    with lan({"hub1": of_hubs, "hub2": of_hubs, "leaf": of_leaf, "far": of_leaf}) as hosts:
        hub1, hub2, leaf, far = hosts

        def wait_for_hubs(*names):
            eventually(lambda: neighbours(leaf) == set(names)
                       == {hub["label"] for hub in leaf.ask(op="status")["delivery"]["hubs"]},
                       f"the leaf has the hubs {names} and no other link", 30)

        def kill_hub():
            hub1.kill()
            wait_for_hubs("hub2", "far")

        make_leaf(leaf)
        join_all(hosts[:3])
        wait_for_hubs("hub1", "hub2")
        far.run("network", "join", input=hub1.run("network", "token").split()[-1])
        meet(hosts)
        wait_for_hubs("hub1", "hub2")
        exchange(hosts, "alarm/with-hubs")
        unwanted = require_filtered(leaf, [hub1, hub2, far])
        require_addressed(leaf, [hub1, far])
        wait_for_hubs("hub1", "hub2")
        exchange(hosts[1:], "alarm/hub-fails", kill_hub)
        require_no_refusals(hosts[1:])
        return unwanted


def leaf_of_release(old: Build, new: Build) -> str:
    """On hubs of this tree, a leaf gets its topics and what is addressed to it, and replaces a hub that fails."""
    return f"on hubs of this tree: {LEAF_IS_SERVED}; 1 MB of others' logs cost it {leaf_on_hubs(old, new)} bytes"


def automatic_leaf(old: Build, new: Build) -> str:
    """A slow host becomes a leaf and a full host again beside hosts of the release, and nothing is lost."""
    with lab_with({"new1": new, "new2": new, "old1": old, "old2": old, "slow": new}) as lab:
        hosts = source, _, old1, old2, slow = list(lab.hosts.values())
        lab.set_cable("slow", 2)
        join_all(hosts)
        logs, alarms = Publisher(source, "logs", 500, size=1000), Publisher(old1, "alarm/old", 10, burst=1)
        flows = (logs, [Reader(old2, "logs")]), (alarms, [Reader(slow, "alarm/*")])
        with logs, alarms:
            eventually(lambda: counter(slow, "became_leaf") and len(neighbours(slow)) == 2,
                       "the slow host keeps two hubs", 40)
            time.sleep(3)
            assert counter(slow, "became_leaf") == 1 and counter(slow, "became_full") == 0
        eventually(lambda: counter(slow, "became_full"), "it is a full host again", 60)
        found = account(*flows)
        assert is_exactly_once(found), found
        meet(hosts)
        require_no_refusals(hosts)
    return "a slow host became a leaf and a full host again, and each wanted message came once"


def leaf_host(old: Build, new: Build) -> str:
    """On hubs of the release, a leaf gets its topics and what is addressed to it, and replaces a hub that fails."""
    return f"on hubs of the release: {LEAF_IS_SERVED}; 1 MB of others' logs cost it {leaf_on_hubs(new, old)} bytes"
