"""The keyed queue of each release (record_keyed.py) opens whole, from its state folder and from its backup."""
import json
import time

from golden import Promises, as_recorded
from record_keyed import BLOCKED, JOBS, MAX_RUNNING, contents_of
from release import run
from support import machine
from support.bad_days import set_clock
from support.jobs import count_on
from support.waiting import eventually


class Keyed(Promises):
    def hosts(self):
        """A daemon that has yet to start, its golden folder and what it must hold, for each release."""
        for folder in self.recorded("keyed"):
            holds = json.loads((folder / "holds.json").read_text())
            daemon = self.daemon(f"beta-{folder.parent.name}")
            set_clock(daemon, holds.pop("time") + 120 - int(time.time()))
            yield daemon, folder, holds

    def assert_run_in_order(self, worker, jobs):
        """Just these jobs run, as many at a time as their keys and the queue's limit allow."""
        left = {key: list(payloads) for key, payloads in jobs.items()}
        while keys := sum(map(bool, left.values())):
            running = [worker.next_event("message") for _ in range(min(keys, MAX_RUNNING))]
            self.assertTrue(worker.is_silent(0.1), "a job too many has started")
            self.assertEqual(len({head["headers"]["hearsay-job-key"] for head, _ in running}), len(running))
            for head, payload in running:
                self.assertEqual(payload, left[head["headers"]["hearsay-job-key"]].pop(0))
            worker.call("confirm", messages=[head["id"] for head, _ in running])
        self.assertTrue(worker.is_silent(0.3), "a job too many has started")

    def assert_whole(self, daemon, holds):
        self.assertEqual(as_recorded(contents_of(daemon), holds), holds)
        daemon.call("publish", b"new", topic="jobs/a", job_key=BLOCKED)
        with daemon.api() as worker:
            worker.call("subscribe", queue="work", limit=16)
            self.assert_run_in_order(worker, {key: payloads for key, payloads in JOBS.items() if key != BLOCKED})
            self.assertEqual(daemon.call("queue.retry", queue="work")["count"], 1)
            self.assert_run_in_order(worker, {BLOCKED: [*JOBS[BLOCKED], b"new"]})
            eventually(lambda: (count_on(daemon, "waiting"), count_on(daemon, "failed")) == (0, 0), "an empty queue")

    def test_the_state_of_a_killed_holder_keeps_its_jobs_order_and_limits(self):
        for daemon, folder, holds in self.hosts():
            run("tar", "--extract", "--no-same-owner", "--file", folder / "beta.tar.gz", cwd=daemon.folder)
            self.assert_whole(daemon.start(), holds)

    def test_a_restored_backup_keeps_its_jobs_order_and_limits(self):
        for daemon, folder, holds in self.hosts():
            daemon.command("restore", "--yes", "--config", daemon.config_file, folder / "beta.backup", check=True)
            self.assert_whole(daemon.start(), holds)


if __name__ == "__main__":
    machine.main(prepare=machine.become_root)
