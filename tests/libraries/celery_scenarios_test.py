"""What Celery and kombu promise with any broker. With HEARSAY_TEST_REDIS=1 the same cases run on Redis."""
import collections
import concurrent.futures
import contextlib
import os
import subprocess
import sys
import threading
import time
import types

from support import machine, topologies
from support.celery_case import WAIT, Case, kill
from support.documents import ROOT
from support.lab import Lab, run
from support.ports import reserve_port
from support.waiting import SLACK, eventually

with contextlib.suppress(ImportError):  # main() then skips the cases
    import kombu

    from support.celery_app import WORKER

ON_REDIS = bool(os.environ.get("HEARSAY_TEST_REDIS"))


class Redis:
    """Stands in for a Host."""

    def __init__(self, folder, address="127.0.0.1", before=()):
        self.path, port = str(folder / "redis"), reserve_port()
        self.url = f"redis://{address}:{port}"
        self.command = [*before, "redis-server", "--bind", address, "--port", str(port), "--unixsocket", self.path,
                        "--dir", folder, "--protected-mode", "no"]
        self.start()

    def start(self):
        self.process = subprocess.Popen(self.command, stdout=subprocess.DEVNULL)
        eventually(lambda: os.path.exists(self.path), "Redis to listen")

    def stop(self):
        self.process.terminate()
        self.process.wait()


class Broker(Case):
    def setUp(self):
        if ON_REDIS:
            self.use("memory://")
            self.use_redis(Redis(self.folder))
        else:
            self.begin(1)

    def use_redis(self, redis):
        self.addCleanup(redis.stop)
        self.hosts, self.variables = [redis] * 3, {"BROKER": redis.url}
        self.use(f"redis+socket://{redis.path}")

    def worker(self, name, pool="prefork", host=0, before=()):
        command = [*before, *WORKER, "--pool", pool, "--without-mingle", "--loglevel", "critical"]
        return self.start_worker(self.hosts[host], name, command)

    def inspect(self, name):
        inspect = self.app.control.inspect([f"{name}@test"], timeout=1)
        eventually(inspect.ping, f"the worker {name}", 60)
        inspect.timeout = WAIT
        return inspect


class Pools(Broker):
    def check(self, pool, is_green=False):
        worker = self.worker("one", pool)
        results = [self.app.send_task("add", (number, 1)) for number in range(20)]
        self.assertEqual([result.get(3 * WAIT) for result in results], list(range(1, 21)))
        self.inspect("one")
        if is_green:
            subprocess.run([sys.executable, ROOT / "tests/libraries/celery_green.py", pool], check=True,
                           env=self.environment(self.hosts[0]), timeout=3 * WAIT)
        self.hosts[0].stop()
        self.hosts[0].start()
        self.app.send_task("note", ("after",), ignore_result=True)
        eventually(self.notes, "a task after a restart")
        worker.terminate()
        self.assertEqual(worker.wait(WAIT), 0)

    def test_prefork(self):
        self.check("prefork")

    def test_threads(self):
        self.check("threads")

    def test_solo(self):
        self.check("solo")

    def test_gevent(self):
        machine.require(machine.module("gevent"))
        self.check("gevent", is_green=True)

    def test_eventlet(self):
        machine.require(machine.module("eventlet"))
        self.check("eventlet", is_green=True)


class Deployments(Broker):
    def test_prefetched_tasks_still_run_side_by_side(self):
        for number in range(10):
            self.app.send_task("wait", (number, "go"), ignore_result=True)
        for turn in (1, 2, 3):
            worker = self.worker(f"w{turn}")
            inspect = self.inspect(f"w{turn}")
            eventually(lambda: len(self.notes()) == 2 * turn, "two tasks to run")
            eventually(lambda: len(inspect.reserved()[f"w{turn}@test"]) == 10 - 2 * turn, "the rest to be prefetched")
            worker.terminate()
            inspect.timeout = 0.5
            eventually(lambda: not inspect.ping() and (ON_REDIS or not self.client.queues()[0]["workers"]),
                       "the warm shutdown")
            (self.folder / "go").touch()
            self.assertEqual(worker.wait(WAIT), 0)
            (self.folder / "go").unlink()
        if not ON_REDIS:
            self.assertEqual([job["attempts"] for job in self.client.queue_jobs("celery")], [0] * 4)


class WebServer(Broker):
    def in_new_thread(self, **options):
        call = concurrent.futures.Future()

        def send():
            try:
                call.set_result(self.app.send_task("add", (1, 2), **options))
            except Exception as error:
                call.set_exception(error)

        threading.Thread(target=send, daemon=True).start()
        return call

    def test_a_call_fails_soon_without_a_broker(self):
        self.app.conf.broker_connection_timeout = 0.5
        # On Redis, rpc:// declares its queue again for ever.
        for options in ({"ignore_result": ON_REDIS}, {"ignore_result": True, "retry": False}):
            self.app.send_task("add", (1, 2))
            self.hosts[0].stop()
            for _ in ("with a connection", "without one"):
                self.assertRaises(kombu.exceptions.OperationalError, self.in_new_thread(**options).result, 10 * SLACK)
            self.hosts[0].start()

    def test_a_restart_passes_unnoticed(self):
        self.app.conf.broker_connection_timeout = WAIT
        self.app.send_task("add", (1, 2))
        self.hosts[0].stop()
        call = self.in_new_thread(retry=ON_REDIS)
        time.sleep(1)
        self.hosts[0].start()
        self.worker("one", "solo")
        self.assertEqual(call.result(WAIT).get(WAIT), 3)

    def test_request_threads_share_descriptors(self):
        def request(number):
            together.wait()
            return self.app.send_task("add", (number, 0)).get(6 * WAIT)

        def used():
            return len(os.listdir("/proc/self/fd")) + threading.active_count()

        self.worker("one", "solo")
        together, before = threading.Barrier(450), used()
        with concurrent.futures.ThreadPoolExecutor(450) as threads:
            self.assertEqual(list(threads.map(request, range(450))), list(range(450)))
        print(f"{used() - before} more descriptors and threads")
        if not ON_REDIS:
            self.assertLess(used() - before, 40)
            self.assertLess(self.client.status()["api"]["clients"], 40)


class Kombu(Broker):
    def test_a_poll_finds_what_was_put_and_requeued(self):
        for queue in (self.connect().SimpleQueue("durable"), self.connect().SimpleBuffer("transient", no_ack=False)):
            for _ in ("alone", "beside a consumer"):
                self.assertRaises(queue.Empty, queue.get_nowait)
                for number in range(3):
                    queue.put(number)
                queue.get_nowait().requeue()
                messages = [queue.get_nowait() for _ in range(3)]
                self.assertEqual(sorted(message.payload for message in messages), [0, 1, 2])
                self.assertRaises(queue.Empty, queue.get_nowait)
                for message in messages:
                    message.ack()
                queue.consumer.consume()

    def test_a_poll_keeps_no_message_from_others(self):
        one, other = (self.connect().SimpleQueue("q") for _ in range(2))
        for number in range(3):
            one.put(number)
        messages = [one.get_nowait(), one.get_nowait()]
        messages[0].ack()
        self.assertEqual([message.payload for message in (*messages, other.get_nowait())], [0, 1, 2])

    def test_a_requeued_state_stays_ahead_of_the_next(self):
        queue = self.connect().SimpleBuffer("replies", no_ack=False)
        queue.put("first")
        queue.put("second")
        queue.get_nowait().requeue()
        self.assertEqual(queue.get_nowait().payload, "second" if ON_REDIS else "first")

    def test_a_message_of_a_buffer_can_be_acknowledged(self):
        queue = self.connect().SimpleBuffer("q")
        queue.put("")
        queue.get(timeout=WAIT).ack()
        self.assertRaises(queue.Empty, queue.get_nowait)

    def test_a_star_binds_words(self):
        connection, exchange = self.connect(), kombu.Exchange("e", "topic")
        bindings = {"a.*": ["a.b", "a.b.c"], "*.b": ["a.b", "c.b"], "a.*.c": ["a.b.c"]}
        queues = {(key, auto_delete): kombu.Queue(f"q{number}{auto_delete}", exchange, key, auto_delete=auto_delete)
                  for number, key in enumerate(bindings) for auto_delete in (False, True)}
        for key in ("a", "a.b", "a.b.c", "ab", "b", "c.b"):
            connection.Producer().publish(key, exchange=exchange, routing_key=key, declare=list(queues.values()))
        for (key, _), queue in queues.items():
            got = [eventually(queue(connection).get, "a message").payload for _ in bindings[key]]
            self.assertEqual((sorted(got), queue(connection).get()), (bindings[key], None))


class Gil(Broker):
    def test_a_task_that_holds_it_starts_once(self):
        for name in ("one", "two"):
            self.worker(name, "solo")
            self.inspect(name)
        self.app.send_task("hold_gil", (45,)).get(45 + WAIT)
        self.assertEqual(self.notes(), ["began"])


class BadNetwork(Broker):
    """Three hosts in namespaces. The application, and Redis, are on the first."""

    def setUp(self):
        self.lab = self.enterContext(Lab())
        self.places = topologies.add_fast_hosts(self.lab, 3)
        if ON_REDIS:
            self.use_redis(Redis(self.lab.folder, "10.83.0.1", self.places[0].inside([])))
        else:
            topologies.start(self.lab)
            self.hosts = [types.SimpleNamespace(path=str(place.socket)) for place in self.places]
            self.use(f"hearsay://{self.hosts[0].path}")

    def worker_on(self, host):
        worker = self.worker(f"w{host}", host=host, before=self.places[host].inside([]))
        self.inspect(f"w{host}")
        return worker

    def words(self, kind):
        return collections.Counter(line.split()[1] for line in self.notes() if line.startswith(kind))

    def test_a_host_that_is_cut_off_leaves_the_backlog_alone(self):
        workers = [self.worker_on(host) for host in range(3)]
        for number in range(50):
            self.app.send_task("wait", (f"reminder {number}", "."), countdown=12, ignore_result=True)
        with concurrent.futures.ThreadPoolExecutor(10) as threads:
            list(threads.map(lambda number: self.app.send_task("query", (number,), ignore_result=True), range(300)))
        self.lab.unplug(self.places[2].name)
        (self.folder / "w2@test").touch()
        self.assertLess(len(self.words("done")), 250, "a backlog is left")
        time.sleep(14)
        (self.folder / "w2@test").unlink()
        self.lab.replug(self.places[2].name, topologies.BRIDGE)
        eventually(lambda: len(self.words("done") + self.words("failed")) == 300 and len(self.words("reminder")) == 50,
                   "all tasks", 90)
        for worker in workers:
            kill(worker)
        print(f"{len(self.words('failed'))} tasks failed, and {300 - len(self.words('done'))} never succeeded")
        self.assertLessEqual(len(self.words("failed")), 8, "those that it had prefetched")
        self.assertEqual(set(self.words("reminder").values()), {1})

    def test_every_task_ends_in_its_last_state_under_loss(self):
        self.places[2].kill()  # it would pass on most of what is lost
        self.worker_on(1)
        for place in self.places:
            run(*place.inside(["nft", "add table inet loss; add chain inet loss in { type filter hook input priority 0;"
                               " }; add rule inet loss in iifname eth0 numgen random mod 100 < 10 drop"]))
        results = [self.app.send_task("progress") for _ in range(300)]
        self.app.send_task("note", ("last",), ignore_result=True)
        eventually(self.notes, "all tasks to run", 120)
        eventually(lambda: all(result.state == "SUCCESS" for result in results), "all states")


if __name__ == "__main__":
    machine.main(machine.module("celery"), *(("redis-server", machine.module("redis")) if ON_REDIS else ()))
