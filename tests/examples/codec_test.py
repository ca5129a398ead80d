#!/usr/bin/env python3
"""Builds docs/examples/codec from the installed headers and library, in both ways it offers."""
import shutil
import subprocess
import tempfile
import unittest

from support import machine
from support.documents import ROOT
from support.installed import install


class Codec(unittest.TestCase):
    def test_the_example_builds_and_conforms(self):
        with tempfile.TemporaryDirectory(prefix="hearsay-codec-") as folder:
            surroundings = install(folder, "wire", "daemon", "packaging")
            place = shutil.copytree(ROOT / "docs/examples/codec", f"{folder}/codec")
            for line in ("make check", "cmake -B build && cmake --build build && "
                         "hearsay-codec-check --seeds 1 build/plain.so"):
                result = subprocess.run(line, shell=True, cwd=place, env=surroundings, text=True,
                                        capture_output=True, check=False)
                self.assertEqual(result.returncode, 0, f"{line}\n{result.stdout}{result.stderr}")


if __name__ == "__main__":
    machine.main("pkg-config")
