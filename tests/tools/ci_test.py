#!/usr/bin/env python3
"""A test with the label `later` is left out of ./dev test, so a later step of .ci/run has to run it."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from run import ROOT, chosen, known_tests


def steps_of_ci():
    """The arguments of each call of ./dev, as a copy of .ci/run gives them to a ./dev that only prints them."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(ROOT / ".ci", f"{folder}/.ci")
        dev = pathlib.Path(folder, "dev")
        dev.write_text('#!/bin/sh\necho "$@"\n')
        dev.chmod(0o755)
        return [line.split() for line in subprocess.check_output([f"{folder}/.ci/run"], text=True).splitlines()]


class LaterSteps(unittest.TestCase):
    def test_each_test_that_is_left_to_a_later_step_is_run_by_one(self):
        known = known_tests(pathlib.Path(os.environ["HEARSAY_BUILD"]))
        left = {test.name for test in known if "later" in test.labels and "long" not in test.labels}
        self.assertTrue(left)
        for chore, *words in steps_of_ci():
            if chore == "test":
                names = [word for word in words if not word.startswith("-")]
                left -= {test.name for test in chosen(known, names, is_long=False)}
            elif chore == "lint":
                left.discard("lint")
        self.assertEqual(left, set())


if __name__ == "__main__":
    unittest.main(verbosity=2)
