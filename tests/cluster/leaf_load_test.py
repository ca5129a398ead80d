"""Leaves in a busy network."""
import delivery
from lab import wait_until
from topologies import add_fast_hosts, add_lan_host, counter, leaf, neighbours, run_tests, start
from traffic import Publisher, Reader, account, is_exactly_once


def a_slow_leaf_gets_its_alarms_and_no_logs(lab):
    found = delivery.alarms_beside_logs(lab, is_leaf=True, seconds=3, fast_count=3)
    assert is_exactly_once(found) and not found["alarms_refused"], found
    assert counter(lab.hosts["kiosk"], "messages_delivered") == found["alarms"], "it got more than the alarms"


def a_leaf_is_spared_the_traffic_of_others(lab):
    found = delivery.bytes_to_bystander(lab, is_leaf=True, megabytes=1)
    # One copy would be more than 1. Heartbeats grow with the time taken, so the benchmark judges the exact share.
    assert max(found.values()) < 0.2, found


def leaves_lose_nothing_when_their_hub_is_killed(lab):
    full = add_fast_hosts(lab, 3)
    leaves = [add_lan_host(lab, f"leaf{number}", flood=leaf("wanted/*")) for number in range(2)]
    start(lab)
    wait_until(lambda: all(len(neighbours(host)) == 2 for host in leaves), 30, "each leaf has two hubs")
    hub = lab.hosts[min(neighbours(leaves[0]) & neighbours(leaves[1]))]
    source, other = (host for host in full if host is not hub)
    # Both hubs send a short batch, but only one of them a long one.
    short, long = Publisher(source, "wanted/short", 50), Publisher(source, "wanted/long", 20, size=8000)
    upward = Publisher(leaves[0], "wanted/upward", 20)
    flows = [(each, [Reader(host, each.topic) for host in (*leaves, other)]) for each in (short, long, upward)]
    with short, long, upward, Publisher(source, "logs", 50):
        wait_until(lambda: all(reader.count() >= 30 for _, readers in flows for reader in readers), 30, "messages flow")
        hub.kill()
        wait_until(lambda: all(neighbours(host) == {source.name, other.name} for host in leaves), 30,
                   "the leaves have replaced the hub")
        offered = long.offered
        wait_until(lambda: long.offered >= offered + 20, 30, "publishing goes on")
    found = account(*flows)
    assert is_exactly_once(found), found


if __name__ == "__main__":
    run_tests(a_slow_leaf_gets_its_alarms_and_no_logs, a_leaf_is_spared_the_traffic_of_others,
              leaves_lose_nothing_when_their_hub_is_killed)
