"""Debian's Celery, with real workers, on the transport hearsay.kombu."""
import collections
import concurrent.futures
import contextlib
import datetime
import itertools
import os
import signal
import socket
import subprocess
import threading
import time
import unittest
import unittest.mock

from support import machine
from support.celery_case import WAIT, Case, kill
from support.documents import printed
from support.python_client import hearsay
from support.waiting import eventually

with contextlib.suppress(ImportError):  # main() then skips the cases
    import celery
    import kombu

    from support.celery_app import WORKER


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
            self.await_empty_queue()  # a result can overtake its task's acknowledgement
            send("clock", countdown=3600)
            send("clock", eta=datetime.datetime.utcnow() + datetime.timedelta(hours=1))
            self.assertEqual(len(self.client.queue_jobs("celery", state="delayed")), 2)
            self.assertEqual(self.app.control.purge(), 2)
        with self.subTest("arguments or a result that are too large"):
            self.assertRaisesRegex(kombu.exceptions.EncodeError, "1 MiB", send, "add", ("x" * 800_000, ""))
            self.assertRaisesRegex(kombu.exceptions.EncodeError, "1 MiB", send("text", (800_000,)).get, WAIT)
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
            self.await_empty_queue()

    def test_the_application_of_the_manual(self):
        self.begin(1)
        (self.folder / "shop.py").write_text(printed("docs/use/CELERY.md", "Celery", "python"))
        self.start_worker(self.hosts[0], "one", [*WORKER[:4], "shop", *WORKER[5:]])
        self.assertEqual(self.application("shop").send_task("shop.add", (2, 3)).get(WAIT), 5)

    def test_an_application_without_a_prefix_does_not_start(self):
        self.begin(1)
        for options in ({}, {"prefix": None}, {"prefix": ""}):
            app = celery.Celery(broker=self.url, broker_transport_options=options)
            self.assertRaisesRegex(ValueError, 'broker_transport_options.*use "kombu"', app.send_task, "add", (2, 3))
        ended = subprocess.run(WORKER, env={**self.environment(self.hosts[0]), "BROKER_PREFIX": ""}, text=True,
                               capture_output=True, timeout=3 * WAIT)
        self.assertEqual(ended.returncode, 1)
        self.assertIn("needs the transport option `prefix`", ended.stdout + ended.stderr)
        self.assertEqual(self.client.queues(), [])

    def test_two_applications_each_do_all_their_tasks(self):
        self.begin(1)
        (self.folder / "shop.py").write_text(printed("docs/use/CELERY.md", "Celery", "python"))
        self.start_worker(self.hosts[0], "shop", [*WORKER[:4], "shop", *WORKER[5:]])
        self.start_worker(self.hosts[0], "tasks")
        eventually(lambda: [queue["workers"] for queue in self.client.queues()] == [1, 1], "both workers")
        # The name and the topics of the first queue are those under which 0.6.0 stored tasks by default.
        self.assertEqual({queue["name"]: set(queue["topics"]) for queue in self.client.queues()},
                         {"celery": {"kombu//celery", "kombu/celery/celery"},
                          "shop.celery": {"shop//celery", "shop/celery/celery"}})
        for app, task in ((self.app, "add"), (self.application("shop"), "shop.add")):
            results = [app.send_task(task, (number, 0)) for number in range(20)]
            self.assertEqual([result.get(WAIT) for result in results], list(range(20)))

    def test_routing_and_what_is_refused(self):
        def received(key, durable, expected=()):
            got, name = [], f"q{len(names)}"
            names.append(name)
            queue = kombu.Queue(name, exchange, key, auto_delete=not durable)
            with connection.Consumer(queue, callbacks=[lambda body, message: (got.append(body), message.ack())]):
                for each in keys:
                    connection.Producer().publish(each, exchange=exchange, routing_key=each)
                connection.Producer().publish("end", routing_key=name)
                while not {"end", *expected} <= set(got):  # different bindings keep no order
                    connection.drain_events(timeout=WAIT)
                with contextlib.suppress(socket.timeout):
                    connection.drain_events(timeout=0.1)
            return sorted(each for each in got if each != "end")

        self.begin(1)
        connection, names = self.connect(), []
        keys = ["*", "a", "a.a", "a.b", "a.b.c", "ab", "c"]
        for kind, key, expected in (("direct", "*", ["*"]), ("fanout", "a", keys), ("topic", "#", keys),
                                    ("topic", "a.#", ["a", "a.a", "a.b", "a.b.c"]), ("topic", "#.c", ["a.b.c", "c"]),
                                    ("topic", "#.a.#", ["a", "a.a", "a.b", "a.b.c"])):
            exchange = kombu.Exchange(kind, kind)
            for durable in (False, True):
                self.assertEqual(received(key, durable, expected), expected, (kind, key, durable))
        eventually(lambda: not self.client.status()["api"]["subscribers"], "the subscriptions to end with their queues")
        exchange = kombu.Exchange("headers", "headers")
        self.assertRaises(NotImplementedError, received, "a", True)
        self.app.send_task("add", (1, 1))
        self.client.delete_queue("celery", force=True)
        with self.assertRaises(kombu.exceptions.OperationalError):
            self.app.send_task("add", (1, 1), retry=False)

    def test_a_restart_of_the_daemon_runs_no_prefetched_task_twice(self):
        self.begin(1)
        for number in range(10):
            self.app.send_task("wait", (number, str(self.folder / "go")), ignore_result=True)
        worker = self.start_worker(self.hosts[0], "one")
        inspect = self.app.control.inspect(["one@test"], timeout=WAIT)
        eventually(lambda: len(self.notes()) == 2 and len(self.client.queue_jobs("celery")) == 8, "two tasks to run")
        eventually(lambda: len(inspect.reserved()["one@test"]) == 8, "the others to be prefetched")
        self.hosts[0].stop()
        self.hosts[0].start()
        self.await_workers(1)
        (self.folder / "go").touch()
        self.await_empty_queue()
        worker.terminate()
        self.assertEqual(worker.wait(WAIT), 0)
        self.assertEqual(sorted(self.notes()), [str(number) for number in range(10)])

    def test_a_revocation_outlasts_a_rolling_deployment(self):
        self.begin(1)
        old = self.start_worker(self.hosts[0], "old")
        self.await_workers(1)
        self.app.control.revoke("unwanted", reply=True, limit=1, timeout=WAIT)

        def has_learnt():  # Celery waits only a second for the other workers
            new = self.start_worker(self.hosts[0], "new")
            self.await_workers(2)
            if self.app.control.inspect(["new@test"], timeout=WAIT).revoked() == {"new@test": ["unwanted"]}:
                return True
            kill(new)
            return self.await_workers(1)

        eventually(has_learnt, "a new worker to learn of it")
        kill(old)
        self.assertRaises(celery.exceptions.TaskRevokedError, self.app.send_task("clock", task_id="unwanted").get, WAIT)

    def test_a_task_that_kombu_sends_again_is_stored_once(self):
        self.begin(1)
        publish, calls = hearsay.Client.publish, []

        def lose_first_reply(*arguments, **keys):
            calls.append(publish(*arguments, **keys))
            if len(calls) == 1:
                raise hearsay.Closed

        with unittest.mock.patch.object(hearsay.Client, "publish", lose_first_reply):
            for _ in range(2):  # the application may use an id again
                self.app.send_task("clock", task_id="same")
        self.assertEqual((len(calls), len(self.client.queue_jobs("celery"))), (3, 2))

    def test_a_forked_web_server_gets_an_early_result(self):
        self.begin(1)
        self.start_worker(self.hosts[0], "one")
        self.app.send_task("clock")
        if (child := os.fork()) == 0:
            try:
                with hearsay.subscribe(f"kombu//{self.app.thread_oid}", path=self.hosts[0].path) as results:
                    result = self.app.send_task("add", (2, 3))
                    while result.id not in results.receive(WAIT).text():
                        pass
                os._exit(result.get(WAIT))
            finally:
                os._exit(1)
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), 5)


class Leases(Case):
    def send(self, word):
        return self.app.send_task("wait_late", (word, str(self.folder / "go")))

    def test_running_and_prefetched_tasks_outlive_restarts_of_the_daemon(self):
        self.begin(1)
        for number in range(6):
            self.send(number)
        self.start_worker(self.hosts[0], "one")
        eventually(lambda: len(self.notes()) == 2, "two tasks to run")
        self.hosts[0].stop()
        self.hosts[0].start()
        self.await_workers(1)
        self.hosts[0].stop()
        time.sleep(0.5)
        (self.folder / "go").touch()
        time.sleep(0.5)
        self.assertEqual(len(self.notes()), 2, "another worker might have the prefetched ones")
        self.hosts[0].start()
        self.await_empty_queue()
        self.assertEqual(sorted(self.notes()), list("012345"))

    def test_the_time_that_a_daemon_takes_to_stop_is_no_outage(self):
        self.begin(1)
        host, threads = self.hosts[0], self.enterContext(concurrent.futures.ThreadPoolExecutor(3))
        queue = self.connect().SimpleQueue("q")
        # As during a handover, it has no socket and leaves its connections unanswered.
        host._process.send_signal(signal.SIGSTOP)
        os.unlink(host.path)
        calls = [threads.submit(queue.put, number) for number in range(3)]
        time.sleep(5)
        host.kill()
        host.start()
        for call in calls:
            call.result(WAIT)
        self.assertEqual(len(self.client.queue_jobs("q")), 3)

    def test_cancel_with_stop_ends_running_and_prefetched_tasks(self):
        self.begin(1)
        results = [self.send(number) for number in range(3)]
        self.start_worker(self.hosts[0], "one")
        eventually(lambda: len(self.notes()) == 2, "two tasks to run")
        for job in reversed(self.client.queue_jobs("celery")):
            self.client.cancel_jobs("celery", job["id"], stop=True)
        for result in results:
            self.assertRaises(celery.exceptions.TaskRevokedError, result.get, WAIT)
        self.assertEqual((self.app.send_task("add", (1, 2)).get(WAIT), len(self.notes())), (3, 2))


class Kombu(Case):
    def setUp(self):
        self.begin(1)

    def test_workers_share_a_queue_that_is_not_durable(self):
        self.connect().Producer().publish("", routing_key="q", declare=[kombu.Queue("q", durable=False)])
        self.assertEqual(len(self.client.queue_jobs("q")), 1)

    def test_a_prefix_keeps_applications_apart(self):
        queues = {prefix: self.connect(prefix=prefix).SimpleQueue("celery") for prefix in ("kombu", "shop", "a/blog")}
        for prefix, queue in queues.items():
            queue.put(prefix)
        for prefix, queue in queues.items():
            self.assertEqual(queue.get(timeout=WAIT).payload, prefix)
        self.assertEqual([len(self.client.queue_jobs(each["name"])) for each in self.client.queues()], [1, 1, 1])

    def test_two_copies_are_refused_on_one_host(self):
        with self.assertRaises(hearsay.Refused) as refused:
            self.connect(copies=2).SimpleQueue("q").put("")
        self.assertEqual(refused.exception.code, "too_few_copies")

    def test_a_requeued_message_is_redelivered(self):
        queue = self.connect().SimpleQueue("q")
        queue.put("")
        queue.get(timeout=WAIT).requeue()
        self.assertTrue(queue.get(timeout=WAIT).delivery_info["redelivered"])

    def test_a_message_that_a_closed_consumer_had_is_redelivered(self):
        with self.connect() as connection:
            queue = connection.SimpleQueue("q")
            queue.put("")
            queue.get(timeout=WAIT)
        self.assertTrue(self.connect().SimpleQueue("q").get(timeout=WAIT).delivery_info["redelivered"])

    def test_a_consumer_serves_a_later_binding_and_fails_foreign_jobs_for_good(self):
        queue = self.connect().SimpleQueue("q")
        self.assertRaises(queue.Empty, queue.get, timeout=0.01)
        later = kombu.Queue("q", kombu.Exchange("later"), "key")
        self.client.publish("kombu//q", "no JSON")
        self.connect().Producer().publish("", exchange="later", routing_key="key", declare=[later])
        with self.assertLogs("hearsay"):
            queue.get(timeout=WAIT).ack()
        eventually(lambda: self.client.queue_jobs("q", state="failed"), "the foreign job to fail")

    def test_the_options_of_a_worker_reach_the_daemon(self):
        given = {"grace": 20, "cut_off_wait": "forever", "visibility_timeout": 90}
        for options, expected in (({}, [None, 300, 3600]), (given, [20, "forever", 90])):
            queue = self.connect(**options).SimpleQueue("q")
            queue.consumer.consume()
            request = queue.channel._shares[0].worker._request_now()
            self.assertEqual([request.get(key) for key in ("grace", "cut_off_wait", "timeout")], expected)

    def test_a_queue_expires_once_it_is_empty_and_unused(self):
        connection, arguments = self.connect(), {"x-expires": 2000}
        connection.SimpleQueue("full", queue_args=arguments).put("")
        connection.SimpleQueue("used", queue_args=arguments).consumer.consume()
        connection.SimpleQueue("plain", queue_opts={"durable": False})
        connection.SimpleQueue("by_argument", queue_opts={"durable": False}, queue_args=arguments)
        connection.SimpleQueue("by_option", queue_opts={"expires": 2})
        eventually(lambda: {each["name"] for each in self.client.queues()} == {"full", "used", "plain"}, "two to go")

    def test_a_queue_that_has_expired_comes_back_with_its_next_use(self):
        connection = self.connect()
        written, read = (connection.SimpleQueue(name, queue_opts={"expires": 2}) for name in ("written", "read"))
        eventually(lambda: not self.client.queues(), "both to go")
        written.put("one")
        read.consumer.consume()
        self.assertEqual([(len(each["topics"]), each["expires"]) for each in self.client.queues()], [(2, 2)] * 2)
        self.assertEqual(written.get(timeout=WAIT).payload, "one")

    def test_a_queue_that_was_deleted_comes_back_with_its_consumer(self):
        queue = self.connect(prefix="shop").SimpleQueue("q")
        self.client.delete_queue("shop.q")
        queue.consumer.consume()
        eventually(lambda: [(each["name"], each["workers"]) for each in self.client.queues()] == [("shop.q", 1)],
                   "the queue with its worker")

    def test_only_the_queues_of_python_socketio_end_with_their_readers(self):
        def declare(name):  # as its KombuManager does
            return connection.SimpleQueue(kombu.Queue(name, kombu.Exchange("socketio", "fanout", durable=False),
                                                      durable=False, queue_arguments={"x-expires": 300000}))

        connection = self.connect()
        for start in range(70):
            with declare(f"{'python' if start % 2 else 'flask'}-socketio.{kombu.uuid()}") as queue:
                queue.put(start)
                self.assertEqual(queue.get(timeout=WAIT).payload, start)
        eventually(lambda: self.client.status()["api"]["subscribers"] == 0, "the subscriptions to end")
        declare("shared")
        self.assertEqual([each["name"] for each in self.client.queues()], ["shared"])

    def test_the_subscription_of_an_unused_queue_expires(self):
        connection = self.connect()
        for number in range(5):
            kombu.Queue(f"q{number}", auto_delete=True, expires=0.01)(connection).declare()
            time.sleep(0.02)
        eventually(lambda: self.client.status()["api"]["subscribers"] == 1, "all but the last to end")

    def test_a_priority_gets_one_warning(self):
        queue = self.connect().SimpleQueue("q")
        with self.assertLogs("hearsay") as log:
            for priority in (0, 3, 5):
                queue.put("", priority=priority)
        self.assertEqual(["no priorities" in line for line in log.output], [True])

    def test_a_late_state_from_another_host_does_not_undo_a_result(self):
        self.begin(2)
        name, there = kombu.uuid(), self.connect(self.hosts[1]).Producer()
        queue = self.connect().SimpleBuffer(name)
        for keys in itertools.permutations(("task_id", "status", "result")):  # Celery's releases differ in this
            def state(task, status):
                values = {"task_id": task, "status": status, "result": {"task_id": "inner", "status": "SUCCESS"}}
                return {key: values[key] for key in keys}

            retried = f'"é" {keys}'
            queue.put(state(retried, "SUCCESS"))
            queue.get(timeout=WAIT)
            for task in (retried, "other"):
                there.publish(state(task, "RETRY"), routing_key=name, compression="zlib")
            self.assertEqual(queue.get(timeout=WAIT).payload["task_id"], "other")

    def test_a_result_that_is_no_state_is_delivered(self):
        queue = self.connect().SimpleBuffer(kombu.uuid())
        for body, content_type in ((b"[]", "json"), (b'{"task_id": []}', "json"), (b"{", "json"),
                                   (b"N.", "x-python-serialize")):
            queue.put(body, content_type=f"application/{content_type}", content_encoding="binary")
            self.assertEqual(queue.get_nowait().body, body)

    def test_results_that_nobody_reads_expire(self):
        connection = self.connect()
        queue = kombu.Queue("replies", auto_delete=True, expires=0.1)(connection)
        queue.declare()
        connection.Producer().publish("old", routing_key="replies")
        eventually(lambda: queue.queue_declare(passive=True).message_count, "the first to come")
        time.sleep(0.2)
        arrived = threading.Event()
        queue.channel._transient["replies"].listeners.append(arrived.set)  # to look would take the first
        connection.Producer().publish("new", routing_key="replies")
        self.assertTrue(arrived.wait(WAIT))
        self.assertEqual(queue.get().payload, "new")

    def test_a_refusal_that_will_pass_does_not_end_a_worker(self):
        """Celery connects again after one of `connection_errors`, and ends after any other."""
        connection = self.connect()
        queue = kombu.Queue("q", kombu.Exchange("e"), "key")(connection)
        queue.declare()
        for code, step in itertools.product(("leaving", "no_network", "too_many_clients"),
                                            (queue.queue_declare, queue.queue_bind, queue.consume)):
            with unittest.mock.patch.object(hearsay.Client, "call", side_effect=hearsay.Refused(code, "")):
                self.assertRaises(connection.connection_errors, step)


class Crash(Case):
    def test_a_command_is_not_obeyed_again_after_a_crash_of_the_daemon(self):
        self.begin(2)
        here, there = map(self.connect, self.hosts)
        there.Producer().publish("for an earlier worker", routing_key="commands")
        with hearsay.subscribe("kombu//commands", path=self.hosts[0].path, since=60) as witness:
            self.assertTrue(witness.receive(WAIT))
        commands = here.SimpleBuffer("commands")
        there.Producer().publish("first", routing_key="commands")
        self.assertEqual(commands.get(timeout=WAIT).payload, "first")
        self.hosts[0].kill()
        self.hosts[0].start()
        with hearsay.subscribe("kombu//commands", path=self.hosts[0].path, since=60) as witness:
            self.assertTrue(witness.receive(WAIT) and witness.receive(WAIT))
        there.Producer().publish("second", routing_key="commands")
        self.assertEqual(commands.get(timeout=WAIT).payload, "second")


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
        self.await_empty_queue(120)
        notes = collections.Counter(self.notes())
        redelivered = sum(line.endswith(" 1") for line in notes)
        print(f"{redelivered} tasks were redelivered, and {sum(notes.values()) - 10_000} ran twice")
        self.assertGreater(redelivered, 0)
        self.assertEqual([line for line, count in notes.items() if count > 1 and line.endswith(" 0")], [])
        self.assertEqual([worker.poll() for worker in workers[:2]], [None, None])


if __name__ == "__main__":
    machine.main(machine.module("celery"))
