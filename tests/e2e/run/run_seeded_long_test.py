"""The rule of a run, for longer stories with new seeds: see support/run_story.py. HEARSAY_SEED repeats one."""
import os
import random
import unittest

from support.run_story import RunStory

GIVEN = os.environ.get("HEARSAY_SEED")
SEEDS = [int(GIVEN)] if GIVEN else random.sample(range(1 << 30), 5)
STEPS = int(os.environ.get("HEARSAY_STEPS", "30"))


class Seeded(RunStory):
    """A case for each seed, so that each has hosts of its own."""


for each in SEEDS:
    setattr(Seeded, f"test_seed_{each}", lambda self, seed=each: self.tell(seed, STEPS))

if __name__ == "__main__":
    unittest.main(verbosity=2)
