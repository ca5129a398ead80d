"""The Python module in the scenarios of `hearsay run`, and what only it has. run_parity_long_test.py has the rest."""
import unittest

from support.module_runs import ThroughModule
from support.python_client import hearsay
from support.run_scenarios import QueuedRuns
from support.runs import RunCase
from support.waiting import eventually


class Scenarios(ThroughModule, QueuedRuns, RunCase):
    pass


class Module(RunCase):
    def test_selection_tags_options_causes_and_the_list(self):
        beta, _ = self.hosts("beta", "gamma")
        path = f"{self.a.folder}/api"
        with hearsay.Client(f"{beta.folder}/api") as client:
            client.remove_tags("kind")
            client.set_tags({"env": "test"})
            beta.stop()
            beta.start().call("connect", address=self.a.address())
            self.assertEqual(client.tags(), {"env": "test"})
        with hearsay.Client(path) as client:
            eventually(lambda: self.a.members()["beta"]["tags"] == {"env": "test"}, "the tags")
            selected = client.select(["*a", "!alpha", "kind=bd"])
            self.assertEqual(([host["label"] for host in selected["hosts"]], selected["unmatched"]),
                             (["beta", "gamma"], ["kind=bd"]))
            narrow = ["beta", "gamma", "&env=test"]
            self.assertEqual([one.label for one in hearsay.ask("t", to=narrow, path=path)], ["beta"])
            sent = client.publish("t", "x", to=narrow, lifetime=7200)
            self.assertEqual(client.kept(message=sent)[0].to, [beta.call("key")["node"]])

            run = hearsay.run(["name", "word"], script='echo "$1 $PWD $A $(cat)"', stdin="input", chdir="/usr",
                              env={"A": "b"}, timeout=7200, to=["gamma"], path=path)
            result, = run
            self.assertEqual((result.text(), result.fields["capped_timeout"]), ("word /usr b input\n", 3600))
            listed = client.runs()[0]
            self.assertEqual((listed["id"], listed["command"], listed["states"]), (run.id, ["name", "word"], {"ok": 1}))

            halted = hearsay.run(["true"], to="!alpha", at_once=1, wait_reboot=True, wait_timeout=0.5, path=path)
            states = {"beta": ("failed", "no_reboot"), "gamma": ("skipped", "halted")}
            self.assertEqual({one.label: (one.status, one.cause) for one in halted}, states)
            self.assertEqual({one["label"]: (one["state"], one["cause"]) for one in client.runs(halted.id)[0]["hosts"]},
                             states)
            self.assertEqual([one.status for one in hearsay.run_results(halted.id, to="beta", path=path)], ["failed"])
        for wrong in ({"at_once": "101%"}, {"at_once": 0}, {"pause": 1}, {"env": {"HEARSAY_ID": "x"}},
                      {"stdin": bytes(70_000), "later": 7200}):
            self.assertRaises(ValueError, hearsay.run, ["true"], path=path, **wrong)


if __name__ == "__main__":
    unittest.main(verbosity=2)
