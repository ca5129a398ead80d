"""Rolling runs over reboots and health checks. A reboot here restarts a host's programs with a new boot id."""
import json
import os
import pathlib
import signal
import unittest

from support.runs import RunCase
from support.waiting import PATIENCE, eventually

# What systemd would say from then on.
ANNOUNCE = ("S=$(dirname $OUT)/$HOST/system; mkdir -p $S/usr/bin $S/run/systemd/system; "
            "printf '#!/bin/sh\\necho SystemState=stopping\\n' > $S/usr/bin/systemctl; chmod +x $S/usr/bin/systemctl")


class Rolling(RunCase):
    def reboot(self, host):
        self.switch_off(host, signal.SIGTERM)
        self.switch_on(host)

    def await_states(self, **states):
        eventually(lambda: self.recorded() == states, f"the states {states}")

    def assert_one_at_a_time(self, hosts, *words):
        run = self.begin("--at-once", "1", *words)
        self.await_states(beta="rebooting", gamma="waiting")
        self.switch_off(hosts[0], signal.SIGTERM)
        self.assertEqual(self.written(), ["beta"])
        self.switch_on(hosts[0])
        eventually(lambda: self.written() == ["beta", "gamma"], "gamma's turn")
        return run

    def test_a_host_that_shuts_down_keeps_its_place_without_any_option(self):
        run = self.assert_one_at_a_time(self.hosts("beta", "gamma"), *self.script(f"echo $HOST >> $OUT; {ANNOUNCE}"))
        self.assertEqual((run.communicate(timeout=PATIENCE)[0], run.returncode), ("beta, gamma (2 hosts): exit 0\n", 0))

    def test_a_program_called_reboot_is_waited_for_though_the_host_announces_nothing(self):
        hosts = self.hosts("beta", "gamma")
        stand_in = pathlib.Path(self.folder) / "reboot"
        stand_in.write_text(f"#!/bin/sh\n{self.script('echo $HOST >> $OUT')[2]}\n")
        stand_in.chmod(0o755)
        run = self.assert_one_at_a_time(hosts, str(stand_in))
        self.await_states(beta="ok", gamma="rebooting")
        self.reboot(hosts[1])
        self.assertEqual(run.wait(PATIENCE), 0)

    def test_online_hosts_reboot_and_get_healthy_in_turn_and_an_offline_one_runs_it_on_return(self):
        beta, gamma, offline = self.hosts("beta", "gamma", "aaa")
        self.switch_off(offline)
        run = self.begin("--json", "--at-once", "50%", "--wait-reboot", "--wait-healthy", "web", "--later", "7d",
                         *self.script(f"echo $HOST >> $OUT; {ANNOUNCE}; [ $HOST != gamma ] || exec sleep 60"))
        self.await_states(beta="rebooting", gamma="waiting", aaa="later")
        self.reboot(beta)
        with beta.api() as offer:
            offer.call("set", key="service/web", value='{"port":80,"why":"starting"}', while_connected=True)
            self.await_states(beta="checking", gamma="waiting", aaa="later")
            self.assertEqual(self.states("--results", self.last_run(), "--to", "beta"), (1, {"beta": "checking"}))
            self.assertEqual(self.written(), ["beta"])
            offer.call("set", key="service/web", value='{"port":80}', while_connected=True)
            eventually(lambda: os.access(gamma.folder / "system/usr/bin/systemctl", os.X_OK), "gamma's turn")
        self.reboot(gamma)  # which cuts its command off
        with gamma.api() as offer:
            offer.call("set", key="service/web", value='{"port":80}', while_connected=True)
            lines = [json.loads(line) for line in run.communicate(timeout=PATIENCE)[0].splitlines()]
        self.assertEqual(sorted((line["label"], line["status"]) for line in lines[:-1]),
                         [("aaa", "later"), ("beta", "ok"), ("gamma", "ok")])
        self.switch_on(offline)
        self.await_states(beta="ok", gamma="ok", aaa="ok")
        self.assertEqual(self.states("--results", self.last_run())[0], 0)
        self.assertEqual(self.written(), ["beta", "gamma", "aaa"])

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
                            (["--wait-timeout", "1s"], "needs --wait-reboot"), (["--wait-healthy", "a b"], "no name"),
                            (["--list"], "excludes")):
            done = self.on_web(*words, "--", "true")
            self.assertEqual(done.returncode, 2, words)
            self.assertIn(told, done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
