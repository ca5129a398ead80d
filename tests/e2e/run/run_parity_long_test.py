"""The slower scenarios of `hearsay run`, and its seeded test, against the Python module."""
import os
import unittest

from support.module_runs import ThroughModule
from support.run_scenarios import Conditions, LostHosts, Reboots, Selections
from support.run_story import RunStory
from support.runs import RunCase


class Scenarios(ThroughModule, LostHosts, Reboots, Conditions, Selections, RunCase):
    pass


class Seeded(ThroughModule, RunStory):
    def test_each_promised_host_ends_in_one_true_state(self):
        self.tell(int(os.environ.get("HEARSAY_SEED", "1")), int(os.environ.get("HEARSAY_STEPS", "20")))


if __name__ == "__main__":
    unittest.main(verbosity=2)
