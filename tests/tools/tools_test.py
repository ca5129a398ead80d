#!/usr/bin/env python3
"""The runner on a small project, the linters on a small repository, ./dev on machines that will not do."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

TOOLS = pathlib.Path(__file__).resolve().parent


class InFolder(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, name, text):
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(text)

    def call(self, *words, **environment):
        done = subprocess.run(words, cwd=self.folder, env={**os.environ, **environment}, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return done.returncode, done.stdout


class Runner(InFolder):
    def run_tests(self, *words, build="true", **tests):
        self.write("CMakeLists.txt", "cmake_minimum_required(VERSION 3.25)\nproject(small NONE)\nenable_testing()\n"
                   f"add_custom_target(program ALL {build})\n" + "".join(
                       f'add_test(NAME {name} COMMAND sh -c "{line}")\n'
                       f"set_tests_properties({name} PROPERTIES LABELS {label})\n"
                       for name, (label, line) in tests.items()))
        self.assertEqual(self.call("cmake", "-GNinja", "-Bbuild")[0], 0)
        code, self.said = self.call(sys.executable, TOOLS / "run.py", "build", *words)
        return code, self.said.splitlines()[-1]

    def test_a_failure_is_counted_shown_and_can_be_run_again(self):
        tests = dict(good=("unit", "true"), bad=("e2e", "echo the cause && false"), slow=("long", "false"),
                     unfit=("e2e", "echo skipped: no radio && exit 77"))
        self.assertEqual(self.run_tests(**tests), (1, "1 passed, 1 failed, 1 skipped"))
        for part in ("the cause", "again: ./dev test bad\n", "unfit: no radio", " left]"):
            self.assertIn(part, self.said)
        self.assertEqual(self.run_tests("bad", **tests), (1, "0 passed, 1 failed"))
        self.assertEqual(self.run_tests("--long", **tests), (1, "1 passed, 2 failed, 1 skipped"))
        self.assertIn("did you mean good?", self.run_tests("god", **tests)[1])

    def test_only_tests_in_real_time_get_a_second_run_and_it_is_told(self):
        self.assertEqual(self.run_tests(a=("e2e", "! mkdir a"), b=("unit", "! mkdir b")),
                         (1, "1 passed, 1 failed, 1 unsteady"))

    def test_those_that_wait_run_side_by_side(self):
        os.mkfifo(self.folder / "pipe")
        self.assertEqual(self.run_tests(a=("e2e TIMEOUT 60", "echo >../pipe"), b=("e2e TIMEOUT 60", "cat ../pipe")),
                         (0, "2 passed, 0 failed"))

    def test_one_that_hangs_fails(self):
        self.assertEqual(self.run_tests(a=("unit TIMEOUT 1", "sleep 60")), (1, "0 passed, 1 failed"))

    def test_nothing_passes_when_the_build_fails(self):
        self.assertEqual(self.run_tests(build="false", a=("e2e", "true")), (1, "0 passed, 1 failed, 1 not run"))


class Linters(InFolder):
    def test_faults_are_found_in_new_files_alone(self):
        self.write("old.py", "import os\n")
        self.call("sh", "-c", "git init && git add . && git -c user.name=a -c user.email=a@localhost commit -m old")
        self.write("tests/untyped.py", "def same(thing):\n    return thing\n")
        self.write("tests/new.py", "import sys\n")
        self.write("source.py", "def same(thing):\n    return thing\n")
        self.write("script", "#!/bin/sh\ncd somewhere\n")
        self.write("new.cc", "int last() { int few[2] = {}; return few[2]; }\n")
        code, said = self.call(sys.executable, TOOLS / "lint_new.py", "HEAD")
        self.assertEqual((code, said.splitlines()[-1]), (1, "not clean: cppcheck, flake8, mypy, shellcheck"))
        self.assertNotRegex(said, r"old\.py|untyped\.py")


class WrongUse(InFolder):
    """Functions of the shell stand in for the machine's programs, so nothing is installed."""

    MACHINE = """
        cat() { if [ "$1" = /etc/debian_version ]; then echo "${DEBIAN:-12.5}"; else command cat "$@"; fi; }
        df() { echo Avail; echo "${FREE:-90000}"; }
        id() { echo "${USER_ID:-0}"; }
        sudo() { return 1; }
        dpkg-query() { return 1; }
        apt-get() {
            case $* in *update*|*--download-only*) echo "E: Failed to fetch a.deb" >&2; return 100 ;; esac
            touch installed
        }
    """

    def test_one_line_says_what_is_wrong_and_nothing_is_begun(self):
        shutil.copy(TOOLS.parents[1] / "dev", self.folder)
        self.write("machine", self.MACHINE)
        for machine, cause in (({"DEBIAN": "11.9"}, "Debian 12"), ({"DEBIAN": "bullseye/sid"}, "Debian 12"),
                               ({"FREE": "20"}, "20 MB"), ({"USER_ID": "1000"}, "as root: apt-get install"),
                               ({}, "network")):
            with self.subTest(cause):
                code, said = self.call("bash", "dev", "test", BASH_ENV="./machine", **machine)
                line, = [line for line in said.splitlines() if not line.startswith("== fetching")]
                self.assertEqual(code, 1)
                self.assertIn(cause, line)
                self.assertEqual(sorted(os.listdir(self.folder)), ["dev", "machine"])


if __name__ == "__main__":
    unittest.main()
