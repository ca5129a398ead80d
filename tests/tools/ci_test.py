#!/usr/bin/env python3
"""A test with the label `later` is left out of ./dev test, so a later step of .ci/run has to run it."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from run import ROOT, chosen, known_tests


def run_ci(failing="nothing"):
    """A copy of .ci/run, with a ./dev that prints its arguments and fails if they are `failing`."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(ROOT / ".ci", f"{folder}/.ci")
        dev = pathlib.Path(folder, "dev")
        dev.write_text(f'#!/bin/sh\necho dev "$@"\ntest "$*" != "{failing}"\n')
        dev.chmod(0o755)
        return subprocess.run([f"{folder}/.ci/run"], text=True, capture_output=True)


def steps_of_ci():
    """The arguments of each call of ./dev."""
    return [line.split()[1:] for line in run_ci().stdout.splitlines() if line.startswith("dev ")]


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

    def test_any_step_that_fails_makes_ci_fail(self):
        self.assertEqual(run_ci().returncode, 0)
        for step in steps_of_ci():
            self.assertNotEqual(run_ci(failing=" ".join(step)).returncode, 0, step)


if __name__ == "__main__":
    unittest.main(verbosity=2)
