"""A leaf with two hubs: everything works on it, and it says what its filter leaves out."""
import json
import signal
import unittest

from support.bad_days import come_back, findings
from support.python_client import hearsay
from support.runs import RunCase
from support.subscriber import Subscriber
from support.waiting import eventually


def leaf_config(*topics):
    return f"[flood]\nleaf = true\ntopics = {json.dumps(topics)}\n"


class Leaf(RunCase):
    def setUp(self):
        super().setUp()
        self.a, self.b = self.network_of("alpha", "beta")
        self.assertNotIn("MODE", self.a.command("members").stdout)
        self.leaf = self.daemon("pi", leaf_config("alarm/*")).start()
        self.leaf.call("network.join", token=self.a.call("network.token")["token"], seeds=[self.a.address()])
        eventually(lambda: len(self.leaf.call("status")["delivery"]["hubs"]) == 2, "two hubs")
        eventually(lambda: self.a.members().get("pi", {}).get("leaf"), "the leaf to be known")

    def publish_in_turn(self, count):
        """Each message is a batch, so the leaf gets every other number."""
        with self.a.api() as api:
            for number in range(count):
                for topic in ("logs", "alarm/x"):
                    api.call("publish", f"{topic} {number}".encode(), topic=topic, lifetime=600)
        return [[f"{topic} {number}" for number in range(count)] for topic in ("logs", "alarm/x")]

    def test_it_is_shown_and_subscribers_are_told_of_its_filter(self):
        modes = {line.split()[0]: line.split()[-1] for line in self.a.command("members").stdout.splitlines()[1:]}
        self.assertEqual(modes, {"alpha": "full", "beta": "full", "pi": "leaf"})
        self.assertRegex(self.leaf.command("status").stdout, r"leaf +hubs \w+, \w+; topics alarm/\*")
        self.assertIn("hearsay_hubs 2\n", self.leaf.command("metrics").stdout)
        self.assertEqual(self.leaf.command("subscribe", "alarm/x", "--timeout", "0.1s").stderr, "")
        self.assertIn("does not cover logs:", self.leaf.command("subscribe", "logs", "--timeout", "0.1s").stderr)
        with self.assertLogs("hearsay"), hearsay.follow("alarm/x", "a*", path=f"{self.leaf.folder}/api") as python:
            self.assertEqual(python.uncovered, ["a*"])
            self.assertIn("leaf_filter", findings(self.leaf))
        handlers = self.handlers_at(self.leaf)
        handlers.write("job", "true", topic="logs")
        handlers.start()
        eventually(lambda: "does not cover logs:" in handlers.log, "the handlers to say so")

    def test_it_keeps_its_filter_until_it_is_restarted_as_a_full_host(self):
        self.leaf.write_config()
        self.assertEqual(self.leaf.call("reload")["needs_restart"], ["flood.leaf", "flood.topics"])
        reader = Subscriber(self, self.leaf, "*", "--lines")
        _, alarms = self.publish_in_turn(1)
        self.assertEqual(eventually(reader.lines, "the alarm"), alarms)

    def test_values_kept_and_addressed_messages_pass_in_both_directions(self):
        for sender, receiver in ((self.a, self.leaf), (self.leaf, self.a)):
            reader = Subscriber(self, receiver, sender.name, "--lines")
            sender.call("set", key=sender.name, value="v")
            sender.call("publish", b"kept", topic=sender.name, lifetime=7200)
            sender.call("publish", b"addressed", topic=sender.name, to=[receiver.name])
            eventually(lambda r=reader: sorted(r.lines()) == ["addressed", "kept"], "both messages")
            eventually(lambda r=receiver, s=sender: r.call("get", keys=[s.name])["values"], "the value")

    def test_it_asks_answers_and_runs(self):
        self.services = {}
        for asker, host in ((self.a, self.leaf), (self.leaf, self.a)):
            handlers = self.allow(host, asker.call("key")["node"])
            handlers.write("load", f"echo load of {host.name}", "answer = true", topic="load")
            eventually(lambda a=asker, h=host: f"load of {h.name}" in a.command("ask", "load").stdout, "the answer")
            done = asker.command("run", "--to", host.name, "--", "echo", "it ran")
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn("it ran", done.stdout)

    def test_a_handler_with_once_runs_on_the_leaf_or_on_its_hub(self):
        on_hub, on_leaf = self.handlers_at(self.a), self.handlers_at(self.leaf)
        for handlers in (on_hub, on_leaf):
            handlers.write("job", 'echo "$(cat)" >> $OUT', "once = true", topic="alarm/x")
        on_hub.start()
        self.b.call("publish", b"first", topic="alarm/x")
        eventually(on_hub.lines, "the hub to run it")
        on_hub.stop()
        on_leaf.start()
        self.b.call("publish", b"second", topic="alarm/x")
        eventually(lambda: "second" in on_leaf.lines(), "the leaf to run the next")
        self.assertEqual(on_leaf.lines(), ["second"])

    def test_since_and_ordered_skip_other_topics_without_a_gap(self):
        ordered = Subscriber(self, self.leaf, "alarm/*", "--lines", "--ordered")
        _, alarms = self.publish_in_turn(100)
        eventually(lambda: len(ordered.lines()) >= len(alarms), "the alarms")
        self.assertEqual((ordered.lines(), ordered.errors()), (alarms, ""))
        since = self.leaf.command("subscribe", "*", "--lines", "--since", "5min", "--count", "100")
        self.assertCountEqual(since.stdout.splitlines(), alarms)

    def test_follow_gets_each_once_across_a_crash_and_a_wider_filter(self):
        logs, alarms = self.publish_in_turn(300)
        words = ["*", "--lines", "--follow=jobs"]
        first = self.leaf.command("subscribe", *words, "--since", "5min", "--count", "300")
        self.assertCountEqual(first.stdout.splitlines(), alarms)
        self.leaf.stop(signal.SIGKILL)
        come_back(self.leaf, self.a, self.b)
        reader = Subscriber(self, self.leaf, *words)
        eventually(lambda: self.leaf.call("status")["counters"]["messages_delivered"] >= 300, "the alarms again")
        self.assertEqual(reader.lines(), [])
        self.leaf.write_config(leaf_config("alarm/*", "logs"))
        self.assertEqual(self.leaf.call("reload")["changed"], ["flood.topics"])
        eventually(lambda: set(reader.lines()) >= set(logs), "the logs")
        self.assertCountEqual(reader.lines(), logs)
        self.assertNotIn("never reached", reader.errors())


if __name__ == "__main__":
    unittest.main()
