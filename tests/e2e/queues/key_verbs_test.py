"""Keys as the command shows them: `--keyed`, `--job-key`, and a key that a failed job blocks."""
import re
import shlex
import subprocess
import unittest

from support.handlers import HandlersCase
from support.jobs import JobsCase
from support.waiting import PATIENCE, eventually

KEY = "Müller & $(Söhne)"


class KeyVerbs(JobsCase, HandlersCase):
    def command(self, *words, code=0):
        result = self.host.command(*words)
        self.assertEqual(result.returncode, code, result)
        return result.stdout + result.stderr

    def publish_lines(self, lines, *words):
        return subprocess.run(self.host.command_line("publish", "jobs/a", "--lines", *words), input=lines, text=True,
                              capture_output=True, timeout=PATIENCE, check=False)

    def work(self, script, count, *words):
        return self.host.command("subscribe", "--queue", "work", "--exec", f"sh -c {shlex.quote(script)}",
                                 "--count", str(count), *words).stdout

    def setUp(self):
        super().setUp()
        self.host, = self.queue_network("a")

    def test_a_command_gets_the_jobs_of_a_key_in_order_and_their_key(self):
        self.command("queue", "set", "work", "--keyed")
        self.assertRegex(self.command("queue", "show", "work"), "(?m)^Limits +keyed$")
        self.assertEqual(self.publish_lines("3\n2\n1\n", "--job-key", KEY).returncode, 0)
        script = 'n=$(cat); sleep 0.$n; echo "$HEARSAY_JOB_KEY:$n"'
        self.assertEqual(self.work(script, 3, "--exec-jobs", "3"), "".join(f"{KEY}:{n}\n" for n in "321"))

    def test_a_handler_gets_the_key_of_its_job(self):
        self.command("publish", "jobs/a", "0")
        self.command("queue", "set", "work", "--keyed")
        handlers = self.handlers_at(self.host)
        handlers.write("apply", 'echo "$HEARSAY_JOB_KEY:$(cat)" >> $OUT', 'queue = "work"', topic="jobs/*")
        handlers.begin()
        eventually(handlers.lines, "the job without a key")
        self.publish_lines("1\n2\n", "--job-key", KEY)
        eventually(lambda: len(handlers.lines()) == 3, "the keyed jobs")
        self.assertEqual(handlers.lines(), [":0", f"{KEY}:1", f"{KEY}:2"])

    def test_a_blocked_key_is_named_with_the_command_that_frees_it(self):
        self.command("queue", "set", "work", "--keyed")
        self.publish_lines("first\nsecond\n", "--job-key", KEY)
        self.work("false", 1, "--attempts", "1")
        shown = eventually(lambda: re.search("(?s)Blocked.*", self.command("queue", "show", "work")), "the key")[0]
        self.assertIn(f'"{KEY}"', shown)
        self.assertIn('hearsay_queue_blocked_keys{queue="work"} 1\n', self.command("metrics"))
        cancel = re.search("`hearsay (queue cancel .*?)`", shown)[1].split()
        self.assertIn(f"Key        {KEY}\n", self.command("queue", "show", "work", cancel[-1]))
        self.command(*cancel)
        self.assertEqual(self.work("cat", 1), "second")

    def test_cancelling_a_running_job_says_that_its_key_and_place_are_free(self):
        self.command("queue", "set", "work", "--keyed", "--max-running", "1")
        self.publish_lines("1\n2\n", "--job-key", "k")
        with self.host.api() as worker:
            worker.call("subscribe", queue="work")
            job = worker.next_event("message")[0]["id"]
            advice = "(?s)same key does not wait.*no longer counts towards --max-running"
            self.assertRegex(self.command("queue", "cancel", "work", job), advice)
            worker.next_event("message")
            self.assertRegex(self.command("queue", "purge", "work", "--yes"), advice)

    def test_lines_end_at_the_first_job_of_a_key_that_cannot_be_published(self):
        self.command("queue", "set", "work", "--keyed")
        result = self.publish_lines("1\n" + "2" * (2 << 20) + "\n3\n", "--job-key", "k")
        self.assertEqual(result.returncode, 1, result)
        self.await_count([self.host], waiting=1)

    def test_bad_keys_are_refused_with_their_cause(self):
        self.assertIn("queue set work --keyed", self.command("publish", "jobs/a", "1", "--job-key", "k", code=1))
        self.assertIn("--keyed", self.publish_lines("1\n", "--job-key", "k").stderr)
        self.assertIn("no queue has this topic", self.command("publish", "other", "1", "--job-key", "k", code=1))
        self.command("queue", "set", "work", "--keyed")
        for words, cause in ((["--job-key", ""], "200 bytes"), (["--job-key", "k" * 201], "200 bytes"),
                             (["--job-key", "a\nb"], "control"), (["--job-key", "k", "--delay", "1s"], "--delay")):
            result = self.host.command("publish", "jobs/a", "1", *words)
            self.assertNotEqual(result.returncode, 0)
            self.assertIn(cause, result.stderr)
        self.assertEqual(self.host.call("queue.jobs", queue="work")["jobs"], [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
