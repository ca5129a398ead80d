"""What scenarios_test.py does not cover of Python's errors, pools, shared connections and AsyncClient."""
import asyncio
import concurrent.futures
import gc
import multiprocessing
import os
import pickle
import signal
import threading
import time
import unittest

from support.harness import HEARSAYD
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing


def ask_nobody(path):
    hearsay.ask_one("nobody", path=path)


class Case(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.host = self.enterContext(testing.Network()).hosts[0]
        self.path = self.host.path
        self.client = self.enterContext(hearsay.Client(self.path))

    def counted(self, what):
        return self.client.status()["api"][what]


class Blocking(Case):
    def test_a_client_goes_on_after_a_timeout(self):
        client = self.enterContext(hearsay.Client(self.path, timeout=0.1))
        self.host._process.send_signal(signal.SIGSTOP)
        self.assertRaises(hearsay.NoAnswer, client.members)
        self.host._process.send_signal(signal.SIGCONT)
        client._timeout = PATIENCE
        self.assertEqual(client.tags(), {})

    def test_a_failed_connection_keeps_no_descriptor(self):
        errors, before = [], len(os.listdir("/proc/self/fd"))
        for _ in range(50):
            try:
                hearsay.Client(self.path + ".none")
            except hearsay.NotRunning as error:
                errors.append(error)
        self.assertLess(len(os.listdir("/proc/self/fd")) - before, len(errors) / 2)

    def test_every_error_can_be_pickled(self):
        answer = hearsay.Answer("error", b"why", "id", "name", "label", None, retryable=True)
        arguments = {hearsay.StatusError: (hearsay.StatusCode.NOT_FOUND, "text"),
                     hearsay.Refused: ("busy", "text"), hearsay.TooOld: ("id", ["a"]), hearsay.Unanswered: (answer,)}
        for kind in (getattr(hearsay, name) for name in hearsay.__all__):
            if isinstance(kind, type) and issubclass(kind, Exception):
                error = kind(*arguments.get(kind, ("text",)))
                copy = pickle.loads(pickle.dumps(error))
                self.assertEqual((type(copy), str(copy), vars(copy)), (kind, str(error), vars(error)))
        with multiprocessing.get_context("fork").Pool(1) as pool, self.assertRaises(hearsay.Refused) as refused:
            pool.map_async(ask_nobody, [self.path]).get(PATIENCE)
        self.assertEqual((refused.exception.code, refused.exception.retryable), ("no_responders", True))

    def crowd(self, count=20):
        return [self.enterContext(hearsay.subscribe("t", path=self.path)) for _ in range(count)]

    def test_shared_subscriptions_end_when_closed_or_dropped(self):
        before = self.counted("clients")
        crowd = [hearsay.subscribe("t", path=self.path) for _ in range(100)]
        self.assertEqual((self.counted("clients") - before, self.counted("subscribers")), (9, 100))
        threading.Timer(0.05, crowd[-1].close).start()
        self.assertEqual(list(crowd[-1]), [])
        eventually(lambda: self.counted("subscribers") == 99, "the closed one to end")
        del crowd
        eventually(lambda: gc.collect() >= 0 and self.counted("clients") == before, "all connections to end")

    def test_a_shared_subscription_is_refused_alone_and_outlasts_a_fork(self):
        last = self.crowd()[-1]
        for code, options in (("bad_request", {"since": -1}), ("bad_request", {"since": "no id"})):
            with self.assertRaises(hearsay.Refused) as refused:
                hearsay.subscribe("t", path=self.path, **options)
            self.assertEqual(refused.exception.code, code)
        self.client.publish("t", "first")
        self.assertEqual(last.receive(PATIENCE).text(), "first")
        self.client.publish("t", "second")
        if (child := os.fork()) == 0:
            os._exit(int(last.receive(PATIENCE) is None))
        self.assertEqual((last.receive(PATIENCE).text(), os.waitpid(child, 0)[1]), ("second", 0))

    def test_a_storm_of_signals_loses_nothing_of_a_shared_subscription(self):
        def handle(_, frame):
            if frame.f_code.co_filename.startswith(hearsay.__path__[0]) and armed:
                armed.clear()
                raise TimeoutError

        last, sent, got, armed = self.crowd(9)[-1], [b"%d:" % n + bytes(n % 700) for n in range(5000)], [], []
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, handle))
        self.addCleanup(signal.setitimer, signal.ITIMER_REAL, 0)
        self.client.publish_many("t", sent)
        signal.setitimer(signal.ITIMER_REAL, 0.001, 0.001)
        while len(got) < len(sent):
            try:
                armed.append(True)
                got.append(last.receive(PATIENCE).payload)
            except TimeoutError:
                pass
        armed.clear()
        self.assertTrue(got == sent)

    def test_hundreds_of_responders_workers_and_held_values_share_connections(self):
        for number in range(200):
            self.enterContext(hearsay.hold(f"key/{number}", "value", path=self.path))
            questions = self.enterContext(hearsay.questions(f"q/{number}", path=self.path, limit=1))
        workers = [self.enterContext(hearsay.jobs("t", group="g", path=self.path)) for _ in range(20)]
        self.assertLess(self.counted("clients"), 30)
        self.assertEqual(len(self.client.values("key/*")), 200)
        for worker in workers[:-1]:
            worker.close()
        eventually(lambda: self.client.groups()[0]["workers"] == 1, "the others to leave")
        self.client.publish("t", "")
        workers[-1].receive(PATIENCE).confirm()
        eventually(lambda: self.client.groups()[0]["confirmed"], "the confirmation")
        with concurrent.futures.ThreadPoolExecutor() as threads:
            call = threads.submit(hearsay.ask_one, "q/199", bytes(1 << 20), path=self.path)
            questions.reply(question := questions.receive(PATIENCE), question.payload)
            self.assertEqual(len(call.result().payload), 1 << 20)


class Async(Case):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)  # which is slow with thousands of tasks
        self.other = await self.enterAsyncContext(hearsay.AsyncClient(self.path))

    def test_it_has_the_methods_of_the_blocking_client(self):
        public = {name for name in vars(hearsay.Client) if not name.startswith("_")}
        self.assertLessEqual(public, set(dir(hearsay.AsyncClient)))
        self.assertLessEqual({name for name in vars(hearsay.AsyncClient.__base__) if name[0] != "_"}, public)

    async def test_publishes_wait_for_a_restart_in_order_and_a_bad_one_fails_alone(self):
        messages = await self.other.subscribe("t")
        await self.other.publish("t", "before")
        self.assertEqual((await anext(messages)).text(), "before")
        self.host.stop()
        sent = asyncio.gather(*(self.other.publish("t", f"{number}") for number in range(2000)))
        await asyncio.sleep(0.3)
        await asyncio.to_thread(self.host.start)
        for topic, payload in (("t", bytes(20 << 20)), ("\x01", ""), ("t" * 70_000, "")):
            with self.assertRaises(hearsay.Refused):
                await self.other.publish(topic, payload)
        self.assertEqual([(await messages.receive(PATIENCE)).id for _ in range(2000)], await sent)

    async def test_a_daemon_that_is_away_is_an_error_that_can_be_retried(self):
        hurried = await self.enterAsyncContext(hearsay.AsyncClient(self.path, restart_wait=0.1))
        self.host.stop()
        for call in (hearsay.AsyncClient(self.path).__aenter__(), hurried.members(), hurried.ask_one("t"),
                     hurried.subscribe("t")):
            with self.assertRaises(hearsay.NotRunning):
                await call

    async def test_ask_collects_all_answers_and_errors(self):
        async def double(question):
            return str(2 * int(question.text()))

        await self.other.answer("double", double)
        answers = await asyncio.gather(*(self.other.ask("double", f"{number}") for number in range(400)))
        self.assertEqual([[one.text() for one in each] for each in answers], [[f"{2 * n}"] for n in range(400)])
        with self.assertLogs("hearsay"):
            failed = await self.other.ask("double", "x")
        self.assertEqual((failed.hosts, failed.missing, failed[0].status), (1, ["host1"], "error"))

    async def test_a_held_value_outlasts_a_restart(self):
        async with await self.other.watch("k") as values:
            async with self.other.hold("k", "v"):
                self.assertEqual((await values.receive(PATIENCE)).value, "v")
                self.host.kill()
                await asyncio.to_thread(self.host.start)
                await asyncio.to_thread(eventually, lambda: self.client.get("k") == "v", "the value")
            await asyncio.to_thread(eventually, lambda: self.client.get("k") is None, "its end")

    async def test_close_ends_everything_and_saves_what_is_finished(self):
        async def hang(_):
            began.release()
            await asyncio.Future()

        began, before = asyncio.Semaphore(0), self.counted("clients")
        with self.assertLogs("hearsay"):
            async with hearsay.AsyncClient(self.path) as client:
                messages = await client.subscribe("t", name="reader")
                await client.answer("q", hang)
                await client.work("job", hang, group="g")
                await client.publish_many("t", ["finished", "at hand"])
                await client.publish("job", "")
                asking = asyncio.create_task(self.other.ask_one("q", timeout=600))
                for wait in (messages.receive, messages.receive, began.acquire, began.acquire):
                    await asyncio.wait_for(wait(), PATIENCE)
        with self.assertRaises(hearsay.Unanswered):
            await asyncio.wait_for(asking, PATIENCE)
        for call in (client.members(), client.ask_one("q"), client.subscribe("t")):
            with self.assertRaises(hearsay.Closed):
                await call
        await asyncio.to_thread(eventually, lambda: self.counted("clients") == before, "the connections to end")
        self.assertEqual((await (await self.other.subscribe("t", name="reader")).receive(PATIENCE)).text(), "at hand")

    async def test_a_handler_that_awaits_a_cancelled_task_has_failed(self):
        async def work(job):
            attempts.put_nowait(job.attempt)
            if job.attempt == 1:
                (inner := asyncio.create_task(asyncio.sleep(600))).cancel()
                await inner

        attempts = asyncio.Queue()
        await self.other.create_queue("q", "t")
        with self.assertLogs("hearsay"):
            await self.other.work("t", work, queue="q", retry_delay=0)
            await self.other.publish("t", "")
            self.assertEqual([await asyncio.wait_for(attempts.get(), PATIENCE) for _ in range(2)], [1, 2])

    async def test_a_task_that_a_handler_has_started_drains_as_any_other(self):
        async def work(job):
            if job.text() == "stop":
                await began.wait()
                stopping.set_result(asyncio.create_task(worker.drain()))
            else:
                began.set()
                await stopping
                await asyncio.sleep(0.2)
                finished.append(job)

        began, stopping, finished = asyncio.Event(), asyncio.Future(), []
        await self.other.create_queue("q", "t")
        worker = await self.other.work("t", work, queue="q", limit=2)
        await self.other.publish_many("t", ["slow", "stop"])
        await asyncio.wait_for(await asyncio.wait_for(stopping, PATIENCE), PATIENCE)
        self.assertEqual(len(finished), 1)

    async def test_a_backlog_lets_other_tasks_run(self):
        for messages in [await self.other.subscribe(f"t/{number}") for number in range(9)][::8]:  # the last shares
            topic = messages._request["topics"][0]
            self.client.publish_many(topic, [bytes(20_000)] * 100)
            turns = []
            for number in range(100):
                await messages.receive(PATIENCE)
                time.sleep(0.001)  # work that does not await
                asyncio.get_running_loop().call_soon(lambda n=number, t=turns: t.append(n))
                self.assertLess(number - len(turns), 50, "messages without a turn of the loop")


class Extension(Case):
    def test_jobs_that_wait_behind_a_long_one_are_extended_too(self):
        def work(job):
            time.sleep(0 if done else 4.5)
            done.append((job.attempt, job.repeat))
            if len(done) == 3:
                jobs.drain()

        done = []
        with self.assertNoLogs("hearsay"), hearsay.jobs("t", group="g", limit=3, timeout=3, run_max=600,
                                                        path=self.path) as jobs:
            self.client.publish_many("t", ["", "", ""])
            jobs.run(work)
        self.assertEqual(done, [(1, False)] * 3)

    def test_a_handler_that_returns_because_it_is_cancelled_has_failed(self):
        def work(job):
            attempts.append(job.attempt)
            if job.attempt > 1:
                job.confirm()
                jobs.drain()
            eventually(lambda: job.cancelled, "the cancellation")

        attempts = []
        with self.assertLogs("hearsay") as log, hearsay.jobs("t", group="g", run_max=0.1, path=self.path) as jobs:
            self.client.publish("t", "")
            jobs.run(work, retry_delay=0)
        self.assertEqual((attempts, len(log.output)), ([1, 2], 1))
        self.assertIn("cancelled after 0.1 s", log.output[0])


class Queues(Case):
    def test_run_passes_an_error_on_and_the_job_can_be_shown_and_retried(self):
        def work(job):
            if job.attempt == 2:
                jobs.drain()
            raise OSError("ä" * 300)

        self.client.create_queue("q", "t")
        with self.assertLogs("hearsay"), hearsay.jobs("t", queue="q", attempts=2, path=self.path) as jobs:
            sent = self.client.publish("t", "payload", headers={"k": "v"})
            jobs.run(work, retry_delay=0)
        eventually(lambda: self.client.queue_jobs("q", state="failed"), "the job to fail")
        job = self.client.queue_job("q", sent)
        self.assertEqual((job["error"], job["payload"], job["headers"]),
                         ("OSError: " + "ä" * 95, b"payload", {"k": "v"}))
        self.assertEqual((self.client.retry_jobs("q", []), self.client.retry_jobs("q", sent)), (0, 1))

    def test_more_jobs_are_listed_and_cancelled_than_fit_one_request(self):
        self.client.create_queue("q", "t")
        sent = self.client.publish_many("t", [""] * 2100, delay=3600)
        self.assertEqual([job["id"] for job in self.client.queue_jobs("q", state="delayed", limit=5000)], sent)
        self.assertEqual(self.client.cancel_jobs("q", sent), 2100)


if __name__ == "__main__":
    unittest.main(verbosity=2)
