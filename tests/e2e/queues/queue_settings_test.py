"""What an operator has set belongs to the queue, and the command shows what is running."""
import time
import unittest

from support.api import Refused
from support.jobs import JobsCase, fail, publish, queue_on
from support.waiting import eventually


class Settings(JobsCase):
    def queue(self, host, *words, code=0):
        result = host.command("queue", *words)
        self.assertEqual(result.returncode, code, result)
        return result.stdout + result.stderr

    def test_set_removes_a_pattern_for_good_and_keeps_its_jobs(self):
        a, b = self.queue_network("a", "b")
        b.call("queue.set", topics=["*"], queue="work")
        publish(b, [1], topic="deploy")
        b.stop()
        self.queue(a, "set", "work", "jobs/*", "--max-jobs", "1", "--yes")
        b.start()
        eventually(lambda: queue_on(b)["topics"] == ["jobs/*"], "b to hear of it")
        self.assertIn("* is not added", str(b.call("subscribe", topics=["*"], queue="work")["warnings"]))
        self.assertNotIn("queues", publish(b, [2], topic="deploy"))
        worker = self.worker(b, topics=None)
        self.assert_done([worker], [1])
        self.queue(a, "set", "work", "mail", "--max-jobs", "10", "--yes")
        publish(a, [3], topic="mail")
        self.assert_done([worker], [1, 3])

    def test_mistakes_change_nothing(self):
        a, = self.queue_network("a")
        self.queue(a, "set", "work", code=2)
        for words in (("set", "wrok", "x"), ("pause", "wrok")):
            self.assertIn('did you mean "work"', self.queue(a, *words, code=1))
        self.assertRaisesRegex(Refused, 'no_such_queue.*did you mean "work"', a.call, "subscribe", queue="wrok")
        for topics in ([], [""], ["hearsay/run"], ["a" * 250, "b" * 250]):
            self.assertRaisesRegex(Refused, "topic", a.call, "queue.set", queue="work", topics=topics, max_jobs=1)
        for words in (["--keyed", "off"], ["max-jobs", "5"], ["attempts=3"], ["jobs/a", "--max-jobs", "1"]):
            self.assertRegex(self.queue(a, "set", "work", *words, code=1), r"in the place of jobs/\*.*--yes")
        self.assertEqual([(one["topics"], one["max_jobs"]) for one in a.call("queues")["queues"]],
                         [(["jobs/*"], 10_000_000)])
        self.assertIn("the wildcard is *", self.queue(a, "set", "work", "jobs/#", "--yes", code=1))

    def test_a_pause_and_the_attempts_outlast_restarts(self):
        a, b = self.queue_network("a", "b")
        self.queue(a, "set", "work", "--attempts", "2")
        self.queue(a, "pause", "work")
        self.restart(a, b)
        self.await_holders([a, b], 2)
        worker = self.worker(b, fail, attempts=1)
        publish(b, [1])
        time.sleep(0.5)
        self.assertEqual(worker.starts, [])
        self.assertRegex(b.command("check").stdout, "^OK.*it is paused")
        self.queue(a, "resume", "work")
        self.await_count([a], failed=1)
        self.assertEqual(len(worker.starts), 2)

    def test_retry_names_the_jobs_between_attempts_and_can_run_them_now(self):
        a, = self.queue_network("a")
        publish(a, [99], delay=3600)
        with a.api() as worker:
            worker.call("subscribe", queue="work", limit=30)
            publish(a, range(30))
            ids = [worker.next_event("message")[0]["id"] for _ in range(30)]
            worker.call("release", messages=ids, failed=True, delay=3600)
        self.await_count([a], delayed=31)
        self.assertRegex(self.queue(a, "retry", "work"), "Retrying 0 jobs.\n30 jobs .* --now")
        self.assertEqual(self.queue(a, "retry", "work", "--now"), "Retrying 30 jobs.\n")
        self.assert_done([self.worker(a)], range(30))
        self.await_count([a], delayed=1)

    def test_running_and_cancelled_jobs_are_shown(self):
        a, b, c = self.queue_network("a", "b", "c", holders=["a"])
        with b.api() as worker:
            worker.call("subscribe", queue="work", timeout=600)
            first, second = publish(a, [1, 2])["messages"]
            eventually(lambda: queue_on(c)["running"] == 2 and self.queue(c, "show", "work").count(" since ") == 2,
                       "the leases")
            self.assertRegex(self.queue(c, "show", "work"), rf"(?s){first} +jobs/a +running +1 .* on b \(pid \d+")
            self.assertRegex(self.queue(c, "cancel", "work", first), "Cancelled 1 job.\n.*will run on.*--stop")
            for job in (first, second):
                self.assertIn("told to stop", self.queue(c, "cancel", "work", job, "--stop"))
                self.assertEqual(worker.next_event("job_cancelled")[0]["id"], job)
        eventually(lambda: queue_on(a)["cancelled"] == 2, "the count")
        self.assertRegex(self.queue(a, "list"), r"RUNNING +CANCELLED\n.* 0 +2\n")

    def test_an_unused_queue_expires(self):
        a, = self.network_of("a")
        self.queue(a, "create", "work", "jobs/*", "--expires", "1h")
        self.assertEqual(queue_on(a)["expires"], 3600)
        self.queue(a, "set", "work", "--expires", "never")
        self.assertNotIn("expires", queue_on(a))
        a.call("queue.set", queue="work", expires=0.2)
        eventually(lambda: not queue_on(a) and not list(a.state.glob("jobs/*/*.db")), "it to be deleted")


if __name__ == "__main__":
    unittest.main(verbosity=2)
