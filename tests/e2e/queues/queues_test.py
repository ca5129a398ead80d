"""Durable queues on real daemons: an accepted job stays until it is done."""
import base64
import contextlib
import shutil
import signal
import time
import unittest

from support.api import Refused
from support.harness import alive, key_of
from support.jobs import JobsCase, count_on, done_by, fail, publish, queue_on
from support.routes import await_route
from support.waiting import eventually


class Keeping(JobsCase):
    def test_jobs_outlast_their_messages_and_a_store_that_logs_fill(self):
        a, b, c = self.queue_network("a", "b", "c", config='[flood]\nlifetime = "2s"\n[limits]\nstore = "1MiB"\n')
        reply = publish(a, range(3000), size=1000)
        self.assertEqual((reply["queues"], reply["copies"], reply.get("warnings")), (["work"], 2, None))
        publish(b, range(2000), size=1000, topic="logs")
        time.sleep(2)
        self.await_count([a, b, c], waiting=3000)
        self.assert_done([self.worker(b), self.worker(c)], range(3000))
        self.await_count([a, b, c], waiting=0, bytes=0, done=3000)

    def test_restarts_lose_no_job_and_bring_none_back(self):
        hosts = self.queue_network("a", "b", "c")
        publish(hosts[0], range(100))
        first = self.worker(hosts[1])
        self.assert_done([first], range(100))
        self.stop_when_confirmed(first)
        for turn, host in enumerate(hosts, 1):
            publish(host, range(100 * turn, 100 * turn + 100))
            self.restart(host)
        self.restart(*hosts)
        publish(hosts[2], range(400, 500))
        self.restart(*hosts, number=signal.SIGKILL)
        self.assert_done([self.worker(hosts[0])], range(100, 500))

    def test_the_publisher_dies_at_its_ok(self):
        a, b, c, d = self.queue_network("a", "b", "c", "d", holders=["b", "c"])
        for turn, host in enumerate((a, b)):
            publish(host, range(500 * turn, 500 * turn + 500), size=1000)
            host.stop(signal.SIGKILL)
            self.await_count([c], waiting=500 * turn + 500)  # a queue may lose only one disk at a time
        self.assert_done([self.worker(d)], range(1000))

    def test_every_host_is_replaced_and_jobs_move_on(self):
        keeper, old = self.queue_network("keeper", "old")
        publish(old, range(300))
        worker = self.worker(old)
        self.assert_done([worker], range(300))
        self.stop_when_confirmed(worker)
        publish(old, range(300, 400))
        new = [self.join(name, keeper) for name in ("new1", "new2")]
        for host in (old, keeper):
            eventually(lambda h=host: h.call("queue.retire")["jobs"] == 0, f"{host.name} to hand over")
            host.stop()
        self.assert_done([self.worker(new[0])], range(300, 400))

    def test_a_host_that_is_cut_off_says_so_or_refuses_and_hands_over_later(self):
        a, b = self.queue_network("a", "b", holders=["b"])
        b.stop()
        eventually(lambda: alive(a) == {"a"}, "b to be gone")
        self.restart(a)
        reply = publish(a, [1])
        self.assertEqual(reply["copies"], 1)
        self.assertIn("only copy", reply["warnings"][0])
        self.assertRaisesRegex(Refused, "too_few_copies", publish, a, [2], copies=2)
        self.assertEqual(queue_on(a)["only_here"], 1)
        b.start()
        self.await_count([b], waiting=1)
        a.stop()
        self.assert_done([self.worker(b)], [1])

    def test_a_damaged_database_is_set_aside_reported_and_refilled(self):
        a, b = self.queue_network("a", "b")
        publish(a, range(500), size=1000)
        for damage in (lambda whole: bytes(100) + whole[100:], lambda whole: whole.replace(b"250 ", b"999 ")):
            b.stop()
            database, = b.state.glob("jobs/*/work.db")
            for earlier in database.parent.glob("*.damaged*"):
                earlier.unlink()
            database.write_bytes(damage(database.read_bytes()))
            b.start()
            self.await_holders([b], 2)
            jobs = b.call("queue.jobs", queue="work", limit=1000)["jobs"]
            with contextlib.suppress(Refused):  # reading a payload finds damage within it
                for job in (jobs[0], jobs[250]):  # the two batches may have come in either order
                    b.call("queue.jobs", queue="work", message=job["id"])
            eventually(lambda: "damaged" in str(queue_on(a)["holders"]), "a to hear of it")
            eventually(database.with_suffix(".db.damaged").exists, "the file to be set aside")
            self.await_count([b], waiting=500)
        a.stop()
        self.assert_done([self.worker(b)], range(500))

    def test_an_old_backup_brings_no_job_back(self):
        a, b = self.queue_network("a", "b")
        publish(a, range(100))
        b.stop()
        shutil.copytree(b.state / "jobs", b.folder / "backup")
        worker = self.worker(a)
        self.assert_done([worker], range(100))
        self.stop_when_confirmed(worker)
        publish(a, [100])
        shutil.rmtree(b.state / "jobs")
        (b.folder / "backup").rename(b.state / "jobs")
        self.assert_done([self.worker(b.start())], [100])

    def test_large_sealed_and_addressed_jobs(self):
        a, b, c = self.queue_network("a", "b", "c")
        publish(a, [0], size=1 << 20)
        publish(a, [1], to=["c"])
        a.call("publish.sealed", b"2", topic="jobs/a", to=[key_of(c)], delay=0.2)
        self.await_count([a, b, c], waiting=3)
        self.restart(a, b, c)
        self.assert_done([self.worker(b)], [0])
        self.assert_done([self.worker(c)], [1, 2])
        self.await_count([a, b, c], waiting=0)

    def test_a_new_queue_reaches_back_to_messages_that_are_addressed_to_no_holder(self):
        a, b, c, d = self.network_of("a", "b", "c", "d")
        publish(a, [0])
        publish(a, [1], to=["c"])
        a.call("publish.sealed", b"2", topic="jobs/a", to=[key_of(c)])
        publish(c, [3], to=["c", "d"])
        a.call("queue.create", queue="work", topics=["jobs/*"], holders=["a", "b"], since=60)
        self.await_count([a, b], waiting=4)
        eventually(lambda: all(queue_on(host)["only_here"] == 0 for host in (c, d)), "the recipients to hand over")
        self.assert_done([self.worker(c)], range(4))
        self.await_count([a, b], waiting=0, done=4)

    def test_a_new_queue_reaches_back_to_routed_messages_that_are_addressed_to_no_holder(self):
        a, b, c, d = self.network_of("a", "b", "c", "d", config='[flood]\nrouted = ["jobs/*"]\n')
        self.enterContext(d.api()).call("subscribe", topics=["jobs/*"])
        await_route(self.enterContext(a.api()), "jobs/a", to=["d"], lifetime=1)
        time.sleep(1.5)  # those messages are no jobs
        publish(a, [0])
        publish(a, [1], to=["c"])
        a.call("queue.create", queue="work", topics=["jobs/*"], holders=["a", "b"], since=60)
        self.await_count([a, b], waiting=2)
        self.assert_done([self.worker(c)], range(2))

    def test_holders_that_leave_the_network_one_after_another_are_replaced_at_once(self):
        hosts = self.queue_network("a", "b", "c")
        publish(hosts[0], range(100))
        new = [self.join(name, hosts[0]) for name in ("d", "e")]
        for host in reversed(hosts):
            host.call("network.leave")
            eventually(lambda h=host: h.name not in [one["label"] for one in queue_on(new[0])["holders"]],
                       f"{host.name} to be replaced")
            self.await_holders(new, 2 if host is hosts[0] else 3)
        self.assert_done([self.worker(new[1])], range(100))

    def test_one_named_holder_is_one_copy(self):
        a, _ = self.queue_network("a", "b", holders=["b"])
        reply = publish(a, [1])
        self.assertEqual((reply["copies"], reply.get("warnings")), (1, None))
        self.assertRaisesRegex(Refused, "too_few_copies", publish, a, [2], copies=2)

    def test_jobs_outlast_the_admission_of_a_passing_host_but_not_a_ban(self):
        a, _ = self.queue_network("a", "b")
        for number, name in enumerate(("passing", "thief")):
            host = self.join(name, a, passing=name == "passing")
            publish(host, [number])
            host.stop()
        a.call("network.ban", member="thief")
        a.call("network.invite", passing=True)
        self.assert_done([self.worker(a)], [0])
        self.await_count([a], failed=1, waiting=0)


class OneHost(JobsCase):
    def test_a_host_without_a_queue_opens_no_database(self):
        a, = self.network_of("a")
        publish(a, [1])
        self.assertEqual(a.call("queues")["queues"], [])
        self.assertRaisesRegex(Refused, "no_queue", publish, a, [2], copies=1)
        a.stop()
        self.assertEqual([path.name for path in a.state.iterdir() if path.name in ("jobs", "queues")], [])

    def test_a_worker_makes_the_queue_and_done_frees_its_room(self):
        a, = self.network_of("a")
        worker = self.worker(a)
        reply = publish(a, range(3000))
        self.assertEqual((reply["copies"], reply.get("warnings")), (1, None))
        self.assert_done([worker], range(3000))
        head = worker.starts[0].head
        self.assertEqual((head["queue"], head["attempt"], head["repeat"]), ("work", 1, False))
        self.stop_when_confirmed(worker)
        a.call("queue.set", queue="work", max_jobs=10)
        publish(a, range(10))
        self.assertRaisesRegex(Refused, "queue_full", publish, a, [10])
        self.assert_done([self.worker(a)], range(10))
        self.await_count([a], waiting=0)
        publish(a, [10])

    def test_delay_id_and_lifetime(self):
        a, = self.queue_network("a")
        publish(a, [0], lifetime=1)
        self.await_count([a], failed=1)
        began = time.monotonic()
        publish(a, [1], delay=1)
        for _ in range(2):
            publish(a, [2], job_id="order 2")
        worker = self.worker(a)
        self.assert_done([worker], [1, 2])
        self.assertEqual([start.number for start in worker.starts], [2, 1])
        self.assertGreater(worker.starts[1].at - began, 0.99)
        self.restart(a)
        publish(a, [2], job_id="order 2")
        publish(a, [3], job_id="order 3")
        self.assert_done([worker], [1, 2, 3])
        self.assertEqual([job["error"] for job in a.call("queue.jobs", queue="work")["jobs"]], ["expired"])

    def test_an_id_is_not_inherited_and_is_free_after_a_purge(self):
        a, = self.queue_network("a")
        publish(a, [0], job_id="order")
        a.call("queue.purge", queue="work")
        publish(a, [1], job_id="order")
        worker = self.worker(a)
        self.assert_done([worker], [1])
        publish(a, [2], headers=worker.starts[0].head["headers"])
        self.assert_done([worker], [1, 2])

    def test_a_job_that_its_only_worker_loses_comes_again(self):
        a, = self.network_of("a")
        with a.api() as worker:
            worker.call("queue.create", queue="work", topics=["jobs/*"])
            worker.call("subscribe", topics=["jobs/*"], queue="work", timeout=0.2, attempts=2)
            publish(a, [1])
            self.assertEqual([worker.next_event("message")[0]["attempt"] for _ in range(2)], [1, 2])
            self.await_count([a], failed=1)


class Failing(JobsCase):
    def test_jobs_wait_out_an_outage_of_the_workers_database(self):
        a, b = self.queue_network("a", "b")
        worker = self.worker(b, fail)
        publish(a, range(50))
        eventually(lambda: len(worker.starts) >= 100, "two attempts at each job")
        first, second = (start for start in worker.starts[:100] if start.number == 0)
        self.assertGreater(second.at - first.at, 0.5)
        eventually(lambda: count_on(a, "causes") == {"the database is down": 50}, "the cause")
        worker.work = lambda number: None
        self.assert_done([worker], range(50))

    def test_failed_jobs_are_listed_retried_cancelled_and_purged_from_any_host(self):
        a, b, c = self.queue_network("a", "b", "c", holders=["a", "b"])
        worker = self.worker(b, fail, attempts=1)
        publish(a, range(10))
        self.await_count([a, b, c], failed=10)
        self.assertEqual({(event["event"], event["queue"]) for event in worker.events}, {("job_failed", "work")})
        self.restart(a, b)
        self.await_holders([c], 2)
        jobs = c.call("queue.jobs", queue="work", state="failed")["jobs"]
        self.assertEqual({(job["host"], job["error"], job["attempts"]) for job in jobs},
                         {("b", "the database is down", 1)})
        shown, = c.call("queue.jobs", queue="work", message=jobs[3]["id"])["jobs"]
        self.assertEqual(base64.b64decode(shown["payload_base64"]), b"3")
        worker.work = lambda number: None
        self.assertEqual(c.call("queue.cancel", queue="work", messages=[jobs[0]["id"]])["count"], 1)
        self.assertEqual(c.call("queue.retry", queue="work", messages=[jobs[1]["id"]])["count"], 1)
        self.assert_done([worker], [1])
        self.assertEqual(c.call("queue.retry", queue="work")["count"], 8)
        self.assert_done([worker], range(1, 10))
        # The worker has connected again after the restart, and may get jobs before b has announced it.
        eventually(lambda: queue_on(c)["workers"] == 1, "c to hear of the worker")
        self.assertRaisesRegex(Refused, "queue_in_use", c.call, "queue.delete", queue="work")
        self.stop_when_confirmed(worker)
        publish(c, range(5000))
        self.await_count([a, b], waiting=5000)
        self.assertEqual(c.call("queue.purge", queue="work")["count"], 5000)
        self.await_count([a, b, c], waiting=0, failed=0)
        self.assertEqual(done_by(worker), list(range(1, 10)))

    def test_a_deleted_queue_stays_deleted_when_a_holder_returns(self):
        a, b = self.queue_network("a", "b")
        publish(a, [1])
        b.stop()
        a.call("queue.delete", queue="work", force=True)
        b.start()
        eventually(lambda: not queue_on(b) and not list(b.state.glob("jobs/*/*.db")), "b to delete it")
        self.assertEqual(queue_on(a), {})
        worker = self.worker(b)
        eventually(lambda: queue_on(a), "a to know the new queue")
        publish(a, [2])
        self.assert_done([worker], [2])


if __name__ == "__main__":
    unittest.main(verbosity=2)
