"""Thousands of subscriptions share one connection, and each behaves as on a connection of its own."""
import unittest

from support.api import Refused
from support.channels import Channels
from support.harness import Case
from support.waiting import eventually

CHANNELS_MAX = 16384


class OneConnection(Case):
    def setUp(self):
        super().setUp()
        self.host, = self.network_of("alpha")
        self.gateway = self.connect()
        self.publisher = self.enterContext(self.host.api())

    def connect(self):
        return self.enterContext(Channels(self.host.folder / "api"))

    def test_ten_thousand_subscriptions_each_get_their_own_and_what_is_for_all(self):
        count, gateway = 10000, self.gateway
        gateway.send_meanwhile(request for n in range(count) for request in (
            {"op": "channel.open", "channel": n},
            {"op": "subscribe", "channel": n, "topics": [f"user/{n}", "all"], "since": 0 if n % 2 else None}))
        for n in range(count):
            self.assertTrue(gateway.next_on(n)[0]["ok"])
        use = self.host.call("status")["api"]
        self.assertEqual(use["subscribers"], count)
        self.assertLess(use["clients"], 10)
        chosen = range(0, count, 101)
        for n in chosen:
            self.publisher.publish(f"user/{n}", b"%d" % n)
        self.publisher.publish("all", b"hello")
        for n in range(count):
            for payload in [b"%d" % n] * (n in chosen) + [b"hello"]:
                self.assertEqual(gateway.next_on(n)[1], payload)
        gateway.close()
        eventually(lambda: self.host.call("status")["api"]["subscribers"] == 0, "the end of all subscriptions")

    def test_channels_of_a_connection_and_of_a_user_are_limited(self):
        for gateway in (self.gateway, self.connect(), self.connect(), self.connect()):
            gateway.send_meanwhile({"op": "channel.open", "channel": n} for n in range(CHANNELS_MAX))
            self.assertTrue(all(gateway.read()[0]["ok"] for _ in range(CHANNELS_MAX)))
            with self.assertRaisesRegex(Refused, "^too_many_channels"):
                gateway.call("channel.open", channel=CHANNELS_MAX)
        fifth = self.connect()
        with self.assertRaisesRegex(Refused, "^too_many_channels"):
            fifth.call("channel.open", channel=0)
        self.gateway.call("channel.close", channel=0)
        fifth.call("channel.open", channel=0)

    def test_a_client_may_write_its_credits_from_its_read_loop(self):
        count, gateway = 2000, self.gateway
        for n in range(count):
            gateway.open(n, "subscribe", window=4096, topics=["all"], since=0)
        self.publisher.publish("all", b"x" * 2048)
        for n in range(count):
            self.assertEqual(len(gateway.next_on(n)[1]), 2048)
            gateway.send("channel.credit", channel=n, bytes=gateway.owed.pop(n))

    def test_a_watch_without_credit_holds_up_no_other(self):
        gateway = self.gateway
        gateway.open(1, "get", window=1024, keys=["k"], watch=True)
        gateway.open(2, "get", keys=["k"], watch=True)
        for n in range(30):
            self.publisher.call("set", key="k", value=str(n))
            self.assertEqual(gateway.next_on(2)[0]["value"], str(n))
        self.assertLess(len(gateway.lines[1]), 30)
        while gateway.next_on(1)[0]["value"] != "29":
            gateway.credit(1)

    def test_a_slow_channel_holds_up_no_other_and_loses_nothing(self):
        gateway, payloads = self.gateway, [b"%04d" % n * 2500 for n in range(300)]
        gateway.open(1, "subscribe", window=65536, topics=["t"], since=0)
        gateway.open(2, "subscribe", window=65536, topics=["t"], name="slow")
        gateway.open(3, "subscribe", window=1 << 30, topics=["t"], ordered=True)
        for payload in payloads:
            self.publisher.publish("t", payload)
        self.assertEqual([gateway.next_on(3)[1] for _ in payloads], payloads)
        for slow in (1, 2):
            self.assertLess(gateway.owed[slow], 65536 + 11000)
            for payload in payloads:
                if not gateway.lines[slow]:
                    gateway.credit(slow)
                self.assertEqual(gateway.next_on(slow)[1], payload)

    def test_a_durable_subscription_resumes_on_another_channel(self):
        gateway = self.gateway
        gateway.open(1, "subscribe", topics=["t"], name="jobs")
        with self.assertRaisesRegex(Refused, "^name_taken"):
            gateway.open(2, "subscribe", topics=["t"], name="jobs")
        first = self.publisher.publish("t", b"1")
        self.publisher.publish("t", b"2")
        self.assertEqual([gateway.next_on(1)[1] for _ in range(2)], [b"1", b"2"])
        gateway.call_on(1, "confirm", message=first)
        gateway.call("channel.close", channel=1)
        gateway.call_on(2, "subscribe", topics=["t"], name="jobs")
        self.assertEqual(gateway.next_on(2)[1], b"2")

    def test_the_job_of_a_closed_channel_goes_to_another(self):
        gateway = self.gateway
        gateway.open(1, "subscribe", topics=["job"], group="workers")
        job = self.publisher.publish("job", b"x")
        self.assertEqual(gateway.next_on(1)[0]["id"], job)
        gateway.open(2, "subscribe", topics=["job"], group="workers")
        gateway.call("channel.close", channel=1)
        again, _ = gateway.next_on(2)
        self.assertEqual((again["id"], again["repeat"]), (job, True))
        gateway.call_on(2, "confirm", message=job)

    def test_a_connection_answers_its_own_request_on_a_channel(self):
        gateway = self.gateway
        gateway.open(1, "answer", topics=["price"])
        gateway.open(2, "answer", topics=["stock"])
        gateway.call("ask", b"?", topic="stock", one=True)
        question = gateway.next_on(2)[0]["question"]
        with self.assertRaisesRegex(Refused, "^no_such_question"):
            gateway.call_on(1, "reply", b"1", question=question)
        gateway.call_on(2, "reply", b"42", question=question)
        self.assertEqual(gateway.next_event("answer")[1], b"42")

    def test_a_held_value_ends_with_its_channel_and_a_watch_sees_it(self):
        gateway = self.gateway
        gateway.open(1, "get", keys=["leader"], watch=True)
        gateway.open(2, "set", key="leader", value="me", while_connected=True)
        self.assertEqual(gateway.next_on(1)[0]["value"], "me")
        gateway.call("channel.close", channel=2)
        self.assertIsNone(gateway.next_on(1)[0]["value"])

    def test_events_come_on_the_channel_that_asked(self):
        self.gateway.open(1, "events")
        self.host.call("withdraw", message=self.publisher.publish("t", b"", lifetime=86400))
        self.assertEqual(self.gateway.next_on(1)[0]["event"], "withdrawn")


if __name__ == "__main__":
    unittest.main()
