#!/usr/bin/env python3
"""Hosts with several interfaces find each other, and one bad path harms no other and is named."""
import time

from support.api import Listener
from support.broadcast import require_once_everywhere
from support.discovery import are_linked
from support.lab import named_cases, run, run_cases
from support.multihomed import counters, drop, finding, in_lab, link_of, pair, start
from support.traffic import Publisher, Reader, account, is_exactly_once
from support.waiting import eventually


def add_container_bridges(namespace, count):
    """Each has a port, or it would have no carrier."""
    run("ip", "netns", "exec", namespace, "sh", "-ec",
        f"for i in $(seq {count}); do ip link add br$i up type bridge; ip addr add 172.$((16 + i)).0.1/16 dev br$i;"
        "ip link add v$i up master br$i type veth peer name w$i; ip link set w$i up; done")


def test_seven_bridges_before_the_lan(lab):
    lab.add_bridge("lan")
    for number in range(1, 6):
        place = lab.add_namespace(f"h{number}")
        add_container_bridges(place, 7)
        lab.plug(place, "eth0", "lan", f"p-h{number}", f"10.1.0.{number}/24")
    seed, *others = start(lab, *(f"h{number}" for number in range(1, 6)))
    eventually(lambda: are_linked(seed, *others), "a full mesh")
    assert link_of(seed, "h2")["interface"] == "eth0"
    assert seed.command("links").stdout.splitlines()[1].endswith(" eth0")
    seed.stop()
    time.sleep(3)
    assert are_linked(*others)
    for host in others:
        assert list(host.states().values()).count("alive") == 4, host.states()


def test_doctor_names_a_host_that_links_only_to_its_seed(lab):
    lab.add_bridge("lan")
    places = [lab.add_place(name, "lan", f"10.1.0.{number}/24") for number, name in enumerate("abcd", 1)]
    drop(places[3], "input", "ip saddr != 10.1.0.1")
    a, b, _, d = start(lab, *"abcd")
    text = eventually(lambda: finding(d, "only_seed"), "the finding", 15)
    assert "d, can link only to its seed a at 10.1.0.1" in text and "b" in text.rpartition(" of ")[2], text
    assert d.command("check").returncode == 0
    assert not finding(a, "only_seed") and not finding(b, "only_seed")
    run("ip", "netns", "exec", places[3], "nft", "flush ruleset")
    d.call("connect", address="10.1.0.2")
    eventually(lambda: not finding(d, "only_seed"), "the finding to end")


def test_a_pulled_cable_does_not_harm_the_other_network(lab):
    """Only the sender has a small buffer, so that no receive window limits what waits for ARP."""
    for bridge in ("kept", "pulled"):
        lab.add_bridge(bridge)
    gateway = lab.add_place("gw", "kept", "10.1.0.1/24")
    lab.plug(gateway, "eth1", "pulled", "p-gw1", "10.2.0.1/24")
    lab.add_place("near", "kept", "10.1.0.2/24")
    sender, = start(lab, "gw", listen={"send_buffer": "208KiB"})
    near, = start(lab, "near")
    for number in (2, 3, 4):
        lab.add_place(f"far{number}", "pulled", f"10.2.0.{number}/24")
    far = start(lab, "far2", "far3", "far4", seed="10.2.0.1")
    eventually(lambda: are_linked(sender, near) and are_linked(sender, *far), "the links")
    reader = Reader(near, "load")
    with Publisher(sender, "load", rate=75, size=40_000) as publisher:
        eventually(lambda: reader.count() > 150, "the windows to grow")
        run("ip", "-n", lab.switch, "link", "set", "p-gw1", "down")
        silence, end = 0, time.monotonic() + 4
        while time.monotonic() < end:
            silence = max(silence, link_of(near, "gw")["idle"])
            time.sleep(0.1)
    assert silence < 1 and counters(near)["links_lost"] == 0, silence
    assert is_exactly_once(found := account((publisher, [reader]))), found


def send_large_and_small(sender, receiver):
    listener = Listener(receiver.name, receiver.socket, ["cluster"])
    texts = [b"large" * 1000, *(b"small %d" % number for number in range(5))]
    with sender.api() as api:
        for text in texts:
            api.publish("cluster", text)
    require_once_everywhere([listener], set(texts), 10)


def test_a_driver_that_loses_segmented_datagrams(lab):
    """A virtual cable carries a buffer unsegmented, so the filter can tell it by its size."""
    a, b = pair(lab, wire={"datagram_size": 1200})
    drop(b.namespace, "input", "meta length > 1300")
    send_large_and_small(a, b)
    assert "10.1.0.2" in finding(a, "offload") and "segmentation offload" in a.log
    assert a.command("check").returncode == 0 and not finding(b, "offload")
    assert counters(a)["links_lost"] == 0


def test_the_setting_turns_the_offload_off(lab):
    a, b = pair(lab, wire={"datagram_size": 1200}, listen={"offload": False})
    drop(b.namespace, "input", "meta length > 1300")
    send_large_and_small(a, b)
    assert a.call("status")["sockets"]["sent_together"] == 0 and not finding(a, "offload")


def test_a_path_that_carries_only_1150_bytes(lab):
    a, b = pair(lab)
    drop(b.namespace, "input", "meta length > 1150")
    with Publisher(a, "load", rate=20, size=4000):
        text = eventually(lambda: finding(a, "path_mtu"), "the finding", 10)
    assert "b at 10.1.0.2:4327 over eth0 has an MTU of 1150 bytes" in text, text
    check = a.command("check")
    assert check.returncode == 0 and "MTU of 1150" in check.stdout, check.stdout
    run("ip", "netns", "exec", b.namespace, "nft", "flush ruleset")
    eventually(lambda: not finding(a, "path_mtu"), "the finding to end", 10)


if __name__ == "__main__":
    run_cases(named_cases([value for name, value in list(globals().items()) if name.startswith("test_")], in_lab))
