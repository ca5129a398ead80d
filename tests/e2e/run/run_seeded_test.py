"""The rule of a run, for one fixed seed: see support/run_story.py."""
import unittest

from support.run_story import RunStory


class Seeded(RunStory):
    def test_each_promised_host_ends_in_one_true_state(self):
        self.tell(seed=1, more_steps=0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
