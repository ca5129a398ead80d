"""Applications that were away, and such that want order."""
import json
import unittest

from support.api import Refused
from support.harness import Case
from support.waiting import eventually


def payloads(api, count):
    return [api.next_event("message")[1] for _ in range(count)]


class Since(Case):
    def test_who_was_away_gets_what_came_meanwhile_and_then_what_comes_each_once(self):
        a, b = self.network_of("alpha", "beta")
        sent = [a.call("publish", b"%d" % number, topic="jobs")["message"] for number in range(5)]
        a.call("publish", b"x", topic="other")
        eventually(lambda: b.call("status")["counters"]["messages_delivered"] == 6, "six messages")
        with b.api() as from_time, b.api() as from_id:
            from_time.call("subscribe", topics=["jobs"], since=60)
            from_id.call("subscribe", topics=["jobs"], since=sent[2])
            a.call("publish", b"5", topic="jobs")
            self.assertEqual(payloads(from_time, 6), [b"0", b"1", b"2", b"3", b"4", b"5"])
            self.assertEqual(payloads(from_id, 3), [b"3", b"4", b"5"])
            self.assertTrue(from_time.is_silent(0.3) and from_id.is_silent(0.1), "something more")

    def test_the_command_goes_on_where_it_has_ended(self):
        a = self.daemon("alpha").start()
        a.call("network.create", name="office")
        for number in range(4):
            a.call("publish", b"%d" % number, topic="t")
        first = a.command("subscribe", "t", "--since", "1min", "--count", "2", "--json")
        last = json.loads(first.stdout.splitlines()[-1])
        self.assertEqual((first.returncode, last["payload"]), (0, "1"))
        rest = a.command("subscribe", "t", "--since", last["id"], "--count", "2", "--lines",
                         "--ordered")
        self.assertEqual((rest.returncode, rest.stdout, rest.stderr), (0, "2\n3\n", ""))

    def test_a_message_that_is_not_known_is_told_before_all_that_is_there(self):
        a = self.daemon("alpha").start()
        a.call("network.create", name="office")
        a.call("publish", b"1", topic="t")
        unknown = "0" * 32 + "/0"
        outcome = a.command("subscribe", "t", "--since", unknown, "--count", "1", "--lines")
        self.assertEqual((outcome.returncode, outcome.stdout), (0, "1\n"))
        self.assertIn("messages may be missing here", outcome.stderr)
        with a.api() as api:
            api.call("subscribe", topics=["t"], since=unknown)
            self.assertEqual(api.next_event("gap")[0]["reason"], "unknown_id")
        with self.assertRaises(Refused) as refused, a.api() as api:
            api.call("subscribe", topics=["t"], since="yesterday")
        self.assertEqual(refused.exception.code, "bad_request")

    def test_a_restart_of_the_daemon_is_no_silent_gap(self):
        a = self.daemon("alpha").start()
        a.call("network.create", name="office")
        lost = a.call("publish", b"lost", topic="t")["message"]
        a.stop()
        a.start()
        a.call("publish", b"kept", topic="t")
        with a.api() as from_time, a.api() as from_id:
            from_time.call("subscribe", topics=["t"], since=60)
            self.assertEqual(from_time.next_event("gap")[0]["reason"], "restarted")
            self.assertEqual(payloads(from_time, 1), [b"kept"])
            from_id.call("subscribe", topics=["t"], since=lost)  # who has that one missed nothing
            head, payload = from_id.events.pop(0) if from_id.events else from_id.read()
            self.assertEqual((head["event"], payload), ("message", b"kept"))

    def test_a_slow_reader_of_what_came_before_loses_nothing(self):
        a = self.daemon("alpha")
        more = a.folder / "conf.d"
        more.mkdir()
        (more / "queue.toml").write_text('[api]\nsubscriber_queue = "64KiB"\n')
        a.start()
        a.call("network.create", name="office")
        sent = [b"%d:" % number + b"x" * 20_000 for number in range(300)]
        with a.api() as api:
            for payload in sent:
                api.call("publish", payload, topic="t")
        with a.api() as api:
            api.call("subscribe", topics=["t"], since=60)
            # Nobody reads for a while.
            eventually(lambda: a.call("status")["api"]["subscribers"] == 1, "the subscription")
            self.assertEqual(payloads(api, len(sent)), sent)
        self.assertEqual(a.call("status")["api"]["lagged"], 0)

    def test_a_burst_comes_in_the_order_of_its_publisher(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        with c.api() as at_c:
            at_c.call("subscribe", topics=["*"], ordered=True)
            with a.api() as at_a, b.api() as at_b:
                for start in range(0, 3000, 500):
                    for api, topic in ((at_a, "a"), (at_b, "b")):
                        texts = [b"%d" % number for number in range(start, start + 500)]
                        self.publish_many(api, topic, texts)
            got = {"a": [], "b": []}
            for _ in range(6000):
                head, payload = at_c.next_event("message")
                got[head["topic"]].append(int(payload))
        self.assertEqual(got, {"a": list(range(3000)), "b": list(range(3000))})

    def publish_many(self, api, topic, texts):
        request = {"op": "publish", "topic": topic, "sizes": [len(text) for text in texts]}
        api.sock.sendall(json.dumps(request).encode() + b"\n" + b"".join(texts))
        self.assertTrue(api.read()[0]["ok"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
