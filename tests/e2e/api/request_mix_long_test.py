"""Longer mixes of requests with new seeds: see support/request_mix.py. HEARSAY_SEED repeats one."""
import os
import random

from support import machine
from support.request_mix import RequestMix

GIVEN = os.environ.get("HEARSAY_SEED")
SEEDS = [int(GIVEN)] if GIVEN else random.sample(range(1 << 30), 5)
STEPS = int(os.environ.get("HEARSAY_STEPS", "3000"))


class Seeded(RequestMix):
    """A case for each seed, so that each has hosts of its own."""


for each in SEEDS:
    setattr(Seeded, f"test_seed_{each}", lambda self, seed=each: self.run_mix(seed, STEPS))

if __name__ == "__main__":
    machine.main(machine.OTHER_USERS)
