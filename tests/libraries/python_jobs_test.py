"""What scenarios_test.py does not cover of Python's queue groups, ask_one() and headers."""
import asyncio
import math
import os
import pickle
import threading
import unittest

from support.harness import HEARSAYD
from support.python_client import hearsay
from support.waiting import PATIENCE

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing


class Python(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.path = self.enterContext(testing.Network()).hosts[0].path
        self.client = self.enterContext(hearsay.Client(self.path))

    def jobs(self, kind=hearsay.jobs, **options):
        return kind("t", group="workers", path=self.path, **options)

    def test_run_retries_what_has_raised(self):
        def fail_once(job):
            attempts.append(job.attempt)
            if job.attempt == 1:
                raise OSError("not now")
            jobs.drain()

        attempts = []
        with self.assertLogs("hearsay") as log, self.jobs() as jobs:
            self.client.publish("t", "")
            jobs.run(fail_once, retry_delay=0.01)
        self.assertEqual((attempts, len(log.output)), ([1, 2], 1))
        self.assertIn("not now", log.output[0])
        self.assertEqual([(group["name"], group["confirmed"]) for group in self.client.groups()], [("workers", 1)])

    def test_leaving_hands_back_what_waits_and_warns_of_what_is_at_hand(self):
        with self.assertLogs("hearsay") as log, self.jobs(limit=3) as jobs:
            first, *others = self.client.publish_many("t", ["a", "b", "c"])
            self.assertEqual(jobs.receive(PATIENCE).id, first)
        self.assertIn("not all were confirmed", log.output[0])
        with self.assertNoLogs("hearsay"), self.jobs(limit=3) as jobs:
            again = [jobs.receive(PATIENCE) for _ in range(3)]
            for job in again:
                job.confirm()
        self.assertTrue({job.id: job.repeat for job in again}[first])
        self.assertEqual([job.attempt for job in again if job.id in others], [1, 1])
        self.assertEqual({pickle.loads(pickle.dumps(job)) for job in again}, set(again))

    async def test_a_number_that_cannot_be_honoured_is_refused(self):
        for number in (math.inf, math.nan, -1):
            for option in ("limit", "timeout", "attempts", "since"):
                with self.subTest(option=option, number=number), self.assertRaises((ValueError, hearsay.Refused)):
                    self.jobs(**{option: number}).close()
            with self.jobs() as jobs, self.assertRaisesRegex(ValueError, "retry_delay"):
                jobs.drain()
                jobs.run(print, retry_delay=number)
            async with self.jobs(hearsay.jobs_async) as jobs:
                with self.assertRaisesRegex(ValueError, "retry_delay"):
                    jobs.drain()
                    await jobs.run(print, retry_delay=number)

    def test_extend_keeps_a_job(self):
        with self.jobs(timeout=3, limit=2) as jobs:
            self.client.publish("t", "")
            job = jobs.receive(PATIENCE)
            for _ in range(16):
                self.assertIsNone(jobs.receive(0.25))
                job.extend()
            job.confirm()

    async def test_tasks_run_up_to_the_limit_and_drain_waits_for_them(self):
        async def work(job):
            started.append(job.id)
            if len(started) == 3:
                jobs.drain()
                full.set()
            await full.wait()
            await asyncio.sleep(0.1)

        started, full = [], asyncio.Event()
        with self.assertNoLogs("hearsay"):
            async with self.jobs(hearsay.jobs_async, limit=3) as jobs:
                ids = self.client.publish_many("t", [""] * 4)
                await asyncio.wait_for(jobs.run(work), PATIENCE)
            async with self.jobs(hearsay.jobs_async, limit=4) as jobs:
                last = await jobs.receive(PATIENCE)
                last.confirm()
                self.assertIsNone(await jobs.receive(0.2))
        self.assertEqual((sorted([*started, last.id]), last.repeat), (sorted(ids), False))

    async def test_a_cancelled_worker_confirms_nothing(self):
        async def work(_):
            running.cancel()
            await asyncio.sleep(PATIENCE)

        with self.assertRaises(asyncio.CancelledError), self.assertLogs("hearsay"):
            async with self.jobs(hearsay.jobs_async) as jobs:
                sent = self.client.publish("t", "")
                await (running := asyncio.create_task(jobs.run(work)))
        with self.jobs() as jobs:
            job = jobs.receive(PATIENCE)
            job.confirm()
        self.assertEqual((job.id, job.repeat), (sent, True))

    async def test_one_reply_with_headers_or_a_reason(self):
        def respond():
            for question in questions:
                question.reply_headers[question.text()] = question.headers["x"]
                questions.reply(question, "said")

        with self.assertRaises(hearsay.Refused) as refused:
            await hearsay.ask_one_async("q", path=self.path)
        self.assertEqual(refused.exception.code, "no_responders")
        with hearsay.questions("q", path=self.path) as questions:
            threading.Thread(target=respond).start()
            answer = await hearsay.ask_one_async("q", "Echo", headers={"X": "é"}, path=self.path)
            self.assertEqual((answer.payload, answer.headers), (b"said", {"echo": "é"}))
            with self.assertLogs("hearsay"), self.assertRaisesRegex(hearsay.Unanswered, "^host1: error: .*header"):
                hearsay.ask_one("q", "no name", headers={"x": ""}, path=self.path)

    def test_headers_of_many_and_of_kept_messages(self):
        with hearsay.subscribe("t", path=self.path) as messages:
            self.client.publish_many("t", ["a", "b"], headers={"k": "v"})
            self.client.publish("t", "c")
            self.assertEqual([messages.receive(PATIENCE).headers for _ in "abc"], [{"k": "v"}, {"k": "v"}, {}])
        self.client.publish("t", "", lifetime=7200, headers={"k": "kept"})
        self.assertEqual(self.client.kept(payloads=True)[0].headers, {"k": "kept"})


if __name__ == "__main__":
    unittest.main(verbosity=2)
