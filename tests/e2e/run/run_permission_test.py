"""Orders of `hearsay run --later`: revoked roles, final refusals, restored hosts and clones."""
import base64
import json
import re
import shutil
import unittest

from support.bad_days import come_back, switch_off
from support.handlers import set_role
from support.python_client import hearsay
from support.runs import RunCase
from support.waiting import eventually

WEEK = 7 * 86400


class Orders(RunCase):
    def setUp(self):
        super().setUp()
        self.b, = self.hosts("beta")
        self.service = self.services["beta"]

    def order(self, script, to="beta"):
        """Queues it as `run --later` does, without waiting for it; returns its id."""
        text = '{"step":"start","run":"","timeout":0}\n' + "".join(f"{word}\0" for word in self.script(script))
        return self.a.call("publish", text.encode(), topic="hearsay/run", to=[to], lifetime=WEEK)["message"]

    def reports(self, run):
        """The heads of those that alpha holds, as soon as there is one."""
        def held():
            return self.a.call("kept", topics=[f"hearsay/ran/{run}"], payloads=True)["kept"]
        eventually(held, f"a report of {run}")
        return [json.loads(base64.b64decode(one["payload_base64"]).splitlines()[0]) for one in held()]

    def results(self, run, **how):
        return {one.label: one.status for one in hearsay.run_results(run, path=f"{self.a.folder}/api", **how)}

    def send_all_again(self):
        """Restarts both programs, and the daemon has lost the service's place."""
        self.service.stop()
        self.b.stop()
        (self.b.state / "readers").unlink(missing_ok=True)
        come_back(self.b, self.a)
        self.service.start()

    def test_a_refusal_reaches_the_asker_and_is_final(self):
        self.order("echo first >> $OUT; gate")
        queued = self.order("echo queued >> $OUT")
        eventually(lambda: self.service.has_count("run", "waiting", 1) and self.written(), "one to run, one to wait")
        set_role(self.a, "alpha", "ops", self.b, on=False)
        late = self.order("echo late >> $OUT")
        self.reports(late)
        self.open_gate()
        key = self.a.call("key")["node"]
        for run in (queued, late):
            report, = self.reports(run)
            self.assertEqual(report["status"], "refused")
            self.assertIn("`from`", report["why"])
            self.assertIn(f"audit: refused run {run} of alpha ({key}", self.service.log)
        eventually(lambda: self.service.has_count("run", "denied", 2), "both to be counted")

        set_role(self.a, "alpha", "ops", self.b)
        self.service.write_file("run", (self.service.files / "run.toml").read_text().replace("@ops", key))
        self.send_all_again()
        self.reports(self.order("echo last >> $OUT"))
        self.assertEqual(self.written(), ["first", "last"])
        for run in (queued, late):
            self.assertEqual((self.results(run), len(self.reports(run))), ({"beta": "refused"}, 1))

    def test_a_queued_order_that_was_shown_as_refused_does_not_start_when_the_role_comes_back(self):
        self.order("echo first >> $OUT; gate")
        queued = self.order("echo queued >> $OUT")
        eventually(lambda: self.service.has_count("run", "waiting", 1) and self.written(), "one to run, one to wait")
        set_role(self.a, "alpha", "ops", self.b, on=False)
        self.assertEqual(self.results(queued), {"beta": "refused"})
        self.assertEqual([report["status"] for report in self.reports(queued)], ["refused"])
        set_role(self.a, "alpha", "ops", self.b)
        self.open_gate()
        self.reports(self.order("echo last >> $OUT"))
        self.assertEqual(self.written(), ["first", "last"])

    def test_a_flood_of_refused_runs_is_logged_in_part_and_counted(self):
        set_role(self.a, "alpha", "ops", self.b, on=False)
        for _ in range(15):
            self.assertEqual(self.on_web("true").stdout, "does not allow it: beta\n")
        self.service.stop()
        self.assertEqual(self.service.log.count("audit: refused run"), 10)
        self.assertIn(f"audit: 5 more refused runs of {self.a.call('key')['node']}", self.service.log)

    def test_a_restored_host_does_not_repeat_what_it_has_reported(self):
        self.service.stop()
        run = self.order("echo once >> $OUT; exit 3")
        eventually(lambda: self.b.call("kept")["kept"], "the order to be on beta's disk")
        self.b.stop()
        for name in ("state", "runs"):
            shutil.copytree(self.b.folder / name, self.b.folder / f"{name}.backup")
        come_back(self.b, self.a)
        self.service.start()
        self.reports(run)
        self.service.stop()
        self.b.stop()
        for name in ("state", "runs"):
            shutil.rmtree(self.b.folder / name)
            (self.b.folder / f"{name}.backup").rename(self.b.folder / name)
        self.service.begin()
        come_back(self.b, self.a)
        self.reports(self.order("echo next >> $OUT"))
        self.assertEqual(self.written(), ["once", "next"])
        self.assertEqual([report["exit"] for report in self.reports(run)], [3])
        result, = hearsay.run_results(run, to="beta", path=f"{self.a.folder}/api")
        self.assertEqual((result.status, result.exit_code), ("failed", 3))

    def test_a_clone_does_not_report_the_result_of_its_original(self):
        done = self.on_web("--later", "7d", *self.script("echo $HOST >> $OUT"))
        run = re.search(r"--results (\S+)", done.stderr)[1]
        self.reports(run)
        self.service.stop()
        switch_off(self.b, self.a)
        clone = self.daemon("clone")
        shutil.copytree(self.b.state, clone.state, ignore=shutil.ignore_patterns("identity"))
        come_back(clone, self.a)
        service = self.handlers_at(clone)
        for name in ("runs", "handlers.d"):
            shutil.copytree(self.b.folder / name, clone.folder / name, dirs_exist_ok=True)
        service.start()
        eventually(lambda: "clone" in self.a.members(), "the clone to be met")
        self.assertEqual(self.results(run, to="clone"), {"clone": "skipped"})
        self.assertEqual([report["status"] for report in self.reports(run)].count("ok"), 1)
        self.assertEqual(self.written(), ["beta"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
