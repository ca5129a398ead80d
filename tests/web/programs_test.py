#!/usr/bin/env python3
"""The console's view of programs and its page of a queue. HEARSAY_SHOTS names a directory for screenshots."""
import json
import os
import pathlib
import time

from support import machine
from support.api import Refused
from support.console import Console, open_browser
from support.crowd import Crowd
from support.waiting import eventually

MARKUP = "<img src=x> `b` &amp;"


class Recording(Crowd):
    """Notes the requests of hearsay-web, and passes them through `change`."""

    def __init__(self, case, daemon, change=lambda request, reply: reply):
        self.path, self.requests, self.change = pathlib.Path(case.folder, "recording"), [], change
        super().__init__(daemon.folder / "api", self.path, 1)
        case.addCleanup(self.close)

    def answer(self, behind, request):
        self.requests.append(dict(request))
        for reply, payload in super().answer(behind, request):
            if changed := self.change(request, reply):
                yield changed, payload

    def count(self, op):
        return sum(request["op"] == op for request in self.requests)


class Programs(Console):
    def program(self, daemon, name, op, **keys):
        api = self.enterContext(daemon.api())
        api.call("client.name", name=name)
        api.call(op, **keys)
        return api

    def serve(self, daemon, name, topic, failed):
        responder, asker = self.program(daemon, name, "answer", topics=[topic]), self.enterContext(daemon.api())
        for _ in range(8):
            asker.call("ask", b"", topic=topic, to=[daemon.name])
            question = responder.next_event("question")[0]["question"]
            responder.call("reply", b"private text", question=question, failed=failed)
            asker.next_event("asked")

    def look(self, name):
        """At the widths of a desktop, a small laptop and a phone."""
        for width, height in ((1280, 900), (1024, 768), (390, 1500)):
            self.browser.resize(width, height)
            self.assert_fits()
            if folder := os.environ.get("HEARSAY_SHOTS"):
                self.browser.driver.save_screenshot(f"{folder}/{name}-{width}.png")
        self.assertEqual(self.browser.texts("main img"), [])
        self.assertEqual(self.browser.complaints(), [])

    def test_a_failing_service_on_another_host_is_named_without_its_error(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        self.serve(a, "stock", "stock/*", failed=False)
        self.program(c, MARKUP, "subscribe", topics=["orders/*", "x" * 200, "a", "b", "c"])
        c.call("queue.create", queue="mail", topics=["mail/*"])
        self.program(c, "mailer", "subscribe", topics=["mail/*"], queue="mail")
        site = self.web(a)
        self.browser.open(site.url + "#programs", 1280)
        self.soon(lambda: self.verdict() == "well" and len(self.rows("programs")) == 3, "all to be well")
        self.serve(b, "prices", "price", failed=True)
        c.call("drain")
        self.soon(lambda: f"prices on beta (pid {os.getpid()})" in self.problems()
                  and "draining" in self.rows("programs")["mail/*"], "the responder and the drain")
        self.assertEqual(self.verdict(), "error")
        self.assertIn("Draining hosts: gamma", self.problems())
        failing, *others = self.rows("programs").values()
        self.assertRegex(failing, rf"^price\|failinglast: error, .* ago\|prices pid {os.getpid()}, \S+\|beta"
                                  r"\|responder\|0\|8\|0\|0\|\|[\d.]+ ms$")
        self.assertIn(f"|ok|{MARKUP} pid", "".join(others))
        self.assertIn(" and 2 more|", "".join(others))
        self.assertIn("|gamma draining|worker of queue mail|", "".join(others))
        self.look("programs")
        self.go("overview")
        self.look("overview")
        self.go("hosts")
        self.assertIn("gamma|draining|", self.rows()["gamma"])

        own = self.web(b)
        self.browser.open(own.url, 390)
        self.soon(lambda: self.verdict() == "error", "the verdict on its own host")
        self.assertEqual(self.problems().count(str(os.getpid())), 1, "the finding and the row are one problem")
        for web in (site, own):
            self.assertNotIn("private", web.get("/state")[1] + web.get("/metrics")[1])

    def test_callers_are_listed_and_a_service_that_has_stopped_is_named_until_it_is_back(self):
        a, b = self.network_of("alpha", "beta")
        responder = self.program(a, "cards", "answer", topics=["pay"])
        caller = self.program(b, "checkout", "ask", payload=b"", topic="pay", one=True, wait_for_responder=True)
        responder.call("reply", b"", question=responder.next_event("question")[0]["question"])
        self.browser.open(self.web(a).url + "#programs", 1280)
        self.soon(lambda: "pay" in self.rows("callers") and self.verdict() == "well", "the caller")
        self.assertRegex(self.rows("callers")["pay"], r"^pay\|ok\|checkout pid \d+, \S+\|beta\|1\|0\|0\|[\d.]+ ms$")
        responder.close()
        eventually(lambda: not b.call("get", keys=["hearsay/answers"])["values"], "the responder to be gone")
        self.assertRaises(Refused, caller.call, "ask", b"", topic="pay", one=True)
        self.soon(lambda: "Services that are called and have no responder: pay" in self.problems(), "the service")
        self.assertEqual(self.verdict(), "error")
        self.look("callers")
        self.browser.open(self.web(b).url, 1280)
        self.soon(lambda: "call pay, which has no responder" in self.problems(), "the finding of the caller's host")
        self.assertEqual(self.problems().count("no responder"), 1, "the finding and the row are one problem")
        self.program(a, "cards", "answer", topics=["pay"])
        self.soon(lambda: self.verdict() == "well", "the problem to end without a further call")

    def test_a_queue_has_a_page_with_its_running_retrying_and_failed_jobs(self):
        a, b = self.network_of("alpha", "beta")
        b.call("queue.create", queue="resize", topics=["jobs/*"], holders=["beta"])
        b.call("queue.create", queue="other", topics=["other"])
        worker = self.program(b, "resizer", "subscribe", topics=["jobs/*"], queue="resize", attempts=7, limit=1)

        def fail(attempts, **last):
            job = b.call("publish", b"private payload", topic="jobs/cat.png")["message"]
            for left in reversed(range(attempts)):
                self.assertEqual(worker.next_event("message")[0]["id"], job)
                worker.call("release", message=job, failed=True, error=MARKUP, **({"delay": 0} if left else last))
            return job
        site = self.web(a)
        retrying = fail(6, delay=600)
        self.open_link(a, site, "queues")
        self.soon(lambda: "resize|failing|" in self.rows("queues").get("resize", ""), "the queue to be failing")
        self.assertEqual(self.verdict(), "error")
        failed = fail(7)
        running = b.call("publish", b"private payload", topic="jobs/dog.png")["message"]
        worker.next_event("message")
        b.call("publish", b"", topic="jobs/later.png", delay=600)
        b.call("publish", b"", topic="jobs/waits.png")

        self.browser.resize(390, 300)
        self.browser.run("scrollTo(0, 200); document.querySelector('#queues-section a[href$=resize]').click()")
        listings = ("running", "retrying", "failed")
        self.soon(lambda: [list(self.rows(each)) for each in listings] == [[running], [retrying], [failed]]
                  and "|failing" in self.rows("workers").get("jobs/*", ""), "the jobs and the worker")
        self.assertRegex(self.rows("running")[running], rf"\|jobs/dog.png\|1\|beta\|.*{os.getpid()}.*\|\d+-")
        self.assertIn(f"|6|beta|{MARKUP}|20", self.rows("retrying")[retrying])
        self.assertIn(f"|7|beta|{MARKUP}|20", self.rows("failed")[failed])
        self.assertEqual(list(self.rows("queue")), ["resize"])
        self.assertEqual(self.browser.run("return scrollY"), 0)
        # The queue's counts are up to two seconds older than its lists.
        self.soon(lambda: self.browser.texts("#queue-section .note code") == ["hearsay queue retry resize"],
                  "the retry command")
        self.assertEqual(self.browser.texts("nav [aria-current=page]")[0][:6], "Queues")
        self.assertNotIn("private", site.get("/jobs?queue=resize")[1])
        self.look("queue")

        self.browser.run("document.querySelector('#find').focus()")
        self.browser.press("dog")
        self.browser.driver.refresh()
        self.soon(lambda: [len(self.rows(each)) for each in listings] == [1, 0, 0], "the queue and search to be kept")
        self.browser.run("location.hash = '#queue?name=other'")
        self.soon(lambda: "No job is running" in self.browser.text("#queue-view"), "the other queue")
        self.browser.run("location.hash = '#queue?' + new URLSearchParams({name: arguments[0]})", MARKUP)
        self.soon(lambda: "There is no such queue" in self.browser.text("#queue-view"), "no queue")
        self.browser.run("location.hash = '#queue?name=resize'")
        b.stop()
        self.soon(lambda: "no holder of this queue is alive" in self.browser.text("#failed-section"),
                  "unknown jobs not to be none")

    def test_workers_texts_need_a_link(self):
        a, = self.network_of("alpha")
        a.call("queue.create", queue="mail", topics=["mail/*"], keyed=True)
        a.call("publish", b"", topic="mail/a", job_key="private key")
        worker = self.program(a, "mailer", "subscribe", queue="mail")
        job = worker.next_event("message")[0]["id"]
        worker.call("release", message=job, failed=True, final=True, error="private password")
        site = self.web(a)
        self.open_link(a, site, "queue?name=mail")
        self.soon(lambda: "|private password|" in self.rows("failed").get(job, ""), "the error")
        self.assertEqual((self.browser.run("return location.hash"), self.browser.text("#link-note")),
                         ("#queue?name=mail", ""))
        eventually(lambda: job in site.get("/jobs?queue=mail")[1], "the job without a link")
        for headers in ({}, {"Hearsay_Key": "0" * 32}, {"Hearsay_Key": '"\\\xff'}):
            for path in ("/state", "/jobs?queue=mail", "/metrics", "/healthz"):
                status, text, _ = site.get(path, **headers)
                self.assertEqual((status, "private" in text), (200, False), path)
        a.stop()
        a.start()
        self.soon(lambda: "Your link has expired" in self.browser.text("#link-note") and job in self.rows("failed"),
                  "the link to end with the daemon")
        self.assertNotIn("private", self.browser.text("body"))
        self.browser.run("location = arguments[0]", a.command("console", site.url).stdout.strip())
        self.soon(lambda: "private password" in self.problems(), "a new link to work in the open tab")
        self.assertEqual(self.browser.run("return location.hash"), "#overview")

    def test_the_overview_counts_a_job_as_one_message(self):
        a, b, _ = self.network_of("alpha", "beta", "gamma")
        b.call("queue.create", queue="mail", topics=["mail/*"])
        worker = self.program(b, "mailer", "subscribe", topics=["mail/*"], queue="mail")
        eventually(lambda: a.call("queues")["queues"], "the queue on alpha")
        self.browser.open(self.web(a).url + "#topics", 1280)

        def rate_of_topic():
            a.call("publish", b"", topic="mail/welcome")
            worker.call("confirm", message=worker.next_event("message")[0]["id"])
            return self.rows("topics").get("mail/welcome", "|").split("|")[1]
        self.soon(rate_of_topic, "the topic's rate")
        # In one turn of the page, so that both views show the same answer of the daemon.
        of_topic, traffic = self.browser.run("""
            const rate = document.querySelector("#topics-section tbody tr").children[1].textContent;
            history.replaceState(null, "", "#overview");
            dispatchEvent(new Event("hashchange"));
            return [rate, document.querySelector("#traffic li").textContent];""")
        self.assertEqual(traffic, "Messages and jobs" + of_topic)
        self.look("overview")

    def test_a_job_whose_pause_is_over_says_what_it_waits_for(self):
        a, = self.network_of("alpha")
        with a.api() as worker:
            worker.call("queue.create", queue="mail", topics=["mail/*"])
            worker.call("subscribe", topics=["mail/*"], queue="mail")
            job = a.call("publish", b"", topic="mail/welcome")["message"]
            worker.next_event("message")
            worker.call("release", message=job, failed=True, error="no server", delay=1)
        self.open_link(a, self.web(a), "queue?name=mail")
        self.soon(lambda: self.rows("retrying").get(job, "").endswith("|no server|when a worker is free"), "the job")
        self.look("due")

    def test_the_page_of_a_queue_has_its_limits(self):
        a, = self.network_of("alpha")
        a.call("queue.create", queue="mail", topics=["mail/*"], max_running=4, max_rate=100 / 60, max_jobs=50,
               max_bytes=2 << 20)
        self.browser.open(self.web(a).url + "#queue?name=mail", 1280)
        self.soon(lambda: self.rows("queue").get("mail", "").endswith("|4 at once, 100/min, up to 50 jobs and 2.0 MiB"),
                  "the limits")

    def test_a_blocked_key_is_named_as_text(self):
        a, = self.network_of("alpha")
        a.call("queue.create", queue="mail", topics=["mail/*"], keyed=True)
        for _ in range(2):
            a.call("publish", b"", topic="mail/a", job_key=MARKUP)
        with a.api() as worker:
            worker.call("subscribe", queue="mail")
            worker.call("release", message=worker.next_event("message")[0]["id"], failed=True, final=True)
            self.open_link(a, self.web(a), "queues")
            self.soon(lambda: "blocked keys" in self.browser.text("#queues-section"), "the state")
            self.browser.run("location.hash = '#overview'")
            self.soon(lambda: f'the key "{MARKUP}" is blocked' in self.browser.text("body"), "the key")

    def test_the_network_is_asked_only_while_somebody_looks_and_once_for_all(self):
        a, = self.network_of("alpha")
        a.call("queue.create", queue="mail", topics=["mail/*"])
        daemon = Recording(self, a)
        site = self.web(a, "--socket", str(daemon.path))
        site.get("/metrics")
        self.assertEqual([request.get("local") for request in daemon.requests if request["op"] == "clients"], [True])
        daemon.requests.clear()
        began = time.monotonic()
        for _ in range(20):
            site.state()
            site.get("/jobs?queue=invented")
        self.assertEqual(daemon.count("queue.jobs"), 0)
        for _ in range(20):
            site.get("/jobs?queue=mail")
        took = time.monotonic() - began
        eventually(lambda: daemon.count("queue.jobs") >= 3, "the requests for jobs")
        time.sleep(6)
        self.assertIn(daemon.count("clients"), range(1, 2 + int(took / 5)))
        self.assertIn(daemon.count("queue.jobs") / 3, range(1, 2 + int(took / 2)))
        self.assertNotIn("errors", str(daemon.requests))

    def test_programs_that_are_not_known_are_not_well(self):
        a, = self.network_of("alpha")
        outcomes = {"have not answered": None,
                    "upgrade and restart it": {"ok": False, "error": {"code": "unknown_op", "message": "no such op"}},
                    "not caught up": {"ok": True, "hosts": [], "complete": False}}
        daemon = Recording(self, a)
        for words, outcome in outcomes.items():
            daemon.change = lambda request, reply: (outcome and {**outcome, "id": reply["id"]}
                                                    if request["op"] == "clients" else reply)
            self.browser.open(self.web(a, "--socket", str(daemon.path)).url, 390)
            self.soon(lambda: self.verdict() == "unknown" and words in self.problems(), words)

    def test_of_thousands_those_with_a_problem_are_kept(self):
        a, = self.network_of("alpha")
        self.program(a, "reader", "subscribe", topics=["t"])

        def multiply(request, reply):
            if request["op"] == "clients":
                host, = reply["hosts"]
                bad = {**host["clients"][0], "problem": "dropping", "error": "private text"}
                reply["hosts"] = [{**host, "clients": host["clients"] * 2000, "omitted": 5},
                                  {**host, "label": "last", "clients": [bad]}]
            return reply
        site = self.web(a, "--socket", str(Recording(self, a, multiply).path))
        self.browser.open(site.url + "#programs", 390)
        self.soon(lambda: "reader on last" in self.problems(), "the last program")
        self.assertIn("Only 1000 of 2006", self.browser.text("#programs-section"))
        self.assertNotIn("private", json.dumps(site.state()))


if __name__ == "__main__":
    machine.main(prepare=open_browser)
