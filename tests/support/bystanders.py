"""Slow hosts with default settings that read little. Each scenario takes an empty Lab and returns figures."""
import socket
import time

from support.delivery import ALARM_RATE, LOG_RATE, SLOW_MBIT
from support.topologies import add_fast_hosts, add_lan_host, counter, lan_with_slow_host, start
from support.traffic import Publisher, Reader, account
from support.waiting import time_until

RECOVERY_S = 15
WINDOW_S = 10


def is_leaf(host):
    return host.ask(op="status")["delivery"]["leaf"]


def switches(lab):
    return sum(counter(host, "became_leaf") for host in lab.hosts.values())


def lowest_rate(logs, reader, seconds):
    """kB/s in the worst window."""
    rates = []
    for _ in range(seconds // WINDOW_S):
        before, began = reader.count(), time.monotonic()
        time.sleep(WINDOW_S)
        rates.append((reader.count() - before) * logs.size / (time.monotonic() - began) / 1000)
    return min(rates)


def time_to_full_rate(logs, reader):
    """Until the start of the first second that has 95% of the offered rate, and the one after it too."""
    counts = [reader.count()]
    while len(counts) < 60:
        time.sleep(1)
        counts.append(reader.count())
        if len(counts) > 3 and min(counts[-1] - counts[-2], counts[-2] - counts[-3]) >= 0.95 * logs.rate:
            break
    return len(counts) - 3


def beside_bystanders(lab, fast_count=2, slow_count=1, seconds=600):
    """One fast host sends another 1 MB/s. The slow ones read alarms, which begin after RECOVERY_S."""
    source, sink, *_ = add_fast_hosts(lab, fast_count)
    slow = [add_lan_host(lab, f"kiosk{number}") for number in range(slow_count)]
    for host in slow:
        lab.set_cable(host.name, SLOW_MBIT)
    start(lab)
    log_reader, alarm_readers = Reader(sink, "logs"), [Reader(host, "alarm/*") for host in slow]
    with Publisher(source, "logs", LOG_RATE) as logs:
        began = time.monotonic()
        recovery = time_to_full_rate(logs, log_reader)
        time.sleep(max(0, began + RECOVERY_S - time.monotonic()))
        bytes_before, logs_before = lab.bytes_sent(lab.switch, "p-kiosk0"), len(logs.accepted)
        with Publisher(source, "alarm/fire", ALARM_RATE, burst=1) as alarms:
            lowest = lowest_rate(logs, log_reader, seconds)
        unread = (len(logs.accepted) - logs_before) * logs.size
        sent = lab.bytes_sent(lab.switch, "p-kiosk0") - bytes_before
    return account((alarms, alarm_readers), (logs, [log_reader])) | {
        "recovery_s": recovery, "kB_per_s": lowest, "bytes_per_byte": sent / unread, "switches": switches(lab),
        "p99_ms": max(reader.latency_ms(0.99) for reader in alarm_readers), "tries": counter(slow[0], "leaf_tries")}


def changing_link(lab, minutes=4):
    (source, sink), slow = lan_with_slow_host(lab, 2, SLOW_MBIT)
    log_reader, alarm_reader = Reader(sink, "logs"), Reader(slow, "alarm/*")
    with Publisher(source, "logs", LOG_RATE) as logs, Publisher(source, "alarm/fire", ALARM_RATE, burst=1) as alarms:
        for minute in range(minutes):
            lab.set_cable(slow.name, 100 if minute % 2 else SLOW_MBIT)
            time.sleep(60)
    return account((alarms, [alarm_reader]), (logs, [log_reader])) | {
        "kB_per_s": logs.kilobytes_per_second(), "switches": switches(lab), "returns": counter(slow, "became_full")}


def changing_readers(lab):
    """On the slow host a reader of orders starts, stops and starts again. Then one of the logs starts."""
    (source, sink), slow = lan_with_slow_host(lab, 2, SLOW_MBIT)
    log_reader = Reader(sink, "logs")
    with Publisher(source, "logs", LOG_RATE) as logs, Publisher(source, "orders", ALARM_RATE, burst=1) as orders:
        time_until(lambda: is_leaf(slow), "the slow host is a leaf", 30)
        time.sleep(5)
        first = Reader(slow, "orders")
        time.sleep(5)
        first.sock.shutdown(socket.SHUT_RDWR)
        time.sleep(5)
        order_reader = Reader(slow, "orders")
        time.sleep(5)
        late_reader = Reader(slow, "logs")
        owed_from = logs.offered + logs.burst  # of a request that may be under way
        full_after = time_until(lambda: not is_leaf(slow), "the slow host is a full host", 30)
        before = len(logs.accepted)
        time.sleep(20)
        rate = (len(logs.accepted) - before) * logs.size / 20_000
    owed = {number for number in logs.accepted if number >= owed_from}
    time_until(lambda: owed.issubset(late_reader.numbers) or late_reader.gaps, "the late reader has its logs", 90)
    time.sleep(70)  # what it is not owed has expired by then, and must be no gap
    found = account((orders, [order_reader]), (logs, [log_reader]))
    found["lost"] += len(owed.difference(late_reader.numbers))
    found["twice"] += len(late_reader.numbers) - len(set(late_reader.numbers))
    found["gaps"] += len(late_reader.gaps)
    return found | {"full_after_s": full_after, "kB_per_s": rate}


def flood_on_uniform_lan(lab, host_count=8, mbit=None, seconds=20):
    """One host publishes as fast as it can, and one reads."""
    source, sink, *_ = hosts = add_fast_hosts(lab, host_count)
    for host in hosts if mbit else ():
        lab.set_cable(host.name, mbit)
    start(lab)
    reader = Reader(sink, "logs")
    with Publisher(source, "logs", 1e6, size=1000, lifetime=10) as logs:
        time.sleep(seconds)
    return account((logs, [reader])) | {"kB_per_s": logs.kilobytes_per_second(), "switches": switches(lab)}
