"""The threads of Python's blocking Client: signals, drains and a limit that changes."""
import asyncio
import os
import queue
import signal
import subprocess
import sys
import threading
import unittest

from support.documents import ROOT
from support.harness import HEARSAYD
from support.python_client import hearsay
from support.waiting import PATIENCE, SLACK, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

WAIT = PATIENCE * SLACK

# Its handler outlasts the signal, and then needs the lock of the log and the client.
PROGRAM = """
import functools, logging, os, signal, sys, threading, time
import hearsay

log = logging.StreamHandler(sys.stdout)
logging.root.addHandler(log)
began, may_end = threading.Event(), threading.Event()

def handle(_):
    began.set()
    may_end.wait()
    time.sleep(0.2)
    logging.warning("finished")
    return client.publish("done", "")

def signal_while_logging(handler):
    signal.signal(signal.SIGTERM, handler)
    with log.lock:
        may_end.set()
        signal.raise_signal(signal.SIGTERM)

def signal_while_waiting(number):
    def send():
        main = threading.main_thread().ident
        while sys._current_frames()[main].f_code is not hearsay._threads._Latch.wait.__code__:
            time.sleep(0.01)
        time.sleep(0.05)
        signal.pthread_kill(main, number)
    threading.Thread(target=send).start()

signal.signal(signal.SIGINT, signal.default_int_handler)
client = hearsay.Client()
service = client.work(handle, queue="q") if sys.argv[1] == "work" else client.answer("t", handle, limit=2)
print("ready", flush=True)
began.wait()
"""


class Case(unittest.TestCase):
    def setUp(self):
        self.host, = self.enterContext(testing.Network()).hosts
        self.client = self.enterContext(hearsay.Client(self.host.path))
        self.client.create_queue("q", "t")


class Signals(Case):
    def start(self, text, kind):
        program = self.enterContext(subprocess.Popen(
            [sys.executable, "-c", PROGRAM + text, kind], stdout=subprocess.PIPE, text=True,
            env={"PYTHONPATH": ROOT / "client/python", "HEARSAY_SOCKET": self.host.path}))
        self.addCleanup(program.kill)
        self.assertEqual(program.stdout.readline(), "ready\n")
        return program

    def check(self, text, said="finished\n"):
        """The program finishes the job or the request that it has when the signal comes."""
        for kind in ("work", "answer"):
            with self.subTest(kind):
                program = self.start(text, kind)
                (self.client.publish if kind == "work" else self.client.ask_one)("t", "")
                self.assertEqual((program.communicate(timeout=WAIT)[0], program.returncode), (said, 0))
                eventually(lambda: not self.client.queue_jobs("q"), "the job to be done")

    def test_after_ctrl_c_drain_waits_for_the_handlers(self):
        self.check("signal_while_waiting(signal.SIGINT)\n"
                   "try: service.wait()\n"
                   "except KeyboardInterrupt: may_end.set(), service.drain(), os._exit(0)")

    def test_a_signal_handler_that_has_interrupted_wait_waits_for_the_handlers(self):
        self.check("signal.signal(signal.SIGTERM, lambda *_: (may_end.set(), service.drain(), os._exit(0)))\n"
                   "signal_while_waiting(signal.SIGTERM)\n"
                   "service.wait()")

    def test_a_signal_handler_can_drain_while_the_program_logs(self):
        self.check("def stop(word, number, frame): service.drain(), print(word)\n"
                   "signal_while_logging(functools.partial(stop, 'draining'))\n"
                   "service.wait()\n"
                   "print('drained')", "draining\nfinished\ndrained\n")

    def test_the_end_of_the_program_waits_for_the_drain_of_a_signal_handler(self):
        self.check("signal_while_logging(lambda *_: (service.drain(), sys.exit()))")

    def test_closing_the_client_waits_for_the_drain_of_a_signal_handler(self):
        self.check("with client: signal_while_logging(lambda *_: service.drain())\nos._exit(0)")

    def test_a_signal_handler_can_drain_and_then_close_the_client(self):
        self.check("signal_while_logging(lambda *_: (service.drain(), client.close()))")

    def test_ctrl_c_gives_up_a_drain_whose_handler_hangs(self):
        program = self.start("signal.signal(signal.SIGTERM, lambda *_: service.drain())\n"
                             "signal.raise_signal(signal.SIGTERM)\n"
                             "sys.stderr = None\n"
                             "signal_while_waiting(signal.SIGINT)\n"
                             "client.close()", "work")
        self.client.publish("t", "")
        self.assertEqual(program.wait(WAIT), -signal.SIGINT)


class Limits(Case):
    def setUp(self):
        super().setUp()
        self.started, self.may_end = queue.SimpleQueue(), threading.Semaphore(0)
        self.addCleanup(self.may_end.release, 100)

    def hold(self, job):
        self.started.put(job.text())
        self.may_end.acquire()

    def confirm_and_hold(self, job):
        job.confirm()
        self.hold(job)

    def test_a_higher_limit_adds_threads_to_a_worker_that_has_been_busy(self):
        worker = self.client.work(self.hold, queue="q")
        self.may_end.release(20)
        self.client.publish_many("t", ["early"] * 20)
        self.assertEqual([self.started.get(timeout=WAIT) for _ in range(20)], ["early"] * 20)
        worker.set_limit(4)
        self.client.publish_many("t", ["late"] * 4)
        self.assertEqual([self.started.get(timeout=WAIT) for _ in range(4)], ["late"] * 4)

    def test_a_job_that_waits_behind_a_handler_follows_the_limit(self):
        worker = self.client.work(self.confirm_and_hold, queue="q")
        self.client.publish_many("t", ["first", "second"])
        self.assertEqual(self.started.get(timeout=WAIT), "first")
        self.assertRaises(queue.Empty, self.started.get, timeout=0.2)
        worker.set_limit(2)
        self.assertEqual(self.started.get(timeout=WAIT), "second")
        worker.set_limit(1)
        self.may_end.release()
        self.client.publish("t", "third")
        self.assertRaises(queue.Empty, self.started.get, timeout=0.2)
        self.may_end.release()
        self.assertEqual(self.started.get(timeout=WAIT), "third")

    def test_a_higher_limit_starts_a_job_that_waits_behind_a_task(self):
        async def confirm_and_hang(job):
            job.confirm()
            started.put_nowait(job.text())
            await asyncio.Event().wait()

        async def main():
            async with hearsay.AsyncClient(self.host.path) as client:
                worker = await client.work(confirm_and_hang, queue="q")
                await client.publish_many("t", ["first", "second"])
                await started.get()
                await asyncio.sleep(0.2)
                worker.set_limit(2)
                return await asyncio.wait_for(started.get(), WAIT)

        started = asyncio.Queue()
        self.assertEqual(asyncio.run(main()), "second")


if __name__ == "__main__":
    unittest.main(verbosity=2)
