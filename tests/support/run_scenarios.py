"""Scenarios that the command and the Python module both have to pass. Each class is mixed into a RunCase."""
import json
import os
import pathlib
import shutil
import signal

from support.bad_days import come_back, link
from support.waiting import PATIENCE, eventually

# What systemd would say from then on.
ANNOUNCE = ("S=$(dirname $OUT)/$HOST/system; mkdir -p $S/usr/bin $S/run/systemd/system; "
            "printf '#!/bin/sh\\necho SystemState=stopping\\n' > $S/usr/bin/systemctl; chmod +x $S/usr/bin/systemctl")


class QueuedRuns:
    def test_a_host_that_has_lost_its_tag_is_still_named_and_still_runs_it(self):
        _, gamma = self.hosts("beta", "gamma")
        self.switch_off(gamma)
        self.assertEqual(self.states("--to", "kind=web", "true"), (1, {"beta": "ok", "gamma": "off"}))
        plain = self.last_run()
        self.assertEqual(self.states("--to", "kind=web", "--later", "7d", *self.script("echo $HOST >> $OUT")),
                         (1, {"beta": "ok", "gamma": "later"}))
        queued = self.last_run()
        self.assertEqual(self.states("--results", queued), (1, {"beta": "ok", "gamma": "later"}))
        self.switch_on(gamma)
        self.assertEqual(self.a.members()["gamma"]["tags"], {})
        for selection in ([], ["--to", "kind=web"]):
            self.assertEqual(self.states("--results", plain[:8], *selection), (1, {"beta": "ok", "gamma": "skipped"}))
        eventually(lambda: self.recorded() == {"beta": "ok", "gamma": "ok"}, "gamma's report")
        self.assertEqual(self.states("--results", queued), (0, {"beta": "ok", "gamma": "ok"}))
        self.assertEqual(self.written(), ["beta", "gamma"])

    def test_a_stop_for_one_host_leaves_the_order_to_the_others(self):
        beta, gamma = self.hosts("beta", "gamma")
        self.switch_off(beta)
        self.switch_off(gamma)
        self.on_web("--later", "7d", *self.script("echo $HOST >> $OUT"))
        run = self.last_run()
        self.assertEqual(self.states("--stop", run, "--to", "beta"), (0, {"beta": "skipped"}))
        self.assertEqual(self.states("--results", run), (1, {"beta": "skipped", "gamma": "later"}))
        self.switch_on(beta)
        self.switch_on(gamma)
        eventually(lambda: self.a.call("kept", topics=[f"hearsay/ran/{run}"])["count"] == 2, "both reports")
        self.assertEqual(self.states("--results", run), (1, {"beta": "skipped", "gamma": "ok"}))
        self.assertEqual(self.written(), ["gamma"])


class LostHosts:
    def test_a_dead_host_is_named_after_all_others_have_restarted_and_a_result_outlives_its_host(self):
        beta, gamma = self.hosts("beta", "gamma")
        beta.call("tags.set", tags=["kind=web"], persist=True)
        self.assertEqual(self.on_web("true").returncode, 0)
        before = self.last_run()
        self.switch_off(gamma)
        beta.stop()
        come_back(self.a)
        link(beta.start(), self.a)
        eventually(lambda: self.a.members().get("beta", {}).get("state") == "alive", "beta to be met")
        self.assertEqual(self.states("--to", "kind=web", "true"), (1, {"beta": "ok", "gamma": "off"}))
        self.assertEqual(self.states("--results", before), (0, {"beta": "ok", "gamma": "ok"}))

    def test_a_reinstalled_host_answers_under_its_new_key_alone(self):
        beta, = self.hosts("beta")
        self.a.call("network.role", member="beta", name="web")  # the keeper signs its name
        self.switch_off(beta)
        self.assertEqual(self.states("--to", "beta", "--later", "7d", *self.script("echo $HOST >> $OUT")),
                         (1, {"beta": "later"}))
        queued = self.last_run()
        shutil.rmtree(beta.state)
        beta.start().call("network.join", token=self.a.call("network.token")["token"], seeds=[self.a.address()])
        key = beta.call("key")["node"]
        eventually(lambda: any(one["roles"] for one in beta.call("network.rules")["hosts"]), "the roles")
        self.services["beta"].start()
        eventually(lambda: key in [one["id"] for one in self.a.call("members")["members"]], "the new key")
        code, states = self.states("--results", queued)
        self.assertEqual((code, list(states.values())), (1, ["skipped"]), "it has only claimed the name")
        self.a.call("network.role", member=key, name="web")
        eventually(lambda: self.written() == ["beta"], "the order to pass to the new key")
        eventually(lambda: self.states("--results", queued)[0] == 0, "its result to count")
        for selection in ("beta", "b*"):
            code, states = self.states("--to", selection, "true")
            self.assertEqual((code, list(states.values())), (0, ["ok"]))


class Reboots:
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
