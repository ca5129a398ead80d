"""Done jobs of a key keep their rows for a while. None of them runs again after a crash or a stop."""
import contextlib
import signal
import sqlite3
import unittest

from support.jobs import JobsCase, publish

KEYS = 20
JOBS = 50  # of each key


class LongKeys(JobsCase):
    def test_each_key_goes_on_where_it_was_after_a_crash_and_after_a_stop(self):
        def work(count):
            with host.api() as api:
                api.call("subscribe", queue="work", limit=1)
                for left in reversed(range(count)):
                    head, payload = api.next_event("message")
                    done.append(int(payload))
                    if left == 0:
                        api.call("unsubscribe")
                    api.call("confirm", message=head["id"])
            self.await_count([host], waiting=KEYS * JOBS - len(done))

        host, = self.queue_network("a", keyed=True)
        for key in range(KEYS):
            publish(host, range(key * JOBS, (key + 1) * JOBS), job_key=str(key))
        done = []
        work(110)
        self.restart(host, number=signal.SIGKILL)
        work(110)
        host.stop()
        # Release 0.6.0 would run each job that has a row.
        with contextlib.closing(sqlite3.connect(next(host.state.glob("jobs/*/work.db")))) as database:
            self.assertEqual(database.execute("SELECT count(*) FROM jobs").fetchone(), (KEYS * JOBS - len(done),))
        host.start()
        work(KEYS * JOBS - len(done))
        self.assertEqual(sorted(done, key=lambda number: number // JOBS), list(range(KEYS * JOBS)))


if __name__ == "__main__":
    unittest.main(verbosity=2)
