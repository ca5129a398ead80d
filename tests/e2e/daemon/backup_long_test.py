"""A million jobs are backed up and restored, and all used ids outlast a restart. HEARSAY_SCALE=0.01 is quick."""
import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import subprocess
import time
import unittest

from support.jobs import JobsCase, count_on, publish, queue_on
from support.waiting import eventually

SCALE = float(os.environ.get("HEARSAY_SCALE", "1"))
JOBS, IDS = int(1_000_000 * SCALE), int(131_072 * SCALE)
MEMORY_MAX = 100_000_000


def memory_of(process):
    found = re.search(r"VmRSS:\s*(\d+)", pathlib.Path(f"/proc/{process.pid}/status").read_text())
    return int(found[1]) * 1024 if found else 0


class Large(JobsCase):
    def run_within_memory(self, host, *words, meanwhile=lambda: time.sleep(0.01)):
        """The command's memory and the daemon's growth count together."""
        daemons = [host.process] if host.process else []
        before, peak, slowest, began = sum(map(memory_of, daemons)), 0, 0, time.monotonic()
        with subprocess.Popen(host.command_line(*words)) as command:
            while command.poll() is None:
                peak = max(peak, sum(map(memory_of, [command, *daemons])) - before)
                asked = time.monotonic()
                meanwhile()
                slowest = max(slowest, time.monotonic() - asked)
        print(f"{words[0]}: {time.monotonic() - began:.1f} s, {peak / 1e6:.0f} MB more, slowest step {slowest:.2f} s")
        self.assertEqual(command.returncode, 0)
        self.assertLess(peak, MEMORY_MAX)

    def test_a_million_jobs_are_backed_up_under_load_restored_and_imported(self):
        a, = self.queue_network("a")
        publish(a, range(JOBS), size=200)
        worker = self.worker(a, topics=["jobs/load"])
        publish(a, [0], topic="jobs/load")
        eventually(lambda: worker.done, "the worker to get past the backlog", 600)
        file = a.folder / "backup"
        self.run_within_memory(a, "backup", file, meanwhile=lambda: publish(a, range(50), topic="jobs/load"))
        a.stop()
        shutil.rmtree(a.state)
        self.run_within_memory(a, "restore", "--config", a.config_file, file)
        a.start()
        eventually(lambda: count_on(a, "waiting") == JOBS, "only the backlog to be left", 600)
        worker.stop()
        self.assertNotIn("problem", queue_on(a))
        # An import verifies the signature of every job in the restored file.
        a.call("queue.create", queue="copy", topics=["none"])
        self.run_within_memory(a, "queue", "import", *a.state.glob("jobs/*/work.db"), "--queue", "copy")
        self.await_count([a], waiting=JOBS)

    def test_used_ids_do_not_stall_a_restart(self):
        a, b, _ = hosts = self.queue_network("a", "b", "c")
        worker = self.worker(a)
        lines = b"".join(json.dumps({"op": "publish", "topic": "jobs/a", "size": 1, "job_id": str(number)}).encode()
                         + b"\n0" for number in range(IDS))
        with a.api() as api, concurrent.futures.ThreadPoolExecutor() as pool:
            api.sock.settimeout(600)
            pool.submit(api.sock.sendall, lines)
            self.assertTrue(all(api.read_event()[0]["ok"] for _ in range(IDS)))
        eventually(lambda: all(count_on(host, "done") == IDS for host in hosts), "all ids to be used", 600)
        worker.stop()
        for number, restarted in enumerate(([b], hosts), 1):
            self.restart(*restarted)
            began = time.monotonic()
            worker = self.worker(b)
            publish(b, [0], job_id=str(IDS - 1))
            publish(b, [number], job_id=f"new {number}")
            self.assert_done([worker], [number])
            print(f"{len(restarted)} restarted: the first job was done after {time.monotonic() - began:.2f} s")
            self.stop_when_confirmed(worker)


if __name__ == "__main__":
    unittest.main(verbosity=2)
