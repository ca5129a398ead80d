#!/usr/bin/env python3
"""Hosts as people have them find each other by beacons alone: without IPv4, behind 40 interfaces of
containers, with an interface that comes late or comes back, with one address on two interfaces."""

from support.discovery import BEACONS, SMALL_BUFFERS, are_linked, require_none
from support.lab import run, run_in_one_lab
from support.waiting import eventually, time_until

CONTAINERS = 40


def start(lab, *places, **discovery):
    """A daemon in each namespace; the hosts."""
    hosts = [lab.add_host(place, place, discovery={**BEACONS, **discovery}, listen=SMALL_BUFFERS)
             for place in places]
    for host in hosts:
        host.start()
    for host in hosts:
        host.wait_ready()
    return hosts


def stop(lab):
    for host in list(lab.hosts.values()):
        assert host.stop() == 0, f"{host.name} did not stop cleanly\n{host.log_tail()}"
        lab.remove_host(host)


def require_link(what, *hosts):
    took = time_until(lambda: are_linked(*hosts), f"a link {what}", 15)
    print(f"{what}: linked after {took:.1f} s", flush=True)


def require_no_problem(host):
    problem = host.ask(op="doctor")["beacon"]["problem"]
    assert not problem, problem


def test_members_shows_ipv4_before_link_local(lab):
    """Also if the link uses the link-local address, as here, where IPv4 comes up later."""
    lab.add_bridge("br46")
    places = [lab.add_namespace(name) for name in ("both-a", "both-b")]
    for number, place in enumerate(places, 1):
        lab.plug(place, "eth0", "br46", f"p-both{number}", f"fe80::46:{number}/64")
    a, b = start(lab, *places)
    require_link("without IPv4", a, b)
    run("ip", "-n", places[1], "address", "add", "10.46.0.2/24", "dev", "eth0")
    eventually(lambda: "10.46.0.2:" in a.command("members").stdout, "members to show the IPv4 address")
    assert a.ask(op="links")["links"][0]["address"].startswith("[fe80:")
    assert a.ask(op="members")["members"][1]["addresses"][-1].startswith("[fe80:")
    stop(lab)


def test_ipv6_only(lab):
    """Link-local addresses, which every interface has, are enough; they name it."""
    lab.add_bridge("br6")
    places = [lab.add_namespace(name) for name in ("six-a", "six-b")]
    for number, place in enumerate(places, 1):
        lab.plug(place, "eth0", "br6", f"p-six{number}", f"fe80::6:{number}/64")
    a, b = start(lab, *places)
    require_link("without IPv4", a, b)
    shown = str(a.ask(op="members")) + str(a.ask(op="links"))
    assert "%2" not in shown, f"an interface as a number: {shown}"
    stop(lab)


def test_many_interfaces(lab):
    """As on a host of containers: the LAN comes last, and there is no IPv6."""
    lab.add_bridge("br40")
    places = []
    for number in (1, 2):
        place = lab.add_namespace(f"many-{number}")
        places.append(place)
        run("ip", "netns", "exec", place, "sh", "-c",
            "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6;"
            "echo 1 >/proc/sys/net/ipv6/conf/default/disable_ipv6;"
            f"for i in $(seq {CONTAINERS}); do ip link add c$i type veth peer name d$i;"
            "ip addr add 10.40.$i.1/24 dev c$i; ip link set c$i up; ip link set d$i up; done")
        lab.plug(place, "lan0", "br40", f"p-many{number}", f"10.41.0.{number}/24")
    a, b = start(lab, *places)
    require_link(f"behind {CONTAINERS} interfaces", a, b)
    require_no_problem(a)
    stop(lab)
    run("ip", "-n", places[0], "addr", "flush", "dev", "lan0")
    run("ip", "-n", places[0], "addr", "add", "10.41.0.1/24", "dev", "lan0", "label", "lan0:0")
    a, b = start(lab, *places, interfaces=["lan0"])
    require_link("where the address has a label", a, b)
    stop(lab)


def test_late_interface(lab):
    """It appears late; then it is replaced at once by another with its index."""
    lab.add_bridge("brl")
    places = [lab.add_namespace(name) for name in ("late-a", "late-b")]
    lab.plug(places[0], "eth0", "brl", "p-late1", "10.42.0.1/24")
    a, b = start(lab, *places)
    require_none(1, a, b)
    add = (f"link add name eth0 index 77 type veth peer name p-late2 netns {lab.switch}\n"
           "addr add 10.42.0.%d/24 dev eth0\nlink set eth0 up\n")
    attach = f"ip -n {lab.switch} link set p-late2 master brl up"
    run("sh", "-c", f"ip -n {places[1]} -batch - <<E\n{add % 2}E\n{attach}")
    require_link("by an interface that came late", a, b)
    run("sh", "-c", f"ip -n {places[1]} -batch - <<E\nlink del eth0\n{add % 3}E\n{attach}")
    groups = f"ip -n {places[1]} -4 maddr show dev eth0"
    eventually(lambda: "239.255.43.27" in run("sh", "-c", groups),
               "the interface that replaced another is joined", 5)
    stop(lab)


def test_one_address_twice(lab):
    """Networks with the same link-local addresses: only the interface tells them apart."""
    for bridge in ("brx", "bry", "brz"):
        lab.add_bridge(bridge)
    places = [lab.add_namespace(name) for name in ("twice-a", "twice-x", "twice-y")]
    for place in places:
        run("ip", "netns", "exec", place, "sh", "-c",
            "echo 1 >/proc/sys/net/ipv6/conf/default/addr_gen_mode")
    lab.plug(places[0], "eth0", "brx", "p-twa0", "fe80::1/64")
    lab.plug(places[0], "eth1", "bry", "p-twa1", "fe80::1/64")
    lab.plug(places[1], "eth0", "brx", "p-twx", "fe80::2/64")
    lab.plug(places[2], "eth0", "bry", "p-twy", "fe80::2/64")
    lab.plug(places[0], "eth2", "brz", "p-twa2", "fe80::2/64")
    a, x, y = start(lab, *places)
    told = a.command("connect", "fe80::2%eth0")
    assert told.returncode == 0, f"it takes another host's address for its own: {told.stderr}"
    require_link("with one address on two interfaces", a, x)
    require_link("with one address on two interfaces", a, y)
    stop(lab)


def test_carrier_before_running(lab):
    """The kernel may report RUNNING a second after the carrier. Dormant mode makes that state last."""
    lab.add_bridge("brd")
    place = lab.add_place("dormant", "brd", "10.77.0.1/24")
    for change in ("down", "mode dormant", "up", "state dormant"):
        run("ip", "-n", place, "link", "set", "eth0", *change.split())
    host, = start(lab, place)
    addresses = host.ask(op="members")["members"][0]["addresses"]
    assert addresses == ["10.77.0.1:4327"], addresses
    stop(lab)


TESTS = (test_carrier_before_running, test_ipv6_only, test_many_interfaces, test_late_interface,
         test_one_address_twice, test_members_shows_ipv4_before_link_local)


if __name__ == "__main__":
    run_in_one_lab(*TESTS)
