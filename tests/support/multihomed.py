"""Hosts with several interfaces, in a Lab of their own for each test."""
import json

from support.discovery import ALONE, are_linked
from support.lab import Lab, run, start_hosts
from support.waiting import eventually


def in_lab(test):
    with Lab() as lab:
        try:
            test(lab)
        except BaseException:
            print(lab.logs())
            raise


def start(lab, *names, seed="10.1.0.1", **sections):
    """A daemon in the namespace of each name."""
    hosts = [lab.add_host(name, f"{lab.prefix}-{name}", discovery={**ALONE, "seeds": [seed]}, **sections)
             for name in names]
    start_hosts(hosts)
    return hosts


def pair(lab, **sections):
    """The linked hosts a and b, at 10.1.0.1 and 10.1.0.2 on eth0."""
    lab.add_bridge("lan")
    for number, name in enumerate("ab", 1):
        lab.add_place(name, "lan", f"10.1.0.{number}/24")
    hosts = start(lab, "a", "b", **sections)
    eventually(lambda: are_linked(*hosts), "a link")
    return hosts


def drop(namespace, hook, match):
    run("ip", "netns", "exec", namespace, "nft", "add table inet fault;"
        f"add chain inet fault drops {{ type filter hook {hook} priority 0; }}; add rule inet fault drops {match} drop")


def link_of(host, name):
    """Empty while there is none."""
    return next((link for link in host.call("links")["links"] if link["name"] == name), {})


def counters(host):
    return host.call("status")["counters"]


def finding(host, code):
    """The text of that note of `hearsay doctor`, or an empty one."""
    notes = json.loads(host.command("doctor", "--json").stdout)["notes"]
    return next((note["text"] for note in notes if note["code"] == code), "")
