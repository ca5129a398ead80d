"""join_closed: how long 64 hosts take to be let into a closed network, by seed, with a tenth of all datagrams lost.

A host is in when it holds the decision that says so, which only a neighbour that took its pass sends.
"""
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from support.host import Host
from support.lab import Lab, run as run_command

HOSTS = 64
LOSS_PERCENT = 10
GOAL = 5.0  # seconds
PATIENCE = 20.0


def is_in(host: Host) -> bool:
    return any(each["name"] == host.name and each["by"] != "nobody"
               for each in host.ask(op="network.rules")["hosts"])


def join(hosts: list[Host], token: str) -> list[float]:
    """The seconds of each, from when the first was given the token."""
    began = time.monotonic()
    with ThreadPoolExecutor(len(hosts)) as pool:
        list(pool.map(lambda host: host.ask(op="network.join", token=token, seeds=["127.0.1.1"]), hosts))
    took: dict[str, float] = {}
    while len(took) < len(hosts):
        assert time.monotonic() - began < PATIENCE, f"{len(hosts) - len(took)} of {len(hosts)} stay outside"
        time.sleep(0.05)
        took |= {host.name: time.monotonic() - began for host in hosts if host.name not in took and is_in(host)}
    return list(took.values())


def measure(together: int) -> list[float]:
    with Lab() as lab:
        namespace = lab.add_namespace("all")
        run_command("ip", "netns", "exec", namespace, "nft",
                    "add table inet loss; add chain inet loss input { type filter hook input priority 0; }; "
                    f"add rule inet loss input meta l4proto udp numgen random mod 100 < {LOSS_PERCENT} drop")
        for number in range(1, HOSTS + 2):
            lab.hosts[f"h{number}"] = Host(f"h{number}", lab.folder, None, namespace, discovery={"beacon": False},
                                           listen={"addresses": [f"127.0.1.{number}"]})
        lab.start_all()
        keeper, *others = lab.hosts.values()
        keeper.ask(op="network.create", name="office")
        token = keeper.ask(op="network.invite")["token"]
        return [took for first in range(0, HOSTS, together) for took in join(others[first:first + together], token)]


def run(_lab: Any, _namespace: Any) -> list[dict[str, Any]]:
    ways = {"one after the other": measure(1), "at once": measure(HOSTS)}
    return [{"name": "join_closed", "way": way, "median_s": round(statistics.median(took), 2),
             "slowest_s": round(max(took), 2)} for way, took in ways.items()]


def targets(rows: list[dict[str, Any]]) -> Any:
    for row in rows:
        yield f"{HOSTS} hosts {row['way']} are in within {GOAL:g} s: {row['slowest_s']}", row["slowest_s"] <= GOAL
