"""The jobs of `subscribe --exec` and of handlers: over restarts, cancelled, and failed for good."""
import re
import signal
import subprocess
import unittest

from support.documents import ROOT
from support.handlers import HandlersCase
from support.jobs import JobsCase, publish, queue_on
from support.waiting import PATIENCE, eventually

KEYS = 'queue = "work"\nfinal_exit_code = 65\ngrace = "2s"\ncut_off_wait = "forever"'
# It runs until the test lets it end, and exits with its payload.
SCRIPT = """trap 'echo stopped >> $OUT; exit 1' TERM
echo start $HEARSAY_ATTEMPT >> $OUT
for tick in $(seq 600); do test -e $OUT.go && break; sleep 0.1; done
echo end >> $OUT
exit $(cat)"""


class Commands:
    """A subclass has launch(), which starts the worker of a service's script and returns its process."""

    def begin(self, *names, job=0):
        self.hosts = self.queue_network(*names)
        self.services = [self.handlers_at(host) for host in self.hosts]
        self.host, self.service = self.hosts[0], self.services[0]
        for service in self.services:
            service.write("work", SCRIPT, KEYS)
            service.write_file("work", (service.files / "work.toml").read_text().replace('topic = "t"\n', ""))
            self.process = self.launch(service)
        self.ids = publish(self.host, [job] * len(names))["messages"]
        eventually(lambda: all(service.lines() for service in self.services), "a job on each host")

    def let_end(self):
        for service in self.services:
            service.ran.with_suffix(".go").touch()

    def assert_done_once(self):
        self.await_count(self.hosts, done=len(self.hosts))
        self.assertEqual([service.lines() for service in self.services], [["start 1", "end"]] * len(self.hosts))

    def terminate(self):
        self.process.terminate()
        eventually(lambda: "finishing the running jobs" in self.service.log, "the log line")

    def test_jobs_outlive_a_rolling_restart(self):
        self.begin("a", "b", "c")
        idle = [self.worker(host) for host in self.hosts]
        for host in self.hosts:
            self.restart(host)
            self.await_holders(self.hosts, 3)
            eventually(lambda h=host: queue_on(h)["workers"] == 6, "the workers to return")
        self.let_end()
        self.assert_done_once()
        self.assertEqual(([worker.starts for worker in idle], queue_on(self.host)["topics"]), ([[]] * 3, ["jobs/*"]))

    def test_a_worker_that_is_told_to_end_finishes_its_job_and_waits_for_its_daemon(self):
        self.begin("a")
        self.terminate()
        self.host.stop()
        self.let_end()
        eventually(lambda: "end" in self.service.lines(), "the job to end")
        with self.assertRaises(subprocess.TimeoutExpired):
            self.process.wait(self.call_timeout + 0.5)
        self.host.start()
        self.assertEqual(self.process.wait(PATIENCE), 0)
        self.assert_done_once()

    def test_only_a_cancellation_with_stop_ends_the_command(self):
        self.begin("a")
        self.host.call("queue.cancel", queue="work", messages=self.ids)
        publish(self.host, [0])
        self.assertEqual(self.service.lines(), ["start 1"])
        self.host.call("queue.cancel", queue="work", messages=self.ids, stop=True)
        eventually(lambda: self.service.lines() == ["start 1", "stopped", "start 1"], "the next job")
        self.assertIn("was cancelled", self.service.log)

    def test_only_the_final_exit_code_ends_the_attempts(self):
        self.begin("a", job=65)
        self.let_end()
        publish(self.host, [64])
        eventually(lambda: "start 2" in self.service.lines(), "another attempt")
        (job,) = eventually(lambda: self.host.call("queue.jobs", queue="work", state="failed")["jobs"], "a failed job")
        self.assertEqual((job["id"], job["attempts"], job["error"]), (self.ids[0], 1, "ended with 65"))


class Exec(Commands, JobsCase, HandlersCase):
    call_timeout = 5

    def launch(self, service):
        host = service.daemon
        with (host.folder / "handlers.log").open("w") as log:
            process = self.enterContext(subprocess.Popen(host.command_line(
                "subscribe", "--queue", "work", "--exec-jobs", "1", "--final-exit-code", "65", "--grace", "2s",
                "--cut-off-wait", "forever", "--exec", f"{host.folder}/work.sh"), stdout=log, stderr=log))
        self.addCleanup(process.send_signal, signal.SIGINT)  # the second signal stops its commands
        self.addCleanup(process.terminate)
        return process

    def test_mistakes_are_named(self):
        (host,) = self.queue_network("a")
        for words, code, text in (("--queue wrok --exec true", 1, "work"), ("", 2, "TOPIC"), ("--group g", 2, "TOPIC"),
                                  ("t --group g --grace 1s", 2, "--queue"), ("--queue work --grace 31d", 2, "30d"),
                                  ("--queue work --cut-off-wait never", 2, "--cut-off-wait"),
                                  ("t --exec true --final-exit-code 3", 2, "--group or --queue")):
            result = host.command("subscribe", *words.split())
            self.assertEqual(result.returncode, code, words)
            self.assertIn(text, result.stderr)

    def test_a_queue_that_is_not_found_in_time_is_an_error(self):
        host, other = self.queue_network("a", "b")
        other.stop()
        self.restart(host)  # it waits for the other, and so cannot tell
        result = host.command("subscribe", "--queue", "wrok", "--timeout", "300ms", "--exec", "true")
        self.assertEqual(result.returncode, 1, result)
        self.assertIn('did you mean "work"', result.stderr)


class Handlers(Commands, JobsCase, HandlersCase):
    call_timeout = 1
    options = ()

    def launch(self, service):
        service.begin(*self.options)
        return service.process

    def assert_handed_on(self):
        self.assertEqual(self.process.wait(PATIENCE), 0)
        self.assertEqual(self.service.lines(), ["start 1", "stopped"])
        self.assertIn(f"work.toml: stopped before it had done the job jobs/a {self.ids[0]}", self.service.log)
        self.assert_done([self.worker(self.host)], [0])

    def test_the_stop_timeout_ends_a_job(self):
        self.options = ("--stop-timeout", "300ms")
        self.begin("a")
        self.terminate()
        self.assert_handed_on()

    def test_a_second_signal_ends_a_job(self):
        self.begin("a")
        self.terminate()
        self.process.terminate()
        self.assert_handed_on()

    def test_another_handler_of_the_same_message_is_neither_cancelled_nor_waited_for(self):
        self.begin("a")
        self.service.write("plain", "OUT=$OUT.plain\n" + SCRIPT, topic="jobs/b")
        plain = self.service.ran.with_suffix(".plain")
        eventually(lambda: self.service.has_count("plain", "runs", 0), "the handler")
        self.ids += publish(self.host, [0, 0], topic="jobs/b")["messages"]
        eventually(plain.exists, "its command")
        for count, job in enumerate(self.ids[:2], 2):
            self.host.call("queue.cancel", queue="work", messages=[job], stop=True)
            eventually(lambda c=count: self.service.lines().count("start 1") == c, "the next job")
        self.assertEqual(plain.read_text(), "start 1\n")
        self.terminate()
        self.assertEqual((plain.read_text(), self.service.lines()[-1]), ("start 1\n", "start 1"))
        self.let_end()
        self.assertEqual((self.process.wait(PATIENCE), plain.read_text()), (0, "start 1\nstopped\n"))

    def test_other_handlers_go_on_while_a_job_finishes(self):
        self.begin("a")
        self.service.write("plain", "cat >> $OUT.plain", topic="news")
        eventually(lambda: self.service.has_count("plain", "runs", 0), "the handler")
        self.terminate()
        publish(self.host, [0])
        self.host.command("publish", "news", "served", check=True)
        eventually(lambda: self.service.has_count("plain", "runs", 1), "its command")
        self.let_end()
        self.assertEqual((self.process.wait(PATIENCE), self.service.lines()), (0, ["start 1", "end"]))

    def test_the_unit_outlasts_the_stop_timeout_and_signals_only_the_service(self):
        unit = (ROOT / "packaging/debian/hearsay.hearsay-handlers.service").read_text()
        default = re.search(r"stop_timeout = .*seconds\((\d+)", (ROOT / "addons/handlers/main.cc").read_text())
        self.assertGreater(int(re.search(r"^TimeoutStopSec=(\d+)", unit, re.M)[1]), int(default[1]) + 5)
        self.assertRegex(unit, r"(?ms)^After=hearsay.service .*^KillMode=mixed$")

    def test_mistakes_are_named(self):
        (host,) = self.network_of("a")
        service = self.handlers_at(host)
        for more, text in (('grace = "1s"', "needs queue"), ('queue = "q"\nretry = false', "cannot be combined"),
                           ('queue = "q"\nfinal_exit_code = 0', "1 to 255"),
                           ('queue = "q"\ngrace = "31d"', "0s to 30d")):
            service.write("bad", "true", more)
            result = host.command("config", "check", str(service.files / "bad.toml"))
            self.assertIn(text, result.stdout + result.stderr)


if __name__ == "__main__":
    unittest.main()
