"""The rule of `hearsay run` under a seeded sequence of what befalls hosts.

Every command notes on disk where it ran, and a model says what each promised host has to end as. Whatever happens, a
run lists each of its hosts once, in the state of the model, runs nowhere twice, and exits with 0 only if all are ok."""
import dataclasses
import pathlib
import random
import shutil
import signal
import subprocess

from support.bad_days import come_back, link
from support.handlers import set_role
from support.harness import alive
from support.orders import OrdersCase, new_id, state_of
from support.sharing import FileHost
from support.waiting import PATIENCE, SLACK, eventually

NAMES = ("web1", "web2", "web3")
# What may be shown for each state of the model.
SHOWN = {"ok": {"ok"}, "failed": {"failed"}, "queued": {"later"}, "refused": {"refused"},
         "not run": {"off", "silent", "refused", "skipped"}, "stopped": {"skipped", "lost"}}


@dataclasses.dataclass
class Run:
    number: int
    id: str
    result: str  # of its command, wherever it runs
    model: dict  # state by promised host


class RunStory(OrdersCase):
    def tell(self, seed, more_steps):
        """Each kind of step once and some more, in an order that the seed decides."""
        print("seed", seed, flush=True)
        self.random = random.Random(seed)
        self.targets = dict(zip(NAMES, self.hosts(*NAMES), strict=True))
        self.online = set(NAMES)
        self.runs = []
        self.file_hosts = {}
        kinds = [self.toggle_power, self.toggle_tag, self.restart_initiator, self.restart_service, self.stop_queued,
                 self.reboot_by_run, self.shut_down_in_run, self.restore, self.configure_late, self.return_without_role,
                 self.run_many_others, self.run_with_drawn_options]
        runs = 2 * [self.start_run, self.run_with_drawn_options]
        steps = kinds + runs + self.random.choices(kinds + 3 * runs, k=more_steps)
        self.random.shuffle(steps)
        for step in steps:
            print(step.__name__, sorted(self.online), flush=True)
            step()
            if self.runs:
                self.check_results(self.random.choice(self.runs))
        for name in self.offline():
            self.boot(name)
        for run in self.runs:
            self.check_results(run)

    # ---- the rule

    def noting(self, then="true"):
        return self.script(f"echo {len(self.runs)}:$HOST >> $OUT; {then}")

    def ran(self, number):
        return [word.partition(":")[2] for word in self.written() if word.partition(":")[0] == str(number)]

    def add_run(self, result, model):
        self.runs.append(Run(len(self.runs), self.last_run(), result, model))
        return self.runs[-1]

    def check(self, run, code, states):
        ran = self.ran(run.number)
        about = f"{run} is shown as {states}, and ran on {ran}"
        self.assertEqual(len(ran), len(set(ran)), about)
        self.assertEqual(code == 0, set(states.values()) == {"ok"}, about)
        for name, state in run.model.items():
            self.assertIn(states.get(name), SHOWN[state], about)
            self.assertEqual(name in ran, state in ("ok", "failed"), about)
        for name in set(states) - set(run.model):  # it has got the tag of a queued run since
            self.assertTrue(states[name] not in ("ok", "failed") or name in ran, about)

    def check_results(self, run):
        self.check(run, *self.states("--results", run.id))

    # ---- hosts

    def offline(self):
        return sorted(set(NAMES) - self.online)

    def some_online(self):
        if not self.online:
            self.boot(self.random.choice(NAMES))
        return self.random.choice(sorted(self.online))

    def some_offline(self):
        """And a run is queued for it."""
        name = self.random.choice(NAMES)
        if name in self.online:
            self.power_off(name)
        self.start_run(["--later", "7d"], sorted({name, self.random.choice(NAMES)}))
        return name

    def power_off(self, name):
        self.switch_off(self.targets[name], self.random.choice([signal.SIGTERM, signal.SIGKILL]))
        self.online.remove(name)

    def boot_daemon(self, name):
        self.services[name].new_boot()
        link(self.targets[name].start(), self.a)
        eventually(lambda: name in alive(self.a), f"{name} to be met")

    def boot(self, name, has_role=True):
        self.boot_daemon(name)
        self.start_service(name, has_role)

    def start_service(self, name, has_role=True):
        """And waits until it has worked off its queue."""
        self.services[name].start()
        self.online.add(name)
        for run in self.runs:
            if run.model.get(name) == "queued":
                self.kept_report(run.id, name)
                run.model[name] = run.result if has_role else "refused"
        self.ask("look", new_id(), to=name)

    # ---- steps

    def start_run(self, options=None, selection=None):
        options = options or self.random.choice(
            [[], ["--later", "7d"], ["--later", "7d"], ["--at-once", "1"], ["--at-once", "2", "--later", "7d"]])
        selection = selection or self.random.choice([["web*"], ["kind=web"], self.random.sample(NAMES, 2)])
        promised = {host["label"] for host in self.a.call("select", to=selection)["hosts"]}
        if not promised:
            return
        result = "failed" if "--at-once" not in options and self.random.random() < 0.25 else "ok"
        words = self.noting(f"seq {self.random.choice([1, 2000])}; exit {0 if result == 'ok' else 3}")
        code, states = self.states(*(f"--to={word}" for word in selection), *options, *words)
        if_offline = "queued" if "--later" in options else "not run"
        run = self.add_run(result, {name: result if name in self.online else if_offline for name in promised})
        self.check(run, code, states)
        # A restore forgets a run whose report has not left the host.
        for name in promised & self.online if options == ["--later", "7d"] else ():
            self.kept_report(run.id, name)

    def toggle_power(self):
        name = self.random.choice(NAMES)
        self.power_off(name) if name in self.online else self.boot(name)

    def toggle_tag(self):
        name, value = self.some_online(), self.random.choice(["web", "db"])
        self.targets[name].call("tags.set", tags=[f"kind={value}"])
        eventually(lambda: self.a.members()[name]["tags"] == {"kind": value}, "the tag")

    def restart_initiator(self):
        self.a.stop(self.random.choice([signal.SIGTERM, signal.SIGKILL]))
        come_back(self.a, *(self.targets[name] for name in self.online))
        eventually(lambda: alive(self.a) >= self.online, "all to be met")

    def restart_service(self):
        name = self.some_online()
        self.services[name].stop(self.random.choice([signal.SIGTERM, signal.SIGKILL]))
        self.start_service(name)

    def stop_queued(self):
        name = self.some_offline()
        run = self.random.choice([run for run in self.runs if run.model.get(name) == "queued"])
        selection = self.random.choice([[], ["--to", name]])
        self.states("--stop", run.id, *selection)
        for host, state in run.model.items():
            if state == "queued" and (host == name or not selection):
                run.model[host] = "stopped"

    def reboot_by_run(self):
        """A step that is queued behind the reboot waits for the next boot."""
        name = self.some_online()
        number = len(self.runs)
        rebooting = self.a.command_line("run", "--to", name, "--wait-reboot", *self.noting())
        with subprocess.Popen(rebooting, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as process:
            try:
                eventually(lambda: self.ran(number), "the reboot to be asked for")
                self.add_run("ok", {name: "ok"})
                eventually(lambda: state_of(self.ask("look", new_id(), to=name))[1] == "shutting_down", "the shutdown")
                self.online.remove(name)
                self.start_run(["--later", "7d"], [name])
                self.assertIsNone(process.poll())
                self.switch_off(self.targets[name], signal.SIGTERM)
                self.boot(name)
                self.assertEqual(process.wait(PATIENCE * SLACK), 0)
            finally:
                process.kill()

    def run_with_drawn_options(self):
        """Whatever is combined, `ok` means that the command has seen the new file and run to its end, and that the
        host has met the conditions since. The model is what the command has noted and what was done to the host."""
        name = self.some_online()
        drawn = {word for word in ("queued", "rolling", "reboot", "healthy", "sealed", "share", "hangup", "foreign")
                 if self.random.random() < 0.5}
        print(name, sorted(drawn), flush=True)
        number, target = len(self.runs), self.targets[name]
        options = ["--to", target.call("key")["node"]]
        for word, more in (("queued", ["--later", "7d"]), ("rolling", ["--at-once", "1"]), ("sealed", ["--sealed"]),
                           ("reboot", ["--wait-reboot"]), ("healthy", ["--wait-healthy", f"web{number}"])):
            options += more if word in drawn else []
        if "queued" in drawn:
            self.power_off(name)
        seen, gate = (pathlib.Path(self.folder, f"{what}{number}") for what in ("seen", "gate"))
        file = self.share_with(name, str(number)) if "share" in drawn else "/dev/null"
        words = self.noting(f"until [ -e {gate} ]; do sleep 0.1; done; cat {file} > {seen} && : reboot")
        with subprocess.Popen(self.a.command_line("run", *options, *words), stdin=subprocess.DEVNULL,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            try:
                if "queued" in drawn:
                    self.assertEqual(process.wait(PATIENCE * SLACK), 1)
                    self.boot(name)
                    self.assertFalse("share" in drawn and self.ran(number), "it began before its file")
                    if "share" in drawn:
                        self.file_hosts[name].start()
                eventually(lambda: self.ran(number), "it to begin")
                run = self.add_run("failed" if "foreign" in drawn else "ok", {})
                if "hangup" in drawn:
                    process.send_signal(signal.SIGHUP)
                    process.wait(PATIENCE * SLACK)
                self.stop_sharing()
                self.finish_drawn_run(run, name, drawn, gate, seen)
                code = process.wait(PATIENCE * SLACK)
                self.assertEqual(code == 0, run.result == "ok" and not drawn & {"queued", "hangup"})
            finally:
                process.kill()
        self.assertEqual(seen.read_text() if seen.exists() else None,
                         None if "foreign" in drawn else str(number) if "share" in drawn else "")

    def finish_drawn_run(self, run, name, drawn, gate, seen):
        def await_state(state):
            def is_shown():
                shown = self.states("--results", run.id)[1][name]
                self.assertTrue(shown != "ok" or state == "ok", f"ok while it is {state}")
                return shown == state
            eventually(is_shown, f"{name} to be {state}", 2 * PATIENCE)
        if "foreign" in drawn:
            self.services[name].begin_shutdown()
        else:
            gate.touch()
            eventually(seen.exists, "the command to end")
            await_state("rebooting" if "reboot" in drawn else "checking" if "healthy" in drawn else "ok")
        if drawn & {"foreign", "reboot"}:
            self.switch_off(self.targets[name], signal.SIGTERM)
            self.boot(name)
        with self.targets[name].api() as offer:
            if "healthy" in drawn and "foreign" not in drawn:
                await_state("checking")
                offer.call("set", key=f"service/web{run.number}", value='{"port":80,"notice":1}', while_connected=True)
            await_state(run.result)
        run.model[name] = run.result

    def share_with(self, name, text):
        """Returns where it lands. The target's service is left stopped if the host is offline."""
        original = pathlib.Path(self.folder, "app.pkg")
        original.write_text(text)
        for daemon in (self.a, self.targets[name]):
            host = self.file_hosts[daemon.name] = FileHost(daemon)
            self.addCleanup(host.kill)
            host.write_config()
            if daemon is self.a or name in self.online:
                daemon.call("reload")
                host.start()
        self.file_hosts["alpha"].run("share", original, "--to", name)
        return self.file_hosts[name].folder / "app.pkg"

    def stop_sharing(self):
        """So that later steps can restart hosts without a file service."""
        for host in self.file_hosts.values():
            host.kill()
            (host.daemon.folder / "conf.d/files.toml").unlink()
            host.daemon.call("reload")
        self.file_hosts = {}

    def shut_down_in_run(self):
        """Or the power fails."""
        name = self.some_offline()
        self.start_run(["--later", "7d"], [name])
        number = len(self.runs)
        self.states("--to", name, "--later", "7d", *self.noting("trap 'exit 0' TERM; sleep 600 & wait"))
        self.add_run("failed", {name: "queued"})
        self.start_run(["--later", "7d"], [name])
        self.boot_daemon(name)
        self.services[name].start()
        eventually(lambda: self.ran(number), "it to begin")
        if self.random.random() < 0.5:
            self.services[name].begin_shutdown()
        else:
            self.services[name].stop(signal.SIGKILL)
        self.switch_off(self.targets[name])
        self.assertEqual(self.ran(number + 1), [])
        self.boot(name)

    def restore(self):
        """From the backup of docs/operate/BACKUP-UPGRADE.md, which has no state of the handlers."""
        name = self.some_online()
        self.start_run(["--later", "7d"], [name])
        self.settle_strays(name)
        self.power_off(name)
        host = self.targets[name]
        for file in host.state.iterdir():
            if file.name not in ("identity", "network", "values"):
                file.unlink()
        shutil.rmtree(host.folder / "runs")
        (host.folder / "runs").mkdir()
        self.start_run(["--later", "7d"], [name])
        self.boot(name)

    def settle_strays(self, name):
        """Waits for the reports of queued runs that the host has got by a later tag."""
        for order in self.targets[name].call("kept", topics=["hearsay/run"])["kept"]:
            if order["for_here"]:
                self.kept_report(order["id"], name)

    def configure_late(self):
        """The orders are there before the host has a [[run]] table."""
        name = self.some_offline()
        service = self.services[name]
        table = (service.files / "run.toml").read_text()
        (service.files / "run.toml").unlink()
        shutil.rmtree(service.daemon.folder / "runs/good")
        (service.daemon.state / "readers").unlink(missing_ok=True)
        service.begin()
        self.boot_daemon(name)
        eventually(lambda: not any(name in one["waiting"] for one in self.a.call("kept")["kept"]),
                   "the orders to arrive")
        code, states = self.states("--to", name, *self.noting())
        self.assertEqual(states, {name: "refused"})
        self.check(self.add_run("ok", {name: "not run"}), code, states)
        service.stop()
        service.write_file("run", table)
        self.start_service(name)

    def return_without_role(self):
        """The refusal is final, though the role comes back."""
        name = self.some_offline()
        set_role(self.a, "alpha", "ops", *(self.targets[other] for other in self.online), on=False)
        self.boot(name, has_role=False)
        set_role(self.a, "alpha", "ops", *(self.targets[other] for other in self.online))

    def run_many_others(self):
        """More than a host keeps reports of."""
        name = self.some_online()
        for _ in range(130):
            self.ask("stop", new_id(), to=name)
