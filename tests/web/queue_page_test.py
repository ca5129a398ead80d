#!/usr/bin/env python3
"""A queue's page finds the jobs that matter in a long backlog."""
from support import machine
from support.console import Console, open_browser
from support.jobs import publish

KEY = "<img src=x> " + "k" * 180


class QueuePage(Console):
    def test_running_and_retrying_jobs_are_shown_behind_hundreds_of_older_ones(self):
        a, = self.network_of("alpha")
        a.call("queue.create", queue="work", topics=["jobs/*"])
        publish(a, range(250), topic="jobs/untaken")
        publish(a, range(250), topic="jobs/untaken", delay=3600)
        retrying, running = publish(a, range(2), topic="jobs/taken")["messages"]
        worker = self.enterContext(a.api())
        worker.call("subscribe", queue="work", topics=["jobs/taken"], limit=1)
        worker.call("release", message=worker.next_event("message")[0]["id"], failed=True, delay=600)
        self.browser.open(self.web(a).url + "#queue?name=work", 1024)
        self.soon(lambda: [list(self.rows(each)) for each in ("running", "retrying")] == [[running], [retrying]],
                  "the running job and the retrying one")
        self.assertIn("No job has failed for good", self.browser.text("#failed-section"))
        self.assertNotIn("oldest of these", self.browser.text("#queue-view"))

    def test_the_key_of_a_job_is_text_and_needs_a_link(self):
        a, = self.network_of("alpha")
        a.call("queue.create", queue="work", topics=["jobs/*"], keyed=True)
        job, = publish(a, [1], job_key=KEY)["messages"]
        worker = self.enterContext(a.api())
        worker.call("subscribe", queue="work")
        site = self.web(a)
        self.open_link(a, site, "queue?name=work", 1024)
        self.soon(lambda: KEY in self.rows("running").get(job, ""), "the key")
        self.assert_fits()
        self.assertEqual(self.browser.texts("main img"), [])
        self.soon(lambda: job in site.get("/jobs?queue=work")[1], "the job without a link")
        self.assertNotIn("kkk", site.get("/jobs?queue=work")[1])


if __name__ == "__main__":
    machine.main(prepare=open_browser)
