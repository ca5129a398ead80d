"""A disk that fails or is damaged costs no more jobs than it must, and none without a report."""
import contextlib
import signal
import sqlite3
import subprocess
import unittest

from support import machine
from support.api import Refused
from support.jobs import JobsCase, fail, publish, queue_on
from support.syscalls import is_traced
from support.waiting import PATIENCE, eventually


def database_of(host):
    database, = host.state.glob("jobs/*/work.db")
    return database


def replace_in(file, old, new, count=-1):
    assert old in file.read_bytes()
    file.write_bytes(file.read_bytes().replace(old, new, count))


class Disks(JobsCase):
    def lone_host(self, number=signal.SIGTERM):
        """It is stopped, with 100 jobs in ten batches."""
        a, = self.queue_network("a")
        for first in range(1000, 1100, 10):
            publish(a, range(first, first + 10), size=20)
        a.stop(number)
        return a

    def await_report(self, host, text):
        eventually(lambda: queue_on(host).get("problem", "").endswith(text), f"the report {text!r}")
        self.assertIn(text, host.log)
        checked = host.command("check")
        self.assertEqual(checked.returncode, 1)
        self.assertIn("damaged", checked.stdout)

    @machine.needs("strace")
    def test_failed_reads_are_no_damage(self):
        a, = self.queue_network("a")
        publish(a, range(200), size=30_000)  # more than SQLite caches
        with subprocess.Popen(["strace", "-fqq", "-o/dev/null", "-e", "trace=pread64", "-e", "inject=pread64:error=EIO",
                               f"-p{a.process.pid}"]) as strace:
            try:
                eventually(lambda: strace.poll() is not None or is_traced(a.process.pid), "strace to attach")
                if strace.poll() is not None:
                    self.skipTest("strace may not attach")
                worker = self.worker(a)
                eventually(lambda: "Input/output error" in queue_on(a).get("problem", ""), "a read to fail")
                self.assertRaises(Refused, a.call, "queue.jobs", queue="work")  # so does opening it again
            finally:
                strace.terminate()
                strace.wait(PATIENCE)
        self.assert_done([worker], range(200))
        self.assertNotIn("problem", queue_on(a))
        self.assertEqual(list(a.state.glob("jobs/*/*damaged*")), [])

    def test_a_damaged_range_of_done_jobs_erases_none(self):
        a, b, c = hosts = self.queue_network("a", "b", "c")
        publish(a, [0])
        worker = self.worker(a)
        self.assert_done([worker], [0])
        self.stop_when_confirmed(worker)
        publish(a, range(1, 101))
        self.await_count(hosts, waiting=100, done=1)
        b.stop()
        with contextlib.closing(sqlite3.connect(database_of(b))) as database:
            last, = database.execute("SELECT last FROM done").fetchone()
        size = last.bit_length() // 8 + 1
        replace_in(database_of(b), last.to_bytes(size, "big"), (last | 1 << 8 * size - 2).to_bytes(size, "big"), 1)
        self.await_report(b.start(), "salvaged: 100, lost: 0")
        self.await_holders(hosts, 3)
        self.assert_done([self.worker(c)], range(1, 101))

    def test_a_damaged_payload_costs_its_batch(self):
        a = self.lone_host()
        replace_in(database_of(a), b"1055 ", b"1054 ")
        self.assert_done([self.worker(a.start())], [*range(1000, 1050), *range(1060, 1100)])
        self.await_report(a, "salvaged: 90, lost unless another holder has them: 10")

    def test_the_transactions_behind_damage_in_the_log_are_salvaged(self):
        a = self.lone_host(signal.SIGKILL)
        replace_in(database_of(a).with_suffix(".db-wal"), b"1015 ", b"1014 ", 1)
        self.assert_done([self.worker(a.start())], range(1000, 1100))
        self.await_report(a, "salvaged: 100, lost: 0")

    def test_an_emptied_or_removed_file_is_reported(self):
        a = self.lone_host()
        database_of(a).write_bytes(b"")
        self.await_report(a.start(), "has them: 100")
        publish(a, [1])
        a.stop()
        database_of(a).unlink()
        self.await_report(a.start(), "has them: 101")

    def test_the_limit_does_not_count_the_done_jobs_beside_a_failed_one(self):
        a, b = self.queue_network("a", "b", holders=["b"], max_bytes=100_000)
        self.worker(b, lambda number: number % 20 or fail(number), attempts=1)
        for turn in range(8):
            publish(b, range(20 * turn, 20 * turn + 20), size=1000)
            self.await_count([b], waiting=0, failed=turn + 1)
        self.restart(b)
        self.await_count([a, b], waiting=0, failed=8)
        self.assertGreater(queue_on(a)["counts"]["bytes"], 100_000)
        for host in (a, b):
            self.assertFalse(queue_on(host)["full"])
            publish(host, [1], size=1000)


if __name__ == "__main__":
    unittest.main(verbosity=2)
