"""Sealed runs, by the command and by Python: every step is sealed, and goes to the recipients of the start."""
import concurrent.futures
import json
import re
import threading
import unittest

from support.background import Background
from support.harness import alive
from support.python_client import hearsay
from support.sealing import SharedNetwork
from support.waiting import eventually


class Target(threading.Thread):
    """Stands in for hearsay-handlers, and notes how each question came. A run takes two `start`s."""

    def __init__(self, case, host):
        super().__init__()
        self.questions = hearsay.questions("hearsay/run", path=f"{host.folder}/api")
        self.steps = []
        case.addCleanup(self.join)
        case.addCleanup(self.questions.close)
        self.start()

    def run(self):
        for question in self.questions:
            step = json.loads(question.payload.partition(b"\n")[0])["step"]
            status = "new" if step == "look" else "ok" if self.steps[-1][0] == step else "running"
            self.steps.append((step, question.sealed))
            self.questions.reply(question, json.dumps({"status": status, "why": "", "exit": 0}) + "\n")


class SealedRun(SharedNetwork):
    NAMES = ("alpha", "db1", "db2", "web1", "mock", "stolen")

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.give_role("db", "db1", "db2")
        cls.services = {**cls.allow_runs("db1", "web1"), **cls.allow_runs("db2", sealed=True)}

    def both(self, *command, to, **options):
        """Statuses by label, of the command and then of Python."""
        words = [f"--{name.replace('_', '-')}={value}" for name, value in options.items()]
        lines = self.keeper.command("run", "--sealed", "--json", "--to", to, *words, "--", *command).stdout
        yield {one["label"]: one["status"] for one in map(json.loads, lines.splitlines()) if "label" in one}
        yield {one.label: one.status for one in hearsay.run(command, to=to, sealed=True, path=self.path, **options)}

    def test_every_step_is_sealed(self):
        target = Target(self, self.hosts["mock"])
        self.assertEqual(list(self.both("true", to=self.keys["mock"])), 2 * [{"mock": "ok"}])
        self.assertEqual(list(self.both("true", to=self.keys["mock"], later=86400)), 2 * [{"mock": "ok"}])
        self.assertEqual(set(target.steps), {("look", True), ("start", True), ("wait", True)})

    def test_it_stays_sealed_over_a_restart_of_the_daemon(self):
        begun, gate = self.keeper.folder / "restart.begun", self.keeper.folder / "restart.gate"
        words = ["timeout", "60", "sh", "-c", f"echo >> {begun}; until [ -e {gate} ]; do sleep 0.1; done"]
        # db2 would refuse a step in plain text.
        command = Background(self, *self.keeper.command_line("run", "--sealed", "--to", "db2", "--", *words))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            results = pool.submit(list, hearsay.run(words, to="db2", sealed=True, path=self.path))
            eventually(lambda: begun.exists() and begun.read_text() == "\n\n", "both runs to begin")
            before = alive(self.keeper)
            self.keeper.stop()
            gate.touch()
            self.keeper.start()
            self.assertEqual([one.status for one in results.result()], ["ok"])
        self.assertEqual((command.wait(), command.output()), (0, "db2: exit 0\n"))
        eventually(lambda: alive(self.keeper) == before, "all to be met again")

    def test_a_rolling_run_stops_at_the_first_failure(self):
        self.assertEqual(list(self.both("false", to="@db", at_once=1)), 2 * [{"db1": "failed", "db2": "skipped"}])

    def test_a_recipient_that_is_banned_meanwhile_does_not_cost_the_others_their_result(self):
        to = [self.keys["db1"], self.keys["stolen"]]
        fresh = hearsay.run(["true"], to=to, sealed=True, path=self.path)
        kept = hearsay.run(["sleep", "20"], to=to, later=86400, sealed=True, path=self.path)
        self.addCleanup(self.keeper.command, "run", "--stop", kept.id, "--to", "db1")
        eventually(lambda: kept.id in self.services["db1"].log, "the kept run to begin")
        self.keeper.call("network.ban", member=to[1])
        self.assertEqual(next(one.status for one in fresh if one.label == "db1"), "ok")
        results = Background(self, *self.keeper.command_line("run", "--results", kept.id, "--json"))
        results.wait_for('"label":"db1","status":"running"')

    def test_a_host_that_takes_only_sealed_orders_says_so(self):
        self.assertEqual(self.typed("run", "--to", "@db", "--", "true").stdout, "db1, db2 (2 hosts): exit 0\n")
        done = self.typed("run", "--to", "@db", "--later", "1h", "--", "true", code=1)
        self.assertEqual(done.stdout, "db1: exit 0\ndoes not allow it: db2\n")
        self.assertRegex(done.stderr, r"(?m)^hearsay: db2: .*sealed")
        result, = (one for one in hearsay.run(["true"], to="@db", later=3600, path=self.path) if one.label == "db2")
        self.assertEqual(result.status, "refused")
        self.assertIn("sealed", result.why)

    def test_results_and_stop_find_out_that_it_was_sealed_and_a_new_holder_of_the_role_gets_nothing(self):
        self.give_role("batch", "db1")
        begun = self.hosts["db1"].folder / "begun"
        run = Background(self, *self.keeper.command_line("run", "--sealed", "--to", "@batch", "--", "sh", "-c",
                                                         f"echo secret; echo >> {begun}; exec sleep 60"))
        eventually(begun.exists, "the command to begin")
        self.give_role("batch", "web1")
        run.stop()
        hint = re.search("run --results .*", run.output())[0].replace("'", "").split()
        self.assertEqual(hint[3:], ["--to", "@batch", "--sealed"])
        self.assertEqual(self.typed(*hint, code=1).stdout, "goes on: db1\nnot run: web1\n")
        self.assertEqual(self.typed(*hint[:-1], code=1).stdout, "goes on: db1\nnot run: web1\n")
        self.assertEqual(self.typed(*hint[:3], "--sealed", code=1).stdout, "goes on: db1\n")
        self.assertIn("needs the same --to", self.typed(*hint[:3], "--sealed", at=self.hosts["db2"], code=2).stderr)
        elsewhere = self.typed(*hint[:3], "--to", "db1", at=self.hosts["db2"], code=1)
        self.assertEqual(elsewhere.stdout, "does not allow it: db1\n")
        self.assertEqual(self.typed("run", "--stop", hint[2], "--to", "db1").stdout, 'db1: was stopped, "secret"\n')
        for sealed in (False, True):
            result, = hearsay.run_results(hint[2], to="db1", sealed=sealed, path=self.path)
            self.assertEqual((result.status, result.output), ("failed", b"secret\n"))
        self.assertEqual(begun.read_text(), "\n")

    def test_who_was_offline_runs_it_later_and_its_report_is_read_when_it_is_off_again(self):
        db2, service = self.hosts["db2"], self.services["db2"]
        self.switch_off(db2)
        self.addCleanup(self.switch_on, db2)
        # A host that has only just left is waited for, as it may be restarting.
        done = self.typed("run", "--sealed", "--to", "@db", "--later", "7d", "--", "echo", "secret", code=1)
        self.assertEqual(done.stdout, "db1: exit 0\n  secret\noff, will run it: db2\n")
        run_id = re.search(r"--results (\S+)", done.stderr)[1]
        stopped = hearsay.run(["touch", f"{db2.folder}/stopped"], to="db2", later=86400, sealed=True, path=self.path)
        self.assertEqual([result.status for result in stopped], ["later"])
        self.assertEqual(self.typed("run", "--stop", stopped.id).stdout, "not run: db2\n")
        self.switch_on(db2)
        eventually(lambda: self.keeper.call("kept", topics=[f"hearsay/ran/{run_id}"])["count"] == 2, "both reports")
        self.assertFalse(service.is_over())
        self.switch_off(db2)
        self.assertEqual(self.typed("run", "--results", run_id).stdout, "db1, db2 (2 hosts): exit 0\n  secret\n")
        self.assertEqual({result.label: result.output for result in hearsay.run_results(run_id, path=self.path)},
                         {"db1": b"secret\n", "db2": b"secret\n"})
        self.assertFalse((db2.folder / "stopped").exists())


if __name__ == "__main__":
    unittest.main(verbosity=2)
