"""Queue groups, one reply and headers with the command, handlers and the C++ library, on real daemons."""
import json
import os
import pathlib
import signal
import subprocess
import unittest

from support import sanitizer_runtime
from support.handlers import HandlersCase
from support.host import BUILD
from support.waiting import PATIENCE, eventually

ROOT = pathlib.Path(__file__).resolve().parents[3]


class Verbs(HandlersCase):
    def begin(self, daemon, *words, **environment):
        process = subprocess.Popen(daemon.command_line(*words), stdin=subprocess.DEVNULL, text=True,
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                   env={**os.environ, "OUT": f"{self.folder}/out", **environment})
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def lines(self):
        file = pathlib.Path(self.folder) / "out"
        return file.read_text().splitlines() if file.exists() else []

    def group(self, daemon):
        return next(iter(json.loads(daemon.command("groups", "--json").stdout)["groups"]), {})

    def await_workers(self, daemon, count):
        eventually(lambda: self.group(daemon).get("workers", 0) == count, f"{count} workers")

    def worker(self, daemon, script, *words, **environment):
        return self.begin(daemon, "subscribe", "jobs/*", "--group", "workers", *words,
                          "--exec", f"sh -c '{script}'", **environment)

    def publish(self, daemon, *payloads):
        for payload in payloads:
            daemon.call("publish", payload.encode(), topic="jobs/x")


class Groups(Verbs):
    def test_each_job_is_printed_by_one_worker_and_a_leave_repeats_nothing(self):
        a, b = self.network_of("a", "b")
        words = ("subscribe", "jobs/*", "--group", "workers", "--exec-jobs", "1",
                 "--exec", "sh -c 'echo $(cat) $HEARSAY_ATTEMPT $HEARSAY_REPEAT'")
        few, rest = self.begin(a, *words, "--count", "3"), self.begin(b, *words)
        for daemon in (a, b):
            self.await_workers(daemon, 2)
        self.assertRegex(a.command("groups").stdout, r"\nworkers +jobs/\* +2 +0 +0 .* [ab], [ab]\n")
        # A slow worker may get only one job of a burst, and `few` needs three.
        for end in (20, 40, 60):
            self.publish(a, *map(str, range(end - 20, end)))
            eventually(lambda count=end: self.group(b)["confirmed"] == count, "all jobs")
        rest.terminate()
        jobs = []
        for worker in (few, rest):
            printed, errors = worker.communicate(timeout=PATIENCE)
            self.assertEqual(worker.returncode, 0, errors)
            jobs += printed.splitlines()
        self.assertEqual(sorted(jobs), sorted(f"{n} 1 0" for n in range(60)))

    def test_a_failed_command_is_tried_again_and_then_reported(self):
        (a,) = self.network_of("a")
        worker = self.worker(a, 'p=$(cat); echo $p $HEARSAY_GROUP $HEARSAY_ATTEMPT >> $OUT; test $p = $HEARSAY_ATTEMPT',
                             "--attempts", "2")
        self.await_workers(a, 1)
        self.publish(a, "1", "2", "never")
        eventually(lambda: (self.group(a)["confirmed"], self.group(a)["failed"]) == (2, 1), "the outcomes")
        self.assertEqual(sorted(self.lines()),
                         ["1 workers 1", "2 workers 1", "2 workers 2", "never workers 1", "never workers 2"])
        worker.terminate()
        self.assertRegex(worker.communicate()[1], r"the job jobs/x \S+ of the group workers has failed too often")

    def test_a_long_command_keeps_its_job_and_finishes_after_sigterm(self):
        (a,) = self.network_of("a")
        slow = self.worker(a, "echo slow $(cat) >> $OUT; sleep 2.5", "--exec-jobs", "1", "--confirm-timeout", "1s")
        self.await_workers(a, 1)
        self.publish(a, "1", "2")
        eventually(self.lines, "the first job")
        self.assertEqual((self.group(a)["held"], self.group(a)["waiting"]), (1, 1))
        self.worker(a, "echo quick $(cat) $HEARSAY_REPEAT >> $OUT")
        slow.terminate()
        self.assertEqual(slow.wait(PATIENCE), 0)
        eventually(lambda: self.group(a)["confirmed"] == 2, "both jobs")
        self.assertEqual(self.lines(), ["slow 1", "quick 2 0"])

    def test_a_second_signal_hands_the_job_on_and_a_worker_outlives_its_daemon(self):
        (a,) = self.network_of("a")
        stuck = self.worker(a, "echo stuck >> $OUT; sleep 20")
        self.await_workers(a, 1)
        self.publish(a, "1")
        eventually(self.lines, "the job")
        self.worker(a, "echo $(cat) $HEARSAY_REPEAT >> $OUT")
        stuck.terminate()
        self.assertIn("second signal", stuck.stderr.readline())
        stuck.terminate()
        self.assertEqual(stuck.wait(PATIENCE), 128 + signal.SIGTERM)
        eventually(lambda: self.group(a)["confirmed"] == 1, "the repeat")
        a.stop()
        self.publish(a.start(), "2")
        eventually(lambda: len(self.lines()) == 3, "the next job")
        self.assertEqual([self.lines()[1], self.lines()[2][0]], ["1 1", "2"])

    def test_handlers_share_jobs_and_repeat_one_that_failed(self):
        a, b = self.network_of("a", "b")
        services = [self.handlers_at(daemon) for daemon in (a, b)]
        for service in services:
            service.write("work", 'p=$(cat); echo $p $HEARSAY_ATTEMPT >> $OUT; test $p$HEARSAY_ATTEMPT != 01',
                          'group = "workers"', topic="jobs/*")
            service.begin()
        for daemon in (a, b):
            self.await_workers(daemon, 2)
        self.publish(a, *map(str, range(10)))
        eventually(lambda: self.group(a)["confirmed"] == 10, "all jobs")
        self.assertEqual(sorted(services[0].lines() + services[1].lines()),
                         sorted(["0 2", *(f"{n} 1" for n in range(10))]))
        self.assertTrue(all(service.lines() for service in services))
        services[1].write("work", "echo plain $(cat) >> $OUT", topic="other")
        self.await_workers(a, 1)
        services[0].write("bad", "true", 'group = "a b"')
        eventually(lambda: "a group's name" in services[0].shown().stderr, "the mistake")


class Requests(Verbs):
    def test_one_responder_answers(self):
        a, b = self.network_of("a", "b")
        result = a.command("ask", "price", "--one")
        self.assertEqual((result.returncode, result.stdout), (1, ""))
        self.assertIn("nobody answers price", result.stderr)
        self.assertEqual(a.command("ask", "price", "--retry").returncode, 2)
        for daemon in (a, b):
            self.begin(daemon, "answer", "price", "--exec", "echo", "7")
        eventually(lambda: len(a.call("get", keys=["hearsay/answers"])["values"]) == 2, "both responders")
        self.assertEqual({a.command("ask", "price", "--one").stdout for _ in range(4)}, {"a: 7\n", "b: 7\n"})

    def test_retry_passes_a_silent_responder(self):
        a, b = self.network_of("a", "b")
        with a.api() as silent:
            silent.call("answer", topics=["price"])
            asker = self.begin(a, "ask", "price", "--one", "--retry", "--timeout", "4s")
            silent.next_event("question")
            self.begin(b, "answer", "price", "--exec", "echo", "7")
            self.assertEqual(asker.communicate(timeout=PATIENCE), ("b: 7\n", ""))


class Headers(Verbs):
    def test_they_reach_json_commands_and_handlers(self):
        a, b = self.network_of("a", "b")
        script = 'echo "$HEARSAY_HEADER_CONTENT_TYPE|$HEARSAY_HEADER_OLD|$HEARSAY_HEADERS" >> $OUT'
        service = self.handlers_at(b)
        service.write("log", script)
        service.start()
        sent = a.command("publish", "--header", "Content-Type: text/é", "t", "--header", "a.b=[x=$y]", "hi")
        self.assertEqual((sent.returncode, sent.stderr), (0, ""))
        a.command("publish", "t", "bare")
        words = ("subscribe", "t", "--since", "1min", "--count", "2", "--ordered")
        wanted = {"content-type": "text/é", "a.b": "[x=$y]"}
        self.assertEqual([json.loads(line).get("headers") for line in b.command(*words, "--json").stdout.splitlines()],
                         [wanted, None])
        reader = self.begin(b, *words, "--exec-jobs", "1", "--exec", f"sh -c '{script}'", HEARSAY_HEADER_OLD="stale")
        reader.wait(PATIENCE)
        eventually(lambda: len(service.lines()) == 2, "the handler")
        for lines in (self.lines(), service.lines()):
            fields = (line.split("|") for line in lines)
            self.assertEqual([(kind, old, json.loads(every)) for kind, old, every in fields],
                             [("text/é", "", wanted), ("", "", {})])
        for header, code in (("novalue", 2), ("a=" + "x" * 2048, 2), ("no name=1", 1)):
            self.assertEqual(a.command("publish", "t", "x", "--header", header).returncode, code, header)

    def test_they_travel_with_a_request_and_its_reply(self):
        a, b = self.network_of("a", "b")
        self.begin(b, "answer", "trace", "--header", "by=b", "--exec", "printenv", "HEARSAY_HEADER_TRACEPARENT")
        eventually(lambda: a.call("get", keys=["hearsay/answers"])["values"], "the responder")
        to = ("--to", b.call("key")["node"])
        for how in (to, ("--one",), ("--one", "--sealed", *to)):
            printed = a.command("ask", "trace", "--header", "traceparent=00-ab", "--json", *how).stdout
            answer = json.loads(printed.splitlines()[0])
            self.assertEqual((answer["payload"], answer["headers"]), ("00-ab\n", {"by": "b"}), how)


class Library(Verbs):
    def test_a_program_in_cpp(self):
        (a,) = self.network_of("a")
        library = pathlib.Path(os.environ.get("HEARSAY_LIBRARY", BUILD / "client/libhearsay.so"))
        program = f"{self.folder}/service_client"
        subprocess.run(["c++", "-std=c++17", "-Wall", "-Werror", "-I", ROOT / "client",
                        ROOT / "tests/e2e/queues/service_client.cc", library, f"-Wl,-rpath,{library.parent}",
                        "-o", program],
                       check=True)

        def output(word):
            return subprocess.run([program, f"{a.folder}/api", word], env={**os.environ, **sanitizer_runtime.preload()},
                                  stdout=subprocess.PIPE, text=True, timeout=PATIENCE).stdout.splitlines()
        self.assertEqual(output("work"),
                         ["a attempt 1 repeat 0", "a attempt 2 repeat 1", "1", "0", "b attempt 1 repeat 0", "0"])
        self.assertEqual(output("queue"), ["no_queue", "1 1", "a", "0", "b", "1"])
        (job,) = eventually(lambda: a.call("queue.jobs", queue="mail", state="failed")["jobs"], "the failed job")
        self.assertRegex(job["error"], r"(?s)^caf.*x{100}")
        self.assertEqual(output("keys"), ["1", "a account 17", "b account 17"])
        self.assertEqual(output("talk"), ["no_responders", '00-ab a="b" 0', '7 {"content-type":"text/plain"}', "{}"])


if __name__ == "__main__":
    unittest.main()
