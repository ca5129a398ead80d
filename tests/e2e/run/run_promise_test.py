"""Each host that a run has promised ends in one true state, and exit code 0 speaks for all of them."""
import signal
import unittest

from support.handlers import set_role
from support.run_scenarios import LostHosts, QueuedRuns
from support.runs import RunCase
from support.waiting import PATIENCE, eventually


class Promise(QueuedRuns, LostHosts, RunCase):
    def test_a_stop_is_no_success_while_a_host_that_may_have_started_is_offline(self):
        beta, = self.hosts("beta")
        for options in ([], ["--later", "7d"]):
            run = self.begin(*options, *self.script("echo $HOST >> $OUT; gate"))
            eventually(lambda more=options: len(self.written()) == 1 + bool(more), "it to begin")
            run.send_signal(signal.SIGHUP)
            errors = run.communicate(timeout=PATIENCE)[1]
            self.assertEqual(run.returncode, -signal.SIGHUP)
            self.assertIn(f"hearsay run --stop {self.last_run()}", errors)
        eventually(lambda: self.a.call("kept", message=self.last_run())["kept"][0]["waiting"] == [], "its receipt")
        beta.stop(signal.SIGKILL)
        eventually(lambda: self.a.members()["beta"]["state"] == "failed", "beta to be missed")
        for run in self.a.call("runs")["runs"]:
            self.assertEqual(self.states("--stop", run["id"]), (1, {"beta": "lost"}))
        self.open_gate()

    def test_a_stop_ends_the_rolling_run_of_another_process(self):
        *_, delta, offline = self.hosts("beta", "gamma", "delta", "omega")
        self.switch_off(offline)
        run = self.begin("--at-once", "1", "--max-failures", "100%", "--later", "1h",
                         *self.script("echo $HOST >> $OUT; gate"))
        eventually(self.written, "it to begin")
        self.switch_off(delta)
        self.assertEqual(self.states("--stop", self.last_run(), "--to", "delta"), (1, {"delta": "silent"}))
        self.switch_on(delta)
        self.assertEqual(self.states("--stop", self.last_run()),
                         (0, {"beta": "failed", "gamma": "skipped", "delta": "skipped", "omega": "skipped"}))
        self.assertEqual(run.communicate(timeout=PATIENCE)[0], "beta: was stopped\nnot run: delta, gamma, omega\n")
        self.assertEqual((run.returncode, self.written()), (1, ["beta"]))

    def test_a_host_that_refuses_to_tell_of_a_command_that_it_runs_is_not_called_refusing(self):
        beta, = self.hosts("beta")
        run = self.begin(*self.script("echo $HOST >> $OUT; gate"))
        eventually(self.written, "it to begin")
        set_role(self.a, "alpha", "ops", beta, on=False)
        self.assertEqual(run.communicate(timeout=PATIENCE)[0], "went away, may have run it: beta\n")
        self.assertEqual(self.states("--stop", self.last_run()), (1, {"beta": "lost"}))
        self.open_gate()

    def test_the_selection_is_shown_and_its_slips_are_told_before_anything_runs(self):
        self.hosts("beta", "gamma")
        noting = self.script("echo $HOST >> $OUT")
        self.assertEqual(self.on_web("--except", "gamma", "--dry-run", *noting).stdout.split(),
                         ["NAME", "STATE", "beta", "online"])
        self.assertIn("--to kind=web --where env=test",
                      self.a.command("run", "--to", "kind=web,env=test", *noting).stderr)
        self.a.call("network.accept", member="beta")
        sealed = self.a.command("run", "--sealed", "--to", "*a", "--except", "alpha", "--dry-run")
        self.assertEqual(sealed.stdout.split(), ["NAME", "STATE", "beta", "online"])
        self.assertIn("*a leaves out gamma", sealed.stderr)
        self.assertIn("no host matches kind=bd", self.on_web("--to", "kind=bd", *noting).stderr)
        self.assertEqual((self.written(), self.a.call("runs")["runs"]), ([], []))
        run = self.begin("--except", "gamma", *self.script("gate; echo $HOST >> $OUT"))
        self.open_gate()
        self.assertEqual(run.communicate(timeout=PATIENCE)[0], "beta: exit 0\n")
        self.assertRegex(self.a.command("run", "--list").stdout, rf"{self.last_run()[:8]}.*1 ok")

    def test_three_refusals_have_three_reasons(self):
        self.hosts("beta", "gamma", "delta")
        self.services["beta"].stop()
        (self.services["beta"].files / "run.toml").unlink()
        self.services["gamma"].stop()
        file = self.services["delta"].files / "run.toml"
        self.services["delta"].write_file("run", file.read_text().replace("@ops", "@others"))
        eventually(lambda: self.a.command("run", "--to", "delta", "true").returncode, "the new file to count")
        done = self.on_web("true")
        self.assertEqual(done.stdout, "does not allow it: beta, delta\nhearsay-handlers is not running: gamma\n")
        self.assertRegex(done.stderr, r"hearsay: beta: .*\[\[run\]\] table")
        self.assertRegex(done.stderr, r"hearsay: delta: .*`from`")
        self.assertIn("systemctl start hearsay-handlers", done.stderr)
        self.services["gamma"].start()
        self.assertEqual(self.states("--results", self.last_run(), "--to", "gamma"), (1, {"gamma": "refused"}))


if __name__ == "__main__":
    unittest.main(verbosity=2)
