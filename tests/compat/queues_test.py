"""What a killed holder of each release has left (record_queues.py) opens whole, with no neighbour to fill a gap."""
import json
import struct
import time

from golden import Promises, as_recorded
from record_queues import contents_of, require_work_goes_on
from release import run
from support import machine
from support.bad_days import set_clock
from support.waiting import eventually


def streams_in(record):
    """The publisher, epoch and highest number of each entry: daemon/gossip/messages/delivery/delivered_questions.h."""
    return {entry[:3] for entry in struct.iter_unpack("<5Q", record[32:])}


class Queues(Promises):
    def unpacked(self):
        """A daemon that has yet to start, its golden folder and what it must hold, for each release."""
        for folder in self.recorded("queues"):
            holds = json.loads((folder / "holds.json").read_text())
            daemon = self.daemon(f"beta-{folder.parent.name}")
            run("tar", "--extract", "--no-same-owner", "--file", folder / "beta.tar.gz", cwd=daemon.folder)
            set_clock(daemon, holds.pop("time") + 120 - int(time.time()))
            yield daemon, folder, holds

    def test_settings_and_jobs_are_as_they_were_and_work_goes_on(self):
        for daemon, _, holds in self.unpacked():
            self.assertEqual(as_recorded(contents_of(daemon.start()), holds), holds)
            require_work_goes_on(daemon)

    def test_the_record_of_delivered_requests_is_taken_over(self):
        for daemon, folder, _ in self.unpacked():
            golden, = folder.glob("*.requests")
            recorded = golden.read_bytes()
            is_in_memory = run("stat", "--file-system", "--format=%T", daemon.folder).strip() == "tmpfs"
            file = daemon.folder.joinpath("." if is_in_memory else "/dev/shm", golden.name)
            file.touch(0o600)
            file.write_bytes(recorded)
            daemon.start()
            eventually(lambda: file.read_bytes() not in (recorded, b""), "the new process to write its own")
            self.assertTrue(streams_in(recorded))
            self.assertEqual(streams_in(file.read_bytes()), streams_in(recorded))


if __name__ == "__main__":
    machine.main(prepare=machine.become_root)
