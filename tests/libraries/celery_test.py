"""Debian's Celery, with real workers, on the transport hearsay.kombu."""
import collections
import concurrent.futures
import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import time
import unittest

import celery
import kombu

from support.documents import ROOT, printed
from support.harness import HEARSAYD
from support.python_client import hearsay
from support.celery_app import WORKER
from support.waiting import PATIENCE, SLACK, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

WAIT = PATIENCE * SLACK


def kill(worker):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(worker.pid, signal.SIGKILL)
    worker.wait()


class Case(unittest.TestCase):
    def begin(self, hosts):
        self.hosts = self.enterContext(testing.Network(hosts)).hosts
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.client = self.enterContext(hearsay.Client(self.hosts[0].path))
        self.url = f"hearsay://{self.hosts[0].path}"
        self.app = self.enterContext(celery.Celery(broker=self.url, backend="rpc://"))
        (self.folder / "notes").touch()

    def start_worker(self, host, name, command=WORKER):
        command = [*command, "--hostname", f"{name}@test"]
        worker = subprocess.Popen(command, start_new_session=True, cwd=self.folder, env={
            **os.environ, "HEARSAY_SOCKET": host.path, "NOTES": str(self.folder / "notes"), "C_FORCE_ROOT": "1",
            "PYTHONPATH": f"{ROOT}/client/python:{ROOT}/tests"})
        self.addCleanup(kill, worker)
        return worker

    def await_workers(self, count):
        eventually(lambda: [queue["workers"] for queue in self.client.queues()] == [count], f"{count} workers")

    def notes(self):
        return (self.folder / "notes").read_text().splitlines()


class Features(Case):
    def test_tasks_results_and_remote_control(self):
        self.begin(2)
        send = self.app.send_task
        early = send("add", (2, 3))  # before there is a worker
        worker = self.start_worker(self.hosts[1], "one")
        self.assertEqual(early.get(WAIT), 5)
        with self.subTest("results that come before they are asked for"):
            results = [send("add", (number, 1)) for number in range(2)]
            eventually(results[-1].ready, "the last result")
            self.assertEqual([result.get(WAIT) for result in results], [1, 2])
        with self.subTest("countdown"):
            began, later = time.time(), send("clock", countdown=1)
            self.assertGreater(later.get(WAIT), began + 1)
            send("clock", countdown=3600)
            self.assertEqual(len(self.client.queue_jobs("celery", state="delayed")), 1)
            self.assertEqual(self.app.control.purge(), 1)
        with self.subTest("retries"):
            self.assertEqual(send("flaky", (2,)).get(WAIT), 2)
            self.assertRaisesRegex(OSError, "not now", send("flaky", (3,)).get, WAIT)
        with self.subTest("inspect and revoke"):
            inspect = self.app.control.inspect(["one@test"], timeout=WAIT)
            hanging = send("note", ("hanging", 600))
            eventually(lambda: [task["id"] for task in inspect.active()["one@test"]] == [hanging.id], "it to run")
            self.app.control.revoke(hanging.id, terminate=True)
            eventually(lambda: inspect.active() == {"one@test": []}, "it to be terminated")
            self.app.control.revoke("unwanted", reply=True, limit=1, timeout=WAIT)
            self.assertRaises(celery.exceptions.TaskRevokedError, send("clock", task_id="unwanted").get, WAIT)
        with self.subTest("a restart of the worker's daemon"):
            self.hosts[1].stop()
            during = send("add", (1, 1))
            self.hosts[1].start()
            self.assertEqual(during.get(WAIT), 2)
        with self.subTest("late acknowledgement, and a warm shutdown"):
            send("note", ("crashes", 600))
            eventually(lambda: "crashes 0" in self.notes(), "it to run")
            kill(worker)
            worker = self.start_worker(self.hosts[0], "two")
            send("note", ("ends", 1))
            eventually(lambda: {"crashes 1", "ends 0"} <= set(self.notes()), "both to run")
            worker.terminate()
            self.assertEqual(worker.wait(WAIT), 0)
            eventually(lambda: not self.client.queue_jobs("celery"), "all to be acknowledged")

    def test_the_application_of_the_manual(self):
        self.begin(1)
        (self.folder / "shop.py").write_text(printed("docs/CELERY.md", "Celery", "python"))
        self.start_worker(self.hosts[0], "one", [*WORKER[:4], "shop", *WORKER[5:]])
        self.assertEqual(self.app.send_task("shop.add", (2, 3)).get(WAIT), 5)

    def test_routing_and_what_is_refused(self):
        def received(key, durable):
            got, name = [], f"q{len(names)}"
            names.append(name)
            queue = kombu.Queue(name, exchange, key, auto_delete=not durable)
            with connection.Consumer(queue, callbacks=[lambda body, message: (got.append(body), message.ack())]):
                for each in keys:
                    connection.Producer().publish(each, exchange=exchange, routing_key=each)
                connection.Producer().publish("end", routing_key=name)
                while "end" not in got:
                    connection.drain_events(timeout=WAIT)
                with contextlib.suppress(socket.timeout):
                    connection.drain_events(timeout=0.1)
            return sorted(set(got) - {"end"})

        self.begin(1)
        connection, names = self.enterContext(kombu.Connection(self.url)), []
        keys = ["*", "a", "a.b", "a.b.c", "ab", "c"]
        for kind, key, expected in (("direct", "*", ["*"]), ("fanout", "a", keys), ("topic", "#", keys),
                                    ("topic", "a.#", ["a", "a.b", "a.b.c"]), ("topic", "#.c", ["a.b.c", "c"])):
            exchange = kombu.Exchange(kind, kind)
            for durable in (False, True):
                self.assertEqual(received(key, durable), expected, (kind, key, durable))
        eventually(lambda: not self.client.status()["api"]["subscribers"], "the subscriptions to end with their queues")
        self.assertRaises(NotImplementedError, received, "a.*", True)
        self.app.send_task("add", (1, 1))
        self.client.delete_queue("celery")
        with self.assertRaises(kombu.exceptions.OperationalError):
            self.app.send_task("add", (1, 1), retry=False)


class ThreeHosts(Case):
    def test_10000_tasks_are_done_although_a_host_is_killed(self):
        def send(number):
            self.app.send_task("note", (number, 0.01), ignore_result=True)

        def held_by(host):
            with hearsay.Client(host.path) as client:
                return sum(each["held"] for each in client.queues()[0]["hosts"] if each["label"] == host.name)

        self.begin(3)
        senders = self.enterContext(concurrent.futures.ThreadPoolExecutor(10))  # the size of Celery's pool
        list(senders.map(send, range(5_000)))
        workers = [self.start_worker(host, host.name) for host in self.hosts]
        self.await_workers(3)
        sending = senders.map(send, range(5_000, 10_000))
        eventually(lambda: len(self.notes()) > 500, "the work to begin", seconds=60)
        os.killpg(workers[2].pid, signal.SIGSTOP)  # so that it dies with tasks at hand
        eventually(lambda: held_by(self.hosts[2]) == 8, "its prefetch limit to be reached")
        self.hosts[2].kill()
        kill(workers[2])
        self.assertLess(len(self.notes()), 5_000, "most of the work is left")
        list(sending)
        eventually(lambda: len({line.split()[0] for line in self.notes()}) == 10_000, "all tasks", seconds=300)
        eventually(lambda: not self.client.queue_jobs("celery"), "the queue to be empty", seconds=120)
        notes = collections.Counter(self.notes())
        redelivered = sum(line.endswith(" 1") for line in notes)
        print(f"{redelivered} tasks were redelivered, and {sum(notes.values()) - 10_000} ran twice")
        self.assertGreater(redelivered, 0)
        self.assertEqual([line for line, count in notes.items() if count > 1 and line.endswith(" 0")], [])
        self.assertEqual([worker.poll() for worker in workers[:2]], [None, None])


if __name__ == "__main__":
    unittest.main(verbosity=2)
