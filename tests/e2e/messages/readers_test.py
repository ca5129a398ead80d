"""The delivery guarantee as programs see it, with real daemons. tests/sim/programs has the random cases."""
import json
import signal
import time
import unittest

from support.harness import Case, alive
from support.waiting import eventually

DURABLE = 7200  # seconds


def send_all(daemon, requests):
    """Publishes on one connection without waiting for replies. Each payload is its message's number."""
    with daemon.api() as api:
        for number, keys in requests:
            payload = b"%d" % number
            api.sock.sendall(json.dumps({"op": "publish", "size": len(payload), **keys}).encode() + b"\n" + payload)
        for _ in requests:
            reply, _ = api.read()
            assert reply["ok"], reply


def publish(daemon, topic, numbers, **keys):
    send_all(daemon, [(number, {"topic": topic, **keys}) for number in numbers])


def numbers_from(api, count):
    return [int(api.next_event("message")[1]) for _ in range(count)]


class Readers(Case):
    def subscribe(self, daemon, *topics, **options):
        api = daemon.api()
        self.addCleanup(api.close)
        api.call("subscribe", topics=list(topics), **options)
        return api

    def has_arrived(self, daemon, topic, count):
        with self.subscribe(daemon, topic, since=60) as api:
            numbers_from(api, count)

    def test_a_stopped_durable_reader_gets_a_gap_for_its_own_topics_only(self):
        a, b = self.network_of("alpha", "beta")
        for name in ("orders", "alarms"):
            self.subscribe(b, name, name=name).close()
        publish(a, "orders", range(100), lifetime=1)
        self.has_arrived(b, "orders", 100)
        time.sleep(2)  # their lifetime, and the store's pause between two looks
        for topic in ("orders", "alarms"):
            publish(a, topic, [100])
        shown = {name: b.command("subscribe", name, f"--follow={name}", "--count", "1")
                 for name in ("orders", "alarms")}
        self.assertIn("100", shown["orders"].stdout)
        self.assertIn("100 messages", shown["orders"].stderr)
        self.assertIn("100", shown["alarms"].stdout)
        self.assertNotIn("missing", shown["alarms"].stderr)

    def test_a_durable_reader_gets_its_backlog_before_the_network_is_back(self):
        a, b = self.network_of("alpha", "beta")
        self.subscribe(b, "orders", name="shop").close()
        publish(a, "orders", range(100), lifetime=600)
        self.has_arrived(b, "orders", 100)
        b.stop()
        a.process.send_signal(signal.SIGSTOP)
        reader = self.subscribe(b.start(), "orders", name="shop")
        self.assertEqual(sorted(numbers_from(reader, 100)), list(range(100)))
        a.process.send_signal(signal.SIGCONT)
        self.has_arrived(b, "orders", 100)
        self.assertTrue(reader.is_silent(0.3))

    def test_workers_get_no_waiting_job_of_a_host_that_may_no_longer_publish_it(self):
        a, b, c, d = self.network_of("alpha", "beta", "gamma", "delta")

        def decide(*words):
            self.assertEqual(a.command("network", *words).returncode, 0)

        decide("role", "shop", "alpha", "gamma", "delta")
        decide("allow", "jobs", "shop")
        self.subscribe(b, "jobs", group="workers").close()
        for host in (c, d):
            eventually(lambda h=host: h.command("publish", "jobs", "0").returncode == 0, "the role")
            publish(host, "jobs", range(1, 10))
            publish(host, "jobs", range(10, 20), lifetime=DURABLE)
        self.has_arrived(b, "jobs", 40)
        decide("role", "shop", "delta", "--remove")
        decide("ban", "gamma")
        eventually(lambda: "gamma" not in b.members(), "beta to know")
        worker = self.subscribe(b, "jobs", group="workers", limit=100)
        publish(a, "jobs", [99])
        self.assertEqual(worker.read_event()[1], b"99")
        decide("role", "other", "beta")
        self.assertTrue(worker.is_silent(0.6))
        decide("role", "shop", "delta")
        self.assertEqual(sorted(numbers_from(worker, 20)), list(range(20)))

    def test_an_ordered_reader_gets_what_a_connection_has_published_in_that_order(self):
        a, b = self.network_of("alpha", "beta")
        reader = self.subscribe(b, "orders/*", ordered=True)
        count = 600
        for kinds in ([{"topic": "orders/new"}, {"topic": "orders/new", "to": ["beta"]}],
                      [{"topic": "orders/new"}, {"topic": "orders/paid"}, {"topic": "orders/paid", "lifetime": 30}]):
            send_all(a, [(number, kinds[number * number // 7 % len(kinds)]) for number in range(count)])
            self.assertEqual(numbers_from(reader, count), list(range(count)))

    def test_an_ordered_reader_gets_the_runs_of_a_publisher_in_order(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        reader = self.subscribe(b, "orders", ordered=True)
        for run in range(2):
            publish(c, "orders", range(200 * run, 200 * run + 100))
            c.stop()
            publish(c.start(), "orders", range(200 * run + 100, 200 * run + 200))
            eventually(lambda: alive(a) == alive(c) == {"alpha", "beta", "gamma"}, "gamma to be back")
        self.assertEqual(numbers_from(reader, 400), list(range(400)))


if __name__ == "__main__":
    unittest.main(verbosity=2)
