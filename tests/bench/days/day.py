"""day: the slowest alarm of a day of 30 hosts on cables of 100 Mbit/s, and the bytes that it costs each.

The day is 1,440 ordinary minutes, each with six alarms and one message of 1 MiB, one flood of 100,000 log lines, as
fast as they are taken, and one restart. Each of these is played once and its bytes are counted at the interfaces, in
and out. So that an alarm meets the worst moment, there are 21 a second during the flood, the restart and five more
large messages. Alarms have readers of their own, on all hosts but the one that restarts."""
import concurrent.futures
import json
import time
import types

from load import load, median
from settings import Setting, daemons_in_turn
from support.lab import run as command
from systems import Hearsay

SETTING = "30@100"
ALARMING = (5, 12, 20)
LOG_LINES = 100_000
MINUTES = 24 * 60
EVENT_SECONDS = 20


def bytes_of(host):
    [link] = json.loads(command("ip", "-n", host.namespace, "-j", "-s", "link", "show", "eth0"))
    return link["stats64"]["rx"]["bytes"] + link["stats64"]["tx"]["bytes"]


def rows_of(system, namespace):
    staying = types.SimpleNamespace(name=system.name, endpoints=lambda: system.endpoints()[:-1])

    def publish(plan, **options):
        return load(system, namespace, [plan], drain=30, **options)["ratio_min"]

    def restart():
        system.hosts[-1].stop(2)
        system.revive(system.nodes - 1)
        return publish("0:0:1")

    def play(seconds, alarm_rate, event):
        before = [bytes_of(host) for host in system.hosts]
        end = time.monotonic() + seconds
        with concurrent.futures.ThreadPoolExecutor() as pool:
            plans = [f"{number}:{alarm_rate}:{round(alarm_rate * seconds)}" for number in ALARMING]
            alarms = pool.submit(load, staying, namespace, plans, topic="alarm", seconds=seconds)
            time.sleep(1)
            ratio = event()
        if time.monotonic() > end + 5:
            raise RuntimeError("the event has outlasted the alarms")
        time.sleep(max(0, end - time.monotonic()))
        found = alarms.result()
        return found["max_ms"], min(ratio, found["ratio_min"]), \
            [bytes_of(host) - then for host, then in zip(system.hosts, before)]

    time.sleep(5)  # links have been chosen
    parts = {"an ordinary minute": play(60, 1 / 30, lambda: publish("1:0:1", size=1 << 20)),
             "five large messages": play(EVENT_SECONDS, 7, lambda: publish("1:0.3:5", size=1 << 20)),
             "the flood": play(EVENT_SECONDS, 7, lambda: publish(f"2:0:{LOG_LINES}")),
             "the restart": play(EVENT_SECONDS, 7, restart)}
    slowest, ratios, (minute, _, flood, restarted) = zip(*parts.values())
    parts["the day"] = max(slowest), min(ratios), [MINUTES * a + b + c for a, b, c in zip(minute, flood, restarted)]
    return [{"what": what, "slowest_alarm_ms": late, "least_ratio": ratio, "median_host_mb": median(costs) / 1e6,
             "busiest_host_mb": max(costs) / 1e6} for what, (late, ratio, costs) in parts.items()]


def run(lab, namespace):
    rows = []
    for daemon in daemons_in_turn(0):
        with Setting(SETTING).network(Hearsay, lab, namespace) as system:
            rows += [{"name": "day", "system": daemon, **row} for row in rows_of(system, namespace)]
    return rows


def targets(rows):
    day = next(row for row in rows if row["what"] == "the day")
    yield f"all delivered: {day['least_ratio']:.2%} where least", day["least_ratio"] == 1
