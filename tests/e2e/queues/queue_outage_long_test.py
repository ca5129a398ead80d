"""Outages that last longer than a durable queue keeps idle states in memory."""
import signal
import threading
import time
import unittest

from support.harness import alive
from support.jobs import JobsCase, count_on, publish, queue_on
from support.waiting import eventually

OUTAGE = 45  # seconds: more than JobTable's kStateKeptFor and kForgetPause together


class LongOutage(JobsCase):
    def test_a_publisher_that_was_cut_off_cancels_no_last_attempt_of_a_holder(self):
        """The publisher is no holder, but its database keeps the job, as only one holder has it."""
        holder, absent, publisher = self.queue_network("a", "b", "c", holders=["a", "b"])
        absent.kill()
        eventually(lambda: alive(holder) == alive(publisher) == {"a", "c"}, "b to be gone")
        may_end = threading.Event()
        busy = self.worker(holder, lambda _: may_end.wait(), timeout=600, attempts=1)
        eventually(lambda: queue_on(publisher).get("workers") == 1, "the first worker")
        publish(publisher, [1], lifetime=600)
        eventually(lambda: busy.starts, "a to work")
        idle = self.worker(publisher, attempts=1, cut_off_wait=0)
        eventually(lambda: queue_on(holder).get("workers") == 2, "the second worker")
        eventually(lambda: any(host["held"] for host in queue_on(publisher)["hosts"]), "c to know of the attempt")

        holder.process.send_signal(signal.SIGSTOP)
        eventually(lambda: "given up" in publisher.log, "c to give the job up")
        time.sleep(OUTAGE)
        holder.process.send_signal(signal.SIGCONT)
        eventually(lambda: alive(holder) == alive(publisher) == {"a", "c"}, "c to be back")
        time.sleep(6)  # a wrong give-up comes only after the hosts have compared their states
        self.assertEqual((count_on(holder, "failed"), "given up" in holder.log), (0, False))

        may_end.set()
        self.assert_done([busy, idle], [1])
        self.assertEqual(idle.starts, [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
