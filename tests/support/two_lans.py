"""One host joins two LANs that have no route to each other."""
import time
from collections.abc import Callable

from support.host import Host
from support.lab import Lab
from support.topologies import wait_until_all_know_all
from support.waiting import eventually

WATCHED_SECONDS = 8


def start_two_lans(lab: Lab, add_host: Callable[[str, str], Host]) -> None:
    """a1 to a6, b1 to b6, and `both`. `add_host` takes a name and a namespace."""
    for number, lan in enumerate("ab"):
        lab.add_bridge(f"br-{lan}")
        for index in range(1, 7):
            add_host(f"{lan}{index}", lab.add_place(f"{lan}{index}", f"br-{lan}", f"10.84.{number}.{index}/24"))
    place = lab.add_place("both", "br-a", "10.84.0.100/24")
    lab.plug(place, "eth1", "br-b", "p-both1", "10.84.1.100/24")
    add_host("both", place)
    lab.start_all()
    wait_until_all_know_all(lab)


def failures_while_watching(hosts: list[Host]) -> list[str]:
    listeners = [host.api() for host in hosts]
    for api in listeners:
        api.call("events")
    time.sleep(WATCHED_SECONDS)
    found = []
    for host, api in zip(hosts, listeners):
        api.call("ping")
        found += [f"{host.name} failed {event['name']}" for event, _ in api.events if event["event"] == "member_failed"]
        api.close()
    return found


def require_that_restarts_fail_nobody(lab: Lab, restarts: int) -> None:
    both = lab.hosts["both"]
    for restart in range(restarts):
        both.stop() if restart % 2 == 0 else both.kill()
        eventually(lambda: lab.hosts["a1"].states()["both"] != "alive", "the host between them to be gone", 20)
        time.sleep(restart % 3 * 4)
        both.start()
        both.wait_ready()
        wait_until_all_know_all(lab)
        failures = failures_while_watching(list(lab.hosts.values()))
        assert not failures, f"after restart {restart + 1}: {failures}"
