"""What was plainly not meant gets a warning with the right command, and otherwise works as it always has."""
import pathlib
import shlex
import subprocess
import unittest

from support.harness import Case
from support.waiting import PATIENCE, eventually

# A line, and what its warning advises.
MISTAKES = {
    "subscribe t --exec echo hello": "subscribe t --exec 'echo hello'",
    "subscribe t --exec 'python3 -u' worker.py": "--exec 'python3 -u worker.py'",
    "subscribe t --exec python3 missing.py": "--exec 'python3 missing.py'",
    "subscribe --queue mail --exec /usr/bin/env python3 worker.py": "--exec '/usr/bin/env python3 worker.py'",
    "subscribe --group g --exec /usr/bin/env python3 worker.py u": "--exec '/usr/bin/env python3 worker.py' u",
    "subscribe --follow --exec '/usr/bin/env python3' missing.py": "--exec '/usr/bin/env python3 missing.py'",
    "subscribe --queue mail --exec env python3": "--exec 'env python3'",
    "subscribe --queue mail --exec 'python3 -u' --exec-jobs 2 worker.py": "--exec 'python3 -u worker.py'",
    "subscribe --group g --exec python3 notes": "--exec 'python3 notes'",
    "subscribe --queue mail --exec nice python3 worker.py": "--exec 'nice python3 worker.py'",
    "subscribe --queue mail --exec cat notes": "--queue mail --exec 'cat notes'",
    "subscribe t --follow audit": "--follow=audit",
    "subscribe --follow audit 'orders/*'": "--follow=audit",
    "subscribe t --since 5 minutes ago": "--since '5 minutes ago'",
    "subscribe t --since 2020-03-01 09:00": "--since '2020-03-01 09:00'",
    "subscribe t —queue mail": "write --queue with two plain hyphens",
    "subscribe t --group --lines": "--lines is the value of --group",
    "subscribe logs/a logs/b": "write 'logs/*'",
    "queue create logs logs/a logs/b": "write 'logs/*'",
    "queue create week w --expires 7 days": "--expires '7 days'",
    "queue create big b --max-bytes 100000 GB": "--max-bytes '100000 GB'",
    "queue create held h --holder alpha beta": "--holder alpha,beta",
    "subscribe t --ordered true": "true is no value of --ordered",
    "publish 'mail/*' x": "* is no wildcard in publish",
    "publish mail/a --delay 5 min": "--delay '5 min'",
    "publish t --ttl 1h 30min": "--ttl '1h 30min'",
    "publish t --to alpha beta": "write --to before each host",
    "publish t --header a=1 b=2": "write --header before each one",
    "publish t --header Content-Type: text/plain": "--header NAME=VALUE",
    "set k v --while-running true --for 1h": "options of hearsay go before --while-running"}
AS_MEANT = ["subscribe --exec cat t", "subscribe --exec cat t notes", "subscribe worker.py --exec python3",
            "subscribe --queue mail --exec cat 'mail/*'", "subscribe t --exec 'python3 worker.py'",
            "subscribe --follow t", "subscribe t u --follow", "subscribe --follow=audit t u", "subscribe notes",
            "subscribe --exec cat logs.php", "subscribe --exec 'python3 worker.py' orders.pl", "subscribe --exec env t",
            "subscribe --queue notes --exec ./notes notes", "subscribe --exec sh commands",
            "subscribe --since 5 t", "queue create --holder alpha own o", "publish t --to alpha hello",
            "publish t --to alpha -- beta", "publish t --header a=1 -- b=2", "publish --ttl 5 t min"]
TAKE_PATTERNS = ["subscribe {}", "subscribe {} --follow", "subscribe {} --group workers", "subscribe {} --queue new",
                 "queue create orders {}", "queue set orders {}", "get {}", "kept {}", "clients {} --local",
                 "withdraw --topic {}", "network allow {} ops", "network restrict sensor {}"]


class Mistakes(Case):
    def setUp(self):
        super().setUp()
        self.alpha, _ = self.network_of("alpha", "beta")
        self.alpha.call("queue.create", queue="mail", topics=["mail/*"])
        self.cwd = pathlib.Path(self.folder, "cwd")
        (self.cwd / "logs").mkdir(parents=True)
        for name in "logs/a", "logs/b", "notes", "worker.sh":
            (self.cwd / name).touch()
        (self.cwd / "notes").chmod(0o755)
        (self.cwd / "worker.py").write_text("print('worked on', input())")

    def type(self, line):
        words = shlex.split(line)
        return self.alpha.command(*words, *["--timeout", "100ms"] * (words[0] == "subscribe"), cwd=self.cwd)

    def test_an_interpreter_that_would_run_the_payloads_is_refused_with_the_right_command(self):
        self.alpha.call("publish", b'{"to": "ann"}', topic="mail/welcome")
        for line in ("t --exec=/usr/bin/python3.11 worker.py", "--exec bash --exec-jobs 2 worker.sh t",
                     "--queue mail --exec python3 worker.py fast"):
            self.assertEqual(self.type(f"subscribe {line}").returncode, 2, line)
        refused = self.alpha.command(*shlex.split("subscribe 'mail/*' --count 1 --queue mail --exec python3 worker.py"),
                                     cwd=self.cwd)
        self.assertEqual((refused.returncode, refused.stdout), (2, ""))
        self.assertEqual(self.alpha.call("queues")["queues"][0]["topics"], ["mail/*"])
        advised = shlex.split(refused.stderr.splitlines()[0].partition("quotes: hearsay ")[2])
        self.assertEqual(self.alpha.command(*advised[2:], cwd=self.cwd).stdout, 'worked on {"to": "ann"}\n')

    def test_a_misplaced_word_gets_a_warning_and_the_command_runs(self):
        for line, advice in MISTAKES.items():
            with self.subTest(line):
                done = self.type(line)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertIn(advice, done.stderr.partition("hearsay: warning: ")[2])

    def test_a_line_that_is_as_it_was_meant_gets_no_warning(self):
        for line in AS_MEANT:
            done = self.type(line)
            self.assertEqual(done.returncode, 0, done)
            self.assertNotIn("warning", done.stderr, line)

    def test_a_job_without_a_topic_gets_the_right_command(self):
        done = subprocess.run(self.alpha.command_line("publish", "--queue", "mail", "hello"), text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=PATIENCE, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("publish TOPIC PAYLOAD --queue NAME", done.stderr)

    def test_every_command_that_takes_a_pattern_checks_it(self):
        for line in TAKE_PATTERNS:
            for pattern, advice in (("orders.>", "orders.*'"), ("orders/+/new", "orders/*/new'"),
                                    ("a/*,b/*", "one pattern with a comma")):
                said = self.type(line.format(shlex.quote(pattern))).stderr
                self.assertEqual(said.count(advice), 1, f"{line}: {said}")
        with (self.cwd / "said").open("w") as said:
            responder = subprocess.Popen(self.alpha.command_line("answer", "orders/#", "--exec", "cat"), stderr=said)
        self.addCleanup(responder.wait)
        self.addCleanup(responder.kill)
        eventually(lambda: "as in 'orders/*'" in (self.cwd / "said").read_text(), "the responder's warning")

    def test_the_pattern_of_a_handler_is_checked(self):
        (self.cwd / "on.toml").write_text(
            '[[on]]\ntopic = "orders.>"\nfrom = ["*"]\nrun = ["/bin/true"]\nuser = "nobody"\n')
        done = self.type("config check --as handlers on.toml")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("as in 'orders.*'", done.stderr)


if __name__ == "__main__":
    unittest.main()
