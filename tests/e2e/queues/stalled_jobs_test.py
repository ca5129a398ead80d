"""A job that is parked for half an hour, because its worker has no thread and its daemon has stopped."""
import json
import subprocess
import sys
import time
import unittest

from support.bad_days import HOUR, set_clock
from support.jobs import JobsCase, count_on, publish, queue_on
from support.waiting import eventually

WORKER = """
import socket, sys, time
connection = socket.socket(socket.AF_UNIX)
connection.connect(sys.argv[1])
connection.sendall(b'{"op":"subscribe","queue":"work","timeout":1800,"blocking":true,"resume":[]}\\n')
time.sleep(300)
"""


def finding_on(host):
    return next((one for one in host.call("status")["findings"] if one["code"] == "stalled_job"), None)


class StalledJobs(JobsCase):
    def setUp(self):
        super().setUp()
        self.holder, self.bystander, self.off = self.queue_network("a", "b", "off", holders=["a"])
        self.process = self.enterContext(subprocess.Popen([sys.executable, "-c", WORKER, self.off.socket]))
        self.addCleanup(self.process.kill)
        self.job = publish(self.holder, [1])["messages"][0]
        eventually(lambda: queue_on(self.holder)["running"] == 1, "the job to start")
        self.idle = self.worker(self.holder)
        eventually(lambda: queue_on(self.off)["workers"] == 2, "both workers")
        self.off.stop()
        eventually(lambda: finding_on(self.holder) and finding_on(self.bystander), "the finding")

    def assert_moves(self):
        self.assert_done([self.idle], [1])
        self.assertEqual((self.idle.starts[0].head["repeat"], self.idle.starts[0].head["attempt"]), (True, 1))
        eventually(lambda: not finding_on(self.holder) and not finding_on(self.bystander), "the finding to end")

    def test_status_names_the_job_as_advice_and_retry_now_frees_it(self):
        self.assertRegex(self.bystander.command("status").stdout, rf"{self.job}(.|\n)*\boff\b")
        self.assertTrue(finding_on(self.holder)["advice"])
        self.assertEqual(self.holder.command("check", "--programs").returncode, 0)
        self.assertEqual(json.loads(self.bystander.command("queue", "retry", "work", "--json").stdout)["count"], 0)
        self.assertEqual(self.idle.starts, [])
        self.assertEqual(self.bystander.command("queue", "retry", "work", "--now").stdout, "Retrying 1 job.\n")
        self.assert_moves()

    def test_forget_frees_it(self):
        self.assertEqual(self.bystander.command("forget", "off").returncode, 0)
        self.assert_moves()

    def test_its_daemon_frees_it_once_the_worker_has_ended_and_not_before(self):
        self.off.start()
        eventually(lambda: not finding_on(self.holder), "the host to be back")
        time.sleep(12)  # longer than an idle host stays a member of the queue
        self.assertEqual(self.holder.call("queue.retry", queue="work", now=True)["count"], 0)
        self.assertEqual((self.idle.starts, count_on(self.holder, "done")), ([], 0))
        self.process.kill()
        self.assert_moves()

    def test_retry_now_with_its_id_frees_it_although_its_host_is_back(self):
        self.off.start()
        eventually(lambda: not finding_on(self.holder), "the host to be back")
        self.assertEqual(self.holder.command("queue", "retry", "work", "--now", self.job).returncode, 0)
        self.assert_moves()


class LivingWorkers(JobsCase):
    def start_job_on(self, host):
        process = self.enterContext(subprocess.Popen([sys.executable, "-c", WORKER, host.socket]))
        self.addCleanup(process.kill)
        publish(host, [1])
        eventually(lambda: queue_on(host)["running"] == 1, "the job to start")
        return process

    def test_an_ephemeral_host_keeps_its_job_while_its_daemon_is_stopped(self):
        holder, = self.queue_network("a", holders=["a"])
        passing = self.join("passing", holder, passing=True)
        self.start_job_on(passing)
        idle = self.worker(holder)
        eventually(lambda: queue_on(passing)["workers"] == 2, "both workers")
        passing.stop()
        eventually(lambda: finding_on(holder) or idle.starts, "the finding")
        time.sleep(3)
        self.assertEqual(idle.starts, [])
        holder.command("queue", "retry", "work", "--now", check=True)
        self.assert_done([idle], [1])

    def test_a_clock_that_was_set_during_the_job_is_not_taken_for_a_reboot(self):
        host, = self.queue_network("a")
        set_clock(host, 0)
        self.restart(host)
        process = self.start_job_on(host)
        set_clock(host, int(time.clock_gettime(time.CLOCK_BOOTTIME)) + HOUR)
        self.restart(host)
        idle = self.worker(host)
        time.sleep(8)  # longer than a worker has to reconnect
        self.assertEqual(idle.starts, [])
        process.kill()
        self.assert_done([idle], [1])


if __name__ == "__main__":
    unittest.main(verbosity=2)
