"""The programs of the libraries' pages that ask and answer, exactly as printed, with a real daemon."""
import os
import pathlib
import shutil
import subprocess
import sys
import unittest

from support import sanitizer_runtime
from support.documents import ROOT, printed
from support.harness import Case
from support.installed import install
from support.waiting import eventually


class AskingExamples(Case):
    def setUp(self):
        super().setUp()
        self.alpha = self.daemon("alpha").start()
        self.alpha.call("network.create", name="office")
        self.environment = {**os.environ, "PYTHONPATH": str(ROOT / "client/python"),
                            "HEARSAY_SOCKET": f"{self.alpha.folder}/api"}

    def write(self, heading, language, name, document="docs/use/PYTHON.md"):
        source = pathlib.Path(self.folder) / name
        source.write_text(printed(document, heading, language), encoding="utf-8")
        return str(source)

    def begin(self, *command, **surroundings):
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL,
                                   env={**self.environment, **surroundings})
        self.addCleanup(process.wait, 20)
        self.addCleanup(process.kill)

    def answer(self):
        with self.alpha.api() as api:
            api.call("ask", b"", topic="load", timeout=5)
            head, payload = api.next_event("answer")
            return head["status"] == "ok" and len(payload.split()) >= 3

    def test_a_worker_answers_also_after_a_restart(self):
        self.begin(sys.executable, self.write("A responder", "python", "worker.py"))
        eventually(self.answer, "an answer")
        self.alpha.stop()
        self.alpha.start()
        eventually(self.answer, "an answer after the restart")

    def test_the_responder_of_the_manual_answers(self):
        program = self.write("A responder in Python", "python", "free.py", "docs/use/REQUEST-REPLY.md")
        self.begin(sys.executable, program)
        eventually(lambda: "GiB are free" in self.alpha.command("ask", "free", "/").stdout, "an answer")
        wrong = self.alpha.command("ask", "free", "/not-there")
        self.assertEqual(wrong.returncode, 1)
        self.assertIn("No such file", wrong.stdout + wrong.stderr)

    def test_a_program_asks_and_tells(self):
        self.alpha.call("tags.set", tags=["app=web"])
        program = self.write("Requests and values", "python", "asking.py")
        text = pathlib.Path(program).read_text().replace(', "db3"]', "]")  # which is not there
        result = subprocess.run([sys.executable, "-c", text], env=self.environment, timeout=30, text=True,
                                capture_output=True, check=True)
        self.assertRegex(result.stdout, r"^alpha nobody \nmissing: \[\]\ndb3\ndb/primary db3 alpha 20")

    @unittest.skipUnless(shutil.which("gcc") and shutil.which("pkg-config"), "no compiler for programs")
    def test_a_c_program_answers_also_after_a_restart(self):
        surroundings = install(self.folder, "client", "packaging")
        self.write("Requests and values in C", "c", "listen.c", "docs/use/C.md")
        line, = [line for line in printed("docs/use/C.md", "C and C++", "sh").splitlines()
                 if line.startswith("gcc ")]
        subprocess.run(line, shell=True, cwd=self.folder, env=surroundings, check=True)
        self.begin(f"{self.folder}/listen", **{name: value for name, value in surroundings.items()
                                               if name not in self.environment}, **sanitizer_runtime.preload())
        eventually(self.answer, "an answer")
        self.alpha.stop()
        self.alpha.start()
        eventually(self.answer, "an answer after the restart")
        values = self.alpha.call("get", keys=["load/*"])["values"]
        self.assertEqual([value["value"] for value in values], ["yes"])

    @unittest.skipUnless(shutil.which("g++") and shutil.which("pkg-config"), "no compiler for programs")
    def test_a_cpp_service_calls_another(self):
        surroundings = install(self.folder, "client", "packaging")
        self.write("A service in C++", "cpp", "listen.cc", "docs/use/C.md")
        line, = [line for line in printed("docs/use/C.md", "C and C++", "sh").splitlines()
                 if line.startswith("g++ ")]
        subprocess.run(line, shell=True, cwd=self.folder, env=surroundings, check=True)
        self.begin(f"{self.folder}/listen", **{name: value for name, value in surroundings.items()
                                               if name not in self.environment}, **sanitizer_runtime.preload())
        self.begin(*self.alpha.command_line("answer", "stock", "--exec", "printenv", "HEARSAY_HEADER_COUNT"))
        words = ("ask", "--one", "--wait-for-responder", "--raw", "--header", "count=7", "offer")
        self.assertEqual(self.alpha.command(*words, "cake").stdout, "7\n left")
        self.assertIn("INVALID_ARGUMENT: name an article", self.alpha.command(*words).stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
