"""What a killed holder of each release has left (record_queues.py) opens whole, with no neighbour to fill a gap."""
import json
import signal
import struct
import time

from golden import Promises, as_recorded
from record_queues import WAITING, contents_of, require_work_goes_on
from release import run
from support import machine
from support.bad_days import set_clock
from support.harness import alive
from support.jobs import queue_on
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

    def test_the_jobs_replicate_to_a_new_holder_and_run_there(self):
        """The new holder verifies each job's signature, and then has the only copy."""
        for daemon, folder, holds in self.unpacked():
            heir = self.daemon(f"heir-{folder.parent.name}")
            heir.environment = daemon.environment
            token = daemon.start().call("network.token")["token"]
            heir.start().call("network.join", token=token, seeds=[daemon.address()])
            eventually(lambda: heir.name in alive(daemon) and queue_on(heir), "the new host to know the queue")
            daemon.command("wait", "--synced", check=True)
            daemon.call("queue.set", queue="work", holders=[daemon.name, heir.name])
            eventually(lambda: queue_on(heir)["copies"] == 2, "the new holder to be filled")
            daemon.stop(signal.SIGKILL)
            eventually(lambda: alive(heir) == {heir.name}, "the first holder to have failed")
            jobs = as_recorded(contents_of(heir), holds)["jobs"]
            for state, recorded in holds["jobs"].items():
                self.assertCountEqual(jobs[state], recorded)
            self.assertEqual(heir.call("queue.retry", queue="work")["count"], 1)
            readable = {*WAITING, b"failed"} - {b"sealed"}  # that job is sealed for the first holder
            with heir.api() as worker:
                worker.call("subscribe", queue="work", limit=16)
                self.assertEqual({worker.next_event("message")[1] for _ in readable}, readable)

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
