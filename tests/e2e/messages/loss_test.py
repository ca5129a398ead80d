"""Messages that never reach a host: every kind of reader is told, and so is the operator."""
import json
import signal
import time
import unittest

from support.bad_days import come_back, findings, link, switch_off
from support.handlers import HandlersCase
from support.harness import alive
from support.python_client import hearsay
from support.subscriber import Subscriber
from support.waiting import eventually

LIFETIME = 1


class Loss(HandlersCase):
    def setUp(self):
        super().setUp()
        self.a, self.b = self.network_of("alpha", "beta")
        self.a.call("publish", b"", topic="first")
        eventually(lambda: self.b.call("status")["counters"]["messages_delivered"], "the first message")

    def publish_and_let_expire(self):
        for _ in range(3):
            self.a.call("publish", b"lost", topic="t", lifetime=LIFETIME)
        time.sleep(LIFETIME + 2)

    def missed(self):
        return self.b.call("status")["counters"]["batches_missed"]

    def test_every_reader_gets_one_gap_after_a_suspend(self):
        readers = [Subscriber(self, self.b, "t", "--json", *words)
                   for words in ([], ["--since", "1s"], ["--ordered"], ["--follow=jobs"])]
        in_words = Subscriber(self, self.b, "t")
        quiet = Subscriber(self, self.b, "alarm", "--json")
        python = self.enterContext(hearsay.subscribe("t", path=f"{self.b.folder}/api"))
        handlers = self.handlers_at(self.b)
        handlers.write("job", "true")
        handlers.begin()
        eventually(lambda: self.b.call("status")["api"]["subscribers"] > len(readers) + 3, "the handlers")
        self.b.process.send_signal(signal.SIGSTOP)
        eventually(lambda: "beta" not in alive(self.a) and not self.a.call("links")["links"], "beta to be cut off")
        self.publish_and_let_expire()
        self.b.process.send_signal(signal.SIGCONT)
        link(self.b, self.a)
        eventually(lambda: self.missed() == 3, "the loss to be noticed")
        self.a.call("publish", b"after", topic="t")

        for reader in readers:
            eventually(lambda r=reader: "after" in "".join(r.lines()), "the next message")
            self.assertEqual([json.loads(line) for line in reader.lines()[:-1]],
                             [{"schema": 1, "event": "gap", "missed": 3, "reason": "never_came"}])
        self.a.call("publish", b"ring", topic="alarm")
        self.assertIn("ring", eventually(quiet.lines, "the alarm, with no gap before it")[0])
        with self.assertLogs("hearsay"):
            self.assertEqual((next(python).payload, python.gaps), (b"after", 1))
        for text in (in_words.errors, lambda: handlers.log, lambda: self.b.log):
            eventually(lambda t=text: "at least 3" in t() and "never reached this host" in t(), "the loss in words")
        check = self.b.command("check")
        self.assertEqual(check.returncode, 1)
        self.assertIn("3 batches of messages from alpha", check.stdout)
        self.assertIn("hearsay_batches_missed_total 3\n", self.b.command("metrics").stdout)

    def test_what_expired_during_a_clean_stop_is_a_gap_but_no_finding(self):
        reader = Subscriber(self, self.b, "t", "--follow=jobs")
        switch_off(self.b, self.a)
        self.publish_and_let_expire()
        come_back(self.b, self.a)
        eventually(lambda: "at least 3" in reader.errors(), "the gap")
        self.assertIn("expired while this host was not running", self.b.log)
        self.assertNotIn("messages_missed", findings(self.b))

    def test_what_arrived_before_a_restart_is_not_counted_as_missed(self):
        switch_off(self.b, self.a)
        self.publish_and_let_expire()
        come_back(self.b, self.a)
        reader = Subscriber(self, self.b, "t")
        self.a.call("publish", b"arrived", topic="t", lifetime=600)
        eventually(reader.lines, "the message behind the lost ones")
        reported_before = self.missed()  # 0, unless this machine is very slow
        self.b.stop()
        come_back(self.a)  # now no host has a copy of it
        come_back(self.b, self.a)
        eventually(lambda: reported_before or self.missed(), "the loss to be noticed")
        self.assertEqual(reported_before + self.missed(), 3)

    def test_a_gap_waits_across_a_restart_for_a_reader_that_is_away(self):
        self.b.command("subscribe", "*", "--follow=jobs", "--since", "1min", "--count", "1")
        switch_off(self.b, self.a)
        self.publish_and_let_expire()
        come_back(self.b, self.a)
        eventually(lambda: self.missed() == 3, "the loss to be noticed")
        come_back(self.b, self.a)
        reader = Subscriber(self, self.b, "*", "--follow=jobs")
        self.assertIn("never reached this host", eventually(reader.errors, "the gap"))


if __name__ == "__main__":
    unittest.main()
