"""A broken worker or a bad job costs no other job, in groups and in durable queues."""
import signal
import threading
import time
import unittest

from support.bad_days import findings
from support.harness import alive
from support.jobs import Crash, JobsCase, done_by, fail, publish, queue_on
from support.waiting import eventually


def group_on(host):
    return next(iter(host.call("groups")["groups"]), {})


class InGroup(JobsCase):
    place = {"group": "work"}
    without_cut_off_wait = {}
    listed = staticmethod(group_on)

    def await_workers(self, hosts, count):
        for host in hosts:
            eventually(lambda h=host: self.listed(h).get("workers") == count, f"{count} workers on {host.name}")

    def held_on(self, host):
        return sum(one["held"] for one in self.listed(host)["hosts"])

    def test_one_worker_of_three_fails_at_once(self):
        hosts = self.network_of("a", "b", "c")
        healthy = [self.worker(host, lambda _: time.sleep(0.01), limit=1, **self.place) for host in hosts[:2]]
        self.worker(hosts[2], fail, **self.place)
        self.await_workers(hosts, 3)
        publish(hosts[0], range(200))
        self.assert_done(healthy, range(200))

    def test_a_host_that_was_cut_off_from_everything_cancels_nothing(self):
        a, b, c = self.network_of("a", "b", "c")
        may_work, is_cut = threading.Event(), threading.Event()
        healthy = [self.worker(host, lambda _: may_work.wait(), limit=1, **self.place) for host in (a, b)]
        cut_off = self.worker(c, lambda number: (is_cut.wait(), fail(number)), attempts=2, **self.place,
                              **self.without_cut_off_wait)
        self.await_workers([a, b, c], 3)
        publish(a, range(100))
        eventually(lambda: cut_off.starts, "c to work")
        for host in (a, b):
            host.process.send_signal(signal.SIGSTOP)
        eventually(lambda: alive(c) == {"c"}, "c to be alone")
        is_cut.set()
        eventually(lambda: len(cut_off.starts) >= 180, "c to use up the attempts")
        cut_off.stop()
        for host in (a, b):
            host.process.send_signal(signal.SIGCONT)
        eventually(lambda: len(alive(c)) == len(alive(a)) == 3, "c to be back")
        may_work.set()
        self.assert_done(healthy, range(100), once=False)

    def test_a_last_attempt_that_fails_after_its_host_is_back_does_not_count(self):
        a, b = self.network_of("a", "b")
        self.worker(a, **self.place).stop()
        is_back = threading.Event()

        def attempts_at(number):
            return sum(start.number == number for start in worker.starts)

        def work(number):
            is_back.wait()
            if number == 0 or attempts_at(number) == 1:
                fail(number)
        worker = self.worker(b, work, attempts=1, timeout=600, **self.place)
        self.await_workers([a, b], 1)
        a.process.send_signal(signal.SIGSTOP)
        eventually(lambda: alive(b) == {"b"}, "b to be alone")
        time.sleep(1)  # a host stays in a group's view for 200 ms after it has failed
        publish(b, range(10), lifetime=600)
        eventually(lambda: self.held_on(b) == 10, "b to hold all jobs")
        a.process.send_signal(signal.SIGCONT)
        eventually(lambda: len(alive(a)) == len(alive(b)) == 2, "b to be back")
        is_back.set()
        self.assert_done([worker], range(1, 10))
        eventually(lambda: "given up" in b.log, "the job that always fails to be given up")
        self.assertEqual(attempts_at(0), 2)

    def assert_a_last_attempt_outlasts_an_outage(self, has_idle_worker):
        """a runs the only attempt at a job, while b is cut off from it for a while."""
        a, b = self.network_of("a", "b")
        self.worker(b, **self.place).stop()
        may_end = threading.Event()
        workers = [self.worker(a, lambda _: may_end.wait(), timeout=600, attempts=1, **self.place)]
        self.await_workers([a, b], 1)
        publish(a, [1], lifetime=600)
        eventually(lambda: workers[0].starts, "a to work")
        if has_idle_worker:
            workers.append(self.worker(b, attempts=1, **self.place))
        self.await_workers([a, b], len(workers))
        eventually(lambda: self.held_on(b) == 1, "b to know of the attempt")
        a.process.send_signal(signal.SIGSTOP)
        eventually(lambda: "given up" in b.log if has_idle_worker else alive(b) == {"b"}, "b to miss a")
        time.sleep(1)  # a host stays in a group's view for 200 ms after it has failed
        a.process.send_signal(signal.SIGCONT)
        eventually(lambda: len(alive(a)) == len(alive(b)) == 2, "b to be back")
        eventually(lambda: self.held_on(a) == self.held_on(b) == 1, "a to have the job again")
        may_end.set()
        self.assert_done(workers, [1])
        self.assertEqual(sum(len(worker.starts) for worker in workers), 1)
        self.assertNotIn("given up", a.log)

    def test_a_host_that_was_cut_off_cancels_no_last_attempt_of_another(self):
        self.assert_a_last_attempt_outlasts_an_outage(has_idle_worker=True)

    def test_a_host_that_was_cut_off_without_a_worker_cancels_none_either(self):
        self.assert_a_last_attempt_outlasts_an_outage(has_idle_worker=False)

    def test_two_hosts_that_both_gave_a_job_up_in_an_outage_repeat_it(self):
        a, b = self.network_of("a", "b")
        may_fail = threading.Event()
        first = self.worker(a, lambda number: (may_fail.wait(), fail(number)), timeout=600, attempts=1, **self.place)
        self.await_workers([a, b], 1)
        publish(a, [1], lifetime=600)
        eventually(lambda: first.starts, "a to work")
        second = self.worker(b, attempts=1, **self.place)
        self.await_workers([a, b], 2)
        eventually(lambda: self.held_on(b) == 1, "b to know of the attempt")
        b.process.send_signal(signal.SIGSTOP)
        eventually(lambda: alive(a) == {"a"}, "a to be alone")
        time.sleep(1)
        may_fail.set()
        eventually(lambda: "given up" in a.log, "a to give the job up")
        first.work = lambda _: None
        a.process.send_signal(signal.SIGSTOP)
        b.process.send_signal(signal.SIGCONT)
        eventually(lambda: "given up" in b.log, "b to give the job up")
        a.process.send_signal(signal.SIGCONT)
        self.assert_done([first, second], [1])

    def test_a_last_attempt_is_repeated_when_a_crashed_host_is_back_without_a_worker(self):
        self.keeps_ports = True
        a, b = self.network_of("a", "b")
        self.worker(a, **self.place).stop()
        worker = self.worker(b, fail, attempts=1, **self.place)
        self.await_workers([a, b], 1)
        a.kill()
        eventually(lambda: alive(b) == {"b"}, "b to be alone")
        time.sleep(1)
        publish(b, [1], lifetime=600)
        eventually(lambda: "given up" in b.log, "b to give the job up")
        worker.work = lambda _: None
        a.start()
        self.assert_done([worker], [1])

    def test_a_job_that_kills_its_worker_takes_no_other_along(self):
        a, = self.network_of("a")

        def work(number):
            if number == 2:
                raise Crash
        worker = self.worker(a, work, limit=4, attempts=5, **self.place)
        with a.api() as watcher:
            watcher.call("events")
            publish(a, range(10))
            self.assert_done([worker], [0, 1, *range(3, 10)], once=False)
            watcher.next_event("job_failed")
        self.assertEqual(sum(start.number == 2 for start in worker.starts), 5)

    def test_a_job_that_outlasts_the_timeout_succeeds(self):
        a, b = self.network_of("a", "b")
        workers = [self.worker(host, lambda _: time.sleep(2.5), timeout=1, **self.place) for host in (a, b)]
        self.await_workers([a, b], 2)
        publish(a, [1])
        eventually(lambda: done_by(*workers), "the job")
        time.sleep(1.5)
        self.assertLessEqual(sum(len(worker.starts) for worker in workers), 2)
        self.assertEqual([event for worker in workers for event in worker.events], [])


class InQueue(InGroup):
    place = {}
    without_cut_off_wait = {"cut_off_wait": 0}
    listed = staticmethod(queue_on)

    def test_a_retry_during_an_outage_gives_all_attempts_back(self):
        a, b = self.queue_network("a", "b")
        a.kill()
        eventually(lambda: alive(b) == {"b"}, "b to be alone")
        time.sleep(1)
        broken = self.worker(b, fail, attempts=2)
        publish(b, [1])
        self.await_count([b], failed=1)
        broken.stop()
        self.await_workers([b], 0)
        b.call("queue.retry", queue="work")
        a.start()
        self.await_holders([a, b], 2)
        self.await_count([a, b], waiting=1)
        failures = iter([True])
        worker = self.worker(b, lambda number: next(failures, False) and fail(number), attempts=2)
        self.assert_done([worker], [1])

    def test_a_worker_is_not_starved_for_one_that_has_other_patterns(self):
        a, = self.network_of("a")
        with a.api() as busy:
            busy.call("queue.create", queue="work", topics=["jobs/*"])
            busy.call("subscribe", topics=["jobs/b"], queue="work", timeout=600)
            publish(a, [9], topic="jobs/b")
            busy.next_event("message")
            worker = self.worker(a, fail, topics=["jobs/a"], attempts=2)
            publish(a, range(3))
            eventually(lambda: len(worker.starts) == 3, "three failures")
            worker.work = lambda _: None
            self.assert_done([worker], range(3))


class GroupsSpeakUp(JobsCase):
    def test_another_host_has_the_counts(self):
        a, b = self.network_of("a", "b")
        self.worker(a, group="work").stop()
        publish(b, range(7))
        eventually(lambda: group_on(b).get("waiting") == 7, "b to have the count")

    def test_leaving_the_network_is_refused_while_jobs_wait(self):
        a, = self.network_of("a")
        self.worker(a, group="work").stop()
        publish(a, range(7))
        eventually(lambda: group_on(a)["waiting"] == 7, "the jobs to wait")
        self.assertRegex(a.command("network", "leave").stderr, "7 jobs may never be done.*--queue.*leave --yes")
        self.assertEqual(group_on(a)["waiting"], 7)

    def test_a_new_group_says_what_its_predecessor_has_left(self):
        a, old, new = self.network_of("a", "old", "new")
        self.worker(old, group="work").stop()
        eventually(lambda: group_on(new), "the group to be known")
        publish(a, range(100))
        old.stop()
        eventually(lambda: "old" not in alive(new), "the old host to be gone")
        new.call("member.forget", member="old")
        worker = self.worker(new, group="work")
        eventually(lambda: len(worker.done) == 100 or group_on(new).get("left_behind") == 100, "the jobs, or a word")
        self.assertTrue(worker.done or "--queue" in new.log, findings(new))


if __name__ == "__main__":
    unittest.main(verbosity=2)
