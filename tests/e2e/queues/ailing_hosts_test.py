"""The workers of a host whose daemon has been frozen, or whose disk is full."""
import resource
import signal
import time
import unittest

from support.jobs import JobsCase, publish, queue_on
from support.kept import limit_files
from support.waiting import eventually


class FrozenDaemon(JobsCase):
    def test_it_starts_no_job_that_the_others_have_done_meanwhile(self):
        a, b, _ = self.queue_network("a", "b", "c", keyed=True, max_rate=2.5)
        workers = {host: self.worker(host) for host in (a, b)}
        eventually(lambda: queue_on(a)["workers"] == queue_on(b)["workers"] == 2, "both workers")
        publish(a, range(1000), job_key="account")

        def starts():
            return sorted((start.at, start.number, host) for host in workers for start in list(workers[host].starts))

        def await_turns(*hosts):
            known = len(starts())
            eventually(lambda: tuple(start[2] for start in starts()[known:][-3:]) == hosts, "the hosts to take turns")

        # One of the two coordinates. The other claims its next job 0.13 s after the last start, and gets it at 0.4 s.
        for frozen, other in ((a, b), (b, a)):
            await_turns(other, frozen, other)
            time.sleep(max(0, starts()[-1][0] + 0.27 - time.monotonic()))
            before = len(starts())
            frozen.process.send_signal(signal.SIGSTOP)
            try:
                time.sleep(4)
                eventually(lambda n=before: len(starts()) >= n + 3, "the others to go on")
            finally:
                frozen.process.send_signal(signal.SIGCONT)
        await_turns(a, b, a)
        numbers = [start[1] for start in starts()]
        self.assertEqual(numbers, sorted(numbers))


class FullDisk(JobsCase):
    def test_a_drain_takes_effect_and_is_saved_once_there_is_room(self):
        a, b, _ = self.queue_network("a", "b", "c")
        here, there = self.worker(a), self.worker(b)
        limit_files(a, 1)
        publish(b, range(20))
        self.assert_done([here, there], range(20))
        drained = a.command("drain", "--timeout", "20s")
        self.assertEqual(drained.returncode, 0, drained)
        self.assertIn("a restart of this host can undo it", drained.stderr)
        self.assertNotIn("after a restart", drained.stdout)
        before = len(here.starts)
        publish(b, range(20, 60))
        self.assert_done([here, there], range(60))
        self.assertEqual(len(here.starts), before)

        self.assertEqual(a.command("drain", "--undo").returncode, 0)
        self.assertIsNone(a.call("status").get("drain"))
        a.call("drain")
        limit_files(a, resource.RLIM_INFINITY)
        self.restart(a)
        self.assertIsNotNone(a.call("status").get("drain"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
