"""`--max-running` and `--max-rate` hold for a whole queue, on all hosts together."""
import threading
import time
import unittest

from support.api import Refused
from support.jobs import JobsCase, publish, queue_on
from support.waiting import eventually


class Database:
    """Counts the jobs that use it at the same time."""

    def __init__(self):
        self.lock = threading.Lock()
        self.users = self.peak = 0

    def use(self, _):
        with self.lock:
            self.users += 1
            self.peak = max(self.peak, self.users)
        time.sleep(0.1)
        with self.lock:
            self.users -= 1


class Limits(JobsCase):
    def queue(self, host, *words, code=0):
        result = host.command("queue", *words)
        self.assertEqual(result.returncode, code, result)
        return result.stdout + result.stderr

    def await_setting(self, hosts, key, value):
        eventually(lambda: all(queue_on(host).get(key) == value for host in hosts), f"{key} to be {value}")

    def test_no_more_jobs_run_than_allowed_and_every_host_gets_some(self):
        hosts = self.queue_network("a", "b", "c", max_running=2)
        database = Database()
        workers = [self.worker(host, database.use, limit=1) for host in hosts for _ in range(2)]
        eventually(lambda: all(queue_on(host)["workers"] == 6 for host in hosts), "the workers")
        publish(hosts[0], range(60))
        self.assert_done(workers, range(60))
        self.assertEqual(database.peak, 2)
        for host in hosts:
            self.assertGreater(sum(len(one.done) for one in workers if one.host is host), 5)

        self.queue(hosts[1], "set", "work", "--max-running", "0")
        self.await_setting(hosts, "max_running", None)
        publish(hosts[0], range(60, 120))
        self.assert_done(workers, range(120))
        self.assertGreater(database.peak, 2)

    def test_running_jobs_keep_their_places_while_the_other_daemons_restart(self):
        hosts = self.queue_network("a", "b", "c", max_running=2)
        with hosts[0].api() as busy:
            busy.call("subscribe", queue="work", limit=8, timeout=600)
            publish(hosts[0], range(10))
            held = [busy.next_event("message")[0]["id"] for _ in range(2)]
            others = [self.worker(host) for host in hosts[1:]]
            for host in hosts[1:]:  # the coordinator is one of the hosts with workers
                self.restart(host)
                self.await_holders(hosts, 3)
            self.assertTrue(busy.is_silent(0.5))
            self.assertEqual([one.starts for one in others], [[], []])
            busy.call("confirm", messages=held)
        self.assert_done(others, range(2, 10))

    def test_jobs_start_at_the_rate(self):
        hosts = self.queue_network("a", "b")
        self.queue(hosts[0], "set", "work", "--max-rate", "20/s")
        self.await_setting(hosts, "max_rate", 20)
        workers = [self.worker(host, limit=16) for host in hosts]
        began = time.monotonic()
        publish(hosts[0], range(41))
        self.assert_done(workers, range(41))
        for number, at in enumerate(sorted(start.at for one in workers for start in one.starts)):
            self.assertGreater(at - began, number / 20 - 0.011)

    def test_a_restart_does_not_begin_a_slow_rate_anew(self):
        a, = self.queue_network("a")
        self.queue(a, "set", "work", "--max-rate", "1/h")
        worker = self.worker(a)
        publish(a, range(2))
        self.await_count([a], done=1)
        self.restart(a)
        eventually(lambda: queue_on(a)["workers"] == 1, "the worker to return")
        time.sleep(1)
        self.assertEqual(worker.done, [0])
        self.queue(a, "set", "work", "--max-rate", "0")
        self.assert_done([worker], range(2))

    def test_limits_are_shown_as_they_were_given(self):
        a, = self.queue_network("a")
        self.assertNotIn("LIMITS", self.queue(a, "list"))
        for given, shown in (("10", "10/s"), ("90 / minute", "90/min"), ("0.5/sec", "30/min"), ("100/15m", "400/h"),
                             ("1/day", "1/d"), ("1000000/s", "1000000/s")):
            self.queue(a, "set", "work", "--max-running", "4", "--max-rate", given)
            self.assertRegex(self.queue(a, "show", "work"), f"(?m)^Limits +4 at once, {shown}$")
        self.assertRegex(self.queue(a, "list"), "LIMITS\n.* 4 at once, 1000000/s")
        metrics = a.command("metrics").stdout
        self.assertIn('hearsay_queue_limit_running_jobs{queue="work"} 4\n', metrics)
        self.assertIn('hearsay_queue_limit_jobs_per_second{queue="work"} 1000000', metrics)

    def test_bad_limits_are_refused_with_their_cause(self):
        a, = self.queue_network("a", max_rate=0.25)
        for rate in ("", "fast", "10/", "10/week", "-1/s", "1/2d", "2000000/s", "10MB/s", "1/0s"):
            self.assertIn("--max-rate", self.queue(a, "set", "work", f"--max-rate={rate}", code=2))
        self.assertIn("--max-running", self.queue(a, "set", "work", "--max-running=-1", code=2))
        for rate in (-0.5, 1e-6, 1e7, 1.5 / 86400):
            self.assertRaisesRegex(Refused, "bad_request.*max_rate", a.call, "queue.set", queue="work", max_rate=rate)
        self.assertEqual(queue_on(a)["max_rate"], 0.25)


if __name__ == "__main__":
    unittest.main(verbosity=2)
