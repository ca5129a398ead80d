"""Without any option, a host that is no target of a run learns neither its command nor its output."""
import json
import unittest

from support.handlers import set_role
from support.module_runs import ThroughModule
from support.orders import OrdersCase, new_id
from support.python_client import hearsay
from support.sealing import files_below, new_marker, places_with
from support.waiting import eventually


class Scenarios:
    def excepting(self, word):
        return ["--except", word]

    def setUp(self):
        super().setUp()
        self.beta, self.gamma = self.hosts("beta", "gamma")
        self.path = f"{self.a.folder}/api"

    def printing(self, command, output):
        """Words that contain the first marker and print the second."""
        file = self.beta.folder / new_id()
        file.write_text(output)
        return ["sh", "-c", f"cat {file} # {command}"]

    def stored_by_bystander(self, run, *markers):
        for topic in ("hearsay/run", f"hearsay/ran/{run}"):
            eventually(lambda t=topic: any(run in (one["id"], one["topic"].removeprefix("hearsay/ran/"))
                                           for one in self.gamma.call("kept", topics=[t])["kept"]), topic)
        self.gamma.call("publish", b"", topic="synced", lifetime=86400)  # returns when the store is on disk
        return [bool(places_with(marker, files_below(self.gamma.state))) for marker in markers]

    def test_a_queued_run_for_fixed_targets_is_sealed_and_still_logged(self):
        self.switch_off(self.beta)
        runs = {}
        for selection in (["--to", "beta"], ["--to", "b*"], ["--to", "kind=web", *self.excepting("gamma")],
                          ["--to", "beta", "--at-once", "1"]):
            markers = new_marker(), new_marker()
            self.assertEqual(self.states(*selection, "--later", "7d", *self.printing(*markers)), (1, {"beta": "later"}))
            runs[self.last_run()] = markers
        self.switch_on(self.beta)
        for run, (command, output) in runs.items():
            self.assertEqual(self.stored_by_bystander(run, command, output), [False, False])
            self.assertIn(command, self.services["beta"].log)
            self.assertIn(command, self.a.call("runs", run=run)["runs"][0]["command"][-1])
            self.kept_report(run)
        self.switch_off(self.beta)
        for run, (_, output) in runs.items():
            self.assertEqual([one.text() for one in hearsay.run_results(run, path=self.path)], [output])

    def test_an_order_for_hosts_that_may_match_later_is_plain_but_its_output_is_not(self):
        set_role(self.a, "beta", "db", self.beta)
        self.gamma.call("tags.remove", tags=["kind"])
        eventually(lambda: not self.a.members()["gamma"]["tags"], "the tag to go")
        for word in ("kind=web", "@db", "db"):
            command, output = new_marker(), new_marker()
            self.assertEqual(self.states("--to", word, "--later", "7d", *self.printing(command, output)),
                             (0, {"beta": "ok"}))
            self.assertEqual(self.stored_by_bystander(self.last_run(), command, output), [True, False])

    def test_a_direct_run_is_sealed_and_another_operator_can_still_stop_it(self):
        self.allow_only_sealed()
        set_role(self.a, "gamma", "ops", self.beta)
        self.begin(*self.excepting("gamma"), *self.script("echo begun >> $OUT; gate"))
        eventually(self.written, "the command")
        stopped = self.gamma.command("run", "--stop", self.last_run(), "--to", "beta")
        self.assertEqual((stopped.returncode, stopped.stdout), (0, "beta: was stopped\n"))

    def allow_only_sealed(self):
        service = self.services["beta"]
        service.write_file("run", (service.files / "run.toml").read_text() + "sealed = true\n")
        eventually(lambda: service.has_count("run", "sealed", True), "the file to be read")

    def test_a_sealed_report_shrinks_and_no_other_host_takes_its_target_for_unreached(self):
        self.assertEqual(self.states("--to", "beta", "--later", "7d", "seq", "500"), (0, {"beta": "ok"}))
        run = self.last_run()
        for host in (self.a, self.gamma):
            eventually(lambda h=host: [one["bytes"] < 1000 for one in h.call("kept", topics=["hearsay/ran/*"])["kept"]]
                       == [True], "the receipt alone")
        self.switch_off(self.beta)
        result, = hearsay.run_results(run, path=self.path)
        self.assertEqual((result.status, result.text().split()[-1]), ("ok", "500"))
        eventually(lambda: self.gamma.states()["beta"] == "failed", "gamma to miss beta")
        result, = hearsay.run_results(run, path=f"{self.gamma.folder}/api")
        line = json.loads(self.gamma.command("run", "--json", "--results", run).stdout.splitlines()[0])
        self.assertEqual([(result.status, result.cause), (line["status"], line["cause"])], 2 * [("lost", "hidden")])

    def test_what_cannot_be_sealed_is_not_sent(self):
        stranger = self.daemon("stranger").start().call("key")["node"]
        for words, text in ((["--to", stranger, "true"], "no member has"),
                            (["--to", "gamma", "true", "x" * 65_350], "88 bytes")):
            done = self.a.command("run", "--later", "7d", "--to", "beta", *words)
            self.assertEqual((done.returncode, text in done.stderr), (1, True), done.stderr)
        self.assertEqual(self.a.call("kept")["kept"], [])


class Command(Scenarios, OrdersCase):
    pass


class Module(ThroughModule, Scenarios, OrdersCase):
    pass


if __name__ == "__main__":
    unittest.main(verbosity=2)
