"""One list of scenarios for the libraries of all languages, against real daemons.

Usage: scenarios_test.py c|python|go|node. The language's program in drivers/ uses its library with default
options, and answers each of these lines with one: `ok`, `refused CODE`, `cancelled`, or `TOPIC SIZE` of a message.

    subscribe PATTERN [NAME]    NAME makes it durable
    publish TOPIC SIZE
    next                        waits for a message
    confirm                     the last message, and waits until that is saved
    cancel                      waits for a message, and cancels that as the language does
    work PATTERN GROUP          joins a queue group that gives a job up after two attempts
    hurry PATTERN GROUP         the same, with 100 ms to confirm each
    job                         waits for a job: `TOPIC ATTEMPT REPEAT TRACEPARENT`, with 0 or 1, and - for none
    done, fail                  confirms that job, or ends it as a failed attempt
    drain                       leaves the group in order
    request TOPIC TRACEPARENT   asks one responder: `PAYLOAD TRACEPARENT` of its answer
"""
import os
import pathlib
import select
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest

from support.documents import ROOT
from support.harness import HEARSAYD
from support.host import BUILD
from support.installed import GO_CACHE
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

DRIVERS = pathlib.Path(__file__).resolve().parent / "drivers"
LANGUAGE = sys.argv.pop(1)
LARGE = 500_000  # 24 of these overflow the daemon's queue for one subscriber


def build_driver(folder):
    program = f"{folder}/driver"
    if LANGUAGE == "c":
        library = pathlib.Path(os.environ.get("HEARSAY_LIBRARY", BUILD / "client/libhearsay.so"))
        subprocess.run(["gcc", "-o", program, f"-I{ROOT}/client", DRIVERS / "driver.c", library,
                        f"-Wl,-rpath,{library.parent}"], check=True)
    if LANGUAGE == "go":
        subprocess.run(["go", "build", "-buildvcs=false", "-o", program], cwd=DRIVERS / "go", check=True,
                       env={**os.environ, "GOCACHE": GO_CACHE, "GOPATH": f"{folder}/go", "GOPROXY": "off"})
    return {"python": [sys.executable, DRIVERS / "driver.py"],
            "node": ["node", DRIVERS / "driver.js"]}.get(LANGUAGE, [program])


class Program:
    def __init__(self, case, host):
        self.errors = case.enterContext(tempfile.TemporaryFile("a+"))
        self.process = case.enterContext(subprocess.Popen(
            case.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.errors, text=True,
            env={**os.environ, "HEARSAY_SOCKET": host.path, "PYTHONPATH": str(ROOT / "client/python")}))
        case.addCleanup(self.process.kill)

    def __call__(self, line):
        print(line, file=self.process.stdin, flush=True)
        assert select.select([self.process.stdout], [], [], PATIENCE)[0], f"no answer to `{line}`: {self.log}"
        return self.process.stdout.readline().strip() or f"it has ended: {self.log}"

    def topics(self, count):
        return [self("next").split()[0] for _ in range(count)]

    @property
    def log(self):
        self.errors.seek(0)
        return self.errors.read()

    def has_reported_loss(self):
        return "may be missing" in self.log


class Scenarios(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.command = build_driver(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def start_hosts(self, hosts, config=""):
        """Programs run on `self.host`. Messages are published on `self.last`."""
        network = self.enterContext(testing.Network(hosts, config=config))
        self.host, self.last = network.hosts[0], network.hosts[-1]
        self.publisher = self.enterContext(hearsay.Client(self.last.path))

    def worker(self, host):
        program = Program(self, host)
        self.assertEqual(program("work t/* workers"), "ok")
        return program

    def begin(self, subscription, hosts=1, config=""):
        self.start_hosts(hosts, config)
        self.publish("t/earlier")  # no subscriber is to get this
        with hearsay.subscribe("t/earlier", path=self.host.path, since=60) as earlier:
            self.assertTrue(earlier.receive(PATIENCE))
        return self.subscribed(subscription)

    def subscribed(self, subscription):
        program = Program(self, self.host)
        self.assertEqual(program(f"subscribe {subscription}"), "ok")
        return program

    def publish(self, *topics, size=1):
        for topic in topics:
            self.publisher.publish(topic, bytes(size))
        return list(topics)

    def restart_unnoticed(self, program, end, *topics):
        """The messages come to the new daemon before the program can reconnect."""
        program.process.send_signal(signal.SIGSTOP)
        end()
        self.publish(*topics)
        self.host.start()
        with hearsay.subscribe(topics[-1], path=self.host.path, since=60) as witness:
            self.assertTrue(witness.receive(PATIENCE))
        program.process.send_signal(signal.SIGCONT)

    def test_restart_before_the_first_message(self):
        program = self.begin("t/*", hosts=2)
        self.restart_unnoticed(program, self.host.stop, "t/during")
        self.assertEqual(program.topics(1), ["t/during"])
        self.assertEqual((program("publish t/own 3"), program("next")), ("ok", "t/own 3"))
        self.assertFalse(program.has_reported_loss(), program.log)

    def test_restart_repeats_nothing(self):
        for subscription in ("t/*", "t/* durable"):
            with self.subTest(subscription):
                program = self.begin(subscription, hosts=2)
                for round_number in range(2):
                    self.assertEqual(self.publish(f"t/before{round_number}"), program.topics(1))  # not confirmed
                    self.restart_unnoticed(program, self.host.stop, f"t/during{round_number}")
                    self.assertEqual(program.topics(1), [f"t/during{round_number}"])
                self.assertEqual(self.publish("t/after"), program.topics(1))

    def test_crash_of_the_daemon_loses_nothing(self):
        for subscription in ("t/*", "t/* durable"):
            with self.subTest(subscription):
                program = self.begin(subscription, hosts=2)
                self.assertEqual(self.publish("t/before"), program.topics(1))
                if "durable" in subscription:
                    self.assertEqual(program("confirm"), "ok")
                self.restart_unnoticed(program, self.host.kill, "t/during")
                repeated = list(iter(lambda p=program: p.topics(1)[0], "t/during"))
                self.assertLessEqual(set(repeated), set() if "durable" in subscription else {"t/earlier", "t/before"})
                eventually(program.has_reported_loss, "a gap: neighbours may not have everything")

    def test_crash_of_the_program_repeats_only_what_is_not_confirmed(self):
        program = self.begin("t/* durable")
        self.publish("t/1", "t/2")
        self.assertEqual([program("next"), program("confirm"), program("next")], ["t/1 1", "ok", "t/2 1"])
        program.process.kill()
        program.process.wait()
        self.publish("t/3")
        self.assertEqual(self.subscribed("t/* durable").topics(2), ["t/2", "t/3"])

    def test_slow_reader_gets_a_whole_burst(self):
        program = self.begin("t/*")
        burst = self.publish(*(f"t/{number}" for number in range(30)), size=LARGE)
        self.assertEqual([program("next") for _ in burst], [f"{topic} {LARGE}" for topic in burst])
        self.assertEqual(self.publish("t/after"), program.topics(1))
        self.assertFalse(program.has_reported_loss(), program.log)

    def test_gap_is_reported(self):
        program = self.begin("t/*", config='[limits]\nstore = "8MiB"')
        burst = self.publish(*(f"t/{number}" for number in range(60)), size=LARGE)
        got = list(iter(lambda: program.topics(1)[0], burst[-1]))
        self.assertLess(len(got), len(burst) - 1)
        self.assertEqual(got, [topic for topic in burst if topic in got])
        eventually(program.has_reported_loss, "the loss to be reported")

    def test_refusal_has_a_code_and_the_client_goes_on(self):
        first = self.begin("t/* durable")
        second = Program(self, self.host)
        self.assertEqual(second("subscribe t/* durable"), "refused name_taken")
        self.assertEqual(second("publish t/\x01 1"), "refused bad_topic")
        self.assertEqual(second(f"publish t/large {(1 << 20) + 1}"), "refused payload_too_large")
        self.assertEqual((second("publish t/empty 0"), first("next")), ("ok", "t/empty 0"))

    def test_cancellation_ends_the_wait_and_loses_nothing(self):
        for is_daemon_away in (False, True):
            with self.subTest(is_daemon_away=is_daemon_away):
                program = self.begin("t/* durable")
                if is_daemon_away:
                    self.host.stop()
                self.assertEqual(program("cancel"), "cancelled")
                program.process.stdin.close()
                self.assertEqual(program.process.wait(PATIENCE), 0)
                self.host.start()
                self.assertEqual(self.publish("t/later"), self.subscribed("t/* durable").topics(1))

    def test_group_shares_jobs_with_their_headers(self):
        self.start_hosts(2)
        workers = [self.worker(self.host), self.worker(self.last)]
        for number in range(6):
            self.publisher.publish(f"t/{number}", "", headers={"Traceparent": f"trace{number}"})
        got = []
        for _ in range(3):
            got += [worker("job") for worker in workers]
            self.assertEqual([worker("done") for worker in workers], ["ok", "ok"])
        self.assertEqual(sorted(got), [f"t/{number} 1 0 trace{number}" for number in range(6)])

    def test_group_gives_the_job_of_a_crashed_worker_to_another(self):
        self.start_hosts(2)
        first = self.worker(self.host)
        self.publish("t/1")
        self.assertEqual(first("job"), "t/1 1 0 -")
        second = self.worker(self.last)
        first.process.kill()
        self.assertRegex(second("job"), "^t/1 . 1 -$")

    def test_group_reports_a_job_that_keeps_failing(self):
        self.start_hosts(1)
        worker = self.worker(self.host)
        self.publish("t/bad")
        for attempt in (1, 2):
            self.assertRegex(worker("job"), f"^t/bad {attempt} ")
            self.assertEqual(worker("fail"), "ok")
        eventually(lambda: self.publisher.groups()[0]["failed"], "the job to be given up")
        self.publish("t/good")
        self.assertEqual(worker("job"), "t/good 1 0 -")
        self.assertRegex(worker.log, "job_failed.*t/bad")

    def test_group_runs_each_job_of_a_slow_worker_once(self):
        self.start_hosts(1)
        worker = Program(self, self.host)
        self.assertEqual(worker("hurry t/* workers"), "ok")
        topics = self.publish("t/0", "t/1", "t/2")
        self.assertEqual(worker("job"), "t/0 1 0 -")
        time.sleep(1)  # longer than both attempts of all three jobs
        self.assertEqual(worker("done"), "ok")
        got = [(worker("job").split()[0], worker("done")) for _ in topics[1:]]
        self.assertEqual(sorted(got), [("t/1", "ok"), ("t/2", "ok")])
        self.publish("t/last")
        self.assertEqual((worker("job").split()[0], worker("done")), ("t/last", "ok"))
        eventually(lambda: self.publisher.groups()[0]["confirmed"] == 4, "all jobs to be confirmed")
        self.assertEqual(self.publisher.groups()[0]["failed"], 0)

    def test_group_is_joined_again_after_a_restart(self):
        self.start_hosts(2)
        worker = self.worker(self.host)
        self.restart_unnoticed(worker, self.host.stop, "t/during")
        self.assertEqual((worker("job").split()[0], worker("done")), ("t/during", "ok"))
        self.publish("t/after")
        self.assertEqual(worker("job"), "t/after 1 0 -")

    def test_group_is_left_without_a_repeat(self):
        self.start_hosts(1)
        first = self.worker(self.host)
        self.publish("t/1")
        self.assertEqual([first("job"), first("done"), first("drain")], ["t/1 1 0 -", "ok", "ok"])
        self.publish("t/2")
        self.assertEqual((self.worker(self.host)("job"), first.log), ("t/2 1 0 -", ""))

    def test_request_to_one_has_an_answer_or_is_refused(self):
        def respond():
            for question in questions:
                question.reply_headers["traceparent"] = question.headers["traceparent"] + "-back"
                questions.reply(question, "3.50")

        self.start_hosts(1)
        program = Program(self, self.host)
        self.assertEqual(program("request price trace"), "refused no_responders")
        questions = self.enterContext(hearsay.questions("price", path=self.host.path))
        threading.Thread(target=respond).start()
        self.assertEqual(program("request price trace"), "3.50 trace-back")
        self.assertRegex(program(f"request price {'x' * 2048}"), "refused bad_headers|at most 16 headers")  # C checks


if __name__ == "__main__":
    unittest.main(verbosity=2)
