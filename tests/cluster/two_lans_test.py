"""One host joins two LANs that have no route to each other."""
import os
import time

from support.topologies import run_tests, wait_until_all_know_all
from support.waiting import eventually

RESTARTS = int(os.environ.get("HEARSAY_RESTARTS", 2))
WATCHED_SECONDS = 8


def failures_while_watching(hosts):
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


def a_restart_of_the_host_between_them_fails_nobody_afterwards(lab):
    for number, lan in enumerate("ab"):
        lab.add_bridge(f"br-{lan}")
        for index in range(1, 7):
            lab.add_host(f"{lan}{index}", lab.add_place(f"{lan}{index}", f"br-{lan}", f"10.84.{number}.{index}/24"))
    place = lab.add_place("both", "br-a", "10.84.0.100/24")
    lab.plug(place, "eth1", "br-b", "p-both1", "10.84.1.100/24")
    both = lab.add_host("both", place)
    lab.start_all()
    wait_until_all_know_all(lab)
    for restart in range(RESTARTS):
        both.stop() if restart % 2 == 0 else both.kill()
        eventually(lambda: lab.hosts["a1"].states()["both"] != "alive", "the host between them to be gone", 20)
        time.sleep(restart % 3 * 4)
        both.start()
        both.wait_ready()
        wait_until_all_know_all(lab)
        failures = failures_while_watching(list(lab.hosts.values()))
        assert not failures, f"after restart {restart + 1}: {failures}"


if __name__ == "__main__":
    run_tests(a_restart_of_the_host_between_them_fails_nobody_afterwards)
