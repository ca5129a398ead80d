"""Programs that use the Python module of the newest release work with the module of this tree."""
import json
import os
import sys
import unittest

from breaks import CHANGED_DEFAULTS, PYTHON_NAMES
from golden import ROOT, Promises, output_of
from signatures import broken_offers, offered_by

MODULE = ROOT / "client/python"
sys.path.insert(0, str(MODULE))

import hearsay  # noqa: E402


class Python(Promises):
    def test_everything_can_be_called_as_it_could(self):
        for release in self.releases(having="python.json"):
            offered = json.loads((release / "python.json").read_text())
            self.assertLessEqual(PYTHON_NAMES, offered.keys(), "breaks.py lists a name that the release did not have")
            promised = {name: text for name, text in offered.items() if name not in PYTHON_NAMES}
            for old, new in CHANGED_DEFAULTS.items():
                promised = {name: text.replace(old, new) for name, text in promised.items()}
            self.keep(release, broken_offers(promised, offered_by(hearsay)))

    def test_a_program_works(self):
        daemon = self.daemon("alpha").start()
        daemon.call("network.create", name="office")
        for release in self.releases(having="python.json"):
            code, said = output_of(sys.executable, release / "program.py", daemon.folder / "api",
                                   env={**os.environ, "PYTHONPATH": str(MODULE)})
            self.keep(release, [f"program.py no longer does what it did:\n{said}"] if code else [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
