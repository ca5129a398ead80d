"""Python's blocking Client does what AsyncClient does, and every duration can be a timedelta."""
import asyncio
import inspect
import os
import threading
import unittest
from datetime import timedelta

from support.harness import HEARSAYD
from support.python_client import hearsay
from support.waiting import PATIENCE, SLACK, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

WAIT = PATIENCE * SLACK
MINUTE, MOMENT = timedelta(minutes=1), timedelta(milliseconds=10)
DURATIONS = {"timeout", "since", "lifetime", "delay", "expires", "run_max", "grace", "cut_off_wait", "retry_delay",
             "restart_wait", "later", "pause", "wait_timeout"}


class Case(unittest.TestCase):
    def setUp(self):
        self.host, = self.enterContext(testing.Network()).hosts
        self.client = self.enterContext(hearsay.Client(self.host.path))

    def programs(self):
        listed = self.client.call("clients", local=True)["hosts"][0]["clients"]
        return [each for each in listed if not each.get("ended")]


class Blocking(Case):
    def test_it_has_every_method_of_the_async_client_with_the_same_parameters(self):
        for name, method in inspect.getmembers(hearsay.AsyncClient, inspect.isfunction):
            if not name.startswith("_"):
                own = getattr(hearsay.Client, "ask_all" if name == "ask" else name)
                self.assertEqual(list(inspect.signature(own).parameters), list(inspect.signature(method).parameters))

    def test_a_subscription_outlasts_a_restart_and_ends_with_its_client(self):
        messages = self.client.subscribe("t")
        self.host.stop()
        self.host.start()
        self.client.publish("t", "after")
        self.assertEqual(messages.receive(WAIT).text(), "after")
        self.client.close()
        self.assertEqual(list(messages), [])
        self.assertRaises(hearsay.Closed, self.client.subscribe, "t")

    def test_only_an_orderly_end_finishes_the_message_of_a_durable_subscription(self):
        def read(has_failed):
            eventually(lambda: not self.programs(), "the name to be free")
            with hearsay.Client(self.host.path) as client:
                messages = client.subscribe("t", name="reader", since=60)
                seen.append(messages.receive(WAIT).text())
                if has_failed:
                    raise KeyError

        seen = []
        self.client.publish_many("t", ["first", "second"])
        self.assertRaises(KeyError, read, True)
        read(False)
        read(False)
        self.assertEqual(seen, ["first", "first", "second"])

    def test_it_asks_and_answers(self):
        responder = self.client.answer("double", lambda question: str(2 * int(question.text())))
        self.assertEqual(self.client.ask_one("double", "21").text(), "42")
        answers = self.client.ask_all("double", "2")
        self.assertEqual(([answer.text() for answer in answers], answers.hosts, answers.missing), (["4"], 1, []))
        responder.drain()
        self.assertRaisesRegex(hearsay.Refused, "no program answers|no respon", self.client.ask_one, "double")

    def test_it_has_no_method_ask_that_could_take_an_operation_for_a_topic(self):
        with self.assertRaises(AttributeError):
            self.client.ask("status")

    def test_an_unknown_operation_comes_with_the_advice_to_upgrade(self):
        with self.assertRaises(hearsay.Refused) as caught:
            self.client.call("teleport")
        self.assertEqual((caught.exception.code, str(caught.exception)), (
            "unknown_op", '"teleport" is not an operation; '
            "the local hearsayd is older than this program, so upgrade and restart it"))

    def test_a_worker_does_as_many_jobs_at_once_as_its_limit_and_finishes_them_when_it_drains(self):
        together, may_end = threading.Barrier(4, timeout=WAIT), threading.Event()
        self.client.create_queue("q", "t")
        worker = self.client.work(lambda job: (together.wait(), may_end.wait(WAIT)), queue="q", limit=2)
        worker.set_limit(3)
        self.client.publish_many("t", ["1", "2", "3", "4"])
        together.wait()
        draining = threading.Thread(target=worker.drain)
        draining.start()
        eventually(lambda: self.client.queues()[0]["workers"] == 0, "the worker to take no more")
        self.assertTrue(draining.is_alive())
        may_end.set()
        draining.join(WAIT)
        eventually(lambda: [job["attempts"] for job in self.client.queue_jobs("q")] == [0], "one job to be left")

    def test_a_handler_can_drain_its_own_worker(self):
        self.client.create_queue("q", "t")
        worker = self.client.work("t", lambda job: worker.drain(), queue="q")
        self.client.publish("t", "")
        worker.wait()
        eventually(lambda: not self.client.queue_jobs("q"), "the job to be done")

    def test_a_job_that_waits_for_its_thread_does_not_start_after_close(self):
        def confirm_first(job):
            job.confirm()
            started.append(job.text())
            may_end.wait(WAIT)

        started, may_end = [], threading.Event()
        self.client.create_queue("q", "t")
        worker = self.client.work("t", confirm_first, queue="q")
        self.client.publish_many("t", ["first", "second"])
        eventually(lambda: started and worker._feed._unsettled and not worker._feed._waiting, "the second job to wait")
        worker.close()
        may_end.set()
        worker.wait()
        self.assertEqual(started, ["first"])

    def test_wait_raises_what_has_ended_a_worker(self):
        def leave(_):
            raise SystemExit(3)

        worker = self.client.work("t", leave, group="g")
        with self.assertLogs("hearsay"), self.assertRaises(SystemExit):
            self.client.publish("t", "")
            worker.wait()

    def test_values_and_events(self):
        values, events = self.client.watch("k"), self.client.events()
        with self.client.hold("k", "v"):
            self.assertEqual(values.receive(WAIT).value, "v")
        self.assertIsNone(values.receive(WAIT).value)
        self.client.withdraw(self.client.publish("t", "", lifetime=7200))
        self.assertEqual(events.receive(WAIT).kind, "withdrawn")


class Durations(Case):
    def test_every_duration_is_declared_as_one(self):
        things = [getattr(hearsay, name) for name in hearsay.__all__]
        functions = [*filter(inspect.isfunction, things), *(
            method for each in filter(inspect.isclass, things)
            for name, method in inspect.getmembers(each, inspect.isfunction) if not name.startswith("_"))]
        for function in functions:
            for name, parameter in inspect.signature(function).parameters.items():
                if name in DURATIONS:
                    self.assertIn("Duration", parameter.annotation, f"{name} of {function.__qualname__}")

    def test_messages(self):
        with hearsay.Client(self.host.path, timeout=MINUTE, reconnect=True) as client:
            client.publish("t", "", lifetime=2 * MINUTE)
            client.post("t", "", lifetime=3 * MINUTE)
            client.publish_many("t", [""], lifetime=4 * MINUTE)
        with hearsay.subscribe("t", since=MINUTE, timeout=MINUTE, path=self.host.path) as messages:
            self.assertIsNone(hearsay.events(self.host.path, MINUTE).receive(MOMENT))
            self.assertEqual([messages.receive(MINUTE).lifetime for _ in range(3)], [120, 180, 240])
            self.assertIsNone(messages.receive(MOMENT))

    def test_requests(self):
        self.client.answer("t", lambda question: f"{question.timeout:.0f}")
        for answer in (self.client.ask_one("t", timeout=MINUTE), self.client.ask_all("t", timeout=MINUTE)[0],
                       next(hearsay.ask("t", timeout=MINUTE, path=self.host.path))):
            self.assertAlmostEqual(int(answer.text()), 50, delta=10)

    def test_jobs(self):
        self.client.create_queue("q", "t", since=MINUTE, expires=60 * MINUTE)
        self.assertEqual(self.client.queues()[0]["expires"], 3600)
        self.client.enqueue("q", "t", "", delay=MOMENT)
        with hearsay.jobs(queue="q", timeout=MINUTE, run_max=MINUTE, grace=MINUTE, cut_off_wait=timedelta.max,
                          path=self.host.path) as jobs:
            jobs.receive(MINUTE).release(MOMENT)
            with self.assertLogs("hearsay"):
                jobs.run(lambda job: (jobs.drain(), 1 / 0), retry_delay=60 * MINUTE)
        job = eventually(lambda: self.client.queue_jobs("q", state="delayed"), "the delay")[0]
        self.assertAlmostEqual(job["due_ms"] - job["created_ms"], 3_600_000, delta=100_000)

    def test_values_and_runs(self):
        self.client.set("k", "v", lifetime=MINUTE)
        with hearsay.watch("k", timeout=MINUTE, path=self.host.path) as values:
            self.assertIsNotNone(values.receive(MINUTE).until)
        hearsay.run(["true"], timeout=MINUTE, at_once=1, pause=MOMENT, wait_timeout=MINUTE, path=self.host.path)
        self.assertRaises(ValueError, hearsay.run, ["true"], later=MINUTE, path=self.host.path)  # under an hour

    def test_asyncio(self):
        async def main():
            async def fail_once(job):
                assert job.attempt == 2
                done.set()

            done = asyncio.Event()
            async with hearsay.AsyncClient(self.host.path, restart_wait=MINUTE) as client:
                await client.create_queue("q", "t")
                await client.publish("t", "", lifetime=MINUTE)
                self.assertEqual((await (await client.subscribe("t", since=MINUTE)).receive(MINUTE)).topic, "t")
                await client.work(fail_once, queue="q", timeout=MINUTE, run_max=MINUTE, retry_delay=MOMENT)
                await asyncio.wait_for(done.wait(), WAIT)

        with self.assertLogs("hearsay"):
            asyncio.run(main())


if __name__ == "__main__":
    unittest.main(verbosity=2)
