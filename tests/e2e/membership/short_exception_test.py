"""`--except env=production` must not let `run` and `share` change the hosts with env=prod."""
import unittest

from support.module_runs import ThroughModule
from support.runs_with_files import FilesAndRunsCase
from support.waiting import eventually


class Command(FilesAndRunsCase):
    def excepting(self, word):
        return ["--except", word]

    def test_an_exception_that_matches_no_host_is_refused(self):
        self.beta.call("tags.set", tags=["env=prod"])
        eventually(lambda: "env" in self.a.members()["beta"]["tags"], "the tags")
        advice = "--except-exactly 'env=production'"
        for words in ([], ["--sealed"], ["--later", "7d"]):
            done = self.a.command("run", "--to", self.beta_key, *self.excepting("env=production"), *words, "true")
            self.assertEqual((done.returncode, advice in done.stderr), (1, True), done)
        for words in ([], ["--sealed"], ["--dry-run"]):
            done = self.share("new", "--except", "env=production", *words, to=self.beta_key)
            self.assertEqual((done.returncode, advice in done.stderr), (1, True), done)
        self.assertEqual((self.a.call("runs")["count"], (self.there.folder / "app.pkg").read_text()), (0, "old\n"))
        twice = 2 * self.excepting("env=production")
        self.assertEqual(self.states("--to", "beta", *twice, "true"), (0, {"beta": "ok"}))
        for to, *words in (("beta", "--except-exactly", "env=production"), ("alpha", "--except", "env=prod")):
            self.assertEqual(self.share("new", "--dry-run", *words, to=to).returncode, 0, words)

    def test_a_tag_that_matches_no_host_runs_nothing_unless_the_order_waits_for_it(self):
        done = self.a.command("run", "--to", "beta", "--to", "app=wbe", "true")
        self.assertEqual((done.returncode, "no host matches app=wbe" in done.stderr), (1, True), done)
        self.assertEqual(self.a.call("runs")["count"], 0)
        self.assertEqual(self.states("--to", "beta", "--to", "app=new", "--later", "7d", "true"), (0, {"beta": "ok"}))


class Module(ThroughModule, Command):
    pass


if __name__ == "__main__":
    unittest.main(verbosity=2)
