"""A job is found by the id that its publisher has given it, from any host."""
import json
import unittest

from support.api import Refused
from support.jobs import JobsCase, fail, publish


class Find(JobsCase):
    def queue(self, host, *words, code=0):
        result = host.command("queue", *words)
        self.assertEqual(result.returncode, code, result)
        return result.stdout + result.stderr

    def test_a_reminder_that_was_published_twice_is_called_off(self):
        a, b, c = self.queue_network("a", "b", "c", holders=["a", "b"])
        first = publish(a, [1], job_id="order 17 ü", delay=3600)
        self.assertTrue(publish(b, [2], job_id="order 17 ü", delay=3600)["duplicate"])
        publish(a, [3], job_id="order 18", delay=3600)
        publish(a, [4], topic="jobs/b", job_id="order 17 ü", delay=3600)
        by_id = ("work", "--job-id", "order 17 ü", "--topic", "jobs/a")
        for host in (a, b, c):
            self.assertEqual(json.loads(self.queue(host, "show", *by_id, "--json"))["job"]["id"], first["messages"][0])
        self.assertEqual(self.queue(c, "show", *by_id, "--raw"), "1")
        self.assertEqual(self.queue(c, "cancel", *by_id), "Cancelled 1 job.\n")
        self.await_count([a, b], delayed=2)
        self.assertIn("no job with this id", self.queue(c, "cancel", *by_id, code=1))
        self.assertNotIn("duplicate", publish(c, [5], job_id="order 17 ü"))
        self.assert_done([self.worker(c)], [5])

    def test_a_failed_job_is_retried_and_then_known_as_done(self):
        a, = self.queue_network("a")
        publish(a, [1], job_id="one")
        broken = self.worker(a, fail, attempts=1)
        self.await_count([a], failed=1)
        broken.stop()
        by_id = ("work", "--job-id", "one", "--topic", "jobs/a")
        self.assertEqual(self.queue(a, "retry", *by_id), "Retrying 1 job.\n")
        self.assert_done([self.worker(a)], [1])
        self.await_count([a], done=1)
        self.assertIn("the job with this id is done", self.queue(a, "cancel", *by_id, code=1))

    def test_the_topic_is_needed_only_where_the_id_does_not_say_enough(self):
        a, = self.queue_network("a")
        self.assertIn("no job with this id", self.queue(a, "show", "work", "--job-id", "one", code=1))
        publish(a, [0], topic="jobs/old", job_id="old")
        self.queue(a, "set", "work", "mail", "sms", "--yes")
        job = publish(a, [1], topic="sms", job_id="one")["messages"][0]
        found = a.call("queue.find", queue="work", job_id="one")
        self.assertEqual((found["message"], found["topic"]), (job, "sms"))
        publish(a, [2], topic="mail", job_id="one")
        self.assertRegex(self.queue(a, "cancel", "work", "--job-id", "one", code=1), "mail, sms .*--topic")
        self.assertIn("takes only mail, sms", self.queue(a, "show", "work", "--job-id", "one", "--topic", "x", code=1))
        self.queue(a, "set", "work", "mail", "--yes")
        self.assertEqual(self.queue(a, "show", "work", "--job-id", "old", "--raw"), "0")
        self.assertEqual(a.call("queue.find", queue="work", job_id="one", topic="sms")["message"], job)

    def test_an_id_alone_finds_its_job_among_hundreds_of_topics(self):
        a, b = self.queue_network("a", "b", holders=["a"])
        for count in (3, 300):
            for number in range(count):
                publish(a, [number], topic=f"jobs/{number}", job_id=f"id {number}")
            self.assertEqual(self.queue(b, "show", "work", "--job-id", f"id {count - 1}", "--raw"), str(count - 1))
        publish(a, [0], topic="jobs/other", job_id="id 299")
        self.assertRegex(self.queue(b, "cancel", "work", "--job-id", "id 299", code=1), "jobs/299.*--topic")
        self.restart(a)
        self.await_holders([a, b], 1)
        self.assertEqual(self.queue(b, "cancel", "work", "--job-id", "id 298"), "Cancelled 1 job.\n")

    def test_mistakes_change_no_job(self):
        a, = self.queue_network("a")
        job = publish(a, [1], job_id="one")["messages"][0]
        for words in (("cancel",), ("cancel", "--job-id", ""), ("retry", "--job-id", ""), ("show", "--raw"),
                      ("retry", "--topic", "jobs/a"), ("cancel", job, "--job-id", "one")):
            self.queue(a, words[0], "work", *words[1:], code=2)
        for keys, code in (({"job_id": "x" * 201}, "bad_request"), ({"topic": "jobs/*"}, "needs_topic"),
                           ({"queue": "wrok"}, "no_such_queue")):
            self.assertRaisesRegex(Refused, code, a.call, "queue.find", **{"queue": "work", "job_id": "one", **keys})
        self.await_count([a], waiting=1)


if __name__ == "__main__":
    unittest.main(verbosity=2)
