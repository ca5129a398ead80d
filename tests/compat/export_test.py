"""The network export of each release (record_export.py) creates the network that it created then."""
import json
import tempfile
import unittest

from golden import Promises, as_recorded
from record_export import rules_from
from release import this_tree


class Export(Promises):
    def test_hosts_names_roles_and_acls_are_the_same(self):
        for folder in self.recorded("export"):
            recorded = json.loads((folder / "rules.json").read_text())
            rules = rules_from(this_tree(), tempfile.mkdtemp(dir=self.folder), folder / "plan.toml")
            self.assertEqual(rules["hosts"].keys(), recorded["hosts"].keys())
            self.assertEqual(as_recorded(rules, recorded), recorded)


if __name__ == "__main__":
    unittest.main(verbosity=2)
