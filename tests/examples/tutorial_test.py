#!/usr/bin/env python3
"""Types docs/start/TUTORIAL.md and the README's steps for one machine into a shell, exactly as printed.

A block marked `sh` is typed, and a block marked `text` is what must then appear.
"""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from support.documents import ROOT, blocks
from support.host import BUILD
from support.installed import GO_CACHE
from support.typed import Typed
from support.waiting import eventually

VARYING = re.compile(r"\d[.:]\d|\dm?s$|\d-\d|/0$")  # times, addresses, versions, dates and ids
# A person types these some seconds after the step before, so the test may have to repeat them.
REPEATABLE = re.compile(r"hearsay (ask|queue show)\b.*\n")


def pattern_of(output):
    return r"\s+".join(r"\S+" if VARYING.search(word) else re.escape(word) for word in output.split())


class Tutorial(unittest.TestCase):
    def setUp(self):
        """A stand-in for the root of the repository, whose build/dev is the build under test."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "build").mkdir()
        (folder / "build/dev").symlink_to(BUILD.resolve())
        (folder / "examples").symlink_to(ROOT / "examples")
        self.output = folder / "output"
        environment = {name: value for name, value in os.environ.items() if name not in ("HEARSAYD", "HEARSAY_SOCKET")}
        with self.output.open("wb") as output:
            self.shell = self.enterContext(subprocess.Popen(
                ["bash"], cwd=folder, stdin=subprocess.PIPE, stdout=output, stderr=output, text=True,
                start_new_session=True,
                env={**environment, "TMPDIR": str(folder), "GOCACHE": GO_CACHE, "GOPROXY": "off"}))
        self.addCleanup(Typed.end, self.shell)
        self.typed = 0

    def said(self):
        return self.output.read_text(encoding="utf-8")

    def type(self, block):
        """Returns whether every command in the foreground has succeeded."""
        self.typed += 1
        self.shell.stdin.write(f"result=ok; trap result=failed ERR\n{block}echo block {self.typed}: $result\n")
        self.shell.stdin.flush()
        # Go may have to build its library first.
        return eventually(lambda: re.search(rf"block {self.typed}: (\w+)\n", self.said()), block, 90)[1] == "ok"

    def step(self, block, output):
        start = len(self.said())

        def has_appeared():
            return re.search(pattern_of(output), self.said()[start:])

        if REPEATABLE.fullmatch(block):
            eventually(lambda: self.type(block) and has_appeared(), output)
        else:
            self.assertTrue(self.type(block), block)
            eventually(has_appeared, output)

    def follow(self, shown):
        try:
            for (language, block), (next_language, output) in zip(shown, [*shown[1:], ("", "")]):
                if language != "text":
                    self.step(block, output if next_language == "text" else "")
        except AssertionError:
            print(f"---- the shell's output\n{self.said()}", flush=True)
            raise

    def test_readme(self):
        def jobs():
            return sorted(map(int, re.findall(r"(?:first|second) did (\d+)", self.said())))

        self.follow(blocks("README.md", "Try it on one machine"))
        eventually(lambda: len(jobs()) >= 10, "ten jobs to be done")
        self.assertTrue(self.type("kill $(jobs -p); wait\n"))
        self.assertEqual(jobs(), list(range(1, 11)))

    @unittest.skipUnless(shutil.which("go") and shutil.which("node"), "the order service needs Go and Node.js")
    def test_tutorial(self):
        self.follow(blocks("docs/start/TUTORIAL.md"))
        self.assertEqual(len(re.findall(r"^(?:python|node) ships ", self.said(), flags=re.M)), 6, self.said())


if __name__ == "__main__":
    unittest.main()
