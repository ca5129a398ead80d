#!/usr/bin/env python3
"""Two hosts share Wi-Fi of 10 Mbit/s, and get a cable too: their link uses the better path."""
import contextlib
import json
import time

from support.discovery import ALONE, are_linked
from support.lab import named_cases, run, run_cases, start_hosts
from support.multihomed import counters, in_lab, link_of, pair, start
from support.traffic import Publisher, Reader, account, is_exactly_once
from support.waiting import eventually, time_until


class OrderedReader(Reader):
    """Another reader may get any burst out of order, as after its host was busy."""

    def subscribe(self, host, topic):
        api = host.api()
        api.ask(op="subscribe", topics=[topic], runs=True, since=3600, ordered=True)
        api.sock.settimeout(None)
        self.sock, self.file = api.sock, api.file


def add_wifi(lab, *names):
    lab.add_bridge("lan")
    places = [lab.add_place(name, "lan", f"10.1.0.{number}/24") for number, name in enumerate(names, 1)]
    for place in places:
        lab.limit_bandwidth(place, "eth0", 10)
    return places


def on_wifi(lab, names="ab", **sections):
    add_wifi(lab, *names)
    hosts = start(lab, *names, **sections)
    eventually(lambda: are_linked(*hosts), "the links")
    return hosts


def add_cable(lab, hosts, device="eth1"):
    lab.add_bridge("cable")
    for number, host in enumerate(hosts, 1):
        lab.plug(host.namespace, device, "cable", f"c-{host.name}", f"10.2.0.{number}/24")
    eventually(lambda: all("10.2." in str(addresses) for host in hosts for addresses in listed(host).values()),
               "the new addresses to be known")


def uses(a, b, subnet):
    return all(link_of(one, other.name).get("address", "").startswith(subnet) for one, other in ((a, b), (b, a)))


def bytes_sent(host, device):
    return json.loads(run("ip", "-n", host.namespace, "-s", "-j", "link", "show", device))[0]["stats64"]["tx"]["bytes"]


def listed(host):
    return {name: member["addresses"] for name, member in host.members().items()}


def listed_after_news(a, b):
    """A host reviews a member's addresses with each presence."""
    for one, other in ((a, b), (b, a)):
        one.call("tags.set", tags=["news=yes"])
        eventually(lambda one=one, other=other: other.members()[one.name]["tags"], "a new presence")
    return listed(a), listed(b)


def lengthen_queue(host):
    """A packet that Wi-Fi drops would come late, with or without a move."""
    run("tc", "-n", host.namespace, "qdisc", "replace", "dev", "eth0", "parent", "1:1", "pfifo", "limit", 1000)


def require_order_around(number, reader):
    near = [each for each in reader.numbers if abs(each - number) < 100]
    assert near == sorted(near), [pair for pair in zip(near, near[1:]) if pair[1] != pair[0] + 1]


@contextlib.contextmanager
def asking(a, b):
    """Yields a function that sends a large request from a to b, and returns whether the cable has carried it."""
    with a.api() as asker, b.api() as responder:
        responder.call("answer", topics=["echo"])

        def ask():
            before = bytes_sent(a, "eth1")
            asker.call("ask", bytes(100_000), topic="echo", to=[b.name], timeout=30)
            responder.call("reply", b"", question=responder.next_event("question")[0]["question"])
            asker.next_event("asked")
            return bytes_sent(a, "eth1") - before > 100_000

        yield ask


def test_a_link_moves_to_the_cable_and_back_after_an_outage(lab):
    a, b = on_wifi(lab)
    reader, plain_reader = OrderedReader(b, "load"), Reader(b, "load")
    with Publisher(a, "load", rate=200, size=1000) as publisher:
        add_cable(lab, (a, b))
        addresses = listed(a), listed(b)
        print(f"on the cable after {time_until(lambda: uses(a, b, '10.2.'), 'the move', 30):.1f} s")
        assert link_of(a, "b")["interface"] == "eth1"
        lengthen_queue(a)
        run("ip", "-n", lab.switch, "link", "set", "c-b", "down")
        cut_at = publisher.offered
        eventually(lambda: uses(a, b, "10.1."), "the link to fall back", 3)
        time.sleep(3)
        run("ip", "-n", lab.switch, "link", "set", "c-b", "up")
        print(f"back after {time_until(lambda: uses(a, b, '10.2.'), 'the move back', 30):.1f} s")
    assert is_exactly_once(found := account((publisher, [reader, plain_reader]))), found
    assert list(reader.numbers) == sorted(reader.numbers), "out of order"
    require_order_around(cut_at, plain_reader)
    assert counters(a)["links_lost"] == counters(b)["links_lost"] == 0
    assert listed_after_news(a, b) == addresses


def test_a_routed_topic_keeps_its_order_when_the_cable_is_pulled(lab):
    a, b, *_ = hosts = on_wifi(lab, "abcd", flood={"routed": ["load"]})
    reader = Reader(b, "load")
    add_cable(lab, hosts)
    eventually(lambda: uses(a, b, "10.2."), "the move", 30)
    lengthen_queue(a)
    with Publisher(a, "load", rate=200, size=1000) as publisher:
        eventually(lambda: counters(a)["batches_routed"] > 200, "the route")
        flooded = counters(a)["routed_flooded"]
        run("ip", "-n", lab.switch, "link", "set", "c-b", "down")
        cut_at = publisher.offered
        time.sleep(2)
    assert is_exactly_once(found := account((publisher, [reader]))), found
    require_order_around(cut_at, reader)
    assert counters(a)["routed_flooded"] == flooded


def test_a_link_moves_although_the_seed_fills_it(lab):
    """The other end has dialled, and its direction is idle."""
    a, b = on_wifi(lab)
    with Publisher(a, "load", rate=100, size=16_000):
        time.sleep(1)
        add_cable(lab, (a, b))
        eventually(lambda: uses(a, b, "10.2."), "the move", 30)


def test_a_host_behind_nat_stays_listed_at_its_address_there(lab):
    add_wifi(lab, "a")
    lab.limit_bandwidth(lab.add_place_behind_nat("b", "lan", "10.1.0.2/24"), "eth0", 10)
    a, b = start(lab, "a", "b")
    eventually(lambda: are_linked(a, b), "a link")
    add_cable(lab, (a, b))
    addresses = listed(a), listed(b)
    eventually(lambda: uses(a, b, "10.2."), "the move", 30)
    assert listed_after_news(a, b) == addresses


def test_requests_to_a_host_that_is_no_neighbour_follow(lab):
    add_wifi(lab, "hub", "a", "b")
    hub, = start(lab, "hub")
    a, b = start(lab, "a", "b", flood={"leaf": True, "topics": ["echo"]})
    eventually(lambda: len(a.members()) == len(b.members()) == 3, "the members")
    add_cable(lab, (hub, a, b))
    with asking(a, b) as asks_on_the_cable:
        asks_on_the_cable()
        eventually(lambda: uses(a, hub, "10.2."), "the move", 30)
        eventually(lambda: all(asks_on_the_cable() for _ in range(10)), "requests to follow", 3)
    assert not link_of(a, "b") and counters(a)["direct_sent"] > 1


def test_connect_moves_a_link_and_its_requests(lab):
    """With `link.migration` off nothing else does."""
    a, b = on_wifi(lab, link={"migration": False})
    add_cable(lab, (a, b))
    with asking(a, b) as asks_on_the_cable:
        asks_on_the_cable()
        time.sleep(5)
        assert uses(a, b, "10.1.") and counters(a)["direct_sent"] > 0
        assert not asks_on_the_cable()
        assert a.command("connect", "10.2.0.2").returncode == 0
        eventually(lambda: uses(a, b, "10.2."), "the move", 5)
        eventually(asks_on_the_cable, "requests to follow", 3)
    assert counters(a)["links_lost"] == 0 and link_of(a, "b")["moves"] == 1


def test_a_link_does_not_move_onto_a_mobile_uplink(lab):
    """Nor does the dial of a seed that turns out to be the same host."""
    places = add_wifi(lab, "a", "b")
    a, = start(lab, "a")
    b = lab.add_host("b", places[1], discovery={**ALONE, "seeds": ["10.1.0.1", "10.2.0.1"]})
    start_hosts([b])
    eventually(lambda: are_linked(a, b), "a link")
    add_cable(lab, (a, b), "wwan0")
    time.sleep(8)
    assert uses(a, b, "10.1.") and bytes_sent(a, "wwan0") + bytes_sent(b, "wwan0") < 10_000


def test_a_busy_link_does_not_move_to_an_equal_path(lab):
    a, b = on_wifi(lab)
    with Publisher(a, "load", rate=100, size=16_000):
        lab.add_bridge("cable")
        for number, host in enumerate((a, b), 1):
            lab.plug(host.namespace, "eth1", "cable", f"c-{host.name}", f"10.2.0.{number}/24")
            lab.limit_bandwidth(host.namespace, "eth1", 10)
        eventually(lambda: counters(a)["path_probes_sent"] + counters(b)["path_probes_sent"] > 700, "comparisons", 30)
        assert uses(a, b, "10.1.") and "moves" not in link_of(a, "b")


def test_ends_that_disagree_do_not_flap(lab):
    """Each path is slow in one direction, and both ends fill theirs."""
    a, b = pair(lab)
    lab.limit_bandwidth(a.namespace, "eth0", 3)
    add_cable(lab, (a, b))
    lab.limit_bandwidth(b.namespace, "eth1", 3)
    with Publisher(a, "there", rate=40, size=16_000), Publisher(b, "back", rate=40, size=16_000):
        eventually(lambda: link_of(a, "b").get("moves", 0) >= 2, "a move by each end", 30)
        time.sleep(15)
        assert link_of(a, "b")["moves"] == 2


if __name__ == "__main__":
    run_cases(named_cases([value for name, value in list(globals().items()) if name.startswith("test_")], in_lab))
