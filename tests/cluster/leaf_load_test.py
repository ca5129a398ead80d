"""Leaves in a busy network."""
from support import delivery
from support.topologies import add_fast_hosts, add_lan_host, counter, leaf, neighbours, run_tests, start
from support.traffic import Publisher, Reader, account, is_exactly_once
from support.waiting import eventually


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
    eventually(lambda: all(len(neighbours(host)) == 2 for host in leaves), "each leaf has two hubs", 30)
    hub = lab.hosts[min(neighbours(leaves[0]) & neighbours(leaves[1]))]
    source, other = (host for host in full if host is not hub)
    # Both hubs send a short batch, but only one of them a long one.
    short, long = Publisher(source, "wanted/short", 50), Publisher(source, "wanted/long", 20, size=8000)
    upward = Publisher(leaves[0], "wanted/upward", 20)
    flows = [(each, [Reader(host, each.topic) for host in (*leaves, other)]) for each in (short, long, upward)]
    with short, long, upward, Publisher(source, "logs", 50):
        eventually(lambda: all(reader.count() >= 30 for _, readers in flows for reader in readers), "messages flow", 30)
        hub.kill()
        eventually(lambda: all(neighbours(host) == {source.name, other.name} for host in leaves),
                   "the leaves have replaced the hub", 30)
        offered = long.offered
        eventually(lambda: long.offered >= offered + 20, "publishing goes on", 30)
    found = account(*flows)
    assert is_exactly_once(found), found


if __name__ == "__main__":
    run_tests(a_slow_leaf_gets_its_alarms_and_no_logs, a_leaf_is_spared_the_traffic_of_others,
              leaves_lose_nothing_when_their_hub_is_killed)
