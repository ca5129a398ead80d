"""The verdicts of `./dev compat tests`, on a small script that stands for the test of a release."""
import contextlib
import dataclasses
import io
import pathlib
import sys
import tempfile
import unittest

from compat import exit_code_of
from differences import Difference, differences_of
from release import GOLDEN, require_history
from released_tests import Job, ReleasedRun, chosen, in_parts
from scenario_run import ScenarioRun, scenario_job

SCRIPT = """import os, unittest
LANGUAGE = "c"
class Cases(unittest.TestCase):
    def test_passes(self): pass
    def test_fails(self): self.fail("other words")
    def test_fails_twice(self):
        for text in ("other words", "a wrong result"):
            with self.subTest(text[0]): self.fail(text)
    def test_fails_once(self):
        if not os.path.exists("once"): os.mkdir("once"), self.fail("too slow")
    def test_fails_again(self):
        with open("runs", "a") as runs: runs.write("x")
        self.assertNotIn(os.path.getsize("runs"), (1, 5))
    @unittest.skipIf(LANGUAGE == "c", "it has no handlers")
    def test_does_not_apply(self): pass
    def test_is_skipped(self): self.skipTest("no radio")
    def test_ends_the_script(self): os._exit(0)
unittest.main(defaultTest=os.environ["CASES"].split())
"""
IN_PARTS = """import sys
def run_tests(*tests): [test() for test in tests if test.__name__ in sys.argv] and print("passed")
def first(): sys.exit("other words")
def second(): sys.exit("a wrong result")
def third(): pass
run_tests(first, second, third)
"""


def listed(*cases):
    return [Difference(f"old.{case}", "sentence", "it is reworded", "other words") for case in cases]


class Verdicts(unittest.TestCase):
    def verdicts(self, script, cases, differences, word="e2e", build="phony"):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "old_test.py").write_text(script)
        (folder / "build.ninja").write_text(f"rule fail\n  command = false\nbuild all: {build}\n")
        tests = in_parts(Job("old", [sys.executable, "old_test.py"], str(folder), {"e2e"}, {"CASES": cases}))
        with contextlib.redirect_stdout(io.StringIO()):
            return ReleasedRun(folder, "1234567", chosen(tests, [word]), differences, 1).verdicts()

    def test_only_a_listed_failure_is_excused_and_only_a_pass_is_kept(self):
        for cases, excused, verdict, exit_code in (
                ("", "", "kept", 0),
                ("fails", "", "BROKEN", 1),
                ("fails", "fails", "differs", 0),
                ("fails fails_twice", "fails", "BROKEN", 1),
                ("fails_twice", "fails_twice", "BROKEN", 1),
                ("", "passes", "OUTDATED", 1),
                ("", "renamed", "OUTDATED", 1),
                ("does_not_apply", "", "kept", 0),
                ("does_not_apply is_skipped", "", "skipped", 77),
                ("is_skipped", "", "skipped", 77),
                ("is_skipped", "is_skipped", "skipped", 77),
                ("fails ends_the_script", "fails", "BROKEN", 1),
                ("fails_again", "", "BROKEN", 1),
                ("fails_once", "", "retried", 0)):
            with self.subTest(cases=cases, excused=excused):
                verdicts = self.verdicts(SCRIPT, " ".join(f"Cases.test_{case}" for case in ["passes", *cases.split()]),
                                         listed(*(f"Cases.test_{case}" for case in excused.split())))
                self.assertEqual((verdicts, exit_code_of(verdicts)), ([verdict], exit_code))

    def test_a_case_that_fails_by_chance_may_pass(self):
        by_chance = [dataclasses.replace(each, by_chance=True) for each in listed("Cases.test_passes")]
        self.assertEqual(self.verdicts(SCRIPT, "Cases.test_passes", by_chance), ["kept"])

    def test_a_listed_case_of_run_tests_hides_no_later_one(self):
        self.assertEqual(self.verdicts(IN_PARTS, "", listed("first", "second")), ["differs", "BROKEN", "kept"])

    def test_one_case_runs_by_its_name(self):
        for case, verdict in (("passes", "kept"), ("fails", "differs"), ("mistyped", "BROKEN")):
            self.assertEqual(self.verdicts(SCRIPT, "Cases", listed("Cases.test_fails"), f"old.Cases.test_{case}"),
                             [verdict])

    def test_what_has_not_run_is_not_kept(self):
        verdicts = self.verdicts(SCRIPT, "Cases.test_passes", [], build="fail")
        self.assertEqual((verdicts, exit_code_of(verdicts), exit_code_of([])), (["NOT RUN"], 1, 1))

    def test_a_corrected_result_cites_a_promise_of_its_release_or_a_harm(self):
        promise = "a request runs at most once, also if a daemon crashes"
        rows = [("fdbe7d64", "", False), ("fdbe7d64", 'harm = "bad"', False),
                ("fdbe7d64", 'harm = "a deploy was killed halfway on every host"', True),
                ("fdbe7d64", f'promise = "docs/REQUEST-REPLY.md: {promise}"', True),
                ("fdbe7d64", 'promise = "docs/REQUEST-REPLY.md: a request"', False),
                ("fdbe7d64", f'promise = "{promise}"', False)]
        with contextlib.suppress(SystemExit):  # these need the history
            require_history("0a01b83")
            rows += [("0a01b83", f'promise = "docs/REQUEST-REPLY.md: {promise}"', False),
                     ("fdbe7d64", f'promise = "docs/API.md: {promise}"', False)]
        for commit, citation, is_taken in rows:
            with self.subTest(citation), tempfile.NamedTemporaryFile("w") as file, \
                    contextlib.nullcontext() if is_taken else self.assertRaisesRegex(ValueError, "promise"):
                print(f'[[{commit}]]\ncases = ["a"]\nfails_with = "b"\nreason = "c"\nkind = "corrected result"',
                      citation, sep="\n", file=file, flush=True)
                self.assertEqual(len(differences_of(commit, pathlib.Path(file.name))), 1)

    def test_the_list_is_complete_in_each_entry(self):
        for release in GOLDEN.iterdir():
            differences_of(release.name)
        with tempfile.NamedTemporaryFile("w") as file:
            print('[[1234567]]\ncases = ["a"]\nfails_with = "b"\nreason = "c"\nkind = "break"', file=file, flush=True)
            self.assertRaises(ValueError, differences_of, "1234567", pathlib.Path(file.name))


class Scenarios(unittest.TestCase):
    def verdicts(self, *lines, jobs=None):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        scenarios = [scenario_job("1234567", f"s{number}", ["timeout", "60", "sh", "-c", f"cd {folder}; {line}"])
                     for number, line in enumerate(lines)]
        with contextlib.redirect_stdout(io.StringIO()):
            return ScenarioRun(pathlib.Path(folder), scenarios, jobs).verdicts()

    def test_each_gets_its_own_verdict(self):
        fails_again = "echo >>runs; wc -l <runs | grep -qv '[15]'"
        self.assertEqual(self.verdicts("true", "false", "exit 77", "! mkdir once", fails_again),
                         ["kept", "BROKEN", "skipped", "retried", "BROKEN"])

    def test_they_run_side_by_side(self):
        self.assertEqual(self.verdicts("mkfifo pipe; echo >pipe", "mkfifo pipe; cat pipe"), ["kept", "kept"])

    def test_one_at_a_time_they_get_no_retry(self):
        self.assertEqual(self.verdicts("true", "! mkdir once", jobs=1), ["kept", "BROKEN"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
