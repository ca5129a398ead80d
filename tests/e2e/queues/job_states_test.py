"""`--state` takes each state that `queue show` prints."""
import json
import unittest

from support.harness import Case
from support.waiting import eventually


class States(Case):
    def setUp(self):
        super().setUp()
        self.alpha, self.beta = self.network_of("alpha", "beta")
        self.alpha.call("queue.create", queue="work", topics=["jobs/*"], holders=["alpha"])
        eventually(lambda: self.beta.call("queues")["queues"], "the queue on beta")

    def listed(self, state, *more):
        done = self.beta.command("queue", "show", "work", "--state", state, "--json", *more)
        shown = json.loads(done.stdout)
        return [job["id"] for job in shown["jobs"]], shown["more"]

    def start_jobs(self, count):
        """On a worker that takes only these."""
        worker = self.enterContext(self.alpha.api())
        worker.call("subscribe", queue="work", topics=["jobs/taken"], limit=count)
        for _ in range(count):
            self.alpha.call("publish", b"", topic="jobs/taken")
        return worker, [worker.next_event("message")[0]["id"] for _ in range(count)]

    def test_running_jobs_are_listed_and_purged_without_the_waiting_ones(self):
        self.assertEqual(self.listed("running"), ([], False))
        _, running = self.start_jobs(2)
        waiting = self.alpha.call("publish", b"", topic="jobs/taken")["message"]
        eventually(lambda: self.listed("running") == (running, False), "the running jobs")
        self.assertEqual(self.listed("running", "--limit", "1"), (running[:1], True))
        self.assertEqual(self.listed("waiting"), ([*running, waiting], False))
        purged = self.beta.command("queue", "purge", "work", "--state", "running", "--yes")
        self.assertEqual(purged.stdout, "Deleted 2 jobs.\n")
        self.assertEqual(self.listed("waiting"), ([waiting], False))

    def test_a_search_for_failed_jobs_points_to_those_that_are_tried_again(self):
        worker, [job] = self.start_jobs(1)
        worker.call("release", message=job, failed=True, error="no server", delay=600)
        eventually(lambda: "queue show work --state delayed"
                   in self.beta.command("queue", "show", "work", "--state", "failed").stderr, "the hint")
        self.assertEqual(self.listed("delayed"), ([job], False))


if __name__ == "__main__":
    unittest.main()
