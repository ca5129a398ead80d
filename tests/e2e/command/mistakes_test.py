"""What was plainly not meant is refused with the right command, and changes nothing."""
import pathlib
import shlex
import subprocess
import unittest

from support.api import Refused
from support.harness import Case
from support.waiting import PATIENCE, eventually

# A line, and what its refusal advises.
MISTAKES = {
    "subscribe t --exec echo hello": " t --exec 'echo hello'",
    "subscribe t --exec 'python3 -u' worker.py": "--exec 'python3 -u worker.py'",
    "subscribe t --exec python3 missing.py": "--exec 'python3 missing.py'",
    "subscribe --queue mail --exec /usr/bin/env python3 worker.py": "--exec '/usr/bin/env python3 worker.py'",
    "subscribe --queue mail --exec bash worker": "--queue mail --exec 'bash worker'",
    "subscribe --exec cat t": "Put topics before --exec",
    "subscribe --exec sh -- commands": " TOPIC --exec 'sh commands'",
    "subscribe --queue mail --exec 'cat | wc'": """--exec 'sh -c "cat | wc"'""",
    "subscribe --queue mail --exec 'sh -c cat > out'": "so > would be passed",
    "subscribe t --exec 'echo $HEARSAY_TOPIC'": "so $ would be passed",
    "events --exec 'true && date'": "so & would be passed",
    "answer t --exec 'date; date'": "so ; would be passed",
    "answer t --exec echo 'a b' '|' wc": r"""sh -c 'echo '\''a b'\'' | wc'""",
    "answer t --exec=bash worker": "write --exec bash worker",
    "set k v --while-running true '&&' date": "sh -c 'true && date'",
    "run cat notes '>' copy": "sh -c 'cat notes > copy'",
    "subscribe t --group g --lines": "--group needs --exec",
    "answer t --exec cat --drain-timeout 1s": "put --drain-timeout before it",
    "subscribe --queue mail": "hearsay queue show mail",
    "subscribe 'new/*' --queue new --lines": "add --exec cat",
    "subscribe --follow --exec '/usr/bin/env python3' missing.py": "--exec '/usr/bin/env python3 missing.py'",
    "subscribe --queue mail --exec env python3": "--exec 'env python3'",
    "subscribe --queue mail --exec 'python3 -u' --exec-jobs 2 worker.py": "--exec 'python3 -u worker.py'",
    "subscribe --group g --exec python3 notes": "--exec 'python3 notes'",
    "subscribe --queue mail --exec nice python3 worker.py": "--exec 'nice python3 worker.py'",
    "subscribe --queue mail --exec cat notes": "--queue mail --exec 'cat notes'",
    "subscribe t --follow audit": "--follow=audit",
    "subscribe orders --follow billing/eu": "would be a topic",
    "subscribe --follow audit 'orders/*'": "--follow=audit",
    "subscribe t --since 5 minutes ago": "--since '5 minutes ago'",
    "subscribe t --since 2020-03-01 09:00": "--since '2020-03-01 09:00'",
    "subscribe t —queue mail": "write --queue with two plain hyphens",
    "subscribe t --group --lines": "--group needs a value, and --lines is an option",
    "subscribe logs/a logs/b": "write 'logs/*'",
    "queue create logs logs/a logs/b": "write 'logs/*'",
    "queue create logs logs/a": "write 'logs/*'",
    "queue set mail worker.py": "write 'worker.*'",
    "subscribe logs/a --queue logs --exec cat": "write 'logs/*'",
    "subscribe logs/a --group logs --exec cat": "write 'logs/*'",
    "network allow logs/a ops": "write 'logs/*'",
    "queue set mail --max-bytes 5 GiB": "--max-bytes '5 GiB'",
    "queue set mail --max-rate 10 /min": "--max-rate '10 /min'",
    "queue set mail --max-jobs 5 million": "million would be a pattern",
    "queue set mail --max-jobs 10 000": "000 would be a pattern",
    "queue set mail --max-jobs 0100": "write --max-jobs 100",
    "queue set mail --max-bytes 1.000MB": "write 1000MB",
    "queue set mail --max-rate 1.000/h": "1000/h",
    "queue set mail --max-rate 5/M": "two ways",
    "queue set mail --max-rate 3/2d": "whole number of jobs a day",
    "queue set mail --expires 1M": "30d",
    "queue set mail --expires 500us": "write 1ms",
    "publish mail/a --delay 2 weeks": "write it in days",
    "queue create week w --expires 7 days": "--expires '7 days'",
    "queue create big b --max-bytes 100000 GB": "--max-bytes '100000 GB'",
    "queue create held h --holder alpha beta": "--holder alpha,beta",
    "subscribe t --ordered true": "true is no value of --ordered",
    "publish 'mail/*' x": "* is no wildcard in publish",
    "publish mail/a --delay 5 min": "--delay '5 min'",
    "publish t --ttl 1h 30min": "--ttl '1h 30min'",
    "publish t --to alpha beta": "write --to alpha --to beta",
    "publish t --to alpha zone=b": "write --to alpha --to zone=b",
    "ask t --to alpha beta": "write --to alpha --to beta",
    "publish t --header a=1 b=2": "write --header before each one",
    "publish t --header Content-Type: text/plain": "--header NAME=VALUE",
    "set k v --while-running true --for 1h": "put --for before it"}
AS_MEANT = ["subscribe t --exec cat", "subscribe t notes --exec cat", "subscribe worker.py --exec python3",
            "subscribe --queue mail 'mail/*' --exec cat", "subscribe t --exec 'python3 worker.py'",
            """subscribe t --exec 'env A=1 bash -ec "echo $A | wc"'""", r"subscribe t --exec 'echo \| \$A'",
            "subscribe --follow t", "subscribe t u --follow", "subscribe --follow=audit t u", "subscribe notes",
            "subscribe --group notes notes --exec ./notes", "subscribe logs/a", "subscribe --exec cat -- -t",
            "subscribe --since 5 t", "queue create --holder alpha own o", "queue create paths -- logs/a logs/b",
            "queue set mail --max-jobs 50 'mail/*'", "queue set mail --max-rate 1/7s --max-running 0",
            "publish t --to alpha hello", "publish t --to alpha size=3", "publish t --to alpha -- beta",
            "publish t --header a=1 -- b=2", "publish --ttl 5 t min", "publish t x --ttl 1.500s", "publish -- 't*' x",
            "set k v --while-running -- true --for 1h", "set k v --while-running -- true '|'", "subscribe a?b"]
READ_PATTERNS = ["subscribe {}", "subscribe {} --follow", "get {}", "kept {}", "answer {} --exec cat"]
MAKE_JOBS = ["subscribe {} --group workers --exec cat", "subscribe {} --queue new --exec cat",
             "subscribe {} --queue mail --exec cat", "queue create orders {}", "queue create mail {}",
             "queue set mail {} --yes"]
DOUBTFUL = {"orders.>": "orders.*'", "sensors/#": "sensors/*'", "orders/+/new": "orders/*/new'",
            "a/*,b/*": "one pattern with a comma", "orders ": "write 'orders'"}


class Mistakes(Case):
    def setUp(self):
        super().setUp()
        self.alpha, self.beta = self.network_of("alpha", "beta")
        self.alpha.call("queue.create", queue="mail", topics=["mail/*"])
        self.cwd = pathlib.Path(self.folder, "cwd")
        (self.cwd / "logs").mkdir(parents=True)
        for name in "logs/a", "logs/b", "notes", "worker.sh":
            (self.cwd / name).touch()
        (self.cwd / "notes").chmod(0o755)
        (self.cwd / "worker.py").write_text("print('worked on', input())")

    def type(self, line):
        words = shlex.split(line)
        if words[0] == "subscribe":
            words[1:1] = ["--timeout=100ms"]
        return self.alpha.command(*words, cwd=self.cwd)

    def settings(self):
        keys = "name", "topics", "max_jobs", "max_bytes", "max_rate", "expires"
        return [[queue.get(key) for key in keys] for queue in self.alpha.call("queues")["queues"]]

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

    def test_a_misplaced_word_is_refused_and_changes_nothing(self):
        self.beta.call("tags.set", tags=["zone=b"])
        eventually(lambda: self.alpha.members()["beta"]["tags"], "the tag")
        self.alpha.call("publish", b"first", topic="mail/welcome")
        before = self.settings()
        for line, advice in MISTAKES.items():
            with self.subTest(line):
                done = self.type(line)
                self.assertEqual((done.returncode, done.stdout), (2, ""), done.stderr)
                self.assertIn(advice, done.stderr)
        self.assertEqual(self.settings(), before)
        self.assertEqual(self.type("subscribe t 'mail/*' --since 1h --lines").stdout, "first\n")
        self.assertEqual(self.alpha.command(*"subscribe --queue mail --count 1 --exec cat".split()).stdout, "first")

    def test_a_line_that_is_as_it_was_meant_gets_no_warning(self):
        for line in AS_MEANT:
            done = self.type(line)
            self.assertEqual(done.returncode, 0, done)
            self.assertNotIn("warning", done.stderr, line)

    def test_a_job_without_a_topic_gets_the_right_command(self):
        done = subprocess.run(self.alpha.command_line("publish", "--queue", "mail", "hello"), text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=PATIENCE, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("hearsay enqueue QUEUE PAYLOAD", done.stderr)

    def test_no_queue_or_group_gets_a_pattern_that_would_miss_its_jobs(self):
        before = self.settings()
        for pattern, advice in DOUBTFUL.items():
            for line in MAKE_JOBS:
                done = self.type(line.format(shlex.quote(pattern)))
                self.assertEqual((done.returncode, done.stderr.count(advice)), (1, 1), done)
            for op in "queue.create", "queue.set", "subscribe":
                self.assertRaisesRegex(Refused, "bad_topic", self.alpha.call, op, queue="mail", topics=["ok", pattern])
        self.assertEqual((self.settings(), self.alpha.call("groups")["groups"]), (before, []))
        self.alpha.call("queue.create", queue="literal", topics=["a?b"])
        self.assertEqual(self.type("publish a,b x --queue literal").returncode, 0)

    def test_no_reader_gets_such_a_pattern(self):
        for pattern, advice in DOUBTFUL.items():
            for line in READ_PATTERNS:
                done = self.type(line.format(shlex.quote(pattern)))
                self.assertEqual((done.returncode, done.stderr.count(advice)), (2, 1), done)
            for line in "clients {} --local", "withdraw --topic {}":
                self.assertEqual(self.type(line.format(shlex.quote(pattern))).stderr.count(advice), 1, line)
            with self.alpha.api() as program:
                self.assertIn(advice, program.call("subscribe", topics=[pattern])["warnings"][0])

    def test_input_that_would_be_ignored_is_refused_unless_it_is_meant_for_others(self):
        hearsay = shlex.join(map(str, self.alpha.command_line()))
        (self.cwd / "new").write_text("one\ntwo\n")

        def shell(line):
            return subprocess.run(["bash", "-c", line + "; exit $?"], stdin=subprocess.DEVNULL, cwd=self.cwd,
                                  capture_output=True, text=True, timeout=PATIENCE, check=False)

        for words in "publish t wrong", "set k wrong", "ask t wrong", "ask t":
            for form in "{} <new", "cat new | {}", "(sleep 0.5; cat new) | {}":
                done = shell(form.format(f"{hearsay} {words}"))
                self.assertEqual(done.returncode, 2, done)
                self.assertIn("would not be read", done.stderr)
        self.assertEqual(self.alpha.call("get", keys=["k"])["values"], [])
        loop = f"while read word; do {hearsay} publish t $word || exit; done"
        relay = shlex.quote(f"{hearsay} publish t relayed")
        for line in (f"{loop} <new", f"cat new | {loop}", f"true | {hearsay} publish t empty",
                     f"{hearsay} subscribe t --since 1h --count 1 --exec {relay}",
                     f"{hearsay} set k v --while-running grep -q two <new"):
            done = shell(line)
            self.assertEqual(done.returncode, 0, done)
        self.assertEqual(self.type("subscribe t --since 1h --lines").stdout.split(),
                         ["one", "two", "one", "two", "empty", "relayed"])

    def test_a_size_that_may_have_a_separator_of_thousands_is_doubted_in_a_file(self):
        (self.cwd / "draft.toml").write_text('[files]\nroom = "1.000GB"\nrate = "2.500MB/s"\n')
        said = self.type("config check draft.toml").stderr
        self.assertRegex(said, "warning: .*files.room.* write 1000GB")
        self.assertRegex(said, "warning: .*files.rate.* write 2500MB/s")

    def test_the_key_of_the_health_checks_is_refused_before_they_would_overwrite_it(self):
        self.assertRaisesRegex(Refused, "^reserved", self.alpha.call, "set", key="services", value="web,db")
        self.assertEqual(self.alpha.call("get", keys=["services"])["values"], [])


if __name__ == "__main__":
    unittest.main()
