"""The life cycle of `hearsay answer` and of handlers with `answer = true`, with real daemons."""
import json
import os
import shutil
import signal
import subprocess
import time
import unittest
import unittest.mock

from support.handlers import PROGRAM, HandlersCase
from support.waiting import PATIENCE, eventually

# What a request does is in its payload.
SCRIPT = 'read -r what; eval "$what"'
HOLD = b'echo began >> $OUT; until [ -e $OUT.go -o ! -e $OUT ]; do sleep 0.02; done; echo done'
HANG = b'trap "echo terminated >> $OUT; exit 1" TERM; echo began >> $OUT; sleep 60 & wait'


class LifeCycle:
    """`start(daemon)` gives the process of a responder for the topic `work` that runs one command at a time."""

    def setUp(self):
        super().setUp()
        self.a, self.b = self.network_of("alpha", "beta")
        self.api = self.enterContext(self.a.api())

    def responder(self, daemon):
        process = self.start(daemon)
        eventually(lambda: self.a.command("ask", "work", "true", "--one", "--to", daemon.name).returncode == 0,
                   "the responder")
        return process

    def ask(self, payload, count=1, timeout=600, topic="work"):
        return [self.api.call("ask", payload, topic=topic, one=True, timeout=timeout)["question"]
                for _ in range(count)]

    def answers(self, count):
        return [(line["status"], said) for line, said in (self.api.next_event("answer") for _ in range(count))]

    def lines(self, daemon):
        file = daemon.folder / "ran"
        return file.read_text().splitlines() if file.exists() else []

    def await_lines(self, daemon, *lines):
        eventually(lambda: self.lines(daemon) == list(lines), f"the command to write {lines}")

    def release(self, daemon):
        (daemon.folder / "ran.go").touch()

    def await_drain(self, daemon):
        eventually(lambda: "nobody" in self.a.command("ask", "work", "--to", daemon.name, "--timeout=200ms").stderr,
                   "it to take no more requests")

    def test_sigterm_to_one_of_two_fails_none_of_ten(self):
        leaving = self.responder(self.b)
        self.responder(self.a)
        self.ask(HOLD, 10)
        self.await_lines(self.b, "began")
        leaving.terminate()
        self.await_drain(self.b)
        self.release(self.b)
        self.assertEqual(leaving.wait(PATIENCE), self.EXIT_CODE)
        self.release(self.a)
        self.assertEqual(self.answers(10), [("ok", b"done\n")] * 10)
        self.assertEqual((len(self.lines(self.a)), len(self.lines(self.b))), (9, 1))

    def test_a_request_outlasts_the_stop_of_either_daemon(self):
        self.responder(self.b)
        for stopping in (self.b, self.a):
            with self.subTest(stopping.name):
                self.ask(b"echo began > $OUT; sleep 1; echo done")
                self.await_lines(self.b, "began")
                (self.b.folder / "ran").unlink()
                stopping.process.terminate()
                self.assertEqual(self.answers(1), [("ok", b"done\n")])
                stopping.stop()
                stopping.start()
                eventually(lambda: self.a.command("ask", "work", "true", "--one").returncode == 0, "the responder")

    def test_a_request_that_hangs_does_not_keep_its_daemon(self):
        self.responder(self.b)
        self.ask(HANG)
        self.await_lines(self.b, "began")
        self.b.stop()
        self.assertEqual(self.answers(1)[0][0], "gone")

    def test_a_stopping_daemon_answers_the_calls_that_it_takes_and_takes_no_more(self):
        self.responder(self.b)
        self.ask(HOLD)
        self.await_lines(self.b, "began")
        with self.a.api() as caller, self.assertRaises(BrokenPipeError):
            caller.call("ping")
            self.a.process.terminate()
            while True:
                caller.call("publish", b"x", topic="news")
        self.release(self.b)
        self.assertEqual(self.answers(1), [("ok", b"done\n")])

    def test_a_second_signal_ends_the_drain(self):
        process = self.responder(self.b)
        self.ask(HANG)
        self.await_lines(self.b, "began")
        process.terminate()
        self.await_drain(self.b)
        self.assertEqual(self.lines(self.b), ["began"])
        process.terminate()
        self.assertEqual(process.wait(7), self.EXIT_CODE)  # before the drain's own bound
        self.assertEqual((self.lines(self.b), self.answers(1)[0][0]), (["began", "terminated"], "error"))

    def test_300_requests_at_once_succeed(self):
        self.responder(self.b)
        self.ask(HOLD, 300)
        self.release(self.b)
        self.assertEqual(self.answers(300), [("ok", b"done\n")] * 300)

    def test_an_asker_that_is_interrupted_or_killed_terminates_the_command(self):
        self.responder(self.b)
        for number, options in ((signal.SIGINT, ["--one"]), (signal.SIGKILL, ["--to=beta"])):
            (self.b.folder / "ran").write_text("")
            asker = self.enterContext(subprocess.Popen(
                ["env", "--default-signal=INT", *self.a.command_line("ask", "work", HANG, "--timeout=1h", *options)]))
            self.addCleanup(asker.kill)
            self.await_lines(self.b, "began")
            asker.send_signal(number)
            self.await_lines(self.b, "began", "terminated")

    def test_a_command_that_overruns_its_timeout_gets_no_other_request_refused(self):
        self.responder(self.b)
        self.ask(b"trap '' TERM; " + HOLD, timeout=0.5)
        self.assertNotEqual(self.answers(1)[0][0], "ok")
        time.sleep(0.7)
        self.ask(b"echo next", 10)
        time.sleep(0.2)
        self.release(self.b)
        self.assertEqual(self.answers(10), [("ok", b"next\n")] * 10)

    def test_the_command_finishes_when_the_askers_session_ends(self):
        """By SIGHUP, by a terminal that closes first, or by sshd closing its pipes. The end of a pipeline cancels."""
        self.responder(self.b)
        for how, option in ("signal", "--one"), ("terminal", "--to=beta"), ("sshd", "--to=b*"), ("head", "--one"):
            (self.b.folder / "ran").write_text("")
            (self.b.folder / "ran.go").unlink(missing_ok=True)
            far_end, near_end = os.openpty() if how == "terminal" else os.pipe()
            output = self.enterContext(open(far_end, "rb"))
            payload = b'trap "echo terminated >> $OUT; exit 1" TERM; ' + HOLD + b" >> $OUT"
            words = self.a.command_line("ask", "work", payload, "--timeout=1min", option)
            asker = self.enterContext(subprocess.Popen(["env", "--default-signal=HUP", "SSH_CONNECTION=1", *words],
                                                       stdout=near_end, stderr=subprocess.PIPE))
            self.addCleanup(asker.kill)
            os.close(near_end)
            self.await_lines(self.b, "began")
            if how == "sshd":
                asker.stderr.close()
            asker.send_signal(signal.SIGHUP) if how == "signal" else output.close()
            self.assertEqual(asker.wait(PATIENCE), -signal.SIGHUP if how == "signal" else -signal.SIGPIPE)
            if how == "head":
                self.await_lines(self.b, "began", "terminated")
                continue
            time.sleep(0.3)  # for a cancellation to arrive
            self.assertEqual(self.lines(self.b), ["began"], how)
            clients = self.api.call("status")["api"]["clients"]
            self.release(self.b)
            self.await_lines(self.b, "began", "done")
            eventually(lambda: self.api.call("status")["api"]["clients"] < clients, "nothing of the asker to be left")

    def test_requests_that_are_cancelled_or_late_never_run_and_free_their_places(self):
        self.responder(self.b)
        self.ask(HOLD)
        self.await_lines(self.b, "began")
        self.api.call("cancel", question=self.ask(b"echo cancelled >> $OUT")[0])
        self.ask(b"echo late >> $OUT", timeout=0.1)
        self.assertNotEqual(self.answers(1)[0][0], "ok")
        time.sleep(0.5)  # beta counts the timeout from the arrival
        self.release(self.b)
        self.ask(b"echo last")
        self.assertEqual(self.answers(2), [("ok", b"done\n"), ("ok", b"last\n")])
        self.assertEqual(self.lines(self.b), ["began"])

    def test_the_command_has_its_deadline(self):
        self.responder(self.b)
        began = time.time()
        self.ask(b"echo $HEARSAY_DEADLINE", timeout=20)
        said = self.answers(1)[0][1].decode()
        self.assertRegex(said, r"^\d+\.\d{3}\n$")
        self.assertTrue(began + 19.9 < float(said) < time.time() + 20.1, (began, said))


class Command(LifeCycle, HandlersCase):
    EXIT_CODE = 128 + signal.SIGTERM
    options = ()

    def start(self, daemon):
        process = self.enterContext(subprocess.Popen(
            daemon.command_line("answer", "work", "--exec-jobs=1", *self.options, "--exec", "sh", "-c", SCRIPT),
            stderr=subprocess.DEVNULL, env={**os.environ, "OUT": str(daemon.folder / "ran")}))
        self.addCleanup(process.kill)
        return process

    def test_the_drain_has_a_bound(self):
        self.options = ["--drain-timeout=200ms"]
        process = self.responder(self.b)
        self.ask(HANG)
        self.await_lines(self.b, "began")
        process.terminate()
        self.assertEqual((process.wait(7), self.lines(self.b)), (self.EXIT_CODE, ["began", "terminated"]))

    def test_the_drain_does_not_wait_for_a_daemon_that_has_gone_or_hangs(self):
        self.options = ["--drain-timeout=10m"]
        for daemon, how in (self.b, signal.SIGKILL), (self.a, signal.SIGSTOP):
            process = self.responder(daemon)
            self.api.call("ask", HANG, topic="work", to=[daemon.name], timeout=600)
            self.await_lines(daemon, "began")
            self.addCleanup(daemon.process.kill)
            daemon.process.send_signal(how)
            process.terminate()
            self.assertEqual((process.wait(12), self.lines(daemon)), (self.EXIT_CODE, ["began", "terminated"]))

    def test_json_says_what_is_safe_to_retry(self):
        self.responder(self.b)
        *answers, _ = map(json.loads, self.a.command("ask", "work", "false", "--json").stdout.splitlines())
        self.assertEqual({(one["status"], one["retryable"]) for one in answers}, {("nobody", True), ("error", False)})


class Handler(LifeCycle, HandlersCase):
    EXIT_CODE = 0

    def start(self, daemon):
        self.service = self.handlers_at(daemon)
        self.service.write("work", SCRIPT, "answer = true", topic="work")
        return self.service.start().process

    def test_a_handler_that_is_removed_finishes_its_request(self):
        self.responder(self.b)
        self.ask(HOLD, 2)
        self.await_lines(self.b, "began")
        self.service.write_file("work", '[[on]]\ntopic = "other"\nfrom = ["*"]\nrun = ["/bin/true"]\nuser = "nobody"\n')
        self.assertTrue(self.api.next_event("answer")[0].get("retryable"))
        self.release(self.b)
        self.assertEqual(self.answers(1), [("ok", b"done\n")])

    def test_an_upgrade_fails_no_request(self):
        program = self.b.folder / "hearsay-handlers"
        shutil.copy(shutil.which(PROGRAM), program)
        with unittest.mock.patch("support.handlers.PROGRAM", str(program)):
            process = self.responder(self.b)
        self.a.call("publish", HOLD, topic="work")
        self.await_lines(self.b, "began")
        self.ask(b"echo behind the message")
        program.unlink()
        self.await_drain(self.b)
        self.release(self.b)
        self.assertEqual((self.answers(1), process.wait(PATIENCE)), ([("ok", b"behind the message\n")], 0))

    def test_a_busy_handler_holds_up_no_other(self):
        """Neither one with the same topic, nor one beyond the topics that have a connection each."""
        self.responder(self.b)
        self.service.write("first", "echo own", "answer = true", topic="work", publisher="beta")
        for number in range(10):
            self.service.write(f"more{number}", f"echo {number}", "answer = true", topic=f"more{number}")
        eventually(lambda: len(self.service.status()) == 12, "the handlers to be read")
        self.ask(HOLD, 5)
        self.await_lines(self.b, "began")
        self.assertEqual(self.b.command("ask", "work", "--to=beta").stdout, "beta: own\n")
        for number in range(10):
            self.assertEqual(self.a.command("ask", f"more{number}", "--to=beta").stdout, f"beta: {number}\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
