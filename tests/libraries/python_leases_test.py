"""What scenarios_test.py does not cover of how Python's workers keep, lose and cancel the jobs of a queue."""
import asyncio
import collections
import concurrent.futures
import os
import random
import threading
import time
import unittest

from support.harness import HEARSAYD
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing


class Leases(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.host = self.enterContext(testing.Network()).hosts[0]
        self.client = self.enterContext(hearsay.Client(self.host.path))
        self.client.create_queue("q", "t")

    def jobs(self, kind=hearsay.jobs, **options):
        return kind(queue="q", path=self.host.path, **options)

    def restart(self):
        self.host.stop()
        self.host.start()
        eventually(lambda: self.client.queues()[0]["workers"], "a worker to join again")

    def await_empty_queue(self):
        eventually(lambda: not self.client.queue_jobs("q", limit=1), "all jobs to be done")

    def test_restarts_at_any_moment_repeat_no_job(self):
        def work(job):
            starts.append(job.id)
            time.sleep(chance.choice((0, 0, 0.02, 0.1)))

        def serve(jobs):
            with jobs:
                jobs.run(work)

        starts, chance = [], random.Random(1)
        sent = self.client.publish_many("t", [""] * 800)
        workers = [self.jobs(limit=limit) for limit in range(1, 11)]  # the last ones share a connection
        with concurrent.futures.ThreadPoolExecutor(10) as threads:
            served = threads.map(serve, workers)
            try:
                for leaving in workers[:4]:
                    time.sleep(chance.uniform(0, 0.3))
                    leaving.drain()
                    self.restart()
                self.await_empty_queue()
            finally:
                for worker in workers:
                    worker.drain()
            list(served)
        self.assertEqual(collections.Counter(starts), collections.Counter(sent))

    def test_a_busy_worker_resumes_more_jobs_than_fit_into_a_line(self):
        self.client.publish_many("t", [""] * 2048)
        with self.jobs(limit=2048) as jobs:
            held = [jobs.receive(PATIENCE) for _ in range(2048)]
            self.restart()
            self.assertIsNone(jobs.receive(1))
            self.assertFalse(any(job.cancelled for job in held))
            for job in held:
                job.confirm()
        self.await_empty_queue()

    def test_leaving_waits_for_the_daemon_to_take_the_results(self):
        _, bad, unread = self.client.publish_many("t", ["", "", ""])
        with self.jobs(limit=3) as jobs:
            first, second = jobs.receive(PATIENCE), jobs.receive(PATIENCE)
            self.host.stop()
            first.confirm()
            second.release(final=True)
            (starting := threading.Timer(0.5, self.host.start)).start()
        starting.join()
        eventually(lambda: {job["id"]: (job["state"], job["attempts"]) for job in self.client.queue_jobs("q")} ==
                   {bad: ("failed", 1), unread: ("waiting", 0)}, "the results")

    def test_a_job_that_was_given_up_without_a_daemon_is_not_confirmed(self):
        sent = self.client.publish("t", "")
        with self.jobs(timeout=1) as jobs:
            job = jobs.receive(PATIENCE)
            self.host.stop()
            eventually(lambda: job.cancelled, "its lease to lapse")
            job.confirm()
            self.host.start()
            self.assertEqual(jobs.receive(PATIENCE).id, sent)

    def test_a_cancelled_job_that_waits_in_the_worker_never_starts(self):
        sent = self.client.publish_many("t", ["", "", ""])
        with self.assertNoLogs("hearsay"), self.jobs(limit=3) as jobs:
            job = jobs.receive(PATIENCE)
            for each in sent[1], sent[0]:
                self.client.cancel_jobs("q", each, stop=True)
            eventually(lambda: job.cancelled, "the cancellation")
            job.confirm()
            (last := jobs.receive(PATIENCE)).confirm()
        self.assertEqual(last.id, sent[2])

    async def test_a_task_outlives_a_restart_and_is_cancelled_with_its_job(self):
        async def work(job):
            began.put_nowait(job.id)
            if job.text() == "hopeless":
                jobs.drain()
                raise hearsay.PermanentFailure("no such photo")
            await asyncio.Future()

        began = asyncio.Queue()
        endless, hopeless = self.client.publish_many("t", ["endless", "hopeless"])
        with self.assertLogs("hearsay"):
            async with self.jobs(hearsay.jobs_async) as jobs:
                running = asyncio.create_task(jobs.run(work))
                await asyncio.wait_for(began.get(), PATIENCE)
                await asyncio.to_thread(self.restart)
                self.client.cancel_jobs("q", endless, stop=True)
                await asyncio.wait_for(running, PATIENCE)
        self.assertEqual((began.get_nowait(), began.qsize()), (hopeless, 0))
        failed = eventually(lambda: self.client.queue_jobs("q", state="failed"), "it to fail")
        self.assertEqual([(job["attempts"], job["error"]) for job in failed], [(1, "PermanentFailure: no such photo")])

    def test_a_handler_that_yields_fails_its_job(self):
        def generator(_):
            yield

        async def async_generator(_):
            yield

        for count, handler in enumerate((generator, async_generator), 1):
            self.client.publish("t", "")
            worker = self.client.work(handler, queue="q", attempts=1)
            eventually(lambda n=count: len(self.client.queue_jobs("q", state="failed")) == n, "the job to fail")
            worker.close()

    def test_the_limits_of_a_queue_are_set_and_removed(self):
        def limits():
            return [self.client.queues()[0].get(key) for key in ("max_running", "max_rate")]
        self.client.set_queue("q", max_running=4, max_rate=0.5)
        self.assertEqual(limits(), [4, 0.5])
        self.client.set_queue("q", max_running=0, max_rate=20)
        self.assertEqual(limits(), [None, 20])

    def test_only_set_queue_changes_the_holders_and_the_expiry(self):
        settings = {"holders": self.host.name, "expires": 3600}
        self.assertRaisesRegex(hearsay.Refused, "queue set q", self.client.create_queue, "q", **settings)
        self.client.set_queue("q", **settings)
        self.assertEqual([self.client.queues()[0][key] for key in ("named_holders", "expires")], [True, 3600])

    def test_a_job_is_found_by_its_own_id(self):
        job = self.client.enqueue("q", "t", "", job_id="one")
        self.assertEqual([self.client.find_job("q", "one", topic=topic) for topic in ("t", None)], [job.id] * 2)
        self.assertRaisesRegex(hearsay.Refused, "no job with this id", self.client.find_job, "q", "one", topic="u")

    def test_the_jobs_of_a_key_run_in_order(self):
        self.assertRaisesRegex(hearsay.Refused, "not keyed", self.client.publish, "t", "", job_key="k")
        self.client.set_queue("q", keyed=True)
        self.client.post("t", "1", job_key="k")
        self.client.publish("t", "2", job_key="k")
        self.client.publish_many("t", ["3", "4"], job_key="k")
        self.client.enqueue("q", "t", "5", job_key="k")
        with hearsay.jobs(queue="q", path=self.host.path, limit=8) as jobs:
            for number in b"12345":
                job = jobs.receive(PATIENCE)
                self.assertEqual((job.job_key, job.payload, jobs.receive(0.1)), ("k", bytes([number]), None))
                job.confirm()

    def test_a_queue_is_set_paused_and_named(self):
        self.client.set_queue("q", "u", attempts=3, force=True)
        self.client.pause_queue("q")
        self.assertEqual([self.client.enqueue("q", "u", "", job_id="one").duplicate for _ in "12"], [False, True])
        for code, call in (("no_queue", lambda: self.client.publish_many("t", [""], queue="q")),
                           ("no_such_queue", lambda: self.client.publish("u", "", queue="other")),
                           ("no_such_queue", lambda: hearsay.jobs(queue="other", path=self.host.path))):
            eventually(lambda: self.client.call("queues")["complete"], "the host to know all queues")
            with self.assertRaises(hearsay.Refused) as refused:
                call()
            self.assertEqual((refused.exception.code, refused.exception.retryable), (code, False))
        with self.jobs() as jobs:
            self.assertIsNone(jobs.receive(0.3))
            self.client.resume_queue("q")
            jobs.receive(PATIENCE).release(3600, failed=True)
            eventually(lambda: self.client.retry_jobs("q", now=True), "its pause to be ended")
            jobs.receive(PATIENCE).confirm()


if __name__ == "__main__":
    unittest.main(verbosity=2)
