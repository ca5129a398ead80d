"""What `queue show`, `retry`, `cancel` and `purge` select, and how they end."""
import concurrent.futures
import json
import re
import signal
import subprocess
import time
import unittest
import unittest.mock

from support.api import Refused
from support.jobs import JobsCase, publish, queue_on
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

KEY = "Müller & $(Söhne)"
UNKNOWN = "0" * 32 + "/0"
SLOW_TO_SUSPECT = '[link]\ndead_after = "1min"\n'


class Selection(JobsCase):
    def queue(self, verb, *words, code=0):
        result = self.asker.command("queue", verb, "work", *words)
        self.assertEqual(result.returncode, code, result)
        return result.stdout + result.stderr

    def shown(self, *words):
        return json.loads(self.queue("show", "--json", *words))

    def listed(self, *words):
        return [job["id"] for job in self.shown(*words)["jobs"]]

    def begin(self, **settings):
        self.holder, self.asker = self.queue_network("a", "b", holders=["a"], **settings)

    def take(self, count, final=False):
        """Returns the ids of the next jobs, which go on running or fail for good."""
        worker = self.enterContext(self.holder.api())
        worker.call("subscribe", queue="work", limit=count)
        jobs = [worker.next_event("message")[0]["id"] for _ in range(count)]
        if final:
            for job in jobs:
                worker.call("release", message=job, failed=True, final=True)
            worker.close()
            self.await_count([self.asker], failed=count)
        return jobs

    def test_every_blocked_key_and_the_largest_keys_are_shown(self):
        self.begin(keyed=True)
        for number in range(20):
            publish(self.holder, range(2), job_key=f"blocked {number}")
        self.take(20, final=True)
        large = publish(self.holder, range(30), job_key=KEY)["messages"]
        text = self.queue("show")
        self.assertEqual(len(set(re.findall(r"(?m)^(blocked \d+) +2 +blocked$", text))), 20, text)
        self.assertRegex(text, rf"KEY +JOBS.*\n{re.escape(KEY)} +30\b")
        self.assertEqual(self.shown()["keys"][0], {"key": KEY, "jobs": 30})
        self.assertEqual(self.listed("--job-key", KEY, "--limit", "50"), large)
        self.assertRegex(self.queue("show", "--job-key", KEY), rf"{large[0]} .* {re.escape(KEY)}")
        self.assertEqual(len(self.listed("--job-key", "blocked 7", "--state", "failed")), 1)
        self.assertEqual(self.queue("retry", "--job-key", "blocked 7"), "Retrying 1 job.\n")
        self.assertEqual({job["job_key"] for job in self.shown("--state", "failed")["jobs"]},
                         {f"blocked {number}" for number in range(20) if number != 7})

    def test_none_of_the_jobs_of_a_blocked_key_starts_while_they_are_cancelled(self):
        self.begin(keyed=True)
        publish(self.holder, range(3500), job_key=KEY)
        self.take(1, final=True)
        worker = self.worker(self.holder)
        for verb in ("cancel", "retry"):
            self.assertIn("no job", self.queue(verb, "--job-key", "mistyped", code=1))
            self.queue(verb, "--job-key", "", code=2)
            self.queue(verb, "--job-key", KEY, UNKNOWN, code=2)
        self.assertEqual(self.queue("cancel", "--job-key", KEY), "Cancelled 3500 jobs.\n")
        publish(self.holder, [9999], job_key=KEY)
        self.assert_done([worker], [9999])

    def test_a_key_is_cancelled_without_the_others(self):
        self.begin(keyed=True)
        others = [publish(self.holder, [0], job_key=key)["messages"][0] for key in ("k", "kk", "k", "K")][1::2]
        for keys in ({}, {"with_key": ""}, {"with_key": "k", "messages": others}):
            self.assertRaisesRegex(Refused, "bad_request", self.asker.call, "queue.cancel", queue="work", **keys)
        self.assertEqual(self.queue("cancel", "--job-key", "k"), "Cancelled 2 jobs.\n")
        self.assertEqual(self.listed(), others)

    def test_keys_are_only_for_those_who_may_read_the_topics(self):
        self.begin(keyed=True)
        publish(self.holder, [0], job_key="k")
        with self.asker.api() as api:
            api.call("console.view", key="")  # as a visitor of the console without a link
            self.assertNotIn("job_key", api.call("queue.jobs", queue="work")["jobs"][0])
            self.assertRaisesRegex(Refused, "forbidden", api.call, "queue.jobs", queue="work", with_key="k")
            self.assertRaisesRegex(Refused, "forbidden", api.call, "queue.keys", queue="work")

    def test_running_jobs_are_found_behind_the_backlog_of_another_key(self):
        self.begin(keyed=True)
        running = publish(self.holder, [0], job_key="large")["messages"]
        publish(self.holder, range(2499), job_key="large")
        running += publish(self.holder, [0], job_key="small")["messages"]
        self.assertCountEqual(self.take(2), running)
        eventually(lambda: queue_on(self.asker)["running"] == 2, "the jobs to run")
        self.assertEqual(self.listed("--state", "running"), running)
        self.assertEqual(self.listed("--state", "running", "--job-key", "small"), running[1:])
        self.assertIn("Deleted 2 jobs.\n", self.queue("purge", "--state", "running", "--yes"))
        self.await_count([self.asker], waiting=2499)

    def test_a_purge_of_running_jobs_leaves_a_queue_alone_in_which_none_runs(self):
        self.begin()
        publish(self.holder, range(3))
        self.assertEqual(self.queue("purge", "--state", "running", "--yes"), "Deleted 0 jobs.\n")

    def test_an_unknown_id_among_several_changes_nothing(self):
        self.begin()
        publish(self.holder, range(1100))
        first, second, third = self.take(3, final=True)
        everything = self.listed("--limit", "2000")
        for words in (("retry", first, UNKNOWN, second), ("cancel", first, UNKNOWN), ("cancel", *everything, "zz"),
                      ("cancel", "--stop", first, UNKNOWN)):
            self.assertIn("nothing was changed", self.queue(*words, code=1))
        self.assertEqual((self.listed("--limit", "2000"), len(self.listed("--state", "failed"))), (everything, 3))
        # A job that has just ended is no slip.
        self.queue("cancel", third)
        self.assertIn("Cancelled 2 jobs.\n", self.queue("cancel", first, second, third, code=1))

    def test_a_change_that_outlasts_the_timeout_of_the_command_ends_with_its_result(self):
        self.holder, self.asker = self.queue_network("a", "b", holders=["a"], config=SLOW_TO_SUSPECT)
        publish(self.holder, range(3))
        self.take(3, final=True)
        publish(self.holder, [3], delay=3600)
        self.holder.process.send_signal(signal.SIGSTOP)
        self.addCleanup(self.holder.process.send_signal, signal.SIGCONT)
        self.enterContext(unittest.mock.patch.object(hearsay, "ANSWER_TIMEOUT", 2))
        client = self.enterContext(hearsay.Client(str(self.asker.folder / "api")))
        purged = self.enterContext(concurrent.futures.ThreadPoolExecutor()).submit(
            client.purge_queue, "work", state="delayed")
        with subprocess.Popen(self.asker.command_line("queue", "retry", "work"), text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE) as command:
            time.sleep(17)
            self.holder.process.send_signal(signal.SIGCONT)
            output, errors = command.communicate(timeout=PATIENCE)
        self.assertEqual((command.returncode, output), (0, "Retrying 3 jobs.\n"), errors)
        self.assertIn("0 jobs so far", errors)
        self.assertEqual(purged.result(PATIENCE), 1)
        self.assertNotIn("changed_so_far", queue_on(self.asker))


if __name__ == "__main__":
    unittest.main(verbosity=2)
