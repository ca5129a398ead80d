#!/usr/bin/env python3
"""Two hosts share Wi-Fi of 10 Mbit/s, and get a cable too: their link uses the better path."""
import json
import time

from support.lab import named_cases, run, run_cases
from support.multihomed import counters, in_lab, link_of, pair
from support.traffic import Publisher, Reader, account, is_exactly_once
from support.waiting import eventually, time_until


class OrderedReader(Reader):
    """Other readers get a burst in the order in which its signatures are checked, with or without a move."""

    def subscribe(self, host, topic):
        api = host.api()
        api.ask(op="subscribe", topics=[topic], runs=True, since=3600, ordered=True)
        api.sock.settimeout(None)
        self.sock, self.file = api.sock, api.file


def on_wifi(lab, **sections):
    hosts = pair(lab, **sections)
    for host in hosts:
        lab.limit_bandwidth(host.namespace, "eth0", 10)
    return hosts


def add_cable(lab, hosts, device="eth1"):
    lab.add_bridge("cable")
    for number, host in enumerate(hosts, 1):
        lab.plug(host.namespace, device, "cable", f"c-{host.name}", f"10.2.0.{number}/24")
    eventually(lambda: all(len(member["addresses"]) == 2 for host in hosts for member in host.members().values()),
               "the new addresses to be known")


def uses(a, b, subnet):
    return all(link_of(one, other.name).get("address", "").startswith(subnet) for one, other in ((a, b), (b, a)))


def bytes_sent(host, device):
    return json.loads(run("ip", "-n", host.namespace, "-s", "-j", "link", "show", device))[0]["stats64"]["tx"]["bytes"]


def listed(host):
    return {name: member["addresses"] for name, member in host.members().items()}


def test_a_link_moves_to_the_cable_and_back_after_an_outage(lab):
    a, b = on_wifi(lab)
    reader = OrderedReader(b, "load")
    with Publisher(a, "load", rate=200, size=1000) as publisher:
        add_cable(lab, (a, b))
        addresses = listed(a), listed(b)
        print(f"on the cable after {time_until(lambda: uses(a, b, '10.2.'), 'the move', 30):.1f} s")
        assert link_of(a, "b")["interface"] == "eth1"
        run("ip", "-n", lab.switch, "link", "set", "c-b", "down")
        eventually(lambda: uses(a, b, "10.1."), "the link to fall back", 3)
        time.sleep(3)
        run("ip", "-n", lab.switch, "link", "set", "c-b", "up")
        print(f"back after {time_until(lambda: uses(a, b, '10.2.'), 'the move back', 30):.1f} s")
    assert is_exactly_once(found := account((publisher, [reader]))), found
    assert list(reader.numbers) == sorted(reader.numbers), "out of order"
    assert counters(a)["links_lost"] == counters(b)["links_lost"] == 0
    a.call("tags.set", tags=["news=yes"])
    eventually(lambda: b.members()["a"]["tags"], "a new presence")
    assert (listed(a), listed(b)) == addresses


def test_connect_moves_a_link_and_its_requests(lab):
    """With `link.migration` off nothing else does."""
    a, b = on_wifi(lab, link={"migration": False})
    add_cable(lab, (a, b))
    with a.api() as asker, b.api() as responder:
        responder.call("answer", topics=["echo"])

        def ask():
            asker.call("ask", bytes(100_000), topic="echo", to=["b"], timeout=30)
            responder.call("reply", b"", question=responder.next_event("question")[0]["question"])
            asker.next_event("asked")

        ask()
        time.sleep(5)
        assert uses(a, b, "10.1.") and counters(a)["direct_sent"] > 0
        ask()
        assert a.command("connect", "10.2.0.2").returncode == 0
        eventually(lambda: uses(a, b, "10.2."), "the move", 5)

        def asks_on_the_cable():
            before = bytes_sent(a, "eth1")
            ask()
            return bytes_sent(a, "eth1") - before > 100_000

        eventually(asks_on_the_cable, "requests to follow", 3)
    assert counters(a)["links_lost"] == 0 and link_of(a, "b")["moves"] == 1


def test_a_link_does_not_move_onto_a_mobile_uplink(lab):
    a, b = on_wifi(lab)
    add_cable(lab, (a, b), "wwan0")
    time.sleep(8)
    assert uses(a, b, "10.1.") and bytes_sent(a, "wwan0") + bytes_sent(b, "wwan0") < 10_000


def test_a_busy_link_does_not_move_to_an_equal_path(lab):
    a, b = on_wifi(lab)
    with Publisher(a, "load", rate=60, size=16_000):
        lab.add_bridge("cable")
        for number, host in enumerate((a, b), 1):
            lab.plug(host.namespace, "eth1", "cable", f"c-{host.name}", f"10.2.0.{number}/24")
            lab.limit_bandwidth(host.namespace, "eth1", 10)
        eventually(lambda: counters(a)["path_probes_sent"] + counters(b)["path_probes_sent"] > 700, "comparisons", 30)
        assert uses(a, b, "10.1.") and "moves" not in link_of(a, "b")


if __name__ == "__main__":
    run_cases(named_cases([value for name, value in list(globals().items()) if name.startswith("test_")], in_lab))
