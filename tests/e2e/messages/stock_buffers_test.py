"""With the socket buffers that Debian grants, no way of sending overflows the receiver's buffer."""
import os
import signal
import time
import unittest

from support.harness import Daemon
from support.jobs import JobsCase, Worker, publish
from support.routes import await_route
from support.traffic import in_background
from support.waiting import eventually

LARGE = 500_000


class StockDaemon(Daemon):
    def receive_buffer(self):
        return "208KiB"

    def write_config(self, more="", listen=None):
        super().write_config(more, listen)
        self.config_file.write_text(self.config_file.read_text().replace("128KiB", "208KiB"))


def publish_large(host, count, topic="t/a", size=LARGE, **options):
    with host.api() as api:
        for _ in range(count):
            api.call("publish", os.urandom(size), topic=topic, **options)


def read_bytes(api, total):
    while total > 0:
        total -= len(api.next_event("message")[1])


class StockBuffers(JobsCase):
    def daemon(self, name, config=""):
        self.daemons.append(StockDaemon(self.folder, name, config))
        return self.daemons[-1]

    def subscribe(self, host, **options):
        api = self.enterContext(host.api())
        api.call("subscribe", topics=["t/*"], **options)
        return api

    def assert_no_drops(self):
        """The kernel's own count for each socket, which is current without a further datagram."""
        with open("/proc/net/udp", encoding="ascii") as table:
            drops = {int(row[1].split(":")[1], 16): int(row[-1])
                     for row in map(str.split, table) if row[1].startswith("0100007F:")}
        self.assertEqual({host.name: drops[host.port()] for host in self.daemons},
                         {host.name: 0 for host in self.daemons})

    def test_large_messages(self):
        a, b, _ = self.network_of("a", "b", "c")
        reader = self.subscribe(b)
        for _ in range(5):
            publish_large(a, 3)
            read_bytes(reader, 3 * LARGE)
        self.assert_no_drops()
        self.assertEqual(b.command("check").returncode, 0)

    def test_small_messages_while_the_receiver_is_not_scheduled(self):
        a, b = self.network_of("a", "b")
        reader = self.subscribe(b, since=60)
        for _ in range(4):
            sending = in_background(lambda: publish(a, range(1000), size=1000, topic="t/a"))
            read_bytes(reader, 200_000)
            b.pause(0.3)
            read_bytes(reader, 800_000)
            sending.result()
        self.assert_no_drops()

    def test_several_senders(self):
        receiver, *senders = self.network_of("a", "b", "c", "d", "e")
        reader = self.subscribe(receiver)
        for _ in range(2):
            for sending in [in_background(lambda host=host: publish_large(host, 1)) for host in senders]:
                sending.result()
            read_bytes(reader, len(senders) * LARGE)
        self.assert_no_drops()

    def test_routed_topics(self):
        source, receiver, _, _ = self.network_of("a", "b", "c", "d")
        reader = self.subscribe(receiver)
        source.write_config('[flood]\nrouted = ["t/*"]\n')
        source.call("reload")
        await_route(self.enterContext(source.api()), "t/a")
        for _ in range(6):
            publish_large(source, 1)
            read_bytes(reader, LARGE)
        self.assert_no_drops()

    def test_requests_and_replies_that_come_together(self):
        a, *others = self.network_of("a", "b", "c", "d")
        asker, *responders = [self.enterContext(host.api()) for host in (a, *others)]
        for responder in responders:
            responder.call("answer", topics=["price"])
        for _ in range(4):
            asker.call("ask", os.urandom(LARGE), topic="price", to=[host.name for host in others], timeout=60)
            questions = [responder.next_event("question") for responder in responders]
            for responder, (head, payload) in zip(responders, questions):
                responder.call("reply", payload, question=head["question"])
            for _ in responders:
                self.assertEqual(len(asker.next_event("answer")[1]), LARGE)
        self.assertGreater(a.call("status")["counters"]["direct_sent"], 0)
        self.assert_no_drops()

    def test_jobs(self):
        a, b, c = hosts = self.network_of("a", "b", "c")
        a.call("queue.create", queue="work", topics=["jobs/*"])
        self.await_holders(hosts, 3)
        for first in range(0, 12, 4):
            publish(b, range(first, first + 4), size=LARGE // 2)
        worker = Worker(c)
        self.addCleanup(worker.stop)
        self.assert_done([worker], range(12))
        self.assert_no_drops()

    def test_catching_up(self):
        a, *others, late = self.network_of("a", "b", "c", "d")
        late.stop(signal.SIGTERM)
        publish_large(a, 3)
        publish(a, range(1000), size=1000, topic="t/a")
        for host in (a, *others):
            publish_large(host, 5, size=50_000, lifetime=7200)
            for number in range(100):
                host.call("set", key=f"key{number}", value="v" * 600)
        time.sleep(0.5)
        read_bytes(self.subscribe(late.start(), since=60), 3 * LARGE + 1_000_000)
        eventually(lambda: late.call("status")["sync"]["state"] == "current", "the late host to catch up")
        self.assert_no_drops()


if __name__ == "__main__":
    unittest.main()
