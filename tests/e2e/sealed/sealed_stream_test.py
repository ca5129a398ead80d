"""Sealed messages for the same recipients share a key and a batch, and every kind of reader gets each of them."""
import json
import unittest

from support.harness import Case, key_of
from support.python_client import hearsay
from support.sealing import Bystander, SharedNetwork, new_marker, places_with, publish_sealed
from support.waiting import eventually

PAYLOADS = [b"%d" % number for number in range(1000)]


class Stream(SharedNetwork):
    NAMES = ("alpha", "db1", "web1")

    def setUp(self):
        self.db1, self.to = self.hosts["db1"], [self.keys["db1"]]

    def connect(self, name, op, **keys):
        api = self.enterContext(self.hosts[name].api())
        api.call(op, **keys)
        return api

    def test_1000_messages_take_few_signatures_and_no_bystander_has_them(self):
        bystander, secret = Bystander(self.hosts["web1"], self.keeper), new_marker()
        self.addCleanup(bystander.close)
        payloads = [secret.encode() + each for each in PAYLOADS]
        live = self.connect("db1", "subscribe", topics=["stream"])
        self.assertLess(publish_sealed(self.keeper, payloads, topic="stream", to=self.to, headers={"n": secret}), 50)
        got = [live.next_event("message") for _ in payloads]
        self.assertEqual([(payload, head["sealed"], head["headers"]) for head, payload in got],
                         [(each, True, {"n": secret}) for each in payloads])
        later = self.typed("subscribe", "stream", "--since", "1min", "--count", "1000", "--lines", at=self.db1)
        self.assertEqual(later.stdout.encode().split(), payloads)
        self.assertFalse(places_with(secret, bystander.contents()))

    def test_each_message_of_a_batch_keeps_its_own_headers(self):
        headers = [{"n": str(number // 2)} if number % 5 else None for number in range(1000)]
        with hearsay.Client(path=self.path) as client:
            for payload, each in zip(PAYLOADS, headers):
                client.post("traced", payload, to=self.to, sealed=True, headers=each)
            client.flush()
        read = self.typed("subscribe", "traced", "--since", "1min", "--count", "1000", "--json", at=self.db1)
        got = list(map(json.loads, read.stdout.splitlines()))
        self.assertEqual([(one["payload"].encode(), one.get("headers")) for one in got], list(zip(PAYLOADS, headers)))
        self.assertLess(len({one["id"].split("/")[0] for one in got}), 500)

    def test_a_backlog_keeps_all_messages_of_a_batch_across_a_restart(self):
        follow = ("subscribe", "backlog", "--follow=reader", "--lines", "--count")
        publish_sealed(self.keeper, [b"first"], topic="backlog", to=self.to)
        self.typed(*follow, "1", "--since", "1min", at=self.db1)
        watcher = self.connect("db1", "subscribe", topics=["backlog"])
        self.assertLess(publish_sealed(self.keeper, PAYLOADS, topic="backlog", to=self.to), 50)
        for _ in PAYLOADS:
            watcher.next_event("message")
        self.switch_off(self.db1)
        self.db1.start()
        self.assertEqual(self.typed(*follow, "1000", at=self.db1).stdout.encode().split(), PAYLOADS)
        self.db1.stop()
        self.switch_on(self.db1)

    def test_a_host_that_loses_its_role_gets_no_later_message(self):
        self.give_role("pair", "db1", "web1")
        stays, goes = (self.connect(name, "subscribe", topics=["roles"]) for name in ("db1", "web1"))
        publish_sealed(self.keeper, [b"both"], topic="roles", to=["@pair"])
        self.keeper.call("network.role", member=self.keys["web1"], name="pair", on=False)
        publish_sealed(self.keeper, [b"one"], topic="roles", to=["@pair"])
        publish_sealed(self.keeper, [b"last"], topic="roles", to=[self.keys["web1"]])
        self.assertEqual({stays.next_event("message")[1] for _ in range(2)}, {b"both", b"one"})
        self.assertEqual({goes.next_event("message")[1] for _ in range(2)}, {b"both", b"last"})
        self.assertTrue(goes.is_silent(0.2))

    def test_requests_and_replies_keep_their_headers(self):
        responder, asker = self.connect("db1", "answer", topics=["echo"]), self.connect("alpha", "ping")
        for one in (False, True, False, True):
            asker.call("ask.sealed", b"?", topic="echo", to=self.to, one=one, headers={"n": "asked"})
            head, payload = responder.next_event("question")
            self.assertEqual((payload, head["sealed"], head["headers"]), (b"?", True, {"n": "asked"}))
            responder.call("reply", b"!", question=head["question"], headers={"n": "replied"})
            head, payload = asker.next_event("answer")
            self.assertEqual((payload, head["headers"]), (b"!", {"n": "replied"}))

    def test_what_other_hosts_store_has_the_format_of_0_6_0(self):
        self.keeper.call("queue.create", queue="jobs", topics=["jobs"])
        eventually(lambda: all(host.call("queues")["queues"] for host in self.hosts.values()), "the queue")
        self.assertEqual(publish_sealed(self.keeper, PAYLOADS[:20], topic="jobs", to=self.to), 20)
        self.assertEqual(publish_sealed(self.keeper, PAYLOADS[:20], topic="kept", to=self.to, lifetime=7200), 20)

    def test_orders_of_runs_share_no_batch(self):
        """A target's daemon notes only the first order of a batch as one whose reports it has to seal."""
        self.assertEqual(publish_sealed(self.keeper, [b"{}"] * 20, topic="hearsay/run", to=self.to), 20)

    def test_a_queue_group_does_each_job_of_a_batch(self):
        done = []
        with hearsay.Client(path=f"{self.db1.folder}/api") as client:
            client.work("grouped", lambda job: done.append(job.payload), group="workers", since=60)
            self.assertLess(publish_sealed(self.keeper, PAYLOADS[:300], topic="grouped", to=self.to), 30)
            eventually(lambda: len(done) >= 300, "the jobs")
        self.assertCountEqual(done, PAYLOADS[:300])


class SmallStore(Case):
    def test_sealed_messages_keep_their_order_when_the_recipients_alternate(self):
        """Each is a batch of its own, and a store of 1 MiB has a budget of 512 such batches."""
        a, b, c = self.network_of("a", "b", "c", config='[limits]\nstore = "1MiB"\n')
        reader = self.enterContext(b.api())
        reader.call("subscribe", topics=["stream"], ordered=True)
        payloads, keys = [b"%d" % number for number in range(2000)], [key_of(b), key_of(c)]
        with hearsay.Client(path=f"{a.folder}/api") as client:
            for number, payload in enumerate(payloads):
                client.post("stream", payload, to=keys[:1 + number % 2], sealed=True)
            client.flush()
        self.assertEqual([reader.next_event("message")[1] for _ in payloads], payloads)


if __name__ == "__main__":
    unittest.main(verbosity=2)
