"""The unattended join of the recipes in packaging/image, with their own words, on daemons without containers."""
import pathlib
import re
import unittest

from support.documents import ROOT
from support.harness import Case
from support.waiting import eventually

RECIPES = {"beside-app.yaml": r'command: \[("network".*?)\]', "daemonset.yaml": r"command: \[hearsay, (.*?)\]"}


class Recipes(Case):
    def test_the_join_can_be_repeated_at_every_start(self):
        first = self.daemon("first").start()
        token = pathlib.Path(self.folder, "token")
        token.write_text(first.call("network.create", name="office")["token"] + "\n")
        for recipe, pattern in RECIPES.items():
            words = re.search(pattern, (ROOT / "packaging/image" / recipe).read_text())[1].replace('"', "").split(", ")
            words = [str(token) if word.startswith("/run/secrets/") else first.address() if word == "hearsay" else word
                     for word in words]
            host = self.daemon(recipe.partition(".")[0])
            self.assertNotEqual(host.command(*words).returncode, 0, "it is retried until the daemon is there")
            for _ in range(2):
                done = host.start().command(*words)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertEqual(host.call("network.show")["network"]["name"], "office")
                if "--seed" in words:
                    eventually(lambda: "first" in host.members(), "the seed")
                host.stop()


if __name__ == "__main__":
    unittest.main(verbosity=2)
