#!/usr/bin/env python3
"""What ordinary days bring: a host is installed anew, renamed or cloned, a seed moves or is gone for
good, two networks share a LAN, a host reaches one other only, an address floats between two hosts, a
path carries less than Ethernet. After each, who is listed as what, and whether messages come once."""
import itertools
import shutil
import time

from support.api import Listener
from support.broadcast import publish_round, require_once_everywhere
from support.discovery import ALONE, BEACONS, SMALL_BUFFERS, give_names
from support.lab import run, run_in_one_lab
from support.network_token import Network
from support.waiting import eventually, time_until

NAMES = "abcd"
ROUNDS = itertools.count()


class Ground:
    """Places a to d on one bridge, at 10.90.0.1 to 10.90.0.4. Each test has fresh daemons."""

    def __init__(self, lab):
        self.lab = lab
        lab.add_bridge("br")
        self.places = {name: lab.add_place(name, "br", f"10.90.0.{number}/24")
                       for number, name in enumerate(NAMES, 1)}

    def add(self, name, discovery=BEACONS, place=None, network=None):
        before, self.lab.network = self.lab.network, network or self.lab.network
        host = self.lab.add_host(name, place or self.places[name], discovery=discovery,
                                 listen=SMALL_BUFFERS)
        self.lab.network = before
        return host

    def clear(self):
        for host in list(self.lab.hosts.values()):
            self.lab.remove_host(host)


def start(*hosts):
    for host in hosts:
        host.start()
    for host in hosts:
        host.wait_ready()


def alive_at(host):
    """Names of the living, sorted."""
    return sorted(member["name"] for member in host.ask(op="members")["members"]
                  if member["state"] == "alive")


def require_alive(*hosts, timeout=20, what="all know all"):
    names = sorted(host.name for host in hosts)
    took = time_until(lambda: all(alive_at(host) == names for host in hosts), what, timeout)
    print(f"{what}: after {took:.1f} s", flush=True)


def require_none_failed(hosts):
    """To be suspected for the moment that an answer takes is no failure."""
    for host in hosts:
        states = host.states()
        assert len(states) == len(hosts), states
        assert set(states.values()) <= {"alive", "suspect"}, f"a living host has failed: {states}"


def require_messages(*hosts, size=100):
    """Each host's messages come once everywhere."""
    listeners = [Listener(host.name, host.socket, ["cluster"]) for host in hosts]
    word = f"{next(ROUNDS)} "
    texts = {(word + str(number)).encode().ljust(size, b".") for number in range(20)}
    publish_round(list(hosts), sorted(texts))
    require_once_everywhere(listeners, texts, 15)
    for listener in listeners:
        listener.close()


def health_of(host):
    return " ".join(host.ask(op="status")["health"])


def test_reinstalled(ground):
    """The same name, another key: the old entry has failed and does not stand in the new one's way."""
    a, b, c = (ground.add(name) for name in "abc")
    start(a, b, c)
    require_alive(a, b, c)
    c.kill()
    for file in (c.folder / "state").iterdir():
        if file.name != "network":
            file.unlink()
    start(c)
    require_alive(a, b, c, what="c, installed anew, is there once")
    require_messages(a, b, c)
    assert a.command("ping", "c").returncode == 0, a.command("ping", "c").stderr
    assert "are called c" not in health_of(a), health_of(a)


def test_renamed(ground):
    a, b = ground.add("a"), ground.add("b")
    start(a, b)
    require_alive(a, b)
    assert b.stop() == 0
    file = b.folder / "hearsay.toml"
    file.write_text(file.read_text().replace('name = "b"', 'name = "bert"'))
    start(b)
    eventually(lambda: a.states() == {"a": "alive", "bert": "alive"}, "b has its new name only", 10)


def test_cloned(ground):
    """While two hosts have one key the others talk."""
    a, b, c, d = (ground.add(name) for name in NAMES)
    start(a, b, c)
    require_alive(a, b, c)
    shutil.copy(c.folder / "state/identity", d.folder / "state/identity")
    start(d)
    eventually(lambda: any("uses this host's identity" in health_of(host) for host in (c, d)),
               "one of the two finds its twin", 20)
    require_messages(a, b)


def test_seed_moves(ground):
    """The name of a seed has another address than when the daemon started."""
    names = "127.0.0.1 localhost\n10.90.0.%d alpha.lab.test\n"
    a, b = ground.add("a", ALONE), ground.add("b", {**ALONE, "seeds": ["alpha.lab.test"]})
    hosts_file = give_names(b, names % 3)
    start(a, b)
    time.sleep(3)
    assert alive_at(b) == ["b"]
    hosts_file.write_text(names % 1)
    require_alive(a, b, timeout=30, what="the seed's new address is found")


def test_seed_gone(ground):
    """Its hosts go on, find each other after a restart, and the doctor names the seed."""
    seeds = {**ALONE, "remember": True, "seeds": ["10.90.0.1"]}
    a, b, c = ground.add("a", ALONE), ground.add("b", seeds), ground.add("c", seeds)
    start(a, b, c)
    require_alive(a, b, c)
    assert a.stop() == 0
    assert (b.stop(), c.stop()) == (0, 0)
    start(b, c)
    require_alive(b, c, what="without their seed")
    eventually(lambda: "the seed 10.90.0.1:4327 does not answer" in b.command("doctor").stdout,
               "the doctor names the seed", 60)


def test_two_networks(ground):
    """On one LAN, of one name: neither sees, counts or disturbs the other."""
    other = Network("lab")
    first = [ground.add(name) for name in "ab"]
    second = [ground.add(name, network=other) for name in "cd"]
    start(*first, *second)
    for pair in (first, second):
        require_alive(*pair)
    for pair in (first, second):
        require_messages(*pair)
    time.sleep(3)
    for host in (*first, *second):
        status = host.ask(op="status")
        assert status["health"] == [] and status["members"]["alive"] == 2, status["health"]
        assert status["counters"]["refused_wrong_network"] > 0, "they do not hear each other"


def test_one_friend(ground):
    """d reaches a alone, and is a full member all the same."""
    hosts = [ground.add(name) for name in NAMES]
    rules = ("add table inet lone; add chain inet lone in { type filter hook input priority 0; };"
             "add chain inet lone out { type filter hook output priority 0; };"
             "add rule inet lone in ip saddr != 10.90.0.1 udp dport 4327 drop;"
             "add rule inet lone in meta nfproto ipv6 udp dport 4327 drop;"
             "add rule inet lone out ip daddr != 10.90.0.1 udp dport 4327 drop;"
             "add rule inet lone out meta nfproto ipv6 udp dport 4327 drop")
    run("ip", "netns", "exec", ground.places["d"], "nft", rules)
    start(*hosts)
    require_alive(*hosts, what="d, which reaches a only, knows all and is known")
    assert [link["name"] for link in hosts[3].ask(op="links")["links"]] == ["a"]
    require_messages(*hosts)
    end = time.monotonic() + 10
    while time.monotonic() < end:  # nobody takes d for dead because it is out of reach
        require_none_failed(hosts)
        time.sleep(0.2)
    run("ip", "netns", "exec", ground.places["d"], "nft", "delete table inet lone")


def test_floating_address(ground):
    """As with keepalived: a and b have it in turn, and c has it as its seed."""
    a, b = ground.add("a"), ground.add("b")
    c = ground.add("c", {**ALONE, "seeds": ["10.90.0.100"]})
    hosts = (a, b, c)

    def move(old, new):
        if old:
            run("ip", "-n", old.namespace, "addr", "del", "10.90.0.100/24", "dev", "eth0")
        run("ip", "-n", new.namespace, "addr", "add", "10.90.0.100/24", "dev", "eth0")
        run("ip", "-n", c.namespace, "neigh", "flush", "all")  # as gratuitous ARP does

    move(None, a)
    start(*hosts)
    require_alive(*hosts)
    for old, new in ((a, b), (b, a), (a, b)):
        move(old, new)
        end = time.monotonic() + 4
        while time.monotonic() < end:
            require_none_failed(hosts)
            time.sleep(0.1)
        require_messages(*hosts)
    for host in hosts:
        assert "identity" not in health_of(host), health_of(host)
    move(b, a)
    run("ip", "-n", a.namespace, "addr", "del", "10.90.0.100/24", "dev", "eth0")


def test_small_mtu(ground):
    """Behind a router whose far side carries 1,280 bytes, the least that IPv6 allows."""
    lab = ground.lab
    lab.add_bridge("far")
    lab.add_router("r", {"br": "10.90.0.254/24", "far": "10.91.0.254/24"})
    place = lab.add_place("e", "far", "10.91.0.5/24", gateway="10.91.0.254")
    for where, device in ((f"{lab.prefix}-r", "eth1"), (place, "eth0")):
        run("ip", "-n", where, "link", "set", device, "mtu", "1280")
    run("ip", "-n", ground.places["a"], "route", "add", "10.91.0.0/24", "via", "10.90.0.254")
    a = ground.add("a")
    e = ground.add("e", {**ALONE, "seeds": ["10.90.0.1"]}, place=place)
    start(a, e)
    require_alive(a, e)
    for _ in range(3):
        require_messages(a, e, size=30_000)
    sizes = [link["datagram_size"] for host in (a, e) for link in host.ask(op="links")["links"]]
    assert sizes == [1200, 1200], sizes
    assert all(host.ask(op="status")["counters"]["links_lost"] == 0 for host in (a, e))


TESTS = (test_reinstalled, test_renamed, test_cloned, test_seed_moves, test_seed_gone,
         test_two_networks, test_one_friend, test_floating_address, test_small_mtu)


if __name__ == "__main__":
    run_in_one_lab(*TESTS, ground=Ground, after=Ground.clear)
