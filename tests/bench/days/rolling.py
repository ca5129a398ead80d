"""rolling: 60 hosts restarted one after the other, as for an upgrade, while another publishes 200
messages a second.

At each host a subscriber reads until its daemon ends, and comes back with `since`. In the end each of
them must have had every message once."""
import collections
import threading
import time

from lan import Lan, form, row
from support.api import Api

RESTARTED = 60
RATE = 200
LIFETIME = 600
READ_SECONDS = 10


class Publisher(threading.Thread):
    """Publishes 0, 1, 2, ... until it is stopped; what is due by now goes together."""

    def __init__(self, host):
        super().__init__(daemon=True)
        self.api = host.api(30)
        self.count = 0
        self.is_over = False

    def run(self):
        started = time.monotonic()
        while not self.is_over:
            due = int((time.monotonic() - started) * RATE) - self.count
            payloads = [b"%d" % (self.count + number) for number in range(min(due, 64))]
            if payloads:
                self.api.ask(b"".join(payloads), op="publish", topic="t", lifetime=LIFETIME,
                             sizes=[len(payload) for payload in payloads])
                self.count += len(payloads)
            time.sleep(1 / RATE)


class Subscriber:
    def __init__(self, host):
        self.host = host
        self.last = 3600  # seconds ago: all there is
        self.times = collections.Counter()
        self.gaps = 0

    def read(self, is_enough):
        """Goes on from the last message; until is_enough(), the daemon ends or nothing comes."""
        with Api(self.host.socket, READ_SECONDS) as api:
            api.ask(op="subscribe", topics=["t"], since=self.last)
            while not is_enough():
                try:
                    line = api.read_event()
                except TimeoutError:
                    return
                if line is None:
                    return
                event, payload = line
                if event["event"] != "message":
                    self.gaps += 1
                    continue
                self.last = event["id"]
                self.times[int(payload)] += 1

    def has(self, number):
        return self.times[number] > 0


def restart(subscriber, publisher):
    """Seconds from SIGTERM until the daemon answers again."""
    host = subscriber.host
    count = publisher.count
    subscriber.read(lambda: subscriber.has(count - 1))
    reader = threading.Thread(target=subscriber.read, args=(lambda: False,), daemon=True)
    reader.start()
    time.sleep(0.1)
    started = time.monotonic()
    host.stop()
    reader.join(READ_SECONDS)
    host.start()
    host.wait_ready()
    return time.monotonic() - started


def run(lab, _):
    lan = Lan(lab, "r", 1 + RESTARTED).start()
    form(lan)
    first, *others = lan.hosts
    publisher = Publisher(first)
    publisher.start()
    started = time.monotonic()
    subscribers = [Subscriber(host) for host in others]
    time.sleep(1)
    taken = [restart(subscriber, publisher) for subscriber in subscribers]
    publisher.is_over = True
    publisher.join()
    seconds = time.monotonic() - started
    missed = twice = 0
    for subscriber in subscribers:
        subscriber.read(lambda s=subscriber: len(s.times) == publisher.count)
        missed += sum(not subscriber.has(number) for number in range(publisher.count))
        twice += sum(count > 1 for count in subscriber.times.values())
    return [row("rolling", RESTARTED, messages=publisher.count, missed=missed, twice=twice,
                gaps=sum(subscriber.gaps for subscriber in subscribers),
                restart_seconds=max(taken), rate_reached=publisher.count / seconds)]


def targets(rows):
    (found,) = rows
    yield f"{RATE} messages a second: {found['rate_reached']:.0f}", found["rate_reached"] >= 0.95 * RATE
    yield f"nothing missed with `since`: {found['missed']}", found["missed"] == 0
    yield f"nothing twice: {found['twice']}", found["twice"] == 0
