"""A worker with a mistyped name or too wide a pattern."""
import shlex
import unittest

from support.documents import blocks
from support.handlers import HandlersCase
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

    def test_a_worker_that_creates_a_second_queue_on_the_same_topics_is_told_of_the_first(self):
        for words in ("--queue", "mail", "mail/*"), ("--queue", "other", "other/*"):
            self.assertNotIn("warning", self.work(*words))
        self.assertRegex(self.work("--queue", "mial", "mail/*"), "warning: .*queue mial, but the queue mail already")
        self.assertIn("but the queue mail already", self.work("--queue", "mails", "mail/welcome"))
        self.assertNotIn("warning", self.work("--queue", "mial", "mail/*"), "it was kept, so it was meant")

    def test_a_handler_logs_the_same_warning(self):
        service = self.handlers_at(self.beta)
        service.write("send", "true", 'queue = "mial"', topic="mail/*")
        service.start()
        eventually(lambda: "queue mial, but the queue mail already" in service.log, "the warning")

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

    def test_no_worker_widens_the_first_queue_of_the_manual(self):
        for page in "docs/use/QUEUES.md", "docs/start/TUTORIAL.md":
            example = next(text for _, text in blocks(page) if "queue create" in text)
            for line in example.splitlines():
                words = shlex.split(line.partition("hearsay ")[2], comments=True)
                if words[0] == "queue":
                    eventually(lambda w=words: self.beta.command(*w).returncode == 0, line)
            self.assertIn("* is not added", self.work("*", "--queue", "resize"), page)
            self.assertEqual([queue["topics"] for queue in self.beta.call("queues")["queues"]],
                             [["mail/*"], ["jobs/*"]])
            eventually(lambda: self.beta.command("queue", "delete", "resize", "--yes").returncode == 0, "the deletion")


if __name__ == "__main__":
    unittest.main()
