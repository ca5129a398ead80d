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


class Figures(Viewed):
    def test_promtool_finds_nothing_to_complain_of(self):
        a, _ = self.network_of("alpha", "beta")
        a.call("queue.create", queue="mail", topics=["mail/*"])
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
                             >= {"HearsayDown", "HearsayMemberFailed"}, "the alarms")
        self.assertTrue(ringing)
        groups = prometheus.ask("rules")["groups"]
        wrong = [(r["name"], r.get("lastError")) for g in groups for r in g["rules"] if r["health"] != "ok"]
        self.assertEqual(wrong, [])

    def test_each_rule_uses_figures_that_there_are(self):
        a, _ = self.network_of("alpha", "beta")
        a.call("queue.create", queue="mail", topics=["mail/*"])
        web = self.web(a)
        used = set(re.findall(r"\bhearsay_\w+", RULES.read_text().split("groups:")[1]))
        used -= {"hearsay_findings", "hearsay_component_up", "hearsay_component_problems"}  # only while there are some

        def missing():
            return used - set(re.findall(r"^(hearsay_\w+)", web.get("/metrics")[1], flags=re.M))
        self.assertGreater(len(used), 8)
        eventually(lambda: not missing(), f"{missing()} to be known")


class Outages(Viewed):
    """By promtool's tests of rules. In minute 5 the daemon of a stops, in 10 host b dies, in 15 c, which is in a
    job of another name, in 20 a too; d never answers, and e has nothing to do with hearsay."""

    def check(self, expected, more=()):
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
                for query, values in expected.items() for minute, value in zip((3, 8, 13, 18, 23), values)]}]}))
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
        # As with hosts of 0.4.0, not all of them report the pause.
        paused = {'hearsay_queue_paused{queue="q",instance="a"}': "1x14 0x30"}
        for word, bad in (("workers", 0), ("oldest", 4000)):
            self.check({firing("Queue.*"): (0, 0, 0, int(word == "oldest"), 1)}, series(word, bad, 30) | paused)

    def test_the_alarm_rings_for_each(self):
        self.check({'count(ALERTS{alertname="HearsayDown",alertstate="firing"})': (1, 2, 3, 4, 4)})


if __name__ == "__main__":
    machine.main("prometheus", "promtool")
