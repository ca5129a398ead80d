"""Scenarios that the command and the Python module both have to pass. Each class is mixed into a RunCase."""
import json
import os
import pathlib
import re
import resource
import shutil
import signal

from support.bad_days import come_back, link
from support.waiting import PATIENCE, eventually

# What systemd would say from then on.
ANNOUNCE = ("S=$(dirname $OUT)/$HOST/system; mkdir -p $S/usr/bin $S/run/systemd/system; "
            "printf '#!/bin/sh\\necho SystemState=stopping\\n' > $S/usr/bin/systemctl; chmod +x $S/usr/bin/systemctl")


def stand_in(case, name, text):
    """A program of that name, which runs `text` in a shell."""
    program = pathlib.Path(case.folder) / name
    program.write_text(f"#!/bin/sh\n{text}\n")
    program.chmod(0o755)
    return str(program)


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
        (gamma.state / "tags").unlink()
        self.switch_on(gamma)
        self.assertEqual(self.a.members()["gamma"]["tags"], {})
        for selection in ([], ["--to", "kind=web"]):
            self.assertEqual(self.states("--results", plain[:8], *selection), (1, {"beta": "ok", "gamma": "skipped"}))
        eventually(lambda: self.recorded() == {"beta": "ok", "gamma": "ok"}, "gamma's report")
        self.assertEqual(self.states("--results", queued), (0, {"beta": "ok", "gamma": "ok"}))
        self.assertEqual(self.written(), ["beta", "gamma"])

    def test_a_full_disk_here_does_not_keep_a_command_from_running(self):
        self.hosts("beta")
        resource.prlimit(self.a.process.pid, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
        done = self.on_web(*self.script("echo $HOST >> $OUT"))
        self.assertEqual((done.returncode, self.written(), self.recorded()), (0, ["beta"], {"beta": "ok"}))
        self.assertRegex(done.stderr, "record of th.* run")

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
        self.assertEqual(self.on_web("true").returncode, 0)
        before = self.last_run()
        self.switch_off(gamma)
        beta.stop()
        come_back(self.a)
        link(beta.start(), self.a)
        eventually(lambda: self.a.members().get("beta", {}).get("state") == "alive", "beta to be met")
        self.assertEqual(self.states("--to", "kind=web", "true"), (1, {"beta": "ok", "gamma": "off"}))
        self.assertEqual(self.states("--results", before), (0, {"beta": "ok", "gamma": "ok"}))

    def reinstall(self, host, token):
        """Returns its new key."""
        shutil.rmtree(host.state)
        host.start().call("network.join", token=token, seeds=[self.a.address()])
        key = host.call("key")["node"]
        eventually(lambda: any(one["roles"] for one in host.call("network.rules")["hosts"]), "the roles")
        self.services[host.name].start()
        eventually(lambda: key in [one["id"] for one in self.a.call("members")["members"]], "the new key")
        return key

    def test_a_host_reinstalled_at_its_address_answers_under_its_new_key_alone(self):
        self.keeps_ports = True
        beta, = self.hosts("beta")
        self.switch_off(beta)
        self.assertEqual(self.states("--to", "beta", "--later", "7d", *self.script("echo sealed >> $OUT")),
                         (1, {"beta": "later"}))
        sealed = self.last_run()
        self.assertEqual(self.states("--to", "kind=web", "--later", "7d", *self.script("echo $HOST >> $OUT")),
                         (1, {"beta": "later"}))
        queued = self.last_run()
        key = self.reinstall(beta, self.a.call("network.token")["token"])
        for selection in ("beta", "b*"):
            code, states = self.states("--to", selection, "true")
            self.assertEqual((code, list(states.values())), (0, ["ok"]))
        self.assertIn("reinstalled, and no longer selected: beta", self.a.call("select", to=["kind=web"])["warnings"])
        code, states = self.states("--results", queued)
        self.assertEqual((code, list(states.values())), (1, ["skipped"]), "it has only claimed the name")
        self.a.call("network.accept", member=key)
        eventually(lambda: self.written() == ["beta"], "the order to pass to the new key")
        eventually(lambda: self.states("--results", queued)[0] == 0, "its result to count")
        code, states = self.states("--results", sealed)
        self.assertEqual((code, list(states.values()), self.written()), (1, ["skipped"], ["beta"]))

    def test_an_invited_namesake_replaces_an_offline_host_only_when_a_person_says_so(self):
        beta, = self.hosts("beta")
        self.assertEqual(self.a.command("network", "token", "--new").returncode, 0)
        self.switch_off(beta)
        self.states("--to", "kind=web", "--later", "7d", *self.script("echo $HOST >> $OUT"))
        queued = self.last_run()
        key = self.reinstall(beta, self.a.call("network.token")["token"])  # another port, so another machine
        eventually(lambda: any(one["id"] == key and one["listed_name"] for one in beta.call("network.rules")["hosts"]),
                   "the keeper to sign its name")
        code, states = self.states("--to", "b*", "true")
        self.assertEqual((code, sorted(states.values())), (1, ["off", "ok"]))
        self.assertFalse(eventually(lambda: beta.call("kept", message=queued)["kept"], "the order")[0]["for_here"])
        code, states = self.states("--results", queued)
        self.assertEqual((code, list(states.values()), self.written()), (1, ["later"], []))

        advice = re.search(r"hearsay (network accept \w+)", self.a.call("select", to=["kind=web"])["warnings"][0])[1]
        self.assertEqual(self.a.command(*advice.split()).returncode, 0)
        eventually(lambda: self.states("--results", queued)[0] == 0, "the new key to run it")
        code, states = self.states("--to", "b*", "true")
        self.assertEqual((code, list(states.values()), self.written()), (0, ["ok"], ["beta"]))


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
        run = self.assert_one_at_a_time(hosts, stand_in(self, "reboot", self.script("echo $HOST >> $OUT")[2]))
        self.await_states(beta="ok", gamma="rebooting")
        self.reboot(hosts[1])
        self.assertEqual(run.wait(PATIENCE), 0)

    def test_online_hosts_reboot_and_get_healthy_in_turn_and_an_offline_one_runs_it_on_return(self):
        beta, gamma, offline = self.hosts("beta", "gamma", "aaa")
        self.switch_off(offline)
        hanging = stand_in(self, "reboot", "sleep 60")
        run = self.begin("--json", "--at-once", "50%", "--wait-reboot", "--wait-healthy", "web", "--later", "7d",
                         *self.script(f"echo $HOST >> $OUT; {ANNOUNCE}; [ $HOST != gamma ] || {hanging}"))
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
        self.await_states(beta="ok", gamma="ok", aaa="rebooting")
        results = ["--results", self.last_run(), "--to", "aaa"]
        self.assertEqual(self.states(*results), (1, {"aaa": "rebooting"}))
        self.switch_off(offline, signal.SIGTERM)
        self.assertEqual(self.states(*results), (1, {"aaa": "rebooting"}))
        self.switch_on(offline)
        eventually(lambda: self.states(*results) == (1, {"aaa": "checking"}), "aaa to be back")
        with offline.api() as offer:
            offer.call("set", key="service/web", value='{"port":80}', while_connected=True)
            eventually(lambda: self.states(*results) == (0, {"aaa": "ok"}), "its service")
        self.assertEqual(self.states("--results", self.last_run())[0], 0)
        self.assertEqual(self.recorded(), {"beta": "ok", "gamma": "ok", "aaa": "ok"})
        self.assertEqual(self.written(), ["beta", "gamma", "aaa"])


class Conditions:
    await_states = Reboots.await_states
    reboot = Reboots.reboot

    def test_the_conditions_outlive_the_client_and_the_daemon(self):
        beta, = self.hosts("beta")
        run = self.begin("--wait-reboot", *self.script("echo $HOST >> $OUT; gate"))
        eventually(self.written, "the command")
        run.send_signal(signal.SIGHUP)
        run.wait(PATIENCE)
        self.open_gate()
        come_back(self.a, beta)
        results = ["--results", self.last_run()]
        eventually(lambda: self.states(*results) == (1, {"beta": "rebooting"}), "the command to end")
        self.assertEqual(self.recorded(), {"beta": "rebooting"})
        self.reboot(beta)
        eventually(lambda: self.states(*results) == (0, {"beta": "ok"}), "the reboot to count")

    def test_a_reboot_by_somebody_else_halts_the_run(self):
        beta, _ = self.hosts("beta", "gamma")
        run = self.begin("--at-once", "1", "--wait-reboot", *self.script("echo $HOST >> $OUT; sleep 60 && reboot"))
        eventually(self.written, "the upgrade to begin")
        self.services["beta"].begin_shutdown()
        self.reboot(beta)
        self.assertEqual(run.wait(PATIENCE), 1)
        self.assertEqual((self.recorded(), self.written()), ({"beta": "failed", "gamma": "skipped"}, ["beta"]))

    def test_a_rolling_power_off_reaches_every_host(self):
        self.hosts("beta", "gamma")
        power_off = stand_in(self, "poweroff", self.script(f"echo $HOST >> $OUT; {ANNOUNCE}")[2])
        self.assertEqual(self.states("--to", "kind=web", "--at-once", "1", power_off),
                         (0, {"beta": "ok", "gamma": "ok"}))
        self.assertEqual(self.written(), ["beta", "gamma"])


class Selections:
    def test_a_host_that_came_and_went_during_an_absence_is_named_and_never_addressed_by_key(self):
        beta, = self.hosts("beta")
        self.a.stop()
        late = self.daemon("late").start()
        late.call("network.join", token=beta.call("network.token")["token"], seeds=[beta.address()])
        late.call("tags.set", tags=["kind=web"])
        eventually(lambda: beta.members().get("late", {}).get("tags"), "its tag")
        key = late.call("key")["node"]
        late.stop(signal.SIGKILL)
        beta.stop()
        link(self.a.start(), beta.start())
        eventually(lambda: len(self.a.call("select", to=["kind=web"])["hosts"]) == 2, "the neighbour to tell of it")
        self.assertEqual(self.states("--to", "kind=web", "true"), (1, {"beta": "ok", "late": "off"}))
        self.assertEqual(self.states("--to", "kind=web", "--later", "7d", "true"), (1, {"beta": "ok", "late": "later"}))
        self.assertEqual(self.states("--to", "kind=web", "--at-once", "1", "--later", "7d", "true"),
                         (1, {"beta": "ok", "late": "off"}))
        self.assertNotIn(key, [word for order in self.a.call("kept")["kept"] for word in order["to"]])
        self.assertEqual(self.a.command("forget", "late").returncode, 0)
        self.assertEqual(self.states("--to", "kind=web", "true"), (0, {"beta": "ok"}))

    def test_a_mistyped_exception_runs_nothing(self):
        beta, _ = self.hosts("db1", "db2")
        beta.call("tags.set", tags=["env=prod", "rack=11", "maintenance=no"])
        eventually(lambda: "env" in self.a.members()["db1"]["tags"], "the tags")
        for typed in ("env=prd", "env=Prod", "evn=prod", "env=prod ", "bd1*", "maintenance=yes", "rack=12"):
            done = self.on_web(*self.excepting(typed), *self.script("echo $HOST >> $OUT"))
            self.assertEqual((done.returncode, self.written()), (1, []), typed)
            self.assertIn(f"--except-exactly '{typed}'", done.stderr)
        self.assertEqual(self.on_web(*2 * self.excepting("maintenance=yes"), "true").returncode, 0)

    def excepting(self, word):
        return ["--except", word]
