"""The verdicts of `./dev compat`, on small scripts that stand for scenarios and for the tests of a release."""
import contextlib
import dataclasses
import io
import pathlib
import sys
import tempfile
import unittest

from compat import exit_code_of
from compat_run import ONLY_WITH_ALL, CompatRun, Job, chosen
from differences import CHANGELOG, Difference, differences_of, remove_methods
from release import GOLDEN
from released_tests import in_parts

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
            return CompatRun(folder, "1234567", chosen(tests, [word], is_all=False), differences, 1).verdicts()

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

    def test_a_break_quotes_the_changelog(self):
        words = CHANGELOG.read_text().split()[2:8]
        for line, is_taken in (("", False), (f'changelog = "{" ".join(words)}"', True),
                               (f'changelog = "{" ".join(words[:2])}"', False),
                               (f'changelog = "{" ".join(reversed(words))}"', False)):
            with self.subTest(line), tempfile.NamedTemporaryFile("w") as file, \
                    contextlib.nullcontext() if is_taken else self.assertRaisesRegex(ValueError, "CHANGELOG"):
                print('[[1234567]]\ncases = ["a"]\nfails_with = "b"\nreason = "c"\nkind = "break"', line, sep="\n",
                      file=file, flush=True)
                self.assertEqual(len(differences_of("1234567", pathlib.Path(file.name))), 1)

    def test_only_the_named_methods_are_removed(self):
        with tempfile.TemporaryDirectory() as folder:
            script = pathlib.Path(folder, "some_test.py")
            script.write_text("def test_old(self): pass\ndef test_old_and_new(self): pass\n")
            remove_methods(script.parent, {"test_old"})
            self.assertEqual(script.read_text(), "def not_run_test_old(self): pass\ndef test_old_and_new(self): pass\n")
            self.assertRaisesRegex(ValueError, "test_old$", remove_methods, script.parent, {"test_old"})

    def test_what_is_left_out_runs_with_all_or_by_its_name(self):
        tests = [Job(name, [], "", {"tests", label}) for name, label in
                 (("usual", "e2e"), ("costly", ONLY_WITH_ALL), ("endless", "long"))]
        for word, is_all, names in (("tests", False, ["usual"]), ("tests", True, ["usual", "costly"]),
                                    ("costly", False, ["costly"]), ("long", False, ["endless"])):
            self.assertEqual([test.name for test in chosen(tests, [word], is_all)], names)

    def test_the_list_is_complete_in_each_entry(self):
        for release in GOLDEN.iterdir():
            differences_of(release.name)
        with tempfile.NamedTemporaryFile("w") as file:
            print('[[1234567]]\ncases = ["a"]\nfails_with = "b"\nreason = "c"\nkind = "other"', file=file, flush=True)
            self.assertRaises(ValueError, differences_of, "1234567", pathlib.Path(file.name))


class Scenarios(unittest.TestCase):
    def verdicts(self, *lines, is_timed=False):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "build.ninja").write_text("build all: phony\n")
        scenarios = [Job(f"s{number}", ["sh", "-c", line], str(folder), {"scenarios"}, timeout=60)
                     for number, line in enumerate(lines)]
        with contextlib.redirect_stdout(io.StringIO()):
            return CompatRun(folder, "1234567", scenarios, [], is_timed=is_timed).verdicts()

    def test_each_gets_its_own_verdict(self):
        fails_again = "echo >>runs; wc -l <runs | grep -qv '[15]'"
        self.assertEqual(self.verdicts("true", "false", "exit 77", "! mkdir once", fails_again),
                         ["kept", "BROKEN", "skipped", "retried", "BROKEN"])

    def test_they_run_side_by_side(self):
        self.assertEqual(self.verdicts("mkfifo pipe; echo >pipe", "mkfifo pipe; cat pipe"), ["kept", "kept"])

    def test_in_a_timed_run_they_get_no_retry(self):
        self.assertEqual(self.verdicts("true", "! mkdir once", is_timed=True), ["kept", "BROKEN"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
