"""The asker's own daemon restarts in each phase of a run: the command and Python give the same results."""
import concurrent.futures
import json
import signal
import time
import unittest
import unittest.mock

from support.bad_days import link
from support.python_client import hearsay
from support.runs import RunCase
from support.waiting import PATIENCE, SLACK, eventually


class Restarts(RunCase):
    def setUp(self):
        super().setUp()
        self.beta, self.gamma = self.hosts("beta", "gamma")
        self.words = self.script("echo $HOST >> $OUT; gate")
        self.askers = {}

    def start_command(self, *options):
        process = self.begin("--json", *options, *self.words)
        self.askers["command"] = lambda: [
            (line["label"], line["status"])
            for line in map(json.loads, process.communicate(timeout=PATIENCE * SLACK)[0].splitlines())
            if line["event"] == "result"]

    def start_python(self, **options):
        run = hearsay.run(self.words, to="kind=web", path=f"{self.a.folder}/api", **options)
        results = concurrent.futures.ThreadPoolExecutor().submit(list, run)
        self.askers["Python"] = lambda: [(one.label, one.status) for one in results.result(PATIENCE * SLACK)]

    def restart(self, number):
        self.a.stop(number)
        link(self.a.start(), self.beta, self.gamma)

    def assert_results(self, status):
        self.open_gate()
        for asker, results in self.askers.items():
            with self.subTest(asker):
                self.assertEqual(sorted(results()), [("beta", status), ("gamma", status)])
        self.assertEqual(sorted(self.written()), sorted(["beta", "gamma"] * len(self.askers)), "once for each asker")

    def restart_in_question(self, number, *words, is_second=False, downtime=0, **options):
        """The test answers in the place of gamma's service, and leaves the question open."""
        self.services["gamma"].stop()
        with self.gamma.api() as api:
            api.call("answer", topics=["hearsay/run"])
            for start in (lambda: self.start_command(*words), lambda: self.start_python(**options)):
                start()
                question = api.next_event("question")[0]["question"]
                if is_second:
                    api.call("reply", b"no report", question=question)
                    api.next_event("question")
            self.a.stop(number)
        self.services["gamma"].start()
        time.sleep(downtime)
        self.restart(number)
        self.assert_results("ok")

    def test_in_the_first_question(self):
        self.restart_in_question(signal.SIGTERM, downtime=12)  # longer than a request waits

    def test_in_the_first_question_of_a_run_for_later(self):
        self.restart_in_question(signal.SIGKILL, "--later", "2h", later=7200)

    def test_while_a_host_is_asked_again(self):
        self.restart_in_question(signal.SIGKILL, is_second=True)

    def test_while_one_host_runs_it_and_the_next_waits(self):
        self.start_command("--at-once", "1")
        self.start_python(at_once=1)
        eventually(lambda: self.written() == ["beta", "beta"], "both runs to begin")
        self.restart(signal.SIGTERM)
        self.assert_results("ok")

    def test_while_python_reads_the_members(self):
        send, restarted = hearsay._Connection.send, []

        def restart_and_send(connection, data, *rest):
            if b'"op":"members"' in data and self.written() and not restarted:
                self.restart(signal.SIGKILL)
                restarted.append(True)
            send(connection, data, *rest)

        self.enterContext(unittest.mock.patch.object(hearsay._Connection, "send", restart_and_send))
        self.start_python()
        eventually(lambda: restarted, "the restart")
        self.assert_results("ok")

    def test_python_reports_hosts_as_lost_if_the_daemon_stays_away(self):
        self.enterContext(unittest.mock.patch.object(hearsay._run, "_RUN_LOST", 2))
        self.start_python()
        eventually(lambda: len(self.written()) == 2, "the run to begin")
        self.a.stop()
        self.assert_results("lost")
        self.start_python()
        self.assertRaises(hearsay.NotRunning, self.askers["Python"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
