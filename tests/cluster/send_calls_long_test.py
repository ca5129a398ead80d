#!/usr/bin/env python3
"""A flood leaves in few system calls, whether or not another host has published. It needs an idle machine."""
import json
import time

from support.discovery import are_linked
from support.lab import Skip, main_of
from support.multihomed import counters, in_lab, start
from support.traffic import in_background
from support.waiting import eventually

PER_REQUEST, REQUESTS, SIZE = 1000, 200, 100
REQUEST = json.dumps({"op": "publish", "topic": "flood", "sizes": [SIZE] * PER_REQUEST}).encode()
PACED_FOR = 2  # seconds after another host's message: PublishPace::kHeardFor
TRIES = 10  # on a busy machine the daemon rightly takes a path for slow
CALLS_MAX = 3  # of the publisher, for 1,000 messages to three neighbours; a window of eight datagrams takes five


def calls_of_flood(hosts):
    def calls():
        return hosts[0].call("status")["sockets"]["send_calls"]

    wanted = [counters(host)["messages_delivered"] + REQUESTS * PER_REQUEST for host in hosts]
    before = calls()
    with hosts[0].api() as api:
        in_background(lambda: api.sock.sendall((REQUEST + b"\n" + bytes(SIZE * PER_REQUEST)) * REQUESTS))
        for _ in range(REQUESTS):
            assert json.loads(api.file.readline())["accepted"] == PER_REQUEST
    eventually(lambda: all(counters(host)["messages_delivered"] >= count for host, count in zip(hosts, wanted)),
               "the flood to arrive")
    return (calls() - before) / REQUESTS


def require_few_calls(hosts):
    calls_of_flood(hosts)  # the windows settle
    found = []
    while len(found) < TRIES and min(found, default=CALLS_MAX + 1) > CALLS_MAX:
        found.append(calls_of_flood(hosts))
    print(f"calls for 1,000 messages: {found}")
    assert min(found) <= CALLS_MAX


def flood_twice(lab):
    lab.add_bridge("lan")
    for number, name in enumerate("abcd", 1):
        lab.add_place(name, "lan", f"10.1.0.{number}/24")
    hosts = start(lab, *"abcd", flood={"leaf": False})  # nobody reads the flood
    eventually(lambda: are_linked(*hosts), "the links")
    if hosts[0].call("status")["tables"]["receive_buffer"] < 2 << 20:
        raise Skip("net.core.rmem_max is small, so receive windows decide the size of a burst")
    require_few_calls(hosts)
    hosts[-1].command("publish", "news", "hello", check=True)
    time.sleep(PACED_FOR)
    require_few_calls(hosts)


def test():
    in_lab(flood_twice)


if __name__ == "__main__":
    main_of(test)
