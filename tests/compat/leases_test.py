"""The leases, queue settings, marks and backups of each release (record_leases.py) open whole."""
import json
import time

from golden import Promises
from record_leases import RUNNING, WAITING, settings_of
from release import run
from support import machine
from support.bad_days import set_clock


class Leases(Promises):
    def hosts(self):
        """A daemon that has yet to start, its golden folder and what it must hold, for each release."""
        for folder in self.recorded("leases"):
            holds = json.loads((folder / "holds.json").read_text())
            daemon = self.daemon(f"alpha-{folder.parent.name}")
            set_clock(daemon, holds["time"] + 5 - int(time.time()))
            yield daemon, folder, holds

    def test_settings_are_as_they_were_and_the_running_job_waits_for_its_worker(self):
        for daemon, folder, holds in self.hosts():
            run("tar", "--extract", "--no-same-owner", "--file", folder / "alpha.tar.gz", cwd=daemon.folder)
            self.assertEqual(settings_of(daemon.start()), holds["queues"])
            with daemon.api() as other, daemon.api() as worker:
                other.call("subscribe", queue="work")
                self.assertEqual(other.next_event("message")[1], WAITING)
                reply = worker.call("subscribe", queue="work", resume=[holds["job"]])
                self.assertEqual(reply["resumed"], [holds["job"]])
            self.assertEqual(list(daemon.state.rglob("*damaged*")), [])

    def test_a_backup_is_restored_with_its_identity_settings_and_jobs(self):
        for daemon, folder, holds in self.hosts():
            daemon.command("restore", "--yes", "--config", daemon.config_file, folder / "alpha.backup", check=True)
            self.assertEqual(settings_of(daemon.start()), holds["queues"])
            self.assertEqual(daemon.call("key")["node"], holds["node"])
            with daemon.api() as worker:
                worker.call("subscribe", queue="work", limit=2)
                self.assertEqual({worker.next_event("message")[1] for _ in range(2)}, {RUNNING, WAITING})


if __name__ == "__main__":
    machine.main(prepare=machine.become_root)
