#!/usr/bin/env python3
"""The page's verdict is "well" only if nothing that any view shows is wrong or unknown."""
import json
import os
import pathlib
import signal
import time

from support import machine
from support.bad_days import link
from support.console import VIEWS, Console, open_browser
from support.crowd import Crowd
from support.handlers import Handlers
from support.harness import alive, key_of
from support.jobs import publish
from support.runs import RunCase
from support.sharing import MIB, FileHost
from support.waiting import eventually
from support.years import Calendar


class Verdict(Console, RunCase):
    def watch(self, daemon):
        self.site = self.web(daemon)
        self.open_link(daemon, self.site, width=390)
        self.expect("well")

    def expect(self, level, words="", view=None, views=VIEWS):
        """Waits for that verdict. Then of `views`, `view` alone shows trouble, and its tab says so."""
        try:
            self.soon(lambda: self.verdict() == level and words in self.problems()
                      and "not answered yet" not in self.problems(), f"{level}: {words}")
        except AssertionError as error:
            self.fail(f"{error}, but {self.verdict()}: {self.problems()}")
        self.assertEqual(self.browser.texts("#verdict") == ["All is well"], level == "well")
        troubled = self.browser.run("""
            const wrong = '.state:is(.error, .warning, .unknown)';
            return arguments[0].filter(view => {
                history.replaceState(null, '', '#' + view);
                dispatchEvent(new Event('hashchange'));
                if (document.documentElement.scrollWidth > 390) throw Error(view + ' is too wide');
                return document.querySelector(`#${view}-listings ${wrong}`);
            })""", views)
        self.assertEqual(troubled, [view] if view else [])
        if view:
            self.assertTrue(self.browser.texts(f"#{view}-tab .{level}"))

    def test_a_failed_host_and_the_messages_that_it_missed(self):
        a, b = self.network_of("alpha", "beta")
        a.call("publish", b"", topic="first")
        self.watch(a)
        b.process.send_signal(signal.SIGSTOP)
        eventually(lambda: "beta" not in alive(a) and not a.call("links")["links"], "beta to be cut off")
        a.call("publish", b"lost", topic="t", lifetime=1)
        expired = time.monotonic() + 3
        self.expect("error", "beta", "hosts")
        time.sleep(max(0, expired - time.monotonic()))
        b.process.send_signal(signal.SIGCONT)
        link(b, a)
        self.browser.open(self.web(b).url, 390)
        self.soon(lambda: "messages from alpha" in self.problems(), "the gap")
        self.assertIn(self.verdict(), ("warning", "error"))

    def test_a_dead_host_is_missed_after_a_restart_until_it_is_forgotten(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        c.stop()
        eventually(lambda: a.members()["gamma"]["state"] == "left", "gamma to leave")
        b.stop(signal.SIGKILL)
        a.stop()
        a.start()
        self.assertEqual(set(a.members()), {"alpha"})
        self.browser.open(self.web(a).url, 390)
        # Until a host that is alone has given up catching up, it does not know whom to ask for programs.
        self.expect("warning", "Offline hosts: beta", "hosts", [view for view in VIEWS if view != "programs"])
        self.assertEqual(list(self.rows("offline")), ["beta"])
        self.assertEqual(a.command("forget", "beta").returncode, 0)
        self.assertEqual(self.web(a).state()["offline"], [])

    def test_trouble_behind_the_newest_fifty_counts(self):
        class LongAgo(Crowd):
            def answer(self, behind, request):
                for reply, payload in super().answer(behind, request):
                    for run in reply.get("runs", []):
                        run["created"] = "2020-01-01T00:00:00.000Z"
                    yield reply, payload
        a, b = self.network_of("alpha", "beta")
        b.call("publish", b"", topic="deploy", lifetime=7200)
        eventually(lambda: a.call("kept")["count"] == 1, "the message")
        a.call("network.allow", topic="deploy", roles=["ops"])
        with a.api() as api:
            for number in range(51):
                api.call("run.record", run=f"{number + 1:016x}", command=["true"], hosts=[key_of(b)], labels=["beta"],
                         state="ok" if number else "failed", on=False, wait=False)
                api.call("publish", b"", topic="news", lifetime=7200, wait=False)
                time.sleep(0.002)  # both lists are ordered by milliseconds
        self.assertNotIn("failed", str(a.call("runs", brief=True)))
        self.assertNotIn("deploy", str(a.call("kept", brief=True)))
        self.browser.open(self.web(a).url, 390)
        self.soon(lambda: "failed in the last hour: 00000000 on 1 host" in self.problems(), "the run")
        self.assertIn("cannot be delivered: deploy", self.problems())
        path = pathlib.Path(self.folder, "long-ago")
        self.addCleanup(LongAgo(a.folder / "api", path, 1).close)
        site = self.web(a, "--socket", str(path))
        for _ in range(2):  # the second answer comes from the cache
            self.assertEqual(site.state()["runs"]["runs"][-1]["hosts"], {"failed": [{"label": "beta", "exit": None}]})

    def test_a_queued_run_fails_when_it_expires(self):
        class Expired(Crowd):
            def answer(self, behind, request):
                for reply, payload in super().answer(behind, request):
                    for run in reply.get("runs", []):
                        run["until"], run["created"] = run["created"], "2020-01-01T00:00:00.000Z"
                        for host in run.get("hosts", []):
                            host["at"] = run["created"]
                    yield reply, payload
        a, = self.network_of("alpha")
        a.call("run.record", run="1" * 16, command=["true"], hosts=[key_of(a)], state="off", cause="expired", on=False)
        path = pathlib.Path(self.folder, "expired")
        self.addCleanup(Expired(a.folder / "api", path, 1).close)
        self.assertLess(self.web(a, "--socket", str(path)).state()["runs"]["runs"][0]["age"], 3600)

    def test_services_and_duties(self):
        a, b = self.network_of("alpha", "beta")
        self.watch(a)
        here, there = self.enterContext(a.api()), self.enterContext(b.api())

        def offer(api, **keys):
            api.call("set", key="service/shop", value=json.dumps({"port": 80, **keys}), while_connected=True)
        offer(here)
        offer(there, why="ill")
        self.expect("warning", "Service shop fails on 1 of 2 hosts: beta", "services")
        offer(here, why="ill")
        self.expect("error", "Service shop fails on 2 of 2 hosts: alpha, beta", "services")
        offer(here)
        offer(there, why="not checked yet")
        self.expect("unknown", "Service shop is not checked yet: beta", "services")
        offer(there)
        self.expect("well")
        there.call("set", key="services", value='{"problem":"shop.toml is broken"}', while_connected=True)
        self.expect("warning", "hearsay-services has problems: beta", "services")
        there.call("unset", key="services")
        self.assertEqual(b.command("once", "backup", "--", "false").returncode, 1)
        self.expect("warning", "last run failed: backup", "services")

    def test_a_component_with_a_problem_or_down(self):
        a, _ = self.network_of("alpha", "beta")
        self.watch(a)
        handlers = Handlers(a)
        self.addCleanup(handlers.stop)
        handlers.write_file("`broken`", "this is not TOML")
        handlers.begin()
        self.expect("warning", "`broken`.toml", "overview")
        a.call("health.report", name="files", key="1", failed=True, problems=["no_room: full"])
        self.soon(lambda: self.verdict() == "error" and "hearsay-files" in self.problems(), "the component")
        self.go("files")
        self.assertIn("Not available", self.browser.text("#files-view"))

    def test_a_group_whose_jobs_wait_or_fail(self):
        a, b = self.network_of("alpha", "beta")
        self.watch(a)
        group = {"topics": ["jobs/*"], "group": "resize", "attempts": 1}
        with b.api() as there:
            there.call("subscribe", **group)
            self.go("topics")
            self.soon(lambda: "|working|jobs/*|beta|1|0|0|" in self.rows("groups").get("resize", ""), "beta's counts")
            self.expect("well")
        eventually(lambda: a.call("groups")["groups"][0]["workers"] == 0, "the workers to go")
        a.call("publish", b"private payload", topic="jobs/1")
        self.expect("error", "no worker: resize", "topics")
        with a.api() as here:
            here.call("subscribe", **group)
            here.call("release", message=here.next_event("message")[0]["id"], failed=True)
            self.expect("warning", "--queue resize", "topics")
        self.assertNotIn("private", self.site.get("/state")[1])

    def test_a_queue_or_group_that_waits_for_stuck_workers_is_not_working(self):
        calendar = Calendar(self.folder)
        a = calendar.follow(self.daemon("alpha")).start()
        a.call("network.create", name="test")
        a.call("queue.create", queue="limited", topics=["limited"], max_running=1)
        a.call("queue.create", queue="alone", topics=["alone"])
        for options in ({"queue": "limited"}, {"queue": "limited"}, {"queue": "alone", "limit": 1},
                        {"group": "memory", "topics": ["memory"], "limit": 1}):
            self.enterContext(a.api()).call("subscribe", timeout=600, **options)
        for topic in ("limited", "alone", "memory"):
            publish(a, range(3), topic=topic, lifetime=600)
        eventually(lambda: sum(one["open"] for one in a.call("clients", local=True)["hosts"][0]["clients"]) == 3,
                   "the jobs to start")
        calendar.skip(hours=2 / 60)
        self.open_link(a, self.web(a), "queues")
        self.soon(lambda: "Queues that wait for stuck workers: alone, limited" in self.problems(), "the queues")
        self.assertIn("Groups that wait for stuck workers: memory", self.problems())
        self.assertEqual([row.split("|")[1] for row in self.rows("queues").values()], ["stuck", "stuck"])

    def test_a_queue_seen_from_a_host_that_has_no_part_in_it(self):
        a, b = self.network_of("alpha", "beta")
        b.call("queue.create", queue="resize", topics=["jobs/*"], holders=["beta"])
        self.watch(a)
        b.call("publish", b"private payload", topic="jobs/1")
        self.expect("error", "no worker: resize", "queues")
        self.assertIn("1 in 1 queue", self.browser.run("return document.getElementById('figures').textContent"))
        error = "<img src=x> `no` database"
        with b.api() as worker:
            worker.call("subscribe", topics=["jobs/*"], queue="resize", attempts=1)
            worker.call("release", message=worker.next_event("message")[0]["id"], failed=True, error=error)
            self.expect("warning", error, "queues")
            self.go("queues")
            self.assertIn("resize|failed jobs|jobs/*|beta|1|0||0|1|0|", self.rows("queues")["resize"])
            self.assertEqual(self.rows("causes"), {"resize": f"resize|{error}|1"})
            self.assertEqual(self.rows("holders"), {"resize": "resize|ok|beta"})
            self.assertNotIn("private", self.site.get("/state")[1])
            a.call("queue.purge", queue="resize")
            self.expect("well")
        b.stop()
        self.expect("error", "without a working holder: resize", "queues")

    def test_a_failed_run_names_its_hosts_but_not_its_command(self):
        self.hosts("web1", "web2")
        self.assertEqual(self.on_web("--", "true").returncode, 0)
        self.watch(self.a)
        self.on_web("--", *self.script('echo private; [ "$HOST" = web1 ] || exit 7'))
        self.expect("warning", "on 1 host", "runs")
        failed, well = self.rows("runs").values()
        self.assertIn("|failed|1 failed: web2 (exit 7)1 ok: web1|", failed)
        self.assertRegex(well, r"\|ok\|2 ok: web1, web2\|")
        self.assertNotIn("private", self.site.get("/state")[1])

    def test_the_newest_run_comes_first_also_within_a_second(self):
        a, = self.network_of("alpha")
        runs = [f"{number:016x}" for number in (3, 1, 4, 6, 5, 2)]
        with a.api() as api:
            for run in runs:
                api.call("run.record", run=run, command=["true"], hosts=[key_of(a)], state="ok", on=False, wait=False)
                time.sleep(0.002)
        self.watch(a)
        self.assertEqual(list(self.rows("runs")), runs[::-1])

    def test_files_show_names_and_progress_but_not_sealed_ones(self):
        a, b = self.network_of("alpha", "beta")
        here, there = FileHost(a), FileHost(b)
        for host in (here, there):
            self.addCleanup(host.kill)
            host.configure()
            host.start()
        name = "<img src=x>`a`"
        original = pathlib.Path(self.folder, name)
        original.write_bytes(os.urandom(MIB))
        there.do("share", original)
        there.do("share", original, "--as", "private", "--sealed", "--to", a.call("key")["node"])
        self.watch(a)
        self.assertEqual(list(self.rows("files")), [name])
        self.assertIn("|complete|100%|1.0 MiB|beta|", self.rows("files")[name])
        self.assertIn("1 sealed file", self.browser.texts("#files-section .note")[0])
        self.assertNotIn("private", self.site.get("/state")[1])
        (here.folder / name).write_bytes(os.urandom(MIB + 1))
        self.soon(lambda: self.verdict() == "warning", "the changed file")
        self.go("files")
        self.assertIn("|changed", self.rows("files")[name])
        self.assertTrue(self.browser.texts("#files-tab .warning"))

    @machine.needs(machine.OTHER_USERS)
    def test_what_it_may_not_read_is_unknown(self):
        rule = '[[api.topic]]\nmatch = "{}"\nread = ["root"]\n'
        a, _ = self.network_of("alpha", "beta", config=rule.format("service/vault") + rule.format("duty/*"))
        for path in (a.folder.parent, a.folder, a.folder / "api"):
            path.chmod(0o777)
        self.browser.open(self.web(a, user=61003).url, 390)
        self.expect("unknown", "Service instances: service/vault", "services")
        self.assertIn("Add _hearsay-web", self.browser.texts("#duties-section")[0])

    def test_states_that_take_long_to_bring_about(self):
        """The page's own rules, on a real answer with one row changed or added."""
        a, _ = self.network_of("alpha", "beta")
        self.watch(a)
        state = self.site.state()
        group = {"name": "g", "workers": 1, "waiting": 0, "oldest_age": None, "loss_age": None,
                 "hosts": [{"label": "beta"}]}
        kept = {"topic": "t", "held_back": False}

        def run(word, age=0):
            return {"runs": {"runs": [{"id": "1", "active": False, "age": age, "states": {"ok": 1, word: 1}}]}}

        def queue(*states, **keys):
            return {"queues": [{"name": "q", "workers": 1, "counts": {"waiting": 1, "failed": 0}, "oldest_age": 600,
                                "holders": [{"state": word} for word in states or ["ok"]], **keys}]}

        def member(**keys):
            return {"members": [{**state["members"][1], **keys}]}

        def program(problem):
            return {"programs": {"unheard": [], "programs": [{"problem": problem, "label": "beta", "pid": 7}]}}

        def unheard(label, status):
            return {"programs": {"programs": [], "unheard": [{"label": label, "status": status}]}}
        cases = {
            "well": [program(""), unheard("gone", "offline"),
                     member(state="left"), run("later"), run("failed", age=3600), {"kept": {"kept": [kept]}},
                     {"groups": [{**group, "loss_age": 3600}]}, {"groups": [{**group, "waiting": 9, "oldest_age": 5}]},
                     {"files": {"files": [{"state": "coming"}]}}, queue(), queue("ok", "filling", "offline"),
                     queue(paused=True, workers=0, oldest_age=3601)],
            "unknown": [*(unheard("beta", status) for status in ("silent", "error")),
                        {"unknown": {"programs": "why"}},
                        member(state="unknown"), run("rebooting"), run("checking"), queue(counts=None),
                        {"groups": [{**group, "waiting": None}]},
                        {"components": [{"state": "unknown"}]}, {"duties": [{"state": "unknown"}]},
                        *({"unknown": {part: "why"}} for part in ("members", "groups", "kept", "runs", "files"))],
            "warning": [program("behind"), program("a_new_word"), member(draining=True),
                        member(state="suspect"), member(auto_leaf=True), member(standing="waiting"),
                        queue("ok", "offline"), queue(oldest_age=3601), {"groups": [{**group, "hosts": []}]},
                        queue(holders=[{"state": "ok", "problem": "damaged"}]),
                        *map(run, ("skipped", "refused", "too_old", "off", "silent", "lost", "a_new_word")),
                        {"groups": [{**group, "waiting": 1, "oldest_age": 61}]}, {"duties": [{"state": "waits"}]},
                        {"kept": {"kept": [{**kept, "held_back": True}]}},
                        *({"files": {"files": [{"state": word}]}} for word in ("stuck", "waiting", "refused"))],
            "error": [program("failing"), program("dropping"),
                      member(state="failed"), {"components": [{"state": "restarting"}]}, queue(full=True)]}
        for level, changes in cases.items():
            found = self.browser.run("""return import('./verdict.js').then(({problemsIn, verdictOf}) =>
                arguments[1].map(change => verdictOf(problemsIn({...arguments[0], ...change})).level))""",
                                     state, changes)
            self.assertEqual([change for change, got in zip(changes, found) if got != level], [], level)


if __name__ == "__main__":
    machine.main(prepare=open_browser)
