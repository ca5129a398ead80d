#!/usr/bin/env python3
"""Three hosts on one LAN, two with jumbo frames and one without: each link finds the datagrams its
path carries, and one whose interface comes to carry less loses nothing by it."""
import itertools

from support.api import Listener
from support.broadcast import alive_count, publish_round, require_once_everywhere
from support.lab import Lab, main_of, run
from support.waiting import eventually

JUMBO, ETHERNET = 9000, 1500
MTU = {"jumbo1": JUMBO, "jumbo2": JUMBO, "plain": ETHERNET}
MESSAGES = 60


def set_mtu(namespace, device, mtu):
    run("ip", "-n", namespace, "link", "set", "dev", device, "mtu", mtu)


def make_hosts(lab):
    lab.add_bridge("br")
    for number, (name, mtu) in enumerate(MTU.items(), 1):
        namespace = lab.add_place(name, "br", f"10.79.0.{number}/24")
        set_mtu(lab.switch, f"p-{name}", JUMBO)
        set_mtu(namespace, "eth0", mtu)
        lab.add_host(name, namespace)
    set_mtu(lab.switch, "br", JUMBO)


def sizes(lab):
    """Of the links whose way is sure. To a host with a smaller MTU a virtual wire carries large
    datagrams that are sent together, and drops those that are sent alone."""
    return {(name, link["name"]): link["datagram_size"]
            for name, host in lab.hosts.items() for link in host.ask(op="links")["links"]
            if MTU[name] <= MTU[link["name"]]}


def publish(lab, word):
    """Messages of several chunks from every host; each once on each."""
    listeners = [Listener(host.name, host.socket, ["cluster"]) for host in lab.hosts.values()]
    texts = {(f"{word} {number} " * 500).encode() for number in range(MESSAGES)}
    publish_round(list(lab.hosts.values()), sorted(texts))
    require_once_everywhere(listeners, texts, 10)
    for listener in listeners:
        listener.close()


def test():
    with Lab() as lab:
        try:
            make_hosts(lab)
            lab.start_all()
            hosts = list(lab.hosts.values())
            eventually(lambda: all(alive_count(host) == len(hosts) for host in hosts),
                       "all hosts know all", 10)
            expected = {(a, b): 8192 if MTU[a] == MTU[b] else 1452
                        for a in MTU for b in MTU if a != b and MTU[a] <= MTU[b]}
            rounds = itertools.count()

            def have_grown():
                publish(lab, f"first {next(rounds)}")
                return sizes(lab) == expected

            eventually(have_grown, f"datagrams: {expected}", 15)
            # Its own interface refuses what is too large: no error, and nothing to wait for.
            sockets = lab.hosts["plain"].ask(op="status")["sockets"]
            assert sockets["send_too_large"] > 0, sockets
            print(f"datagrams: {expected}")

            publish(lab, "second")
            set_mtu(lab.hosts["jumbo2"].namespace, "eth0", ETHERNET)
            publish(lab, "third")
            eventually(lambda: sizes(lab)["jumbo2", "jumbo1"] <= 1452, "smaller datagrams", 10)
            counters = lab.hosts["jumbo2"].ask(op="status")["counters"]
            assert counters["paths_narrowed"] > 0 and counters["links_lost"] == 0, counters
            print(f"all messages once everywhere, also when the MTU fell to {ETHERNET}")
        except BaseException:
            print(lab.logs())
            raise


if __name__ == "__main__":
    main_of(test)
