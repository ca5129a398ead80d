#!/usr/bin/env python3
"""Debian's Prometheus takes the figures and the rules, and the dashboard shows a running network."""
import json
import pathlib
import re
import signal
import subprocess

from support import machine
from support.handlers import Handlers
from support.host import ROOT
from support.prometheus import RULES, SHIPPED, Prometheus
from support.viewed import Viewed, Web
from support.waiting import eventually


def promtool(*words, text=None):
    return subprocess.run(["promtool", *map(str, words)], input=text, text=True,
                          capture_output=True, timeout=30, check=False)


def dashboard_queries():
    dashboard = json.loads((SHIPPED / "grafana-dashboard.json").read_text())
    for panel in dashboard["panels"]:
        for target in panel["targets"]:
            yield panel["title"], (target["expr"].replace("$__rate_interval", "5s")
                                   .replace("$instance", ".*"))


def figures(daemon):
    """{series: value}"""
    lines = daemon.command("metrics").stdout.splitlines()
    return {series: float(value) for series, value in (line.rsplit(" ", 1) for line in lines if line[0] != "#")}


def reported_count(daemon, holder):
    """The number of done jobs that the daemon has heard from that holder."""
    values = daemon.call("get", keys=["hearsay/queue/mail/state"])["values"]
    return sum(json.loads(value["value"])["counts"]["done"] for value in values if value["label"] == holder.name)


class Figures(Viewed):
    def serve(self, daemon, topic="price", done=1, failed=0):
        """A responder that stays, and has answered so many requests."""
        responder, asker = self.enterContext(daemon.api()), self.enterContext(daemon.api())
        responder.call("answer", topics=[topic])
        for number in range(done + failed):
            asker.call("ask", b"", topic=topic, to=[daemon.name])
            question = responder.next_event("question")[0]["question"]
            responder.call("reply", b"private text", question=question, failed=number >= done)
            asker.next_event("asked")

    def work(self, daemon, jobs):
        with daemon.api() as worker:
            worker.call("queue.create", queue="mail", topics=["mail/*"])
            worker.call("subscribe", topics=["mail/*"], queue="mail")
            for _ in range(jobs):
                daemon.call("publish", b"", topic="mail/1")
                worker.call("confirm", message=worker.next_event("message")[0]["id"])

    def await_copies(self, daemons):
        for daemon in daemons:
            eventually(lambda: figures(daemon).get('hearsay_queue_copies{queue="mail"}') == 3, "all holders")

    def test_requests_and_jobs_are_counted_with_their_durations(self):
        a, b = self.network_of("alpha", "beta")
        topic = 'price/"a\\b"'
        self.serve(a, topic, done=2, failed=6)
        self.work(a, 3)
        found, label = figures(a), "topic=" + json.dumps(topic)
        self.assertEqual([found[f'hearsay_requests_total{{{label},outcome="{outcome}"}}']
                          for outcome in ("done", "failed", "dropped")], [2, 6, 0])
        buckets = [value for series, value in found.items() if series.startswith("hearsay_request_duration_seconds_b")]
        self.assertEqual((len(buckets), buckets[-2:]), (15, [8, 8]))
        self.assertEqual(buckets, sorted(buckets))
        self.assertEqual(found[f"hearsay_request_duration_seconds_count{{{label}}}"], 8)
        self.assertGreater(found[f"hearsay_request_duration_seconds_sum{{{label}}}"], 0)
        self.assertEqual(found['hearsay_job_attempts_total{kind="queue",name="mail",outcome="done"}'], 3)
        self.assertEqual(found['hearsay_programs{kind="responder",problem="failing"}'], 1)
        calls = {series.rsplit('"', 2)[1]: value for series, value in found.items()
                 if series.startswith(f"hearsay_calls_total{{{label},caller=")}
        self.assertEqual(calls, {"done": 2, "declined": 0, "failed": 6, "dropped": 0, "absent": 0})
        self.assertEqual(found[f'hearsay_call_problem{{{label},problem="failing"}}'], 1)
        self.assertNotIn("private", str(found))
        self.assertNotIn("price", str(figures(b)), "each host counts its own, so they can be added")
        self.assertEqual(found["hearsay_draining"], 0)
        b.call("drain")
        eventually(lambda: (figures(b)["hearsay_draining"], figures(b)["hearsay_drained"]) == (1, 1), "the drain")

    def test_a_host_that_may_not_ask_for_programs_exports_its_own(self):
        a, b = self.network_of("alpha", "beta")
        alone = self.daemon("alone").start()
        self.serve(b)
        a.call("network.allow", topic="hearsay/clients", roles=["ops"])
        eventually(lambda: b.command("clients").returncode, "the ACL")
        self.assertEqual(figures(b)['hearsay_programs{kind="responder",problem="none"}'], 1)
        self.assertEqual(figures(alone)["hearsay_up"], 1)

    def test_a_topic_for_each_user_makes_no_more_series(self):
        a, = self.network_of("alpha")
        for user in range(80):
            self.serve(a, f"user/{user}")
        for name in ("requests", "calls"):
            done = [value for series, value in figures(a).items() if re.match(f'hearsay_{name}_total.*"done"', series)]
            self.assertEqual((len(done), sum(done)), (65, 80))

    def test_no_counter_falls_unless_its_own_daemon_restarts(self):
        self.keeps_ports = True
        daemons = a, b, c = self.network_of("alpha", "beta", "gamma")
        a.call("queue.create", queue="mail", topics=["mail/*"])
        self.await_copies(daemons)
        done, seen = 'hearsay_queue_done_jobs_total{queue="mail"}', {}

        def look(daemon):
            now = {series: value for series, value in figures(daemon).items()
                   if re.search("_(total|bucket|count|sum)($|{)", series)}
            for series, before in seen.get(daemon, {}).items():
                # A link's counters begin anew with the link.
                if not series.startswith("hearsay_link_"):
                    self.assertGreaterEqual(now.get(series, before), before, f"{series} on {daemon.name}")
            seen[daemon] = seen.get(daemon, {}) | now
            return now.get(done)
        for away, worker in ((a, b), (b, c), (c, a)):
            wanted = {each: (look(each) or 0) + 5 for each in daemons if each is not away}
            reports = {holder: reported_count(holder, holder) + 5 for holder in wanted}
            away.stop()
            self.serve(worker, f"service/{away.name}")
            self.work(worker, 5)
            eventually(lambda: all((look(each) or 0) >= wanted[each] for each in wanted), "the jobs to be counted")
            self.assertEqual([look(each) for each in wanted], list(wanted.values()))
            # A holder's report is up to two seconds old, and its next one would look new to the next daemon.
            eventually(lambda: all(reported_count(each, holder) >= count for each in wanted
                                   for holder, count in reports.items()), "the holders' reports")
            seen.pop(away, None)
            away.start()
            self.await_copies(daemons)
            self.assertEqual(look(away), 0, "it has restarted at zero, not at the old total")

    def test_promtool_finds_nothing_to_complain_of(self):
        a, _ = self.network_of("alpha", "beta")
        self.serve(a)
        self.work(a, 1)
        web = self.web(a)
        eventually(lambda: "queue_waiting_jobs{" in a.command("metrics").stdout, "the counts")
        for text in (web.get("/metrics")[1], a.command("metrics").stdout):
            checked = promtool("check", "metrics", text=text)
            self.assertEqual((checked.returncode, checked.stdout, checked.stderr), (0, "", ""))
        checked = promtool("check", "rules", RULES)
        self.assertEqual(checked.returncode, 0, checked.stderr)

    def test_the_dashboard_has_data_and_the_alarm_rings(self):
        daemons = self.network_of("alpha", "beta", "gamma")
        handlers = Handlers(daemons[0])
        self.addCleanup(handlers.stop)
        handlers.write_file("broken", "this is not TOML")
        handlers.begin()
        self.enterContext(daemons[1].api()).call("subscribe", topics=["jobs/*"], group="workers")
        daemons[1].call("queue.create", queue="mail", topics=["mail/*"])
        self.serve(daemons[1], failed=5)
        self.work(daemons[1], 1)
        webs = []
        for daemon in daemons:
            webs.append(Web(daemon.folder / "api", daemon.folder / "web.log"))
            self.addCleanup(webs[-1].stop)
        prometheus = Prometheus(pathlib.Path(self.folder), [f"127.0.0.1:{w.port}" for w in webs])
        self.addCleanup(prometheus.stop)
        for title, query in dashboard_queries():
            if title == "Slow hosts":  # loopback has none: see test_the_dashboard_names_a_slow_host
                continue
            with self.subTest(panel=title):
                eventually(lambda q=query: prometheus.query(q), f"{title}: {query}")
        self.assertEqual(prometheus.query("sum(hearsay_up)")[0]["value"][1], "3")
        self.assertEqual(prometheus.ask("metadata", metric="hearsay_links")["hearsay_links"][0]["type"],
                         "gauge")

        daemons[2].stop(signal.SIGKILL)
        ringing = eventually(lambda: {a["labels"]["alertname"] for a in prometheus.ask("alerts")["alerts"]}
                             >= {"HearsayDown", "HearsayMemberFailed", "HearsayProgramFailing"}, "the alarms")
        self.assertTrue(ringing)
        groups = prometheus.ask("rules")["groups"]
        wrong = [(r["name"], r.get("lastError")) for g in groups for r in g["rules"] if r["health"] != "ok"]
        self.assertEqual(wrong, [])

    def test_each_rule_uses_figures_that_there_are(self):
        a, _ = self.network_of("alpha", "beta")
        a.call("queue.create", queue="mail", topics=["mail/*"])
        self.serve(a)
        web = self.web(a)
        used = set(re.findall(r"\bhearsay_\w+", RULES.read_text().split("groups:")[1]))
        used -= {"hearsay_findings", "hearsay_component_up", "hearsay_component_problems",
                 "hearsay_call_problem"}  # only while there are some

        def missing():
            return used - set(re.findall(r"^(hearsay_\w+)", web.get("/metrics")[1], flags=re.M))
        self.assertGreater(len(used), 8)
        eventually(lambda: not missing(), f"{missing()} to be known")


class Outages(Viewed):
    """By promtool's tests of rules. In minute 5 the daemon of a stops, in 10 host b dies, in 15 c, which is in a
    job of another name, in 20 a too; d never answers, and e has nothing to do with hearsay."""

    def check(self, expected, more=(), minutes=(3, 8, 13, 18, 23)):
        series = {'up{job="hearsay",instance="d"}': "0x30", 'up{job="node",instance="e"}': "0x30"}
        series.update(more)
        for job, host, stops, dies in (("hearsay", "a", 5, 20), ("hearsay", "b", 10, 10), ("node", "c", 15, 15)):
            labels = f'job="{job}",instance="{host}"'
            series[f"up{{{labels}}}"] = "1 " * dies + "0x30"
            series[f"hearsay_up{{{labels}}}"] = "1 " * stops + "0 " * (dies - stops) + "stale"
            series[f'hearsay_members{{{labels},state="alive"}}'] = "3 " * stops + "stale"
        path = pathlib.Path(self.folder) / "test.yml"
        path.write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
            "interval": "1m",
            "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": [
                {"expr": query, "eval_time": f"{minute}m", "exp_samples": [{"labels": "{}", "value": value}]}
                for query, values in expected.items() for minute, value in zip(minutes, values)]}]}))
        checked = promtool("test", "rules", path)
        self.assertEqual(checked.returncode, 0, checked.stdout + checked.stderr)

    def test_no_number_of_the_dashboard_stands_still_when_hosts_die(self):
        shown = {"Daemons that answer": (3, 2, 1, 0, 0), "Daemons that do not": (1, 2, 3, 4, 4),
                 "Members alive, as the hosts see it": (3, 3, 3, 0, 0), "Messages published": (0,) * 5}
        self.assertLessEqual(shown.keys(), dict(dashboard_queries()).keys())
        self.check({query: shown[title] for title, query in dashboard_queries() if title in shown})

    def test_the_dashboard_names_a_slow_host(self):
        """From the line that the metrics are known to have for one."""
        printed = (ROOT / "tests/vectors/api/output.txt").read_text()
        series, rate = re.search(r"^(hearsay_slow_host\S+) (\d+)$", printed, flags=re.M).groups()
        query = dict(dashboard_queries())["Slow hosts"]
        self.check({f'sum({query} and on (member) label_replace(vector(1), "member", "beta", "", ""))': (int(rate),)},
                   {series: f"{rate}x30"})

    def test_delivery_alerts_fire_and_end(self):
        for alert, name, good, bad in (("MessagesMissed", 'hearsay_findings{code="messages_missed"}', 0, 1),
                                       ("SlowHost", 'hearsay_findings{code="slow_host"}', 0, 1),
                                       ("HostOutrun", 'hearsay_findings{code="host_outrun"}', 0, 1),
                                       ("ComponentDown", 'hearsay_component_up{component="files"}', 1, 0),
                                       ("ComponentProblem", 'hearsay_component_problems{code="no_room"}', 0, 1),
                                       ("Congested", "hearsay_congested_seconds", 0, 400),
                                       ("LeafWithoutHub", "hearsay_hubs", 2, 0)):
            firing = f'count(ALERTS{{alertname="Hearsay{alert}",alertstate="firing"}}) or vector(0)'
            self.check({firing: (0, int(alert not in ("SlowHost", "LeafWithoutHub", "ComponentProblem")), 1, 0)},
                       {name: f"{good}x3 {bad}x10 {good}x15", "hearsay_leaf": "1x30"})

    def test_a_queue_or_group_raises_one_alert_for_each_fault_and_none_for_a_restart(self):
        healthy = {"waiting_jobs": 5, "workers": 1, "oldest_job_seconds": 600, "failed_jobs": 0, "full": 0,
                   "copies": 2, "holders": 3}
        healthy = {f'hearsay_queue_{name}{{queue="q",': value for name, value in healthy.items()}
        healthy |= {f'hearsay_findings{{code="{code}",': 0 for code in ("queue_disk", "group_no_host")}
        firing = 'count(ALERTS{{alertname=~"Hearsay{}",alertstate="firing"}}) or vector(0)'.format

        def series(word, bad, minutes):
            return {f'{name}instance="{host}"}}': f"{good}x3 " + f"{bad if word in name else good} " * minutes
                    + f"{good}x30" for name, good in healthy.items() for host in "ab"}
        for alert, word, bad in (("QueueWithoutWorker", "workers", 0), ("QueueBacklog", "oldest", 4000),
                                 ("QueueFailedJobs", "failed", 1), ("QueueFull", "full", 1),
                                 ("QueueTooFewCopies", "copies", 1), ("QueueProblem", "disk", 1),
                                 ("GroupLosesJobs", "group", 1)):
            with self.subTest(alert):
                early = int(word not in ("workers", "copies", "disk"))
                self.check({firing(alert): (0, early, 1, 0), firing("(Queue|Group).*"): (0, early, 1, 0)},
                           series(word, bad, 12))
        for word in ("workers", "copies"):
            self.check({firing("Queue.*"): (0, 0, 0)}, series(word, 0, 5))
        # Not all hosts report the pause, as when one has yet to hear of it.
        paused = {'hearsay_queue_paused{queue="q",instance="a"}': "1x14 0x30"}
        for word, bad in (("workers", 0), ("oldest", 4000)):
            self.check({firing("Queue.*"): (0, 0, 0, int(word == "oldest"), 1)}, series(word, bad, 30) | paused)

    def test_alerts_about_programs_fire_and_end(self):
        firing = 'count(ALERTS{{alertname=~"Hearsay{}",alertstate="firing"}}) or vector(0)'.format
        for alert, code in (("ProgramFailing", "program_failing"), ("ProgramTooSlow", "program_dropping"),
                            ("ProgramTooSlow", "program_behind"), ("QueueFailing", "queue_failing")):
            expected = (0, int(alert != "QueueFailing"), 1, 0)
            self.check({firing(alert): expected, firing("(Program|Queue|Finding).*"): expected},
                       {f'hearsay_findings{{code="{code}",severity="notice"}}': "0x3 1x10 0x15"})
        requests = 'hearsay_requests_total{{topic="price",instance="{}",outcome="{}"}}'.format
        for outcome, each_minute, expected in (("failed", 30, (0, 1, 1, 0)), ("dropped", 30, (0, 1, 1, 0)),
                                               ("failed", 5, (0, 0, 0, 0)), ("declined", 300, (0, 0, 0, 0))):
            self.check({firing("RequestsFail"): expected},
                       {requests("a", "done"): "0+100x30",
                        requests("b", outcome): f"0+{each_minute}x12 {12 * each_minute}x18"})
        for alert, problem in (("ServiceAbsent", "no_responder"), ("CallsFail", "failing")):
            self.check({firing(alert): (0, 1, 1, 0), firing("(Service|Calls).*"): (0, 1, 1, 0)},
                       {f'hearsay_call_problem{{topic="price",problem="{problem}",instance="{host}"}}':
                        "_x4 1x10 stale" for host in "ab"})
        self.check({firing("StillDraining"): (0, 1, 0)}, {"hearsay_draining": "1x150 0x60"}, minutes=(60, 130, 160))

    def test_stalled_work_raises_its_own_alert_and_no_other(self):
        firing = 'count(ALERTS{{alertname{},alertstate="firing",instance="s"}}) or vector(0)'.format
        for code in ("stalled_program", "stalled_subscription", "stalled_backup"):
            self.check({firing('="HearsayWorkStalled"'): (0, 0, 1, 0), firing('!="HearsayWorkStalled"'): (0, 0, 0, 0)},
                       {f'hearsay_findings{{code="{code}",severity="notice",instance="s"}}': "0x3 1x10 0x15"})

    def test_the_alarm_rings_for_each(self):
        self.check({'count(ALERTS{alertname="HearsayDown",alertstate="firing"})': (1, 2, 3, 4, 4)})


if __name__ == "__main__":
    machine.main("prometheus", "promtool")
