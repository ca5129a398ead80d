#!/usr/bin/env python3
"""The runner on a small project, the linters on a small repository, ./dev on machines that will not do."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

from clang_tidy import BATCH_SIZE_MAX, batches_of, llvm_headers

TOOLS = pathlib.Path(__file__).resolve().parent
HAS_LINTERS = all(map(shutil.which, ("flake8", "mypy", "shellcheck", "cppcheck")))
MAIN = '\nif __name__ == "__main__":\n    unittest.main()\n'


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


class Layers(InFolder):
    def test_what_goes_against_the_layers_is_refused(self):
        for name, line, refusal in (("cli/a.cc", '#include "client/hearsay.h"', ""),
                                    ("client/a.cc", '#include "cli/verbs.h"', "client may not include cli"),
                                    ("cli/a.cc", "int pid = fork();", "only os/process/ may call fork()"),
                                    ("addons/a.cc", "", "missing in MAY_INCLUDE")):
            with self.subTest(name, line=line):
                self.write(name, line)
                code, said = self.call(sys.executable, TOOLS.parent / "tidy.py")
                (self.folder / name).unlink()
                self.assertEqual(code, int(bool(refusal)))
                self.assertIn(refusal, said)

    def test_a_rule_that_would_allow_a_cycle_is_refused(self):
        rules = (TOOLS.parent / "tidy.py").read_text()
        for rule in ('"client/top": {"addons/files/local", "platform"}', '"addons/duties/top": {"addons/web"}'):
            self.write("tidy.py", rules.replace("MAY_INCLUDE = {", "MAY_INCLUDE = {" + rule + ","))
            code, said = self.call(sys.executable, "tidy.py")
            self.assertEqual(code, 1)
            self.assertIn("may not include each other", said)


class Runner(InFolder):
    def run_tests(self, *words, build="true", cmake="", **tests):
        self.write("CMakeLists.txt", "cmake_minimum_required(VERSION 3.25)\nproject(small NONE)\nenable_testing()\n"
                   f"add_custom_target(program ALL {build})\n{cmake}\n" + "".join(
                       f'add_test(NAME {name} COMMAND sh -c "{line}")\n'
                       f"set_tests_properties({name} PROPERTIES LABELS {label})\n"
                       for name, (label, line) in tests.items()))
        self.assertEqual(self.call("cmake", "-GNinja", "-Bbuild")[0], 0)
        code, self.said = self.call(sys.executable, TOOLS / "run.py", "build", *words)
        return code, self.said.splitlines()[-1]

    def test_a_failure_is_counted_shown_and_can_be_run_again(self):
        tests = dict(good=("unit", "true"), bad=("e2e", "echo the cause && false"), slow=("long", "false"),
                     unfit=("e2e", "echo skipped: no radio && exit 77"))
        self.assertEqual(self.run_tests(**tests), (1, "1 passed, 1 failed, 1 case skipped"))
        for part in ("the cause", "again: ./dev test bad\n", "1 skipped: no radio: unfit (1)", " left]"):
            self.assertIn(part, self.said)
        self.assertEqual(self.run_tests("bad", **tests), (1, "0 passed, 1 failed"))
        self.assertEqual(self.run_tests("--long", **tests), (1, "1 passed, 2 failed, 1 case skipped"))
        self.assertIn("did you mean good?", self.run_tests("god", **tests)[1])

    def test_long_simulations_get_a_new_seed_with_which_they_can_be_run_again(self):
        tests = dict(short=("sim", "! printenv HEARSAY_SIM_SEED"), long=('"sim;long"', "! printenv HEARSAY_SIM_SEED"))
        seeds = set()
        for _ in range(2):
            self.assertEqual(self.run_tests("--long", **tests), (1, "1 passed, 1 failed"))
            seeds |= set(re.findall(r"run with HEARSAY_SIM_SEED=(\d+)\n.*\b\1\n.*again: HEARSAY_SIM_SEED=\1 ",
                                    self.said, re.DOTALL))
        self.assertEqual(len(seeds), 2, self.said)

    def test_what_a_later_step_of_ci_runs_is_left_out_unless_it_is_asked_for(self):
        tests = dict(good=("unit", "true"), bad=('"fuzz;later"', "false"))
        self.assertEqual(self.run_tests(**tests), (0, "1 passed, 0 failed"))
        self.assertIn("left to later steps: 1 (./dev test later)", self.said)
        self.assertEqual(self.run_tests("fuzz", **tests), (1, "0 passed, 1 failed"))
        self.assertNotIn("left to later steps", self.said)
        self.assertEqual(self.run_tests("--long", **tests), (1, "1 passed, 1 failed"))

    def test_a_resumed_run_repeats_only_what_has_not_passed(self):
        tests = dict(good=("unit", "mkdir good"), bad=("unit", "! mkdir bad"), flaky=("e2e", "! mkdir flaky"))
        with unittest.mock.patch.dict(os.environ, HEARSAY_PASSES="passes"):
            self.assertEqual(self.run_tests(**tests), (1, "1 passed, 1 failed, 1 flaky"))
            self.assertEqual(self.run_tests(**tests), (0, "2 passed, 0 failed"))
            self.assertEqual(self.run_tests(**tests)[0], 0)
        self.assertIn("3 tests are not run again", self.said)

    def test_a_long_test_without_a_known_duration_starts_before_short_ones(self):
        tests = {name: (label, f"echo {name} >>../order") for name, label in (("a", "e2e"), ("b", '"e2e;long"'))}
        self.assertEqual(self.run_tests("--long", **tests), (0, "2 passed, 0 failed"))
        self.assertEqual((self.folder / "order").read_text().split(), ["b", "a"])

    def test_only_tests_in_real_time_get_a_second_run_and_it_is_told(self):
        self.assertEqual(self.run_tests(a=("e2e", "! mkdir a"), b=("unit", "! mkdir b")),
                         (1, "0 passed, 1 failed, 1 flaky"))
        self.assertRegex(self.said, r"FLAKY a: .*a fault to trace.*\nFAILED b ")

    def test_a_retry_must_be_confirmed_three_times_running(self):
        for last, code in [(run, 1) for run in range(2, 7)] + [(4, 77)]:
            self.write("runs", "")
            self.write("a", f"echo >>../runs; case $(wc -l <../runs) in 1) exit 1 ;; {last}) exit {code} ;; esac")
            self.assertEqual(self.run_tests(a=("e2e", "sh ../a"), b=("unit", "true")),
                             (0, "1 passed, 0 failed, 1 flaky") if last == 6 else (1, "1 passed, 1 failed"), last)
            self.assertEqual((self.folder / "runs").stat().st_size, min(last, 5))

    def test_processor_time_is_told_and_recorded_across_runs(self):
        self.write("spin.py", "import time\nwhile time.process_time() < 0.7: pass")
        tests = dict(busy=("unit", "python3 ../spin.py"), idle=("unit", "sleep 1"))
        for name, seconds in (("busy", 1), ("idle", 0)):
            self.run_tests(name, **tests)
            self.assertIn(f"core-seconds: 0 to build, {seconds} to test", self.said)
        recorded = json.loads((self.folder / "build/logs/seconds.json").read_text())
        self.assertEqual([round(recorded[name]["cpu"]) for name in tests], [1, 0])

    def test_skipped_cases_are_counted_and_a_test_without_cases_does_not_pass(self):
        self.write("cases.py", "import unittest\nclass Cases(unittest.TestCase):\n"
                   "    def test_runs(self): pass\n"
                   "    def test_unfit_a(self): self.skipTest('no radio')\n"
                   "    def test_unfit_b(self): self.skipTest('no radio')\n"
                   "unittest.main()\n")
        for command, expected in (("python3 ../cases.py", (0, "1 passed, 0 failed, 2 cases skipped")),
                                  ("python3 ../cases.py -k unfit", (1, "0 passed, 0 failed, 2 cases skipped")),
                                  ("python3 ../cases.py -k typo", (1, "0 passed, 1 failed")),
                                  ("echo skipped: no radio", (0, "1 passed, 0 failed, 1 case skipped"))):
            self.assertEqual(self.run_tests(a=("unit", command)), expected, command)

    def test_each_skipped_case_is_counted_with_its_reason_and_the_others_run(self):
        (self.folder / "support").symlink_to(TOOLS.parent / "support")
        cases = ("import unittest\nfrom support import machine\nclass Cases(unittest.TestCase):\n"
                 "    def test_a(self): print('a line'); machine.require('no-radio')\n"
                 "    @machine.needs(machine.Need('no-radio', ('false',)))\n"
                 "    def test_b(self): pass\n"
                 "    def test_c(self): machine.require('sh')\n")
        plain = ("from support import lab, machine\ndef unfit(): machine.require('no-radio')\n"
                 "def bad(): assert False\n")
        for text, skipped, expected in (
                (cases + "unittest.main()", 2, (0, "1 passed, 0 failed")),
                (cases + "machine.main('no-radio')", 3, (1, "0 passed, 0 failed")),
                (plain + "lab.run_cases(dict(a=unfit, b=print, c=unfit))", 2, (0, "1 passed, 0 failed")),
                (plain + "lab.run_cases(dict(a=unfit, b=unfit))", 2, (1, "0 passed, 0 failed")),
                (plain + "lab.run_cases(dict(a=unfit, b=bad, c=unfit))", 2, (1, "0 passed, 1 failed"))):
            self.write("a_test.py", text)
            self.assertEqual(self.run_tests(cmake="add_test(NAME a COMMAND python3 ../a_test.py)"),
                             (expected[0], f"{expected[1]}, {skipped} cases skipped"), text)
            self.assertIn(f"{skipped} skipped: needs no-radio: a ({skipped})", self.said)

    def test_a_script_that_starts_no_case_fails(self):
        cases = "import unittest\nclass Cases(unittest.TestCase):\n    def test_runs(self): pass\n"
        plain = "def test(): print('checked')\n"
        for text, failed in ((cases + MAIN, 0), (cases, 1), (cases + "print('imported')", 1), (plain, 1),
                             (cases.replace("test_runs", "runs") + MAIN, 1), (plain + "test()", 0)):
            self.write("a_test.py", text)
            self.assertEqual(self.run_tests(cmake="add_test(NAME a COMMAND python3 ../a_test.py)"),
                             (failed, f"{1 - failed} passed, {failed} failed"), text)

    def test_a_sanitizer_report_fails_though_the_test_ignores_the_process(self):
        self.write("faulty.c", """#include <stdlib.h>
            int main(int count, char** words) {
                char* block = malloc(1);
                free(block);
                return count == 1 ? 0 : words[1][0] == 'f' ? *block : count + 2147483647;
            }""")
        cmake = f"""enable_language(C)
            set(HEARSAY_SANITIZE address,undefined)
            add_library(hearsay_options INTERFACE)
            include("{TOOLS}/sanitizers.cmake")
            add_executable(faulty faulty.c)
            target_link_libraries(faulty hearsay_options)"""
        commands = dict(clean="./faulty", freed="./faulty freed", overflow="./faulty overflow",
                        bare="env -i ./faulty freed")
        tests = {name: ("e2e", f"{command} 2>/dev/null || true") for name, command in commands.items()}
        self.assertEqual(self.run_tests(cmake=cmake, **tests), (1, "2 passed, 3 failed"), self.said)
        for part in ("heap-use-after-free", "add_overflow", "FAILED freed", "FAILED overflow", "FAILED unknown test"):
            self.assertIn(part, self.said)
        self.assertNotIn(", alone", self.said)

    def test_those_that_wait_run_side_by_side(self):
        os.mkfifo(self.folder / "pipe")
        self.assertEqual(self.run_tests(a=("e2e TIMEOUT 60", "echo >../pipe"), b=("e2e TIMEOUT 60", "cat ../pipe")),
                         (0, "2 passed, 0 failed"))

    def test_no_more_of_those_run_side_by_side_than_is_asked_for(self):
        cores = os.sched_getaffinity(0)
        self.addCleanup(os.sched_setaffinity, 0, cores)
        os.sched_setaffinity(0, {min(cores)})  # with many cores, the runner's own maximum would hide the option
        tests = dict.fromkeys("ab", ("e2e", "echo begin >>../steps && sleep 1 && echo end >>../steps"))
        self.assertEqual(self.run_tests("--per-core", "1", **tests), (0, "2 passed, 0 failed"))
        self.assertEqual((self.folder / "steps").read_text().split(), ["begin", "end"] * 2)

    def test_one_that_yields_the_processor_to_others_is_not_late_for_it(self):
        tests = dict(daemons=("e2e", "sleep 6 && touch ../done"),
                     computes=("unit TIMEOUT 3", "until test -e ../done; do sleep 0.1; done"))
        self.assertEqual(self.run_tests(**tests), (0, "2 passed, 0 failed"))

    def test_one_that_hangs_fails(self):
        self.assertEqual(self.run_tests(a=("unit TIMEOUT 1", "sleep 60")), (1, "0 passed, 1 failed"))

    def test_one_that_hangs_fails_after_it_has_yielded(self):
        tests = dict(daemons=("e2e", "sleep 2"), hangs=("unit TIMEOUT 1", "sleep 60"))
        self.assertEqual(self.run_tests(**tests), (1, "1 passed, 1 failed"))

    def test_nothing_passes_when_the_build_fails(self):
        self.assertEqual(self.run_tests(build="false", a=("e2e", "true")), (1, "0 passed, 1 failed"))
        self.assertIn("1 not run", self.said)


class Linters(InFolder):
    @unittest.skipUnless(HAS_LINTERS, "needs the linters")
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

    def test_a_test_file_cannot_be_imported(self):
        self.write("tests/a_test.py", MAIN)
        for text, is_refused in (("import os, a_test as a", True), ("from a_test import Case", True),
                                 ("def late():\n    from e2e import a_test", True), ("import e2e.a_test", True),
                                 ("from support import run_test  # import a_test", False)):
            self.write("tests/b_test.py", text + MAIN)
            code, said = self.call(sys.executable, TOOLS / "lint_new.py")
            self.assertEqual((code, "imports a_test.py" in said), (1 if is_refused else 77, is_refused), text)

    def test_a_test_file_ends_with_its_main_block(self):
        for text in ("", "class Cases: pass", MAIN + "class Late: pass"):
            self.write("tests/a_test.py", text)
            code, said = self.call(sys.executable, TOOLS / "lint_new.py")
            self.assertEqual(code, 1)
            self.assertIn("a_test.py: must end with", said)

    def test_a_name_that_is_no_file_is_refused(self):
        self.write("tests/lint.sh", (TOOLS.parent / "lint.sh").read_text())
        self.write("real.cc", "")
        lint, tidy = ["bash", "tests/lint.sh"], [sys.executable, TOOLS / "clang_tidy.py", "build"]
        for words in ([*lint, "rael.cc"], [*lint, "real.cc", "typo.py"], [*lint, "tests"], [*lint, "--al"],
                      [*tidy, "real.cc", "rael.cc"]):
            code, said = self.call(*words)
            self.assertEqual(code, 1)
            self.assertIn(f"'{words[-1]}' is not a file", said.splitlines()[-1])

    @unittest.skipUnless(shutil.which("clang-tidy"), "./dev lint installs clang-tidy")
    def test_clang_tidy_fails_on_new_sources_and_headers_alone(self):
        def tidy(exempt="HEAD"):
            return self.call(sys.executable, TOOLS / "clang_tidy.py", "build", "--exempt", exempt,
                             XDG_CACHE_HOME=str(self.folder / "build"))

        shutil.copy(TOOLS.parents[1] / ".clang-tidy", self.folder)
        self.write(".gitignore", "build\n")
        self.write("web/old.h", "inline int* old() { return 0; }\n")
        self.write("web/moved.cc", "int* moved() { return 0; }\n")
        self.call("sh", "-c", "git init && git add . && git -c user.name=a -c user.email=a@localhost commit -m old"
                  " && git mv web/moved.cc web/here.cc")
        self.write("build/build.ninja", "")
        self.write("build/compile_commands.json", '[{"command": "c++ -I. -DOF_TARGET=1 -c unity.cxx"}]')
        self.write("web/new.cc", '#include "web/old.h"\nint one() { return OF_TARGET; }\n')
        self.write("web/new.h", "#pragma once\nnamespace a { struct B; }\nusing a::B;\n")
        code, said = tidy()
        self.assertEqual((code, said.splitlines()[1:]), (0, ["clang-tidy: 0 findings in 2 new files"]))
        self.assertEqual(tidy("0123abc")[0], 1)
        for name, text, cause in (("tests/new_test.cc", "int* none() { return 0; }\n", "use-nullptr"),
                                  ("files/alone.h", "inline int* none() { return 0; }\n", "use-nullptr"),
                                  ("web/second.cc", "\nint f(int n) { int z = 0; return n / z; }\n", "2:.*DivideZero"),
                                  ("web/twin.cc", "int one() { int* none = 0; return !none; }\n", "1:.*use-nullptr"),
                                  ("web/broken.cc", '#include "missing.h"\n', "could not check")):
            self.write(name, text)
            code, said = tidy()
            self.assertEqual(code, 1)
            self.assertRegex(said, f"{name}:.*{cause}")
            (self.folder / name).unlink()

    @unittest.skipUnless((llvm_headers() / "clang").exists(), "./dev lint installs libclang-dev")
    def test_skipping_the_system_headers_changes_no_finding(self):
        shutil.copy(TOOLS.parents[1] / ".clang-tidy", self.folder)
        self.call("sh", "-c", "git init && git add . && git -c user.name=a -c user.email=a@localhost commit -m old")
        self.write("build/build.ninja", "")
        self.write("build/compile_commands.json", '[{"command": "c++ -I."}]')
        self.write("a/a.h", "#include <string>\ntemplate <class T> bool none(const T& t) { return t.size() == 0; }\n"
                   "inline int* null() { return 0; }\n")
        self.write("a/a.cc", '#include "a/a.h"\nint f(std::string s, std::string t) {\n'
                   "auto u = std::move(t); int z = 0; return none(s) ? 1 / z : t[0]; }\n")
        whole, quick = (self.call(sys.executable, TOOLS / "clang_tidy.py", "build", "--exempt", "HEAD", *words)[1]
                        for words in ([], ["--skip-system-headers"]))
        self.assertTrue((self.folder / "build/skip_system_headers.so").exists(), quick)
        self.assertEqual(re.findall(".*warning.*", quick), re.findall(".*warning.*", whole))
        for check in ("use-nullptr", "unnecessary-value-param", "use-after-move", "DivideZero"):
            self.assertIn(check, quick)


@unittest.skipUnless(shutil.which("clang-tidy"), "./dev lint installs clang-tidy")
class CleanBatches(InFolder):
    def setUp(self):
        super().setUp()
        self.cache = self.enterContext(tempfile.TemporaryDirectory())
        self.write(".clang-tidy", "Checks: -*,modernize-use-nullptr\nHeaderFilterRegex: .*\n")
        self.write(".gitignore", "build\n")
        self.write("a/old.h", "using Result = int;\n")
        self.commit()
        self.write("a/a.cc", '#include "a/old.h"\nResult a() { return 0; }\nTYPE other() { return 0; }\n')
        self.write("b/b.h", "int b();\n")
        self.write("b/b.cc", '#include "b/b.h"\n')
        self.commit()
        self.write("build/build.ninja", "")

    def commit(self):
        self.call("sh", "-c", "git init && git add . && git -c user.name=a -c user.email=a@localhost commit -m next")

    def tidy(self, *words, flag="-DTYPE=int"):
        """The exit code, and how many batches of how many came from the cache."""
        self.write("build/compile_commands.json", json.dumps([{"command": f"c++ -I{self.folder} {flag}"}]))
        code, said = self.call(sys.executable, TOOLS / "clang_tidy.py", "build", "--exempt", "HEAD~", *words,
                               XDG_CACHE_HOME=self.cache)
        return code, *re.findall(r"(\d+ of \d+) batches", said)

    def test_another_clone_checks_only_what_could_have_another_result(self):
        self.assertEqual(self.tidy(), (0, "0 of 2"))
        self.folder = shutil.copytree(self.folder, pathlib.Path(self.cache, "clone"))
        self.assertEqual(self.tidy(), (0, "2 of 2"))
        self.assertEqual(self.tidy(flag="-DTYPE=int*"), (1, "0 of 2"))
        self.write("a/old.h", "using Result = int*;\n")
        self.assertEqual([self.tidy(), self.tidy()], [(1, "1 of 2")] * 2)
        self.write(".clang-tidy", "Checks: -*,modernize-use-trailing-return-type\n")
        self.assertEqual(self.tidy(), (1, "0 of 2"))

    def test_since_a_commit_only_the_batches_of_changed_files_are_checked(self):
        self.assertEqual(self.tidy("--since", "HEAD"), (0, "0 of 0"))
        self.write("a/more.cc", "int more();\n")
        self.assertEqual(self.tidy("--since", "HEAD"), (0, "0 of 1"))
        self.assertEqual(self.tidy(), (0, "1 of 2"))
        self.write("b/b.h", "inline int* b() { return 0; }\n")
        self.assertEqual(self.tidy("--since", "HEAD"), (1, "1 of 2"))
        self.assertEqual(self.tidy("--since", "typo"), (1,))

    def test_an_added_file_changes_one_batch(self):
        files, before = set(), []
        for number in range(3 * BATCH_SIZE_MAX):
            files.add(pathlib.Path(f"cli/{number}.cc").resolve())
            batches = batches_of(files)
            self.assertCountEqual(sum(batches, []), files)
            self.assertLessEqual(max(map(len, batches)), BATCH_SIZE_MAX)
            self.assertLessEqual(sum(batch not in batches for batch in before), 1)
            before = batches


@unittest.skipUnless(shutil.which("clang++") and shutil.which("ccache"), "needs clang and ccache")
class WithClang(InFolder):
    def build(self, clone, header="#define BASE 10\n", text=""):
        """The program's exit code, which is odd if clang compiled it, and whether it came from the cache."""
        self.write(f"{clone}/base.h", header)
        self.write(f"{clone}/a.cc", f"#ifdef __clang__\n{text}\nint main() {{ int unused; return BASE + 1; }}\n"
                                    "#else\nint main() { return BASE; }\n#endif\n")
        self.write(f"{clone}/CMakeLists.txt", f"""cmake_minimum_required(VERSION 3.25)
            project(small CXX)
            set(CMAKE_CXX_COMPILER_LAUNCHER {sys.executable} "{TOOLS}/with_clang.py" clang++ ${{CMAKE_CXX_COMPILER}}
              ccache)
            add_executable(a a.cc)
            target_include_directories(a PRIVATE ${{PROJECT_SOURCE_DIR}})
            target_compile_options(a PRIVATE -Wall -Werror -fpch-preprocess)
            target_precompile_headers(a PRIVATE <base.h>)""")
        self.write("log", "")
        code, said = self.call("sh", "-c", f"cd {clone} && cmake -GNinja -Bbuild && ninja -C build", CXX="g++",
                               CCACHE_DIR=f"{self.folder}/cache", CCACHE_STATSLOG=f"{self.folder}/log",
                               CCACHE_BASEDIR=f"{self.folder}/{clone}",
                               CCACHE_SLOPPINESS="pch_defines,time_macros,include_file_mtime,include_file_ctime")
        self.assertEqual(code, 0, said)
        return self.call(f"{clone}/build/a")[0], "_cache_hit" in (self.folder / "log").read_text()

    def test_clones_share_objects_but_no_paths(self):
        self.assertEqual([self.build("first"), self.build("second")], [(11, False), (11, True)])
        self.assertNotIn("/first/", self.call("ninja", "-C", "second/build", "-t", "deps")[1])
        self.assertEqual(self.build("second", header="#define BASE 20\n"), (21, False))

    def test_what_clang_refuses_is_left_to_gcc(self):
        self.assertEqual(self.build("first", text="#error"), (10, False))


class CloneOfAnotherUser(InFolder):
    def setUp(self):
        super().setUp()
        self.write("config/commit.sh", (TOOLS.parents[1] / "config/commit.sh").read_text())
        self.write("config/commit.txt", "$Format:%H$\n")
        self.call("sh", "-c", "git init && git add . && git -c user.name=a -c user.email=a@localhost commit -m old")
        self.commit = self.call("git", "rev-parse", "HEAD")[1][:12]
        self.environment = {"GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_NOSYSTEM": "1", "GIT_CONFIG_COUNT": "0"}
        if self.call("chown", "-R", "nobody", ".")[0]:  # only root can
            self.environment["GIT_TEST_ASSUME_DIFFERENT_OWNER"] = "1"
        self.assertIn("safe.directory", self.call("git", "status", **self.environment)[1])

    def test_the_commit_is_known(self):
        self.assertEqual(self.call("sh", "config/commit.sh", **self.environment), (0, f"{self.commit}\n"))
        self.write("config/commit.txt", "$Format:%h$\n")
        self.assertEqual(self.call("sh", "config/commit.sh", **self.environment), (0, f"{self.commit}-modified\n"))

    @unittest.skipUnless(HAS_LINTERS, "needs the linters")
    def test_the_linters_are_not_skipped(self):
        self.write("tests/new.py", "import sys\n")
        code, said = self.call(sys.executable, TOOLS / "lint_new.py", "HEAD", **self.environment)
        self.assertEqual((code, said.splitlines()[-1]), (1, "not clean: flake8"))


class UnpackPackages(InFolder):
    def unpack(self, apt_get):
        self.write("bin/apt-get", f"#!/bin/sh\n{apt_get}\n")
        (self.folder / "bin/apt-get").chmod(0o755)
        return self.call(sys.executable, TOOLS / "unpack_packages.py", "build/resolved", "small",
                         PATH=f"{self.folder}/bin:{os.environ['PATH']}")

    def test_a_failed_download_is_reported_and_a_good_one_is_kept(self):
        code, said = self.unpack("echo E: Failed to fetch >&2; exit 100")
        self.assertEqual((code, said.splitlines()[0], os.listdir(self.folder / "build")), (1, "E: Failed to fetch", []))
        self.write("package/program", "content")
        self.write("package/DEBIAN/control", "Package: small\n")
        self.assertEqual(self.unpack(f"dpkg-deb --nocheck --build '{self.folder}/package' small.deb")[0], 0)
        self.assertEqual(self.unpack("exit 100"), (0, ""))
        self.assertEqual((self.folder / "build/resolved/program").read_text(), "content")


class WrongUse(InFolder):
    """Functions of the shell stand in for the machine's programs, so nothing is installed."""

    MACHINE = """
        cat() { if [ "$*" = /etc/debian_version ]; then echo "${DEBIAN:-12.5}"; else command cat "$@"; fi; }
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

    def test_asking_for_help_removes_nothing(self):
        shutil.copy(TOOLS.parents[1] / "dev", self.folder)
        self.write("machine", self.MACHINE)
        self.write("build/program", "")
        for words, expected, text in (("clean --help", 0, "Usage:"), ("test -h", 0, "Usage:"),
                                      ("clean asan", 1, "no argument"), ("clean", 0, "")):
            with self.subTest(words):
                code, said = self.call("bash", "dev", *words.split(), BASH_ENV="./machine")
                self.assertEqual((code, (self.folder / "build").exists()), (expected, words != "clean"))
                self.assertIn(text, said)


class Installing(InFolder):
    """`./dev test` on a machine that has the compiler and nothing else. It cannot fetch Chromium."""

    MACHINE = WrongUse.MACHINE + """
        dpkg-query() { case $* in *g++*) printf 'ii %s\\n' "$@" ;; *) return 1 ;; esac; }
        apt-get() {
            case $* in *chromium*) return 100 ;; *update*|*--download-only*) return 0 ;; esac
            for _ in $(seq 300); do [ -e compiling ] && break; sleep 0.1; done
            [ -e compiling ] && echo "$*" >>installed
        }
        cmake() { command cmake -GNinja -Bbuild/dev; }
    """

    def run_dev(self, check, **machine):
        shutil.copy(TOOLS.parents[1] / "dev", self.folder)
        shutil.copytree(TOOLS, self.folder / "tests/tools")
        self.write("machine", self.MACHINE)
        self.write("build/resolved", "")
        self.write("CMakeLists.txt", f"""cmake_minimum_required(VERSION 3.25)
            project(small NONE)
            enable_testing()
            add_custom_target(program ALL touch {self.folder}/compiling)
            add_test(NAME a COMMAND sh -c "{check}" WORKING_DIRECTORY {self.folder})""")
        code, said = self.call("bash", "dev", "test", BASH_ENV="./machine", **machine)
        self.assertEqual((code, said.splitlines()[-1]), (0, "1 passed, 0 failed"), said)
        return said

    def test_the_rest_comes_while_compiling_and_before_the_tests(self):
        said = self.run_dev("grep -q prometheus installed && grep -q podman installed")
        self.assertRegex(said, "the tests that need chromium .* will be skipped")

    def test_without_root_the_tests_run_all_the_same(self):
        said = self.run_dev("! test -e installed", USER_ID="1000")
        self.assertRegex(said, "will be skipped; .* apt-get install .* chromium ")


if __name__ == "__main__":
    unittest.main(verbosity=2)
