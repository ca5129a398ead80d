"""The rule of a run under seeded sequences of outages, restarts, restores, late configuration and other runs.

Every command notes on disk where it ran. Whatever happened, each run lists exactly the hosts that it promised, calls
none of them ok that has not run it, none that has anything else, and exits with 0 only if all have run it once."""
import os
import random
import signal
import unittest

from support.bad_days import back_up, come_back, link, restore
from support.handlers import set_role
from support.harness import alive
from support.runs import RunCase
from support.waiting import eventually

SEED = int(os.environ.get("HEARSAY_SEED", random.randrange(1 << 30)))
STEPS = int(os.environ.get("HEARSAY_STEPS", "60"))
NAMES = ("web1", "web2", "web3")


class Seeded(RunCase):
    def setUp(self):
        super().setUp()
        print("seed", SEED, flush=True)
        self.random = random.Random(SEED)
        self.targets = dict(zip(NAMES, self.hosts(*NAMES), strict=True))
        self.online = set(NAMES)
        self.runs = {}  # by id: its number and its promised hosts
        self.owed = set()  # (id, host): queued, and not stopped

    def ran(self, number):
        return [word.partition(":")[2] for word in self.written() if word.partition(":")[0] == str(number)]

    def check(self, run, code, states):
        number, promised = self.runs[run]
        ran = self.ran(number)
        self.assertEqual(len(ran), len(set(ran)), f"run {number} ran twice")
        self.assertLessEqual(promised, set(states), f"run {number}")
        self.assertEqual(code == 0, set(states.values()) == {"ok"}, f"run {number}: {states}")
        for name, status in states.items():
            self.assertTrue(name in ran if status == "ok" else name not in ran or status in ("later", "running", "lost")
                            or (run, name) in self.owed, f"run {number}: {name} is {status}, and it ran on {ran}")

    def start_run(self):
        options = self.random.choice([[], ["--later", "7d"], ["--at-once", "1"], ["--at-once", "2", "--later", "7d"]])
        selection = self.random.choice([["web*"], ["kind=web"], self.random.sample(NAMES, 2)])
        promised = {host["label"] for host in self.a.call("select", to=selection)["hosts"]}
        if not promised:
            return
        number = len(self.runs)
        code, states = self.states(*(f"--to={word}" for word in selection), *options,
                                   *self.script(f"echo {number}:$HOST >> $OUT"))
        run = self.last_run()
        self.runs[run] = number, promised
        self.assertEqual(set(states), promised)
        self.owed |= {(run, name) for name, status in states.items() if status == "later"}
        self.check(run, code, states)

    def show_results(self):
        if self.runs:
            run = self.random.choice(list(self.runs))
            self.check(run, *self.states("--results", run))

    def stop_one(self):
        waiting = sorted((self.runs[run][0], run, name) for run, name in self.owed if name not in self.online)
        if waiting:
            _, run, name = self.random.choice(waiting)
            if self.states("--stop", run, "--to", name)[1][name] != "later":
                self.owed.remove((run, name))

    def settle(self, name):
        for run, host in sorted(self.owed):
            if host == name:
                eventually(lambda one=run: self.states("--results", one, "--to", name)[0] == 0, f"{name} to run {run}")
                self.owed.remove((run, host))

    def toggle_power(self):
        name = self.random.choice(NAMES)
        if name in self.online:
            self.switch_off(self.targets[name])
        else:
            self.switch_on(self.targets[name])
            self.settle(name)
        self.online ^= {name}

    def toggle_tag(self):
        if self.online:
            name, value = self.random.choice(sorted(self.online)), self.random.choice(["web", "db"])
            self.targets[name].call("tags.set", tags=[f"kind={value}"])
            eventually(lambda: self.a.members()[name]["tags"] == {"kind": value}, "the tag")

    def restart_initiator(self):
        self.a.stop(self.random.choice([signal.SIGTERM, signal.SIGKILL]))
        come_back(self.a, *(self.targets[name] for name in self.online))
        eventually(lambda: alive(self.a) >= self.online, "all to be met")

    def run_without_role(self):
        online = [self.targets[name] for name in self.online]
        if online:
            set_role(self.a, "alpha", "ops", *online, on=False)
            self.assertEqual(self.states("--to", online[0].name, "true"), (1, {online[0].name: "refused"}))
            set_role(self.a, "alpha", "ops", *online)

    def configure_late(self):
        """The host is up before its handlers are."""
        for name in sorted(set(NAMES) - self.online)[:1]:
            link(self.targets[name].start(), self.a)
            eventually(lambda one=name: one in alive(self.a), "it to be met")
            self.assertEqual(self.states("--to", name, "true"), (1, {name: "refused"}))
            self.services[name].start()
            self.online.add(name)
            self.settle(name)

    def restore_around_a_run(self):
        for name in sorted(self.online)[:1]:
            host = self.targets[name]
            self.switch_off(host)
            back_up(host)
            self.switch_on(host)
            self.start_run()
            self.switch_off(host)
            restore(host)
            self.switch_on(host)

    def test_each_promised_host_ends_in_one_true_state(self):
        steps = 3 * [self.start_run] + 2 * [self.show_results, self.toggle_power] + [
            self.stop_one, self.toggle_tag, self.restart_initiator, self.run_without_role, self.configure_late,
            self.restore_around_a_run]
        for _ in range(STEPS):
            step = self.random.choice(steps)
            print(step.__name__, flush=True)
            step()
        for name in set(NAMES) - self.online:
            self.switch_on(self.targets[name])
            self.settle(name)
        for run in self.runs:
            self.check(run, *self.states("--results", run))
        self.assertTrue(self.runs)


if __name__ == "__main__":
    unittest.main(verbosity=2)
