"""The libraries for Go and Node.js still declare all that they declared in the newest release."""
import shutil
import unittest

from declarations import LANGUAGES
from golden import ROOT, Promises


class Declarations(Promises):
    def check(self, language):
        present = LANGUAGES[language](ROOT)
        for file in self.recorded(f"{language}.txt"):
            self.keep(file.parent, [f"client/{language}: {line} is gone or has changed"
                                    for line in file.read_text().splitlines() if line not in present])

    @unittest.skipUnless(shutil.which("go"), "needs Go")
    def test_go(self):
        self.check("go")

    def test_node(self):
        self.check("node")


if __name__ == "__main__":
    unittest.main(verbosity=2)
