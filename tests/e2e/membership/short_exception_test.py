"""`--except env=prod` must not let `run` and `share` change the hosts with env=production."""
import unittest

from support.module_runs import ThroughModule
from support.runs_with_files import FilesAndRunsCase
from support.waiting import eventually


class Command(FilesAndRunsCase):
    def excepting(self, word):
        return ["--except", word]

    def test_an_exception_that_abbreviates_a_tag_of_a_target_is_refused(self):
        self.beta.call("tags.set", tags=["env=production", "rack=1234"])
        eventually(lambda: "rack" in self.a.members()["beta"]["tags"], "the tags")
        for words in ([], ["--sealed"], ["--later", "7d"]):
            done = self.a.command("run", "--to", self.beta_key, *self.excepting("env=prod"), *words, "true")
            self.assertEqual((done.returncode, "--except-exactly" in done.stderr), (1, True), done)
        for words in ([], ["--sealed"], ["--dry-run"]):
            done = self.share("new", "--except", "env=prod", *words, to=self.beta_key)
            self.assertEqual((done.returncode, '"env=production"' in done.stderr), (1, True), done)
        self.assertEqual((self.a.call("runs")["count"], (self.there.folder / "app.pkg").read_text()), (0, "old\n"))
        for word in ("env=pr", "rack=123"):
            self.assertEqual(self.states("--to", "beta", *self.excepting(word), "true"), (0, {"beta": "ok"}))
        for to, *words in (("beta", "--except-exactly", "env=prod"), ("alpha", "--except", "env=prod"),
                           ("*", "--except", "env=prod", "--except", "beta")):
            self.assertEqual(self.share("new", "--dry-run", *words, to=to).returncode, 0, words)


class Module(ThroughModule, Command):
    pass


if __name__ == "__main__":
    unittest.main(verbosity=2)
