"""Rolling runs over reboots and health checks. A reboot here restarts a host's programs with a new boot id."""
import unittest

from support.run_scenarios import ANNOUNCE, Reboots
from support.runs import RunCase
from support.waiting import PATIENCE


class Rolling(Reboots, RunCase):
    def test_a_host_that_shuts_down_keeps_its_place_without_any_option(self):
        run = self.assert_one_at_a_time(self.hosts("beta", "gamma"), *self.script(f"echo $HOST >> $OUT; {ANNOUNCE}"))
        self.assertEqual((run.communicate(timeout=PATIENCE)[0], run.returncode), ("beta, gamma (2 hosts): exit 0\n", 0))

    def test_a_host_that_does_not_reboot_halts_the_run_and_its_queued_order(self):
        *_, offline = self.hosts("beta", "gamma", "delta")
        self.switch_off(offline)
        done = self.on_web("--at-once", "1", "--wait-reboot", "--wait-timeout", "1s", "--later", "7d", "true")
        self.assertEqual((done.returncode, done.stdout),
                         (1, "beta: ran it, but had not rebooted after 1 s\nnot run: delta, gamma\n"))
        self.assertEqual(self.a.call("kept", topics=["hearsay/run"])["kept"], [])
        self.assertEqual(self.a.command("run", "--results", self.last_run()).stdout, done.stdout)

    def test_the_failure_budget_and_wrong_options(self):
        self.hosts("web1", "web2", "web3")
        rolling = ["--at-once", "1", "--pause", "0.1s", "--max-failures", "1"]
        self.assertEqual(self.states("--to", "kind=web", *rolling, "false"),
                         (1, {"web1": "failed", "web2": "failed", "web3": "skipped"}))
        for words, told in ((["--at-once", "0"], "1 to 100000"), (["--at-once", "101%"], "percentage"),
                            (["--at-once", ""], "is empty"), (["--pause", "1s"], "--at-once"),
                            (["--wait-timeout", "1s"], "needs --wait-reboot"),
                            (["--wait-healthy", "a b"], "not a name"),
                            (["--list"], "excludes")):
            done = self.on_web(*words, "--", "true")
            self.assertEqual(done.returncode, 2, words)
            self.assertIn(told, done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
