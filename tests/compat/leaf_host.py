"""A leaf among hosts of a release, which cannot be its hubs."""
import contextlib
import time

from mixed import BuiltHost, join_all, lan, meet
from release import Build
from support.topologies import counter, has_finding, neighbours
from support.traffic import Publisher, Reader, account, is_exactly_once
from support.waiting import eventually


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


def leaf_host(old: Build, new: Build) -> str:
    with lan({"old1": old, "old2": old, "leaf": new, "hub": new}) as hosts:
        old1, old2, leaf, hub = hosts

        def wait_for_hub():
            eventually(lambda: neighbours(leaf) == {"hub"} and not has_finding(leaf, "no_hub"),
                       "the leaf has its hub and no other link", 30)

        def add_hub():
            hub.run("network", "join", input=old1.run("network", "token").split()[-1])
            meet(hosts)
            wait_for_hub()

        def kill_hub():
            hub.kill()
            eventually(lambda: neighbours(leaf) == {"old1", "old2"}, "the leaf falls back on the old hosts", 30)

        leaf.stop()
        with (leaf.folder / "hearsay.toml").open("a") as config:
            config.write('[flood]\nleaf = true\ntopics = ["alarm/*"]\n')
        leaf.start()
        leaf.wait_ready()
        join_all(hosts[:3])
        exchange(hosts[:3], "alarm/no-hub")
        eventually(lambda: has_finding(leaf, "no_hub"), "the leaf says that it has no hub", 60)
        exchange(hosts[:3], "alarm/hub-joins", add_hub)

        wait_for_hub()
        exchange(hosts, "alarm/with-hub")
        before = counter(leaf, "bytes_received")
        exchange([old1, old2, hub], "logs")
        unwanted = counter(leaf, "bytes_received") - before
        assert unwanted < 50_000, f"the leaf received {unwanted} bytes while others exchanged 1 MB of logs"
        for host in (old1, old2):
            assert host.states()["leaf"] == "alive", f"{host.name}: {host.states()}"

        exchange(hosts[:3], "alarm/hub-fails", kill_hub)
        for host in hosts[:3]:
            for name in ("refused_bad_signature", "refused_malformed_frames", "refused_bad_record"):
                assert counter(host, name) == 0, f"{host.name}: {name}"
        return ("messages to and from a leaf came once: without a hub, as one joined, with it, and as it failed; "
                f"with the hub, 1 MB of others' logs cost the leaf {unwanted} bytes")
