#!/usr/bin/env python3
"""./dev release-check in a repository whose steps only note that they have run."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from release_check import ROOT, STEPS

# It fails for the step that FAILING names, and presses Ctrl-C in the one that INTERRUPTED names.
STEP = """#!/bin/sh
echo "$*" >> build/ran
[ "$*" != "$INTERRUPTED" ] || kill -INT 0
[ "$*" != "$EDITING" ] || echo >> dev
[ "$*" != "test --tsan" ] || echo "7 passed, 0 failed, 1 flaky"
[ "$*" != "$FAILING" ]
"""


class ReleaseCheck(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("tests/tools", "tests/cluster", "build"):
            (self.root / folder).mkdir(parents=True)
        shutil.copy(ROOT / "tests/tools/release_check.py", self.root / "tests/tools")
        for name in ("dev", "cmake"):
            (self.root / name).write_text(STEP)
            (self.root / name).chmod(0o755)
        for name in ("ordinary_week", "bad_hour"):
            (self.root / f"tests/cluster/{name}_long_test.py").touch()
        (self.root / ".gitignore").write_text("build\n")
        self.git("init")
        self.commit()

    def git(self, *words):
        return subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *words],
                              cwd=self.root, check=True, text=True, capture_output=True).stdout.strip()

    def commit(self):
        self.git("add", ".")
        self.git("commit", "--allow-empty", "--message", "change")
        return self.git("rev-parse", "HEAD")

    def check(self, *words, **variables):
        """The exit code, and the steps that have run."""
        (ran := self.root / "build/ran").write_text("")
        done = subprocess.run([sys.executable, self.root / "tests/tools/release_check.py", *words], text=True,
                              env={**os.environ, "PATH": f"{self.root}:{os.environ['PATH']}", **variables},
                              capture_output=True, start_new_session=True)
        self.output = done.stdout + done.stderr
        return done.returncode, ran.read_text().splitlines()

    def test_a_failed_step_stops_no_other_and_is_the_only_one_to_be_repeated(self):
        code, ran = self.check(FAILING="fuzz")
        self.assertEqual((code, len(ran)), (1, len(STEPS)))
        self.assertRegex(self.output, r"(?s)\nfuzz +FAILED.*cannot be released without: fuzz\n")
        self.assertRegex(self.output, r"\ntsan +passed .* 1 flaky\n")
        self.assertEqual(self.check("--list"), (1, []))
        self.assertEqual(self.check(), (0, ["fuzz"]))
        self.assertEqual(self.check("--list"), (0, []))

    def test_an_interrupted_run_goes_on_with_the_interrupted_step(self):
        self.assertEqual(self.check(INTERRUPTED="sim --long"), (130, ["test --long", "sim --long"]))
        self.assertRegex(self.output, r"\nlong +passed.*\nsim +not run\n")
        code, ran = self.check()
        self.assertEqual((code, ran[0], len(ran)), (0, "sim --long", len(STEPS) - 1))

    def test_a_new_commit_has_only_the_passes_that_it_is_told_to_take(self):
        earlier = self.git("rev-parse", "HEAD")
        self.check(FAILING="guest")
        fix = self.commit()
        self.assertEqual(self.check("--after", earlier), (2, []))
        self.assertEqual(self.check("--after", self.git("commit-tree", "-m", "other", "HEAD^{tree}"), "deb"), (1, []))
        self.assertEqual(self.check("outside"), (1, ["outside"]))
        self.assertEqual(self.check("--after", earlier, "compat"), (1, ["compat --all"]))
        self.assertRegex(self.output, rf"\nfuzz +passed +0  {earlier[:8]}\ncompat +passed +0  {fix[:8]}\n")
        self.assertEqual(self.check(), (0, ["guest"]))

    def test_no_result_is_kept_for_files_that_differ_from_the_commit(self):
        self.assertEqual(self.check(EDITING="test --long"), (1, ["test --long"]))
        self.assertEqual(self.check(), (1, []))
        self.assertIn("the files differ", self.output)
        self.git("checkout", "dev")
        self.assertEqual(self.check()[1][0], "test --long")


if __name__ == "__main__":
    unittest.main(verbosity=2)
