"""Numbered messages at a set rate, and readers that account for each of them.

Unlike hearsay_load, this needs no benchmark build, reports gaps, and lets a scenario act while the load runs.
"""
import array
import concurrent.futures
import contextlib
import json
import struct
import threading
import time

from support.waiting import becomes_true

STAMP = struct.Struct("QQ")  # a payload starts with its number and the time at which it was offered
TICK = 0.01
MESSAGES_PER_REQUEST_MAX = 1024  # the API's limit


def in_background(work):
    """A Future of work(), whose thread does not keep a failed test from ending."""
    future = concurrent.futures.Future()

    def run():
        try:
            future.set_result(work())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


class Publisher:
    """Offers `rate` messages a second inside its `with` block. After a wait it catches up, `burst` at a time."""

    def __init__(self, host, topic, rate, size=200, burst=MESSAGES_PER_REQUEST_MAX, **options):
        assert size % 8 == 0, "a reader takes payloads as 64-bit words"
        self.topic, self.rate, self.size, self.burst, self.options = topic, rate, size, burst, options
        self.accepted = array.array("Q")
        self.offered = 0
        self.seconds = 0
        self.stopping = threading.Event()
        self.connect(host)

    def connect(self, host):
        api = host.api(timeout=60)
        self.sock, self.file = api.sock, api.file

    def send(self, payloads):
        """For each of them, whether it was accepted."""
        request = {"op": "publish", "topic": self.topic, "sizes": [self.size] * len(payloads), **self.options}
        self.sock.sendall(json.dumps(request).encode() + b"\n" + b"".join(payloads))
        reply = json.loads(self.file.readline())
        assert reply["ok"] or reply["error"]["code"] == "busy", reply["error"]
        return reply["messages"]

    def offer(self, count):
        numbers = range(self.offered, self.offered + count)
        now, padding = time.monotonic_ns(), bytes(self.size - STAMP.size)
        results = self.send([STAMP.pack(number, now) + padding for number in numbers])
        self.accepted.extend(number for number, is_accepted in zip(numbers, results) if is_accepted)
        self.offered += count

    def work(self):
        started = time.monotonic()
        while not self.stopping.is_set():
            now = time.monotonic()
            if due := int((now - started) * self.rate) + 1 - self.offered:
                self.offer(min(due, self.burst))
            self.stopping.wait(max(now + TICK, started + self.offered / self.rate) - time.monotonic())
        self.seconds = time.monotonic() - started

    def __enter__(self):
        self.working = in_background(self.work)
        return self

    def __exit__(self, failure, *_):
        self.stopping.set()
        if not failure:
            self.working.result()

    def refused(self):
        return self.offered - len(self.accepted)

    def kilobytes_per_second(self):
        return len(self.accepted) * self.size / self.seconds / 1000


class Reader:
    """Reads one Publisher's topic until the daemon ends. With `since`, so that it is told of gaps and never lags."""

    def __init__(self, host, topic):
        self.numbers = array.array("Q")
        self.latencies_ms = []
        self.gaps = []
        self.subscribe(host, topic)
        self.working = in_background(self.work)

    def subscribe(self, host, topic):
        api = host.api()
        api.ask(op="subscribe", topics=[topic], runs=True, since=3600)
        api.sock.settimeout(None)
        self.sock, self.file = api.sock, api.file

    def work(self):
        with contextlib.suppress(ConnectionResetError):
            for line in self.file:
                self.handle(line)

    def handle(self, line):
        event = json.loads(line)
        if event["event"] == "gap":
            self.gaps.append(event)
        else:
            sizes = event.get("sizes") or [event["size"]]
            self.record(self.file.read(sum(sizes)), sizes[0])

    def record(self, payloads, size):
        words, now = array.array("Q", payloads), time.monotonic_ns()
        self.latencies_ms += [(now - offered) / 1e6 for offered in set(words[1::size // 8])]
        self.numbers += words[::size // 8]

    def count(self):
        if self.working.done():
            self.working.result()  # raises what ended it
        return len(self.numbers)

    def latency_ms(self, quantile):
        ordered = sorted(self.latencies_ms)
        return ordered[min(int(quantile * len(ordered)), len(ordered) - 1)] if ordered else None


def account(*flows, seconds=65):
    """Waits for what is under way, by default beyond a message's lifetime. A flow is a publisher and its readers;
    `lost` counts the accepted messages that at least one of them lacks, `untold` the readers that lack one
    and got no gap."""
    started = time.monotonic()
    pairs = [(publisher, reader) for publisher, readers in flows for reader in readers]
    becomes_true(lambda: all(reader.count() >= len(publisher.accepted) for publisher, reader in pairs), seconds)
    drain = round(time.monotonic() - started, 1)
    time.sleep(0.5)  # for second copies
    return {"accepted": sum(len(publisher.accepted) for publisher, _ in flows),
            "lost": sum(len(set().union(*(set(publisher.accepted).difference(reader.numbers) for reader in readers)))
                        for publisher, readers in flows),
            "untold": sum(not reader.gaps and not set(reader.numbers).issuperset(publisher.accepted)
                          for publisher, reader in pairs),
            "twice": sum(len(numbers) - len(set(numbers)) for numbers in (reader.numbers[:] for _, reader in pairs)),
            "gaps": sum(len(reader.gaps) for _, reader in pairs), "drain_s": drain}


def is_exactly_once(found):
    """And no reader was told of a loss that did not happen."""
    return found["accepted"] > 0 and found["lost"] == found["twice"] == found["gaps"] == 0
