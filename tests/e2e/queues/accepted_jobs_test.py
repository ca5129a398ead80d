"""No ordinary request drops an accepted job, or runs it twice or early."""
import os
import subprocess
import unittest

from support.api import Refused
from support.jobs import JobsCase, publish, queue_on
from support.waiting import PATIENCE, eventually


def count_in(host, queue="work"):
    return len(host.call("queue.jobs", queue=queue)["jobs"])


class Case(JobsCase):
    def assert_refused(self, result, cause):
        self.assertEqual(result.returncode, 1, result)
        self.assertIn(cause, result.stderr)


class Deletions(Case):
    def test_a_job_of_a_host_that_has_missed_the_deletion_brings_the_queue_back(self):
        a, b = self.queue_network("a", "b")
        publish(a, [1])
        b.stop()
        a.call("queue.delete", queue="work", force=True)
        a.stop()
        b.start().command("enqueue", "work", "2", check=True)
        a.start()
        self.await_count([a], waiting=1)
        self.assertIn("was deleted while this host was out of reach", b.log)
        self.assert_done([self.worker(a)], [2])

    def test_the_daemon_deletes_jobs_and_drops_patterns_only_by_force(self):
        a, b = self.queue_network("a", "b", holders=["a"])
        publish(a, [1])
        for host in (a, b):
            self.assertRaisesRegex(Refused, "^needs_force.*has jobs", host.call, "queue.delete", queue="work")
        self.assertRaisesRegex(Refused, "^needs_force", a.call, "queue.set", queue="work", topics=["jobs/a"])
        a.call("queue.set", queue="work", topics=["jobs/*", "mail"])
        a.call("queue.set", queue="work", topics=["jobs/a"], force=True)
        self.assertEqual((queue_on(a)["topics"], count_in(a)), (["jobs/a"], 1))
        a.call("queue.purge", queue="work")
        b.call("queue.delete", queue="work")
        eventually(lambda: not queue_on(a) and not queue_on(b), "the deletion")


class Publishers(Case):
    def test_a_job_that_names_its_queue_is_refused_if_another_would_get_it(self):
        a, = self.queue_network("a")
        a.command("queue", "create", "own", check=True)
        a.call("queue.create", queue="audit", topics=["jobs/shared", "hearsay-jobs/*"])
        for words in (("enqueue", "work", "1", "--topic", "jobs/shared"), ("enqueue", "own", "1"),
                      ("publish", "jobs/shared", "1", "--queue", "work")):
            for more in ([], ["--dry-run"]):
                self.assert_refused(a.command(*words, *more), "would also run in the queue audit")
        a.command("enqueue", "work", "1", "--topic", "jobs/a", "--dry-run", check=True)
        a.command("enqueue", "work", "1", "--topic", "jobs/a", check=True)
        self.assertEqual([count_in(a, name) for name in ("work", "own", "audit")], [1, 0, 0])

    def test_a_dry_run_refuses_what_the_real_command_refuses(self):
        a, = self.queue_network("a")
        a.command("queue", "create", "lines", "--keyed", check=True)
        for words in ("enqueue lines 1", "enqueue work 1 --job-key k", "enqueue work 1 --topic other",
                      "enqueue work 1 --delay 1h --lifetime 1h", "publish other 1 --copies 2"):
            real, dry = a.command(*words.split()), a.command(*words.split(), "--dry-run")
            self.assertEqual((real.returncode, dry.returncode, dry.stderr), (1, 1, real.stderr))
        a.command("enqueue", "lines", "1", "--job-key", "k", "--dry-run", check=True)
        self.assertEqual(count_in(a, "lines"), 0)

    def test_a_job_without_a_queue_is_refused(self):
        a, = self.queue_network("a")
        self.assert_refused(a.command("publish", "hearsay-jobs/nosuch", "1"), "no queue has this one")
        self.assert_refused(a.command("enqueue", "nosuch", "1", "--dry-run"), "there is no queue nosuch")
        for queue, code in (("nosuch", 1), ("work", 0)):
            ended = subprocess.run(a.command_line("enqueue", queue, "--lines"), input="", capture_output=True,
                                   text=True, timeout=PATIENCE, check=False)
            self.assertEqual(ended.returncode, code, ended)

    def test_a_job_that_would_expire_before_it_is_due_is_refused(self):
        a, = self.queue_network("a")
        self.assert_refused(a.command("enqueue", "work", "1", "--delay", "1h", "--lifetime", "1h"), "before it is due")
        a.command("enqueue", "work", "1", "--delay", "1h", "--lifetime", "61min", check=True)

    def test_a_job_id_stays_taken_when_the_topic_of_the_queue_changes(self):
        a, b = self.network_of("a", "b")
        a.command("queue", "create", "work", "--holder", "a", check=True)
        self.await_holders([a, b], 1)

        def is_duplicate(host, job_id):
            return "duplicate" in host.command("enqueue", "work", "1", "--job-id", job_id, check=True).stderr

        self.assertFalse(is_duplicate(a, "done"))
        a.command("subscribe", "--queue", "work", "--count", "1", "--exec", "true", check=True)
        self.assertFalse(is_duplicate(a, "open"))
        for patterns in (["jobs/*"], ["extra/*", "jobs/*"]):
            a.call("queue.set", queue="work", topics=patterns, force=True)
            eventually(lambda wanted=patterns: queue_on(b)["topics"] == wanted, "b to learn the patterns")
            for host in (a, b):
                self.assertEqual([is_duplicate(host, job_id) for job_id in ("done", "open")], [True, True])
            self.assertEqual(is_duplicate(a, "new"), len(patterns) == 2)
        self.assertEqual(count_in(a), 2)


class Workers(Case):
    def test_retry_starts_a_delayed_job_early_only_with_now(self):
        a, = self.queue_network("a")
        publish(a, [1], delay=3600, job_id="later")
        self.assert_refused(a.command("queue", "retry", "work", "--job-id", "later"), "--now")
        self.assertEqual(a.call("queue.jobs", queue="work")["jobs"][0]["state"], "delayed")
        a.command("queue", "retry", "work", "--job-id", "later", "--now", check=True)
        self.assert_done([self.worker(a)], [1])

    def test_a_worker_confirms_no_job_once_its_output_is_gone(self):
        a, = self.queue_network("a")
        publish(a, range(20))
        reading, writing = os.pipe()
        os.close(reading)
        with os.fdopen(writing) as output:
            ended = subprocess.run(a.command_line("subscribe", "--queue", "work", "--exec", "true"), stdout=output,
                                   timeout=PATIENCE, check=False)
        self.assertEqual((ended.returncode, count_in(a)), (141, 20))


if __name__ == "__main__":
    unittest.main(verbosity=2)
