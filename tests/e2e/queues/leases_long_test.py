"""A hundred clean restarts of daemons under jobs of 15 seconds repeat none."""
import os
import subprocess
import time
import unittest

from support.jobs import JobsCase, count_on, publish
from support.waiting import PATIENCE, eventually

RESTARTS = 100
JOB_SECONDS = 15


class Restarts(JobsCase):
    def test_no_job_starts_twice(self):
        hosts = self.queue_network("a", "b", "c", "d")
        starts = hosts[0].folder / "starts"
        script = hosts[0].folder / "job"
        script.write_text(f'#!/bin/sh\necho "$(cat)" >> {starts}\nsleep {JOB_SECONDS}\n')
        script.chmod(0o755)
        for host in hosts:
            worker = subprocess.Popen(
                [os.environ["HEARSAY"], "--socket", host.folder / "api", "subscribe", "--queue", "work",
                 "--exec-jobs", "16", "--exec", script],
                stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            self.addCleanup(worker.wait, PATIENCE)
            self.addCleanup(worker.kill)
        for number in range(RESTARTS):
            host = hosts[number % len(hosts)]
            publish(host, [number])
            eventually(starts.exists, "the workers to work")
            time.sleep(1)
            self.restart(host)
        deadline = time.monotonic() + 8 * JOB_SECONDS
        while count_on(hosts[0], "waiting") != 0 and time.monotonic() < deadline:
            time.sleep(1)
        self.await_count(hosts, waiting=0, delayed=0, failed=0)
        self.assertEqual(sorted(map(int, starts.read_text().split())), list(range(RESTARTS)))


if __name__ == "__main__":
    unittest.main(verbosity=2)
