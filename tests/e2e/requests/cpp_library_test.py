"""The C++ library with real threads and a real daemon. The scenes are in cpp_service.cc."""
import json
import os
import pathlib
import subprocess
import tempfile
import time
import unittest

from support import sanitizer_runtime
from support.documents import ROOT
from support.harness import Case
from support.host import BUILD
from support.waiting import PATIENCE, eventually


class Library(Case):
    @classmethod
    def setUpClass(cls):
        library = pathlib.Path(os.environ.get("HEARSAY_LIBRARY", BUILD / "client/libhearsay.so"))
        cls.program = f"{cls.enterClassContext(tempfile.TemporaryDirectory())}/cpp_service"
        subprocess.run(["c++", "-std=c++17", "-pthread", "-Wall", "-Wextra", "-Werror", "-I", ROOT / "client",
                        pathlib.Path(__file__).with_name("cpp_service.cc"), library, f"-Wl,-rpath,{library.parent}",
                        "-o", cls.program], check=True)

    def begin(self, scene):
        (self.host,) = self.network_of("a")
        self.process = self.enterContext(subprocess.Popen(
            [self.program, scene], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env={**os.environ, **sanitizer_runtime.preload(), "HEARSAY_SOCKET": str(self.host.socket)}))
        self.addCleanup(self.process.kill)

    def line(self):
        return self.process.stdout.readline().strip()

    def rest(self):
        self.assertEqual(self.process.wait(3 * PATIENCE), 0)
        return self.process.stdout.read().splitlines()

    def play(self, scene):
        self.begin(scene)
        return self.rest()

    def test_threads_share_a_client_and_each_gets_its_own_reply_and_headers(self):
        self.assertEqual(self.play("threads"), ["320"])

    def test_error_has_code_text_and_headers_and_a_dropped_request_fails(self):
        self.assertEqual(self.play("errors"), [
            "UNAVAILABLE", "NOT_FOUND no cake why=sold", "INTERNAL the responder dropped the request", "first",
            "INVALID_ARGUMENT bad_headers"])

    def test_any_remainder_works_and_an_expired_one_never_becomes_the_default(self):
        expired = "DEADLINE_EXCEEDED the deadline has passed, so nothing was asked"
        self.assertEqual(self.play("deadlines"),
                         [expired, expired, "long 1", "DEADLINE_EXCEEDED", "0", "default", "DEADLINE_EXCEEDED"])

    def test_headers_set_for_one_caller_never_leave_with_the_reply_to_another(self):
        self.assertEqual([json.loads(line) for line in self.play("headers")],
                         [{"trace": "a"}, *[{"server": "1"}] * 3, {"server": "2"}])

    def test_threads_confirm_jobs_and_a_dropped_job_comes_again(self):
        self.assertEqual(sorted(self.play("jobs")), ["dropped 1 1", "dropped 2 1", "plain 1 0"])
        eventually(lambda: not self.host.call("queue.jobs", queue="mail")["jobs"], "an empty queue")

    def test_descriptor_is_readable_for_each_request_also_after_restarts(self):
        self.begin("loop")
        self.assertEqual([self.line() for _ in range(3)], ["0", "1", "0"])
        began = time.monotonic()
        for end in self.host.stop, self.host.kill:
            end()
            self.host.start()
        eventually(lambda: self.host.command("ask", "--one", "--raw", "service").stdout == "heard", "a reply")
        self.assertLess(int(self.rest()[0]), 20 + 20 * (time.monotonic() - began), "the loop must not spin")

    def test_reply_waits_for_no_daemon_but_a_call_does(self):
        self.begin("restart")
        self.assertEqual(self.line(), "UNAVAILABLE")
        asker = self.enterContext(subprocess.Popen(self.host.command_line("ask", "--one", "held", "--timeout", "1m"),
                                                   stderr=subprocess.DEVNULL))
        self.assertEqual(self.line(), "holding")
        self.host.kill()
        asker.wait(PATIENCE)
        print(file=self.process.stdin, flush=True)
        self.assertEqual(self.line(), "0 1")
        with self.assertRaises(subprocess.TimeoutExpired):
            self.process.wait(0.3)
        self.host.start()
        self.assertEqual(self.rest(), ["UNAVAILABLE"])

    def test_child_of_a_fork_calls_and_leaves_the_requests_of_its_parent_alone(self):
        self.assertEqual(self.play("forks"), ["0", "parent"])


if __name__ == "__main__":
    unittest.main()
