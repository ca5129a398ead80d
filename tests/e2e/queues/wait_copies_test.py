"""`hearsay wait --copies` judges only copies, and says what it waits for."""
import signal
import subprocess
import time
import unittest

from support.bad_days import set_clock
from support.harness import alive
from support.jobs import JobsCase, fail, publish, queue_on
from support.waiting import PATIENCE, eventually


class WaitForCopies(JobsCase):
    def test_it_waits_for_a_daemon_and_a_holder_but_not_for_a_failed_job(self):
        a, b, c = hosts = self.queue_network("a", "b", "c")
        self.worker(a, fail, attempts=1)
        publish(a, [1])
        self.await_count(hosts, failed=1)
        self.assertEqual(a.command("check", "--copies").returncode, 1)
        self.assertEqual(a.command("wait", "--copies", check=True).stdout, "")

        c.stop()
        self.await_holders([a], 2)
        late = a.command("wait", "--copies", "--timeout", "100ms")
        self.assertEqual(late.returncode, 1)
        self.assertIn("the queue work has 2 of 3 copies, c is offline after 100ms", late.stderr)

        a.stop()
        waiting = self.enterContext(subprocess.Popen(a.command_line("wait", "--copies"), stderr=subprocess.PIPE,
                                                     text=True))
        self.addCleanup(waiting.kill)
        self.assertEqual(waiting.stderr.readline(), "Waiting: hearsayd is not running\n")
        a.start()
        self.assertIn("Waiting: the queue work has 2 of 3 copies, c is offline\n", waiting.stderr)
        c.start()
        self.assertEqual(waiting.wait(PATIENCE), 0)

    def test_a_restarted_holder_is_no_copy_until_it_has_fetched_its_last_job(self):
        a, b = self.queue_network("a", "b")
        b.stop(signal.SIGKILL)
        self.await_holders([a], 1)
        publish(a, range(1000), size=5000)
        b.start()
        queue = eventually(lambda: (now := queue_on(b)).get("copies") == 2 and now, "two copies")
        self.assertEqual(queue["counts"]["waiting"], 1000)
        b.command("wait", "--copies", check=True)

    def test_a_holder_whose_clock_keeps_it_from_getting_jobs_is_no_copy(self):
        a, b, c, d = hosts = self.queue_network("a", "b", "c", "d", holders=["a", "b", "c"])
        set_clock(c, 600)
        self.restart(c)
        eventually(lambda: alive(a) == alive(d) == set("abcd"), "c to be back")
        publish(a, range(200))
        eventually(lambda: "c is failing (it acknowledges no jobs" in
                   a.command("wait", "--copies", "--timeout", "100ms").stderr, "a to name the holder")
        time.sleep(8)  # after ten seconds c has given up comparing, and calls itself complete
        for host in hosts:
            self.assertEqual(host.command("wait", "--copies", "--timeout", "2s").returncode, 1, host.name)
        set_clock(c, 0)
        eventually(lambda: d.command("wait", "--copies", "--timeout", "5s").returncode == 0, "three copies", 60)
        self.assertEqual(queue_on(c)["counts"]["waiting"], 200)


if __name__ == "__main__":
    unittest.main(verbosity=2)
