"""The cuts that each release has saved (record_cuts.py) still decide which messages are a queue group's jobs."""
import json
import time

from golden import Promises
from record_cuts import AHEAD
from release import run
from support import machine
from support.bad_days import set_clock


class Cuts(Promises):
    def opened(self, *tar_options):
        """A worker of the group, and the id of its only job, for each release."""
        for folder in self.recorded("cuts"):
            holds = json.loads((folder / "holds.json").read_text())
            daemon = self.daemon(f"beta-{folder.parent.name}")
            run("tar", "--extract", "--no-same-owner", *tar_options, "--file", folder / "beta.tar.gz",
                cwd=daemon.folder)
            set_clock(daemon, holds["time"] + 2 * AHEAD - int(time.time()))
            with daemon.start().api() as worker:
                worker.call("subscribe", topics=["jobs/*"], group="workers")
                yield worker, holds["job"]

    def test_a_message_below_the_cut_is_no_job_although_its_date_is_later(self):
        for worker, job in self.opened():
            self.assertEqual(worker.next_event("message")[0]["id"], job)
            self.assertTrue(worker.is_silent(1))

    def test_without_the_file_the_dates_decide(self):
        """This shows that the other case depends on the file."""
        for worker, job in self.opened("--exclude=state/groups.cuts"):
            self.assertEqual(len({worker.next_event("message")[0]["id"] for _ in range(2)} - {job}), 1)


if __name__ == "__main__":
    machine.main(prepare=machine.become_root)
