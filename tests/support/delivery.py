"""Situations that put delivery at risk. Each takes an empty Lab and returns figures, without judging them.

The defaults are those of `./dev bench slow_links`; the tests run shorter versions.
"""
import json
import re
import time

from support.lab import run
from support.topologies import (add_fast_hosts, counter, has_finding, lan_with_slow_host, leaf, neighbours, start,
                                two_sites)
from support.traffic import Publisher, Reader, account
from support.waiting import SLACK, becomes_true, eventually

LOG_RATE = 5000  # lines of 200 bytes: 1 MB/s
ALARM_RATE = 8
SITE_MBIT = 5
SLOW_MBIT = 2
FULL_HOST = {"leaf": False}


def is_seen(is_true, seconds):
    """Takes all of the time, whatever the answer."""
    end = time.monotonic() + seconds
    was_true = becomes_true(is_true, seconds)
    time.sleep(max(0, end - time.monotonic()))
    return was_true


def says_why_it_waits(host):
    waiting = host.ask(op="status")["waiting"]
    return waiting["for"] == "large" or (waiting["for"] == "link" and bool(waiting["label"]))


def longest_rtt_ms(lab):
    return 1000 * max(link["rtt"] or 0 for host in lab.hosts.values() for link in host.ask(op="links")["links"])


def overloaded_site_link(lab, seconds=60, size=6, delay_ms=0, is_relayed=False, payload_size=200, lifetime=60):
    """One host offers more than the link between two sites carries. All others read.

    It is the host with the fewest neighbours in the other site, which sees least of the bottleneck in its own
    queues. `is_relayed`: a firewall leaves it none."""
    def crossing(host):
        return sum(name[:4] != host.name[:4] for name in neighbours(host))

    hosts, _ = two_sites(lab, size, SITE_MBIT, delay_ms=delay_ms, is_one_firewalled=is_relayed)
    source, *others = sorted(hosts, key=crossing)
    rtt = longest_rtt_ms(lab)
    readers = [Reader(host, "logs") for host in others]
    logs = Publisher(source, "logs", 1e6 / payload_size, payload_size, burst=200_000 // payload_size, lifetime=lifetime)
    with logs:
        is_told = is_seen(lambda: says_why_it_waits(source), seconds)
    return account((logs, readers), seconds=lifetime + 15) | {
        "kB_per_s": logs.kilobytes_per_second(), "refused": logs.refused(), "told_why": is_told, "idle_rtt_ms": rtt,
        "direct_links": crossing(source)}


def alarms_beside_logs(lab, is_leaf, seconds=60, fast_count=5, delay_ms=0):
    """A fast host publishes logs and alarms. The slow one reads the alarms alone."""
    fast, slow = lan_with_slow_host(lab, fast_count, SLOW_MBIT, leaf("alarm/*") if is_leaf else FULL_HOST, delay_ms)
    rtt = longest_rtt_ms(lab)
    source, log_reader, alarm_reader = fast[-1], Reader(fast[0], "logs"), Reader(slow, "alarm/*")
    with Publisher(source, "logs", LOG_RATE) as logs, Publisher(source, "alarm/fire", ALARM_RATE, burst=1) as alarms:
        time.sleep(seconds)
    return account((alarms, [alarm_reader]), (logs, [log_reader])) | {
        "alarms": len(alarms.accepted), "alarms_refused": alarms.refused(), "p99_ms": alarm_reader.latency_ms(0.99),
        "max_ms": alarm_reader.latency_ms(1), "kB_per_s": logs.kilobytes_per_second(), "idle_rtt_ms": rtt,
        "p50_ms": alarm_reader.latency_ms(0.5), "fast_hosts": fast_count}


def order_for_offline_host(lab, publish_meanwhile, host_count=3, **sections):
    """A message lives for an hour. Much else is published before a host returns, and 100 a second after that."""
    source, *_, offline = add_fast_hosts(lab, host_count, **sections)
    start(lab)
    offline.stop()
    order = Publisher(source, "orders", rate=0, lifetime=3600)
    order.offer(1)
    publish_meanwhile(source)
    with Publisher(source, "ticks", 100, burst=1, lifetime=5):
        offline.start()
        offline.wait_ready()
        return account((order, [Reader(offline, "orders")]), seconds=20 * SLACK)


def order_behind_many_batches(lab, count=70_000, **options):
    """More batches than a stream's window of 65,536 numbers."""
    def publish(source):
        # A batch has one lifetime, so these are signed one by one without waiting for flood.batch_delay each time.
        requests = [b'{"op":"publish","topic":"ticks/%d","lifetime":1.9%02d,"size":1}\nx' % (number, number)
                    for number in range(100)]
        batches = set()
        with source.api(timeout=30) as api:
            for _ in range(count // len(requests)):
                api.sock.sendall(b"".join(requests))
                for _ in requests:
                    reply = json.loads(api.file.readline())
                    assert reply["ok"], reply
                    batches.add(reply["message"].partition("/")[0])
        assert len(batches) == count, f"{count} messages made {len(batches)} batches"
        time.sleep(2)  # their lifetime

    return order_for_offline_host(lab, publish, **options)


def order_behind_full_store(lab, megabytes=80, **options):
    """More logs within their lifetime than the store holds."""
    def publish(source):
        logs = Publisher(source, "logs", rate=0, size=1000, lifetime=60)
        for _ in range(megabytes):
            logs.offer(1000)
        assert not logs.refused(), f"{logs.refused()} log lines were refused"
        assert counter(source, "store_evicted"), "the store never became full"

    return order_for_offline_host(lab, publish, **options)


def pair_beside_slow_host(lab, is_leaf, seconds=30):
    """One fast host sends another 1 MB/s. The slow one subscribes to nothing."""
    (source, sink), slow = lan_with_slow_host(lab, 2, SLOW_MBIT, leaf() if is_leaf else FULL_HOST)
    reader = Reader(sink, "logs")
    with Publisher(source, "logs", LOG_RATE) as logs:
        is_named = is_seen(lambda: has_finding(source, slow.name, "flood.leaf"), seconds)
    return pair_figures(logs, reader) | {"named": is_named}


def pair_figures(logs, reader):
    """The rate is of what had arrived when the publisher stopped."""
    return {"kB_per_s": reader.count() * logs.size / logs.seconds / 1000} | account((logs, [reader]))


def bytes_to_bystander(lab, is_leaf, megabytes=10):
    """All bytes on the link to a host that wants none of the traffic, heartbeats included, per payload byte."""
    (source, *others), bystander = lan_with_slow_host(lab, 4, 1000, leaf() if is_leaf else None)

    def logs():
        reader = Reader(others[0], "logs")
        with Publisher(source, "logs", LOG_RATE) as publisher:
            eventually(lambda: reader.count() >= megabytes * LOG_RATE, "the logs arrive", 30 + megabytes)
        return len(publisher.accepted) * publisher.size

    def letter():
        reader = Reader(others[0], "image")
        with source.api() as api:
            api.publish("image", bytes(1 << 20), to=[others[0].name])
        eventually(reader.count, "the addressed message arrives", 30)
        return 1 << 20

    def answers():
        workers, answer = [host.api() for host in others], bytes(150_000)
        for worker in workers:
            worker.ask(op="answer", topics=["report"])
        with source.api() as api:
            api.ask(op="ask", topic="report", size=0, timeout=10 * SLACK, to=[host.name for host in others])
            for worker in workers:
                worker.ask(answer, op="reply", question=worker.read_event()[0]["question"], size=len(answer))
            assert all(api.read_event()[1] == answer for _ in workers), "an answer is missing"
        return len(workers) * len(answer)

    found = {}
    for traffic in (logs, letter, answers):
        before = lab.bytes_sent(lab.switch, f"p-{bystander.name}")
        payload = traffic()
        time.sleep(1.5)  # what repair brings later counts too
        found[traffic.__name__] = (lab.bytes_sent(lab.switch, f"p-{bystander.name}") - before) / payload
    return found


def copies_between_sites(lab, has_site_tag, seconds=20):
    """`copies`: datagrams with a message that cross the link either way, per message. `copies_by_bytes`: all bytes
    that leave the publisher's site, gossip included, in units of such a datagram."""
    size = 800  # one fits in a datagram, two do not, and gossip is shorter
    (source, *others), router = two_sites(lab, 4, SITE_MBIT, {"site_tag": "site"} if has_site_tag else None)
    readers = [Reader(host, "events") for host in others]
    nft = ("ip", "netns", "exec", router, "nft")
    with Publisher(source, "events", 40, size, burst=1) as events:
        eventually(lambda: events.offered >= 120, "the first messages have built the tree", 30)
        run(*nft, "add table ip copies; add chain ip copies count { type filter hook forward priority 0; };"
            f"add rule ip copies count udp length > {size} counter")
        first, bytes_before = len(events.accepted), lab.bytes_sent(router, "eth1")
        time.sleep(seconds)
    found, messages = account((events, readers)), len(events.accepted) - first
    sent = lab.bytes_sent(router, "eth1") - bytes_before
    datagrams, ip_bytes = map(int, re.search(r"packets (\d+) bytes (\d+)", run(*nft, "list table ip copies")).groups())
    assert datagrams, "no message crossed the link"
    copy_size = ip_bytes / datagrams + 14  # with the Ethernet header
    return found | {"copies": datagrams / messages, "copies_by_bytes": sent / copy_size / messages}
