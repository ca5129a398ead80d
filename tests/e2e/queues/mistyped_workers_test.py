"""A worker with a mistyped name or too wide a pattern, and a second `queue create`."""
import re
import shlex
import signal
import threading
import unittest

from support.api import Refused
from support.background import Background
from support.handlers import HandlersCase
from support.harness import key_of
from support.waiting import eventually


class MistypedWorkers(HandlersCase):
    def setUp(self):
        super().setUp()
        self.alpha, self.beta = self.network_of("alpha", "beta")
        self.alpha.call("queue.create", queue="mail", topics=["mail/*"])
        eventually(lambda: self.beta.call("queues")["queues"], "the queue on beta")

    def work(self, *words):
        done = self.beta.command("subscribe", *words, "--timeout", "100ms", "--exec", "cat")
        self.assertEqual((done.returncode, done.stdout), (0, ""), done.stderr)
        return done.stderr

    def queues(self, host=None):
        return {queue["name"]: queue["topics"] for queue in (host or self.beta).call("queues")["queues"]}

    def follow_advice(self, refused):
        self.assertEqual(refused.returncode, 1, refused)
        words = shlex.split(re.search("run `hearsay (.*)`", refused.stderr)[1])
        self.beta.command(*words, check=True)

    def test_a_worker_creates_no_queue_and_prints_the_command_that_does(self):
        refused = self.beta.command("subscribe", "mail/*", "--queue", "mial", "--exec", "cat")
        self.assertIn('did you mean "mail"', refused.stderr)
        self.assertEqual(self.queues(), {"mail": ["mail/*"]})
        self.follow_advice(refused)
        self.assertEqual(self.queues(), {"mail": ["mail/*"], "mial": ["mail/*"]})

    def test_the_patterns_of_a_worker_only_filter(self):
        self.assertIn("* is not added", self.work("*", "--queue", "mail"))
        self.assertEqual(self.queues(), {"mail": ["mail/*"]})
        for topic in "payroll", "mail/a", "mail/b":
            self.beta.call("publish", topic.encode(), topic=topic)
        for pattern, job in ("mail/b", "mail/b"), ("*", "mail/a"):
            done = self.beta.command("subscribe", pattern, "--queue", "mail", "--count", "1", "--exec", "cat")
            self.assertEqual((done.stdout, "warning" in done.stderr), (job, pattern == "*"))
        eventually(lambda: not self.beta.call("queue.jobs", queue="mail")["jobs"], "no job to be left")

    def test_a_handler_waits_for_its_queue_and_widens_none(self):
        service = self.handlers_at(self.beta)
        service.write("resize", "true", 'queue = "resize"', topic="jobs/*")
        service.write("send", "true", 'queue = "mail"', topic="*")
        service.start()
        eventually(lambda: "`hearsay queue create resize 'jobs/*'`" in service.log, "the refusal")
        eventually(lambda: "* is not added" in service.log, "the other worker")
        self.assertEqual(self.queues(), {"mail": ["mail/*"]})
        self.alpha.call("queue.create", queue="resize", topics=["jobs/*"])
        eventually(lambda: [queue["workers"] for queue in self.beta.call("queues")["queues"]] == [1, 1], "both workers")

    def test_create_changes_no_queue_and_prints_the_command_that_does(self):
        def settings():
            keys = "topics", "max_jobs", "max_bytes", "max_running", "max_rate", "keyed", "expires", "named_holders"
            return [self.beta.call("queues")["queues"][0].get(key) for key in keys]
        for line in ("payroll/*", "mail/* a b", "--max-jobs 5 --max-bytes 1500B", "--max-running 2", "--max-running 0",
                     "--max-rate 90/min", "--max-rate 0", "--keyed", "--expires 90min", "--expires never",
                     "--holder beta,alpha", "--auto-holders"):
            with self.subTest(line):
                before, words = settings(), ("queue", "create", "mail", *line.split())
                refused = self.beta.command(*words)
                self.assertEqual(settings(), before)
                self.follow_advice(refused)
                self.assertNotEqual(after := settings(), before)
                self.beta.command(*words, check=True)
                self.assertEqual(settings(), after)
        self.assertEqual(self.queues(), {"mail": ["a", "b", "mail/*", "payroll/*"]})

    def test_create_can_be_repeated_but_not_with_a_narrower_pattern(self):
        for topics in ["jobs/*", "jobs/a"], ["jobs/*", "jobs/a"], ["jobs/*"], None:
            self.beta.call("queue.create", queue="work", topics=topics)
        self.assertRaisesRegex(Refused, r"queue_exists.*\(jobs/\*\)", self.beta.call, "queue.create", queue="work",
                               topics=["jobs/a"])

    def test_create_on_a_host_that_has_just_joined_waits_for_the_queues(self):
        new, token = self.daemon("new").start(), self.alpha.call("network.invite")["token"]
        seeds = [self.alpha.address()]
        self.alpha.process.send_signal(signal.SIGSTOP)
        new.call("network.join", token=token, seeds=seeds)
        threading.Timer(0.2, self.alpha.process.send_signal, [signal.SIGCONT]).start()
        self.assertRaisesRegex(Refused, "queue_exists", new.call, "queue.create", queue="mail", topics=["*"])

    def test_a_worker_waits_while_its_host_waits_for_admission(self):
        old_token = self.alpha.call("network.token")["token"]
        self.alpha.call("network.invite")  # from now on the secret alone admits no host
        new = self.daemon("new").start()
        new.call("network.join", token=old_token, seeds=[self.alpha.address()])
        eventually(lambda: new.call("network.rules")["own"] == "waiting", "the host to wait")
        worker = Background(self, *new.command_line("subscribe", "mail/*", "--queue", "mail", "--exec", "cat"))
        worker.wait_for("waiting")
        self.alpha.call("network.accept", member=key_of(new))
        eventually(lambda: self.alpha.call("queues")["queues"][0]["workers"] == 1, "the worker")

    def test_a_handler_makes_no_queue_on_a_wildcard_of_nats_and_the_others_go_on(self):
        service = self.handlers_at(self.beta)
        service.write("bill", "true", 'queue = "orders"', topic="orders.>")
        service.write("send", "true", 'queue = "mail"', topic="mail/*")
        service.start()
        eventually(lambda: "If topics do have that character" in service.log, "the refusal")
        eventually(lambda: [(queue["name"], queue["workers"]) for queue in self.beta.call("queues")["queues"]]
                   == [("mail", 1)], "the worker of the other handler")

    def test_a_second_group_is_doubted_only_for_a_similar_name(self):
        self.work("--group", "resize", "jobs/*")
        self.assertNotIn("warning", self.work("--group", "audit", "jobs/*"))
        self.assertIn("group resise, but the group resize already", self.work("--group", "resise", "jobs/*"))


if __name__ == "__main__":
    unittest.main()
