"""A job id stays taken after its job is done, and a cancellation ends the duplicates of its job too."""
import contextlib
import os
import sqlite3
import time
import unittest

from support.jobs import JobsCase, publish
from support.waiting import eventually


def add_used_ids(host, count):
    """Stands for so many further jobs with ids, which would take half a minute."""
    host.stop()
    with contextlib.closing(sqlite3.connect(*host.state.glob("jobs/*/work.db"))) as database, database:
        (revision,), = database.execute("SELECT revision FROM totals")
        keys, now_ms = sorted(os.urandom(16) for _ in range(count)), int(time.time() * 1000)
        database.executemany("INSERT INTO keys VALUES (?, ?, ?)",
                             ((key, now_ms, number) for number, key in enumerate(keys, revision + 1)))
        database.execute("UPDATE totals SET revision = revision + ?", (count,))
    host.start()


class JobIds(JobsCase):
    def use_id(self, host):
        publish(host, [1], job_id="first")
        worker = self.worker(host)
        self.await_count([host], done=1)
        worker.stop()

    def test_an_id_outlasts_more_than_131072_others_and_its_holder(self):
        a, = self.queue_network("a")
        self.use_id(a)
        add_used_ids(a, 133_000)
        self.await_holders([a], 1)
        self.assertTrue(publish(a, [2], job_id="first").get("duplicate"))
        b = self.join("b", a)
        self.await_holders([a, b], 2)
        eventually(lambda: a.call("queue.retire")["jobs"] == 0, "a to hand over")
        a.stop()
        self.assertTrue(publish(b, [3], job_id="first").get("duplicate"))

    def test_a_small_queue_forgets_ids_beyond_131072(self):
        a, = self.queue_network("a", max_jobs=1000)
        self.use_id(a)
        add_used_ids(a, 133_000)
        self.await_holders([a], 1)
        self.assertNotIn("duplicate", publish(a, [2], job_id="first"))

    def test_the_duplicate_of_a_cancelled_job_does_not_run_after_a_restart(self):
        hosts = a, b, c = self.queue_network("a", "b", "c")
        job = publish(a, [1], job_id="one")["messages"][0]
        self.assertTrue(publish(b, [2], job_id="one")["duplicate"])
        self.assertEqual(b.call("queue.cancel", queue="work", messages=[job])["count"], 1)
        self.restart(c)
        eventually(lambda: c.call("status")["sync"]["state"] == "current", "c to have the messages again")
        self.await_holders(hosts, 3)
        self.assertNotIn("duplicate", publish(c, [3], job_id="one"))
        self.assert_done([self.worker(c)], [3])


if __name__ == "__main__":
    unittest.main(verbosity=2)
