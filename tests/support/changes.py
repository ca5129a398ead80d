"""Delivery while hosts arrive, stop, restart and change their tags.

Each scenario takes an empty Lab and returns figures, without judging them. The defaults are those of
`./dev bench churn`; the tests run smaller versions."""
import errno
import re
import socket
import time

from support.api import Listener, pump
from support.lab import require_neighbour_entries, run, start_hosts
from support.topologies import (BRIDGE, SEED, add_fast_hosts, add_lan_host, add_sites, counter, has_finding,
                                lan_with_slow_host, leaf, neighbours, start, wait_until_all_know_all)
from support.traffic import Publisher, Reader, account
from support.waiting import SLACK, eventually

# A host reports a gap when a message has been missing for five seconds. The rest is for it to ask its neighbours.
GAP_SECONDS = 8
SITE_TAG = {"site_tag": "site"}
UNSENT_WORDS = "were not sent"


def tag_then_message(lab, delay_ms=0, dropout_seconds=0, is_leaf=True, trials=10, patience=GAP_SECONDS):
    """A host sets a tag, and another publishes to that tag before it can have heard of it. Each trial has a tag of its
    own, so a message that is late is still wanted. A third host has all the tags, or they would be refused."""
    (third, _, source), target = lan_with_slow_host(lab, 3, 1000, leaf() if is_leaf else None, delay_ms)
    third.ask(op="tags.set", tags=[f"wave{trial}=1" for trial in range(trials)])
    eventually(lambda: source.ask(op="select", to=["wave0=1"])["hosts"], "the third host's tags are known", 30)
    reader, letters = Reader(target, "wave"), Publisher(source, "wave", rate=0)
    with target.api() as api:
        for trial in range(trials):
            tag = f"wave{trial}=1"
            letters.options = {"to": [tag]}
            if dropout_seconds:
                lab.unplug(target.name)
            api.ask(op="tags.set", tags=[tag])
            letters.offer(1)
            if dropout_seconds:
                time.sleep(dropout_seconds)
                lab.replug(target.name, BRIDGE)
            eventually(lambda: len(source.ask(op="select", to=[tag])["hosts"]) == 2, "the publisher knows the tag", 30)
            time.sleep(0.5)  # so that dropouts do not add up to a failure
    return account((letters, [reader]), seconds=patience)


def join_publish_stop(lab, name, place, count, is_cut_off=False):
    """What a short job does on a host that is in no network. Returns the payloads and how the daemon ended."""
    host = lab.add_host(name, place)
    (host.folder / "state/network").unlink()
    host.start()
    host.wait_ready()
    payloads = {f"{name}/{number}".encode() for number in range(count)}
    with host.api() as api:
        api.ask(op="network.join", token=lab.network.token(), seeds=[SEED])
        if is_cut_off:
            host.command("wait", "--synced", check=True)
            lab.unplug(name)
            eventually(lambda: not neighbours(host), "the link is lost", 30)
        for payload in payloads:
            api.publish("result", payload)
    since = time.monotonic()
    exit_code = host.stop(10)
    warnings = [line for line in (host.folder / "log").read_text().splitlines() if UNSENT_WORDS in line]
    return payloads, {"exit_code": exit_code, "stop_s": time.monotonic() - since, "warnings": warnings}


def stop_figures(stops):
    return {"bad_exits": sum(stop["exit_code"] != 0 for stop in stops), "stop_s": max(stop["stop_s"] for stop in stops),
            "warnings": sum(len(stop["warnings"]) for stop in stops)}


def short_jobs(lab, delays_ms=(5, 10, 20), trials=10, patience=2):
    """Hosts join, publish one message and are stopped, one after the other."""
    hosts = add_fast_hosts(lab, 2)
    places = []
    for number, delay in enumerate(delays_ms):
        places.append(lab.add_place(f"j{number}", BRIDGE, f"10.83.0.{100 + number}/24"))
        lab.add_delay(f"p-j{number}", BRIDGE, delay)
    start(lab)
    for place in places:
        wait_until_seed_is_reachable(lab, place)
    listeners = [Listener(host.name, host.socket, ["result"]) for host in hosts]
    jobs = [join_publish_stop(lab, f"job{trial}", places[trial % len(places)], 1) for trial in range(trials)]
    sent = set().union(*(payloads for payloads, _ in jobs))

    def everywhere():
        return sent.intersection(*({payload for _, payload in each.messages} for each in listeners))

    pump(listeners, lambda: everywhere() == sent, patience)
    return {"accepted": len(sent), "lost": len(sent - everywhere())} | stop_figures([stop for _, stop in jobs])


def wait_until_seed_is_reachable(lab, place):
    """A wire with delay passes nothing until its programs have started. A closed port answers through it."""
    def is_refused():
        with lab.inside(place), socket.socket() as probe:
            probe.settimeout(0.5)
            return probe.connect_ex((SEED, 9)) == errno.ECONNREFUSED

    eventually(is_refused, "the wire carries packets", 10)


def short_job_alone(lab, count=137):
    """The host is cut off once it has joined. The count is one that a log line does not contain by chance."""
    add_fast_hosts(lab, 1)
    start(lab)
    _, stop = join_publish_stop(lab, "job", lab.add_place("job", BRIDGE, "10.83.0.100/24"), count, is_cut_off=True)
    names_count = any(re.search(rf"(?<![\w.:]){count}\b", line) for line in stop["warnings"])
    return {"accepted": count, "names_count": names_count} | stop_figures([stop])


def set_forwarding(router, is_on):
    run("ip", "netns", "exec", router, "sh", "-c", f"echo {int(is_on)} >/proc/sys/net/ipv4/ip_forward")


def late_router(lab, late_seconds=8):
    """Two branch hosts start before their router, three seconds after 60 batches of the head office have expired.
    What it publishes from then on lives long enough to reach them."""
    (head, branch), router = add_sites(lab, {"head": 2, "branch": 2})
    set_forwarding(router, False)
    start_hosts(head)
    eventually(lambda: all(neighbours(host) for host in head), "the head office is linked", 30)
    old = Publisher(head[0], "old", rate=0, lifetime=2)
    for _ in range(60):
        old.offer(1)
        time.sleep(0.02)  # each is to be a batch
    time.sleep(2 + 3)
    start_hosts(branch)
    readers = [Reader(host, "news") for host in branch]
    with Publisher(head[0], "news", 5, lifetime=600) as news:
        time.sleep(late_seconds)
        set_forwarding(router, True)
        wait_until_all_know_all(lab)
        time.sleep(GAP_SECONDS)
    return account((news, readers)) | {
        "batches_missed": sum(counter(host, "batches_missed") for host in branch),
        "warnings": sum(has_finding(host, "messages_missed") for host in branch)}


def moments_without_hub(listener, hubs_at_first, hub_names):
    """How often a leaf's last link to a hub ended, by its events; one more if it began without."""
    linked, moments = set(hubs_at_first), int(not hubs_at_first)
    for event in listener.events:
        if event["event"] == "link_up" and event["name"] in hub_names:
            linked.add(event["name"])
        elif event["event"] == "link_lost" and event["name"] in linked:
            linked.remove(event["name"])
            moments += not linked
    return moments


def many_leaves(lab, leaf_count=60, hub_count=2, seconds=18):
    """More leaves than the hubs have room for twice. A link that is lost counts at both of its ends."""
    require_neighbour_entries((leaf_count + hub_count) ** 2)
    hubs = add_fast_hosts(lab, hub_count)
    leaves = [add_lan_host(lab, f"leaf{number}", flood=leaf("news")) for number in range(leaf_count)]
    start(lab)
    time.sleep(3)  # finding a hub for the first time is not what is measured
    hub_names = {host.name for host in hubs}
    readers = [Reader(host, "news") for host in leaves]
    listeners = [Listener(host.name, host.socket, [], events=True) for host in leaves]
    first_hubs = [neighbours(host) & hub_names for host in leaves]
    lost_before = sum(counter(host, "links_lost") for host in lab.hosts.values())
    with Publisher(hubs[0], "news", 5) as news, Publisher(hubs[0], "other", 5):
        pump(listeners, lambda: False, seconds)
    found = {"links_lost": sum(counter(host, "links_lost") for host in lab.hosts.values()) - lost_before,
             "without_hub": sum(moments_without_hub(*each, hub_names) for each in zip(listeners, first_hubs)),
             "few_hubs_findings": sum(has_finding(host, "few_hubs") for host in lab.hosts.values())}
    return account((news, readers), seconds=GAP_SECONDS * SLACK) | found


def restart_in_branch(lab, megabytes=6, size=3, mbit=100):
    """Each host of a branch restarts in turn, gateway or not, while the messages of the head office live.
    `wan_share`: the most bytes that entered the branch during one restart, per byte of those messages."""
    (head, branch), router = add_sites(lab, {"head": size, "branch": size}, SITE_TAG, mbit)
    start(lab)
    total = megabytes * 1_000_000

    def has_all(host):
        return host.ask(op="status")["tables"]["bytes_stored"] >= total

    data = Publisher(head[0], "data", rate=0, size=1000, lifetime=600)
    for _ in range(10 * megabytes):
        data.offer(100)
    eventually(lambda: all(map(has_all, head + branch)), "all hosts hold the messages", 60)
    time.sleep(1)  # second copies are still under way
    shares = []
    for host in branch:
        before = lab.bytes_sent(router, "eth1")
        host.stop()
        start_hosts([host])
        eventually(lambda: has_all(host), f"{host.name} holds the messages again", 60)
        wait_until_all_know_all(lab)
        time.sleep(1)
        shares.append((lab.bytes_sent(router, "eth1") - before) / total)
    return {"wan_share": max(shares), "least_wan_share": min(shares)}


def branches_behind_head_office(lab, size=3, seconds=8):
    """Two branches reach the head office but not each other. One publishes, and the other reads; the
    latencies are those of its slowest host."""
    (_, east, west), router = add_sites(lab, {"head": size, "east": size, "west": size}, SITE_TAG)
    run("ip", "netns", "exec", router, "nft", "add table ip firewall;"
        "add chain ip firewall between { type filter hook forward priority 0; };"
        "add rule ip firewall between iifname != eth0 oifname != eth0 drop")
    start(lab)
    time.sleep(3)  # the gateways link up
    readers = [Reader(host, "news") for host in west]
    with Publisher(east[-1], "news", 10, burst=1) as news:
        time.sleep(seconds)
    found, reached = account((news, readers)), [reader for reader in readers if reader.count()]
    return found | {key: max((reader.latency_ms(quantile) for reader in reached), default=None)
                    for key, quantile in (("p50_ms", 0.5), ("p99_ms", 0.99))}
