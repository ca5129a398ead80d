#!/usr/bin/env python3
"""A laptop's links follow its cable, although the server has one address and the kernel's routes do not change."""
import time

from support.discovery import are_linked
from support.lab import named_cases, run, run_cases
from support.multihomed import counters, in_lab, link_of, start
from support.traffic import Publisher, Reader, account, is_exactly_once
from support.waiting import eventually


def add_interface(lab, place, device, address, subnet, metric):
    """As NetworkManager does it, with a metric for each interface."""
    run("ip", "link", "add", device, "netns", place, "type", "veth", "peer", "name", f"l-{device}", "netns", lab.switch)
    run("ip", "-n", lab.switch, "link", "set", f"l-{device}", "master", "lan", "up")
    flags = ["noprefixroute", "nodad"] if ":" in address else ["noprefixroute"]
    run("ip", "-n", place, "addr", "add", address, "dev", device, *flags)
    run("ip", "-n", place, "link", "set", device, "up")
    run("ip", "-n", place, "route", "add", subnet, "dev", device, "metric", metric)


def set_cable(lab, *words):
    run("ip", "-n", lab.switch, "link", "set", "l-eth0", *words)


def await_interface(laptop, device, seconds=30):
    eventually(lambda: link_of(laptop, "server").get("interface") == device, f"the link to use {device}", seconds)


def require_requests(asking, answering):
    """They take a direct link."""
    with asking.api() as asker, answering.api() as responder:
        responder.call("answer", topics=["echo"])

        def is_direct():
            before = counters(answering)["batches_verified"], counters(asking)["direct_sent"]
            asker.call("ask", b"", topic="echo", to=[answering.name], timeout=30)
            responder.call("reply", b"", question=responder.next_event("question")[0]["question"])
            asker.next_event("asked")
            return counters(answering)["batches_verified"] == before[0] and counters(asking)["direct_sent"] > before[1]

        eventually(is_direct, "a request that is not flooded", 3)


def pull_and_plug(lab, prefix, size, pull, plug):
    """Cable and Wi-Fi are in one subnet. The kernel goes on routing it over the cable."""
    subnet = f"{prefix}{'0' if size == 24 else ''}/{size}"
    lab.add_bridge("lan")
    add_interface(lab, lab.add_namespace("server"), "eno1", f"{prefix}1/{size}", subnet, 100)
    place = lab.add_namespace("laptop")
    add_interface(lab, place, "eth0", f"{prefix}2/{size}", subnet, 100)
    add_interface(lab, place, "wlan0", f"{prefix}3/{size}", subnet, 600)
    lab.limit_bandwidth(place, "wlan0", 10)
    server, laptop = start(lab, "server", "laptop", seed=f"{prefix}1" if size == 24 else f"[{prefix}1]")
    await_interface(laptop, "eth0")
    require_requests(laptop, server)
    # Either interface answers ARP for both addresses. The laptop's first challenge puts that right within 5 s.
    time.sleep(9)
    there, back = Reader(server, "there"), Reader(laptop, "back")
    with Publisher(laptop, "there", rate=20, size=1000) as up, Publisher(server, "back", rate=20, size=1000) as down:
        set_cable(lab, *pull)
        await_interface(laptop, "wlan0", 3)
        require_requests(laptop, server)
        require_requests(server, laptop)
        set_cable(lab, *plug)
        await_interface(laptop, "eth0")
    assert is_exactly_once(found := account((up, [there]), (down, [back]))), found
    assert counters(laptop)["links_lost"] == counters(server)["links_lost"] == 0


def test_the_cable_loses_its_carrier(lab):
    pull_and_plug(lab, "10.1.0.", 24, ["down"], ["up"])


def test_the_cable_keeps_its_carrier_but_leads_nowhere(lab):
    pull_and_plug(lab, "10.1.0.", 24, ["nomaster"], ["master", "lan"])


def test_the_cable_loses_its_carrier_with_ipv6(lab):
    pull_and_plug(lab, "fd00:1::", 64, ["down"], ["up"])


def leave_vpn(lab, lan_metric):
    """A router of 2 Mbit/s stands for the VPN. Its route to the LAN has the metric 50."""
    for bridge in ("lan", "vpn"):
        lab.add_bridge(bridge)
    router = lab.add_router("r", {"lan": "10.1.0.254/24", "vpn": "10.9.0.254/24"})
    lab.add_place("server", "lan", "10.1.0.1/24", gateway="10.1.0.254")
    place = lab.add_namespace("laptop")
    lab.plug(place, "wg0", "vpn", "l-wg0", "10.9.0.2/24")
    run("ip", "-n", place, "route", "add", "10.1.0.0/24", "via", "10.9.0.254", "metric", 50)
    lab.limit_bandwidth(place, "wg0", 2)
    lab.limit_bandwidth(router, "eth1", 2)
    server, laptop = start(lab, "server", "laptop")
    eventually(lambda: are_linked(server, laptop), "a link")

    def count():
        return (lab.bytes_sent(place, "wg0") + lab.bytes_sent(router, "eth1"),
                sum(counters(host)["path_probes_sent"] for host in (server, laptop)))

    def measure_vpn():
        """Its bytes in one second, as a list. That is empty if the paths were compared meanwhile."""
        before = count()
        time.sleep(1)
        after = count()
        return [after[0] - before[0]] if after[1] == before[1] else []

    there, back = Reader(server, "there"), Reader(laptop, "back")
    with Publisher(laptop, "there", rate=20, size=1000) as up, Publisher(server, "back", rate=20, size=1000) as down:
        add_interface(lab, place, "eth0", "10.1.0.2/24", "10.1.0.0/24", lan_metric)
        await_interface(laptop, "eth0")
        time.sleep(2)
        assert eventually(measure_vpn, "a second without probes")[0] < 5000
        set_cable(lab, "down")
        await_interface(laptop, "wg0", 3)
    assert is_exactly_once(found := account((up, [there]), (down, [back]))), found
    assert counters(laptop)["links_lost"] == counters(server)["links_lost"] == 0


def test_a_link_leaves_a_vpn_that_carries_only_the_way_to_the_laptop(lab):
    leave_vpn(lab, lan_metric=10)


def test_a_link_leaves_a_vpn_whose_route_the_kernel_prefers(lab):
    leave_vpn(lab, lan_metric=100)


if __name__ == "__main__":
    run_cases(named_cases([value for name, value in list(globals().items()) if name.startswith("test_")], in_lab))
