"""What scenarios_test.py does not cover of post() in Python: options, threads, signals, forks and exits."""
import concurrent.futures
import os
import pickle
import signal
import subprocess
import sys
import threading
import unittest
from unittest import mock

from support.documents import ROOT
from support.harness import HEARSAYD
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing


class Posts(unittest.TestCase):
    def setUp(self):
        self.host = self.enterContext(testing.Network()).hosts[0]
        self.client = self.enterContext(hearsay.Client(self.host.path))

    def published(self):
        self.client.publish("t", "end")
        with hearsay.subscribe("t", path=self.host.path, since=60) as messages:
            return list(iter(lambda: messages.receive(PATIENCE).text(), "end"))

    def run_program(self, text, code=0):
        ended = subprocess.run([sys.executable, "-c", f"import hearsay\nclient = hearsay.Client()\n{text}"], text=True,
                               env={"PYTHONPATH": ROOT / "client/python", "HEARSAY_SOCKET": self.host.path},
                               capture_output=True, timeout=PATIENCE)
        self.assertEqual(ended.returncode, code, ended.stderr)
        return ended

    def test_each_message_has_its_own_options(self):
        messages = self.enterContext(hearsay.subscribe("t", path=self.host.path))
        headers = {}
        for number in range(6):
            headers["n"] = str(number // 2)
            self.client.post("t", "", headers=headers, lifetime=30 + number // 3)
        self.assertEqual([(message.headers["n"], message.lifetime) for message, _ in zip(messages, range(5))],
                         [("0", 30), ("0", 30), ("1", 30), ("1", 31), ("2", 31)])
        self.client.create_queue("work", "job")
        for job_id in "aabb":
            self.client.post("job", "", job_id=job_id)
        self.client.flush()
        self.assertEqual(len(self.client.queue_jobs("work")), 2)

    def test_addressed_and_sealed_messages_stay_so(self):
        messages = self.enterContext(hearsay.subscribe("t", path=self.host.path))
        kinds = [False] * 50 + [True] * 50
        key = self.client.call("key")["node"]
        for sealed in kinds:
            self.client.post("t", "", to=key, sealed=sealed)
        self.client.flush()
        self.assertEqual([messages.receive(PATIENCE).sealed for _ in kinds], kinds)

    def test_what_cannot_be_sent_fails_at_once(self):
        for topic, payload in ("t", bytes(2 << 20)), ("t" * 65_500, ""):
            self.assertRaises(hearsay.Refused, self.client.post, topic, payload)
        self.assertRaises(TypeError, self.client.post, 7, "")
        self.assertEqual(self.published(), [])
        self.client.close()
        self.assertRaises(hearsay.Closed, self.client.post, "t", "")

    def test_a_failure_ends_a_with_unless_another_exception_does(self):
        logged = self.enterContext(self.assertLogs("hearsay")).records
        with self.assertRaises(hearsay.PostFailed) as raised:
            with hearsay.Client(self.host.path) as client:
                client.post("", "")
        failure = pickle.loads(pickle.dumps(raised.exception))
        self.assertEqual((failure.count, failure.cause.code, failure.retryable), (1, "bad_topic", False))
        eventually(lambda: len(logged) == 1, "the failure in the log")
        ended = self.run_program("try:\n"
                                 "    with client: client.post('', ''), {}['key']\n"
                                 "except KeyError: print('caught')", 120)
        self.assertEqual(ended.stdout, "caught\n")

    def test_a_handler_of_the_log_can_use_the_client_whose_failure_it_gets(self):
        for number, call in enumerate(("post", "publish"), 1):
            self.run_program("import logging\n"
                             "class Handler(logging.Handler):\n"
                             "    def emit(self, record):\n"
                             "        if record.name == 'root':\n"
                             "            client.post('', '')\n"
                             "            for _ in range(20_000): client.post('u', '')\n"
                             "        else:\n"
                             f"            client.{call}('t', record.name)\n"
                             "logging.root.addHandler(Handler())\n"
                             "logging.error('')", 120)
            with hearsay.subscribe("t", path=self.host.path, since=60) as messages:
                self.assertEqual([messages.receive(PATIENCE).text() for _ in range(number)], ["hearsay"] * number)

    def test_threads_and_a_signal_handler_keep_their_order(self):
        def post(name, count):
            for number in range(count):
                self.client.post("t", f"{name} {number}")

        def handle(*_):
            self.client.post("t", "signal")
            self.client.flush()
            handled.append(None)
            signal.setitimer(signal.ITIMER_REAL, 0.001)

        handled = []
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, handle))
        with concurrent.futures.ThreadPoolExecutor() as threads:
            handle()
            others = [threads.submit(post, name, 3000) for name in "ab"]
            post("c", 3000)
            signal.signal(signal.SIGALRM, signal.SIG_IGN)
            signal.setitimer(signal.ITIMER_REAL, 0)
        self.assertEqual([other.result() for other in others], [None, None])
        texts = self.published()
        self.assertEqual(texts.count("signal"), len(handled))
        for name in "abc":
            self.assertEqual([text for text in texts if text[0] == name], [f"{name} {n}" for n in range(3000)])

    def test_the_thread_and_its_connection_end_when_nothing_is_left(self):
        eventually(lambda: threading.active_count() == 1, "the threads of earlier tests to end")
        before = threading.active_count(), self.client.status()["api"]["clients"]
        self.client.post("t", "")
        self.client.flush()
        eventually(lambda: (threading.active_count(), self.client.status()["api"]["clients"]) == before, "their end")

    def test_a_restart_between_the_connection_and_its_first_write_loses_nothing(self):
        connect = hearsay._outbox._connect_within

        def connect_and_restart(*given):
            connection = connect(*given)
            if patched.call_count == 1:
                self.host.stop()
                self.host.start()
            return connection

        with mock.patch("hearsay._outbox._connect_within", side_effect=connect_and_restart) as patched:
            self.client.post("t", "first")
            self.client.flush()
        self.assertEqual(self.published(), ["first"])

    def test_a_pool_that_terminates_its_processes_loses_nothing_and_raises_a_refusal(self):
        program = ("import multiprocessing\n"
                   "def post(topic):\n"
                   "    for _ in range(500): client.post(topic, '')\n"
                   "with multiprocessing.get_context('fork').Pool(2) as pool: pool.map(post, ['{0}', '{0}'])")
        self.run_program(program.format("t"))
        self.assertEqual(len(self.published()), 1000)
        self.client.create_queue("small", "job", max_jobs=3)
        self.assertIn("PostFailed", self.run_program(program.format("job"), code=1).stderr)

    def test_a_refusal_fails_a_process_of_multiprocessing(self):
        self.client.create_queue("small", "job", max_jobs=1)
        self.client.publish("job", "")
        ended = self.run_program("import multiprocessing\n"
                                 "child = multiprocessing.get_context('fork').Process(target=client.post, "
                                 "args=('job', ''))\n"
                                 "child.start(); child.join(); raise SystemExit(child.exitcode)", code=1)
        self.assertIn("PostFailed", ended.stderr)

    def test_a_child_sends_its_own_messages_and_not_those_of_its_parent(self):
        self.run_program("import multiprocessing\n"
                         "for _ in range(3000): client.post('t', 'parent')\n"
                         "multiprocessing.get_context('fork').Process(target=client.post, args=('t', 'child')).start()")
        texts = self.published()
        self.assertEqual((texts.count("parent"), texts.count("child")), (3000, 1))

    def test_daemon_threads_that_keep_posting_do_not_keep_the_program(self):
        self.run_program("import atexit, threading, time\n"
                         "def measure():\n"
                         "    while True: client.post('u', ''), time.sleep(0.001)\n"
                         "for _ in range(3): threading.Thread(target=measure, daemon=True).start()\n"
                         "atexit.register(client.post, 't', 'exit handler')\n"
                         "threading.Timer(0.2, client.post, ('t', 'last thread')).start()\n"
                         "client.post('t', 'main')")
        self.assertEqual(sorted(self.published()), ["exit handler", "last thread", "main"])

    def test_an_exit_handler_can_post_and_a_failure_at_the_exit_is_logged(self):
        ended = self.run_program("import atexit\natexit.register(client.post, 't', 'last')\nclient.post('', '')", 120)
        self.assertIn("posted messages may not have been published: a topic has", ended.stderr)
        self.assertEqual(self.published(), ["last"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
