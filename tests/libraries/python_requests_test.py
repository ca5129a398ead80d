"""What scenarios_test.py does not cover of requests in Python: threads, signals and forks."""
import asyncio
import concurrent.futures
import dataclasses
import os
import pickle
import select
import signal
import subprocess
import sys
import threading
import time
import unittest
import unittest.mock

from support.documents import ROOT
from support.harness import HEARSAYD
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

RESPONDER = """
import signal, sys, hearsay

def work(question):
    print("began", flush=True)
    return sys.stdin.readline().strip()

hearsay.answer("work", work, path=sys.argv[1], drain_on=signal.SIGTERM)
"""


class Requests(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.host = self.enterContext(testing.Network()).hosts[0]
        self.path = self.host.path
        self.client = self.enterContext(hearsay.Client(self.path))
        self.threads = self.enterContext(concurrent.futures.ThreadPoolExecutor(300))

    def questions(self, topic="work", limit=1000):
        return self.enterContext(hearsay.questions(topic, path=self.path, limit=limit))

    def ask(self, payload="", topic="work", timeout=PATIENCE):
        return hearsay.ask_one(topic, payload, path=self.path, timeout=timeout).text()

    def connections(self):
        return self.client.status()["api"]["clients"]

    def test_300_threads_ask_over_few_connections_and_leave_none(self):
        questions = self.questions()
        before = self.connections()
        calls = [self.threads.submit(self.ask, str(number)) for number in range(300)]
        asked = [questions.receive(PATIENCE) for _ in calls]
        self.assertLessEqual(self.connections() - before, 9)
        if (child := os.fork()) == 0:  # it has none of these threads, and must not touch their connection
            os._exit(int(self.ask("child") != "child"))
        for question in [questions.receive(PATIENCE), *reversed(asked)]:
            questions.reply(question, question.payload)
        self.assertEqual([call.result() for call in calls], [str(number) for number in range(300)])
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        eventually(lambda: self.connections() == before, "the connections to close")

    def count_connections(self):
        """A list that gets an entry for each new connection. A busy machine must not make one seem idle."""
        opened, connect = [], hearsay._Connection.__init__
        self.threads.submit((questions := self.questions()).run, lambda question: question.payload)
        self.addCleanup(questions.drain)
        self.enterContext(unittest.mock.patch.object(
            hearsay._Connection, "__init__", lambda *given: opened.append(connect(*given))))
        for module in hearsay._ask_alone, hearsay._ask_one:
            self.enterContext(unittest.mock.patch.object(module, "_LINGER", 1))
        return opened

    def test_a_loop_keeps_its_connection_which_no_child_or_later_daemon_gets(self):
        opened, before = self.count_connections(), self.connections()
        self.assertEqual([self.ask(str(number)) for number in range(50)], [str(number) for number in range(50)])
        self.assertLessEqual(len(opened), 2)
        if (child := os.fork()) == 0:
            opened.clear()
            os._exit(int((self.ask("child"), len(opened)) != ("child", 1)))
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        eventually(lambda: self.connections() == before, "the connection to close")
        self.assertEqual([self.ask("a"), self.ask("b")], ["a", "b"])
        self.host.kill()
        self.assertRaises(hearsay.NotRunning, self.ask, timeout=0.1)  # and not Closed, which is not retryable

    def test_tasks_keep_their_connection_and_their_loop_leaves_none(self):
        async def ask(count):
            for _ in range(count):
                await hearsay.ask_one_async("work", path=self.path)

        opened, before = self.count_connections(), self.connections()
        asyncio.run(ask(50))
        self.assertEqual(len(opened), 1)
        eventually(lambda: self.connections() == before, "the connection to close with its loop")
        for _ in range(5):
            self.addCleanup((forgotten := asyncio.new_event_loop()).close)
            forgotten.run_until_complete(ask(2))
        eventually(lambda: self.connections() == before + 1, "only the last one to be left")

    async def test_the_requests_and_replies_of_one_turn_share_their_writes(self):
        async def echo(question):
            await everybody.wait()
            return question.payload

        writes, send, everybody = [], hearsay._Connection.send_some, asyncio.Barrier(256)
        self.enterContext(unittest.mock.patch.object(hearsay._async_connection, "_GATHER_TIME", PATIENCE))
        async with hearsay.AsyncClient(self.path) as client:
            await client.answer("work", echo, limit=256)
            with unittest.mock.patch.object(hearsay._Connection, "send_some",
                                            lambda *given: writes.append(None) or send(*given)):
                await asyncio.gather(*(client.ask_one("work") for _ in range(256)))
        self.assertLessEqual(len(writes), 24)

    async def test_a_reply_does_not_wait_for_later_handlers_that_keep_the_loop_busy(self):
        async def compute(question):
            await everybody.wait()
            eventually(lambda: sum(call.done() for call in calls) == len(handled), "the earlier replies")
            handled.append(question)
            time.sleep(0.01)
            return ""

        handled, everybody = [], asyncio.Barrier(4)
        async with hearsay.AsyncClient(self.path) as client:
            await client.answer("work", compute, limit=4)
            calls = [self.threads.submit(self.ask) for _ in range(4)]
            self.assertEqual(await asyncio.gather(*map(asyncio.wrap_future, calls)), [""] * 4)

    async def test_a_task_is_cancelled_alone_before_or_after_its_request_has_an_id(self):
        questions = self.questions()
        early, late, kept = (asyncio.create_task(hearsay.ask_one_async("work", word, path=self.path, timeout=600))
                             for word in ("early", "late", "kept"))
        await asyncio.sleep(0)
        early.cancel()
        asked = {}
        while not {"late", "kept"} <= asked.keys():
            question = await asyncio.to_thread(questions.receive, PATIENCE)
            asked[question.text()] = question
        self.assertFalse(asked["late"].cancelled)
        late.cancel()
        await asyncio.to_thread(eventually, lambda: all(asked[word].cancelled for word in asked.keys() - {"kept"}),
                                "the cancellations")
        self.assertGreater(pickle.loads(pickle.dumps(asked["kept"])).time_left(), 500)
        questions.reply(asked["kept"], "yes")
        self.assertEqual((await kept).text(), "yes")

    async def test_a_bad_request_fails_alone_and_the_end_of_the_daemon_fails_all(self):
        questions = self.questions()
        waiting = asyncio.create_task(hearsay.ask_one_async("work", path=self.path, timeout=600))
        question = await asyncio.to_thread(questions.receive, PATIENCE)
        for code, options in (("bad_timeout", {"timeout": 7200}), ("bad_request", {"timeout": "soon"}),
                              ("bad_headers", {"headers": {"no name": ""}}),
                              ("payload_too_large", {"payload": bytes(2 << 20)})):
            with self.assertRaises(hearsay.Refused) as refused:
                await hearsay.ask_one_async("work", path=self.path, **options)
            self.assertEqual((refused.exception.code, refused.exception.retryable), (code, False))
        self.assertFalse(waiting.done())
        self.host.kill()
        with self.assertRaises(hearsay.Closed) as closed:
            await waiting
        with self.assertRaises(hearsay.NotRunning) as absent:
            await hearsay.ask_one_async("work", path=self.path, timeout=0.3)
        self.assertEqual((closed.exception.retryable, absent.exception.retryable, question.cancelled),
                         (False, True, True))

    async def test_large_payloads_share_a_connection(self):
        questions = self.questions(limit=2)
        running = self.threads.submit(questions.run, lambda question: question.payload)
        payloads = [os.urandom(1 << 20) for _ in range(6)]
        answers = await asyncio.gather(*(hearsay.ask_one_async("work", one, path=self.path, timeout=PATIENCE)
                                         for one in payloads))
        self.assertTrue([answer.payload for answer in answers] == payloads)
        questions.drain()
        running.result(PATIENCE)

    def test_a_question_that_is_read_while_a_reply_waits_for_room_is_answered(self):
        def poll(descriptor, events, seconds):
            if events == select.POLLIN and threading.current_thread() is reader[0]:
                time.sleep(0.1)  # a handler that waits to write sees the input first
            return plain_poll(descriptor, events, seconds)

        def run():
            reader[0] = threading.current_thread()
            questions.run(answer)

        def answer(question):
            if question.payload != b"large":
                return "small"
            later.append(self.threads.submit(self.ask))
            time.sleep(0.03)
            return bytes(1 << 20)

        questions, reader, later, plain_poll = self.questions(limit=2), [None], [], hearsay._connection._poll
        with unittest.mock.patch("hearsay._connection._poll", poll):
            running = self.threads.submit(run)
            for _ in range(3):
                self.ask("large")
                self.assertEqual(later.pop().result(PATIENCE / 4), "small")
            questions.drain()
            running.result(PATIENCE)

    def test_an_interrupted_call_is_cancelled(self):
        def interrupt():
            question = questions.receive(PATIENCE)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
            eventually(lambda: question.cancelled, "the cancellation")

        questions = self.questions()
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, signal.default_int_handler))
        with self.assertRaises(KeyboardInterrupt):
            responder = self.threads.submit(interrupt)
            self.ask(timeout=600)
        responder.result()

    def test_a_late_question_is_not_given_out_and_frees_its_place(self):
        questions = self.questions(limit=2)
        self.threads.submit(self.ask, "slow")
        slow = questions.receive(PATIENCE)
        with self.assertRaises(hearsay.Unanswered) as silent:
            self.ask("late", timeout=0.01)
        self.assertFalse(silent.exception.retryable)
        self.assertFalse(slow.cancelled)  # this reads the late one, whose time counts from now
        time.sleep(0.2)
        call = self.threads.submit(self.ask, "timely")
        question = questions.receive(PATIENCE)
        questions.reply(question, question.payload)
        self.assertEqual(call.result(), "timely")
        questions.reply(slow, "")

    def test_answer_drains_on_its_signal_and_ends_on_a_second(self):
        for is_impatient in (False, True):
            with subprocess.Popen([sys.executable, "-c", RESPONDER, self.path], stdin=subprocess.PIPE, text=True,
                                  stdout=subprocess.PIPE, env={"PYTHONPATH": ROOT / "client/python"}) as process:
                self.addCleanup(process.kill)
                eventually(lambda: self.client.values("hearsay/answers"), "the responder")
                call = self.threads.submit(self.ask)
                self.assertEqual(process.stdout.readline(), "began\n")
                process.terminate()
                eventually(lambda: not self.client.values("hearsay/answers"), "it to take no more requests")
                if is_impatient:
                    process.terminate()
                    self.assertEqual(process.wait(PATIENCE), -signal.SIGTERM)
                    self.assertIsInstance(call.exception(), hearsay.Unanswered)
                else:
                    print("done", file=process.stdin, flush=True)
                    self.assertEqual((call.result(), process.wait(PATIENCE)), ("done", 0))

    def test_a_question_is_plain_data_to_dataclasses(self):
        questions = self.questions()
        call = self.threads.submit(self.ask, "data")
        question = questions.receive(PATIENCE)
        fields = dataclasses.asdict(question)
        self.assertEqual([name for name in fields if name.startswith("_")], [])
        self.assertEqual(hearsay.Question(**fields), question)
        questions.reply(dataclasses.replace(question, topic="other"), fields["payload"])
        self.assertEqual(call.result(), "data")

    def test_system_exit_in_a_thread_ends_the_run(self):
        questions = self.questions(limit=2)
        call = self.threads.submit(self.ask)
        with self.assertRaises(SystemExit):
            questions.run(sys.exit)
        self.assertIsInstance(call.exception(), hearsay.Unanswered)


if __name__ == "__main__":
    unittest.main(verbosity=2)
