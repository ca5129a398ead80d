"""Leases as a worker on the socket sees them. tests/sim/queues has the cases that take minutes."""
import os
import signal
import unittest

from support.api import Refused
from support.jobs import JobsCase, publish, queue_on
from support.waiting import eventually


def jobs_on(host):
    return host.call("queue.jobs", queue="work")["jobs"]


def next_job(worker):
    return worker.next_event("message")[0]["id"]


class Leases(JobsCase):
    def connect(self, host, kept=(), **options):
        worker = host.api()
        self.addCleanup(worker.close)
        reply = worker.call("subscribe", queue="work", resume=list(kept), timeout=600, **options)
        self.assertEqual(reply["resumed"], list(kept))
        return worker

    def test_jobs_outlast_restarts_in_their_first_attempt(self):
        hosts = self.queue_network("a", "b", "c")
        workers = [self.connect(host, limit=1) for host in hosts]
        publish(hosts[0], range(3))
        ids = [next_job(worker) for worker in workers]
        idle = [self.worker(host) for host in hosts]
        for number, host in enumerate(hosts):
            self.restart(host)
            workers[number] = self.connect(host, [ids[number]], limit=1)
            self.await_holders(hosts, 3)
        expected = {job: (host.name, 1) for job, host in zip(ids, hosts)}
        eventually(lambda: {job["id"]: (job.get("lease", {}).get("host"), job["attempts"])
                            for job in jobs_on(hosts[0])} == expected, "the leases")
        eventually(lambda: str(os.getpid()) in jobs_on(hosts[0])[0]["lease"]["worker"], "the worker's name")
        for worker, job in zip(workers, ids):
            worker.call("extend", message=job)
            worker.call("confirm", message=job)
        self.await_count(hosts, done=3)
        self.assertEqual([worker.starts for worker in idle], [[], [], []])

    def test_a_job_is_resumed_after_a_crash_by_a_worker_that_may_take_it(self):
        a, = self.queue_network("a")
        publish(a, [1])
        job = next_job(self.connect(a))
        eventually(lambda: any(b"jobs/a" in file.read_bytes() for file in a.folder.rglob("leases")), "the file")
        self.restart(a, number=signal.SIGKILL)
        self.assertEqual(a.call("subscribe", queue="work", topics=["jobs/b"], resume=[job])["resumed"], [])
        self.connect(a, [job]).call("confirm", message=job)
        self.await_count([a], done=1)

    def test_a_cancelled_job_runs_on_until_it_is_stopped(self):
        a, b = self.queue_network("a", "b")
        worker = self.connect(b)
        publish(a, [1])
        job = next_job(worker)
        eventually(lambda: queue_on(a)["running"] == 1, "the job to run")
        self.assertEqual(a.call("queue.cancel", queue="work", messages=[job])["running"], 1)
        self.assertTrue(worker.is_silent(0.3))
        a.call("queue.cancel", queue="work", messages=[job], stop=True)
        self.assertEqual(worker.next_event("job_cancelled")[0]["id"], job)
        worker.call("release", message=job, failed=True)
        self.await_count([a, b], waiting=0, delayed=0, failed=0)

    def test_a_final_failure_is_not_tried_again(self):
        a, = self.queue_network("a")
        worker = self.connect(a)
        publish(a, [1])
        job = next_job(worker)
        self.assertRaisesRegex(Refused, "needs", worker.call, "release", message=job, final=True)
        worker.call("release", message=job, failed=True, final=True, error="no such customer")
        self.await_count([a], failed=1)
        self.assertEqual([(job["attempts"], job["error"]) for job in jobs_on(a)], [(1, "no such customer")])

    def test_bad_options_are_named(self):
        a, = self.queue_network("a")
        for key, value in (("grace", -1), ("cut_off_wait", "never"), ("cut_off_wait", 1e8), ("resume", ["1"])):
            self.assertRaisesRegex(Refused, f"bad_request.*{key}", a.call, "subscribe", queue="work", **{key: value})
        self.assertRaisesRegex(Refused, "bad_request", a.call, "subscribe", topics=["a"], group="work", grace=1)

    def test_a_host_stays_cut_off_over_a_restart_until_the_others_are_forgotten(self):
        a, b, c = self.queue_network("a", "b", "c")
        publish(a, range(2))
        job = next_job(self.connect(a, limit=1, cut_off_wait="forever"))
        b.kill()
        c.kill()
        eventually(lambda: "cut off" in queue_on(a).get("withheld_here", ""), "a to be cut off")
        self.restart(a)
        worker = self.connect(a, [job], cut_off_wait="forever")
        publish(a, [2])
        self.assertEqual(worker.next_event("message")[1], b"2")
        self.assertIn("cut off", queue_on(a)["withheld_here"])
        for name in "bc":
            a.call("member.forget", member=name)
        self.assertEqual(worker.next_event("message")[1], b"1")


if __name__ == "__main__":
    unittest.main(verbosity=2)
