"""Durable queues with the command and handlers, on real daemons."""
import json
import signal
import subprocess
import unittest

from support.documents import blocks
from support.handlers import HandlersCase
from support.typed import Typed
from support.waiting import PATIENCE, eventually


def queue_of(daemon):
    return next(iter(json.loads(daemon.command("queues", "--json").stdout)["queues"]), {})


def await_counts(daemon, **wanted):
    eventually(lambda: wanted.items() <= (queue_of(daemon).get("counts") or {}).items(), str(wanted))


def await_holders(*daemons):
    for daemon in daemons:
        eventually(lambda d=daemon: [one["state"] for one in queue_of(d).get("holders", [])] == ["ok"] * len(daemons),
                   "all holders")


class Verbs(HandlersCase):
    def do(self, daemon, *words, code=0):
        """All that it prints."""
        result = daemon.command(*words)
        self.assertEqual(result.returncode, code, result)
        return result.stdout + result.stderr

    def with_queue(self, *names):
        daemons = self.network_of(*names)
        self.assertEqual(self.do(daemons[0], "queue", "create", "q", "jobs/*"), "")
        await_holders(*daemons)
        return daemons

    def publish(self, daemon, payload, *words):
        return json.loads(daemon.command("publish", "jobs/x", payload, "--json", *words).stdout)

    def jobs(self, daemon, *words):
        return json.loads(self.do(daemon, "queue", "show", "q", "--json", *words))["jobs"]

    def work(self, daemon, script, *words, code=0):
        return self.do(daemon, "subscribe", "jobs/*", "--queue", "q", *words, "--exec", f"sh -c '{script}'", code=code)

    def test_status_and_top_say_when_their_rates_include_the_upkeep_of_queues(self):
        a, _ = self.network_of("a", "b")
        views = ("status",), ("top", "--interval", "100ms")
        for view in views:
            self.assertNotIn("upkeep", self.do(a, *view))
        self.do(a, "queue", "create", "q", "jobs/*")
        for view in views:
            self.assertIn("the upkeep of queues", self.do(a, *view))

    def test_a_failed_job_is_shown_and_retried_from_another_host(self):
        a, b = self.with_queue("a", "b")
        sent = self.publish(a, "caf\u00e9\n", "--header", "trace=7")
        self.assertEqual((sent["queues"], sent["copies"]), (["q"], 2))
        said = self.work(a, r'printf "first\n  no \033database\r\n\n" >&2; echo out; exit 3',
                         "--attempts", "1", "--count", "1", code=1)
        self.assertIn("first\n", said)
        error = r"ended with 3: no \x1bdatabase"
        await_counts(b, failed=1, causes={error: 1})
        (job,) = self.jobs(b, "--state", "failed")
        self.assertEqual((job["id"], job["host"], job["error"]), (sent["message"], "a", error))
        eventually(lambda: b.call("queues")["queues"][0]["workers"] == 0, "b to know that the worker has gone")
        self.assertRegex(self.do(b, "queue", "list"), r"\nq +jobs/\* +0 +0 +0 +1 +- +[ab], [ab]\n")
        self.assertIn(f"Cause      {error} (1)\n", self.do(b, "queue", "show", "q"))
        self.assertIn("Header     trace=7\nPayload    caf\u00e9\\n\n", self.do(b, "queue", "show", "q", job["id"]))
        self.assertEqual(self.do(b, "queue", "show", "q", job["id"], "--raw"), "caf\u00e9\n")
        self.assertEqual(json.loads(self.do(b, "queue", "show", "q", job["id"], "--json"))["job"]["payload"],
                         "caf\u00e9\n")
        self.assertIn(f'queue q: 1 job failed; last errors: "{error}" (1)', self.do(b, "check", code=1))
        self.assertIn('hearsay_queue_failed_jobs{queue="q"} 1\n', self.do(b, "metrics"))
        self.do(b, "queue", "retry", "q", "", code=2)
        self.assertEqual(self.do(b, "queue", "retry", "q"), "Retrying 1 job.\n")
        self.assertEqual(self.work(b, "echo $HEARSAY_QUEUE $(cat)", "--count", "1"), "q caf\u00e9\n")
        eventually(lambda: a.command("check").returncode == 0, "check to be quiet")

    def test_what_a_command_says_of_a_sealed_job_is_not_stored(self):
        (a,) = self.with_queue("a")
        self.publish(a, "secret", "--sealed", "--to", a.call("key")["node"], "--copies", "1")
        self.assertIn("secret", self.work(a, "cat >&2; exit 1", "--attempts", "1", "--count", "1", code=1))
        await_counts(a, failed=1)
        self.assertEqual([job["error"] for job in self.jobs(a)], ["ended with 1"])

    def test_a_command_that_outlasts_the_time_to_confirm_runs_once(self):
        (a,) = self.with_queue("a")
        self.publish(a, "1")
        self.assertEqual(self.work(a, "sleep 1.5; echo $HEARSAY_ATTEMPT", "--confirm-timeout", "1s", "--count", "1"),
                         "1\n")
        await_counts(a, done=1, waiting=0, delayed=0)

    def test_the_options_of_a_job_are_honoured_or_refused(self):
        (a,) = self.with_queue("a")
        for option in (("--delay", "1h"), ("--job-id", "x"), ("--copies", "1")):
            self.assertIn("queue", self.do(a, "publish", "other", "text", *option, code=1))
        self.do(a, "publish", "jobs/x", "text", "--copies", "2", code=1)
        for wrong in (("--delay", "31d"), ("--delay", ""), ("--copies", "3"), ("--lines", "--job-id", "x")):
            self.do(a, "publish", "jobs/x", *wrong, code=2)
        for payload in ("first", "second"):
            self.publish(a, payload, "--job-id", "order-17")
        subprocess.run(a.command_line("publish", "jobs/x", "--lines", "--delay", "1h"), input=b"x\n" * 1100,
                       check=True, timeout=PATIENCE)
        await_counts(a, waiting=1, delayed=1100)
        self.assertEqual(len({job["id"] for job in self.jobs(a, "--state", "delayed", "--limit", "5000")}), 1100)
        self.assertIn("There are more jobs", self.do(a, "queue", "show", "q"))
        self.assertEqual(self.do(a, "subscribe", "jobs/*", "--queue", "q", "--exec", "cat", "--count", "1"), "first")

    def test_jobs_are_deleted_only_by_id_or_with_yes(self):
        (a,) = self.with_queue("a")
        self.do(a, "queue", "set", "q", "--max-jobs", "3", "--max-bytes", "1MiB")
        self.assertEqual((queue_of(a)["max_bytes"], queue_of(a)["topics"]), (1 << 20, ["jobs/*"]))
        first, second = (self.publish(a, text)["message"] for text in "12")
        self.publish(a, "3", "--delay", "1h")
        self.assertIn("full", self.do(a, "publish", "jobs/x", "4", code=1))
        eventually(lambda: "queue q: it is full" in a.command("check").stdout, "the finding")
        for verb in ("purge", "delete"):
            self.assertIn("--yes", self.do(a, "queue", verb, "q", code=1))
        self.assertEqual(self.do(a, "queue", "cancel", "q", first, first), "Cancelled 1 job.\n")
        self.do(a, "queue", "cancel", "q", first, code=1)
        self.assertEqual(self.do(a, "queue", "purge", "q", "--state", "delayed", "--yes"), "Deleted 1 job.\n")
        self.assertEqual([job["id"] for job in self.jobs(a)], [second])
        self.do(a, "queue", "delete", "q", "--yes")
        self.assertIn("no queue q", self.do(a, "queue", "show", "q", code=1))
        self.do(a, "queue", "create", "empty", "t")
        eventually(lambda: a.command("queue", "delete", "empty").returncode == 0, "it to go without --yes")

    def test_a_queue_is_not_taken_for_empty_while_a_holder_is_offline(self):
        a, b = self.with_queue("a", "b")
        a.stop()
        self.publish(b, "only b has this")
        b.stop()
        a.start().command("wait", "--synced", "--timeout", "10s")  # it is alone, and then goes on
        eventually(lambda: queue_of(a).get("counts"), "a to answer for the queue")
        self.assertRegex(self.do(a, "queue", "delete", "q", code=1), "is offline, and may have jobs of q.*--yes")
        a.call("connect", address=b.start().address())  # both have new ports
        await_counts(a, waiting=1)

    def test_a_host_hands_its_jobs_over_before_it_goes(self):
        a, b = self.network_of("a", "b")
        self.do(a, "queue", "create", "q", "jobs/*", "--holder", "a")
        await_holders(a)
        sent = self.publish(a, "1")["message"]
        self.do(a, "queue", "set", "q", "--auto-holders")
        self.assertIn("This host may go", self.do(a, "queue", "retire"))
        self.assertIn("retired", self.do(a, "queues"))
        a.stop(signal.SIGKILL)
        eventually(lambda: sent in b.command("queue", "show", "q").stdout, "the job on the other host")

    def test_dropping_an_only_copy_is_said(self):
        a, b = self.network_of("a", "b")
        self.do(a, "queue", "create", "q", "jobs/*", "--holder", "a")
        await_holders(a)
        self.publish(a, "1")
        await_counts(b, waiting=1)
        self.assertRegex(self.do(a, "network", "leave", "--yes"), "The jobs of the queue q stay behind")
        eventually(lambda: b.members()["a"]["state"] == "left", "a to leave")
        self.assertRegex(self.do(b, "forget", "a"), r"warning: .*\bq\b")

    def test_a_handler_says_why_a_job_has_failed(self):
        (a,) = self.with_queue("a")
        service = self.handlers_at(a)
        service.write("work", 'test -e $OUT || { echo not yet; exit 4; }; echo $HEARSAY_QUEUE $(cat) >> $OUT',
                      'queue = "q"', topic="jobs/*")
        service.begin()
        eventually(lambda: queue_of(a).get("workers") == 1, "the worker")
        self.publish(a, "1")
        eventually(lambda: self.jobs(a)[0].get("error") == "ended with 4: not yet", "the cause")
        service.ran.touch()
        await_counts(a, done=1)
        self.assertEqual(service.lines(), ["q 1"])
        service.write("bad", "true", 'queue = "q"\ngroup = "g"')
        eventually(lambda: "queue cannot be combined with group" in service.shown().stderr, "the mistake")


class Readme(Typed):
    def test_its_first_commands_lose_no_job_that_waits_beyond_the_lifetime_of_messages(self):
        a, b = self.network_of("a", "b", config='[flood]\nlifetime = "1s"\n')
        lines = next(text for _, text in blocks("README.md", "Three ways to send") if "queue" in text)
        create, work, publish = lines.splitlines()
        script = b.folder / "resize"
        script.write_text("#!/bin/sh\nsleep 0.5; echo $HEARSAY_ID >> done\n")
        script.chmod(0o755)
        self.finish(b, self.type(b, create), create)
        eventually(lambda: queue_of(a), "the queue on a")
        self.type(b, work)
        eventually(lambda: queue_of(a).get("workers") == 1, "the worker")
        self.finish(a, self.type(a, f"set -e; for n in $(seq 24); do\n{publish}\ndone"), publish)
        await_counts(a, done=24)
        done = (b.folder / "done").read_text().split()
        self.assertEqual((len(done), len(set(done))), (24, 24))


if __name__ == "__main__":
    unittest.main()
