"""What goes to a command beside its words, and its output as it comes."""
import json
import os
import pathlib
import shlex
import signal
import subprocess
import unittest

from support.runs import RunCase
from support.waiting import PATIENCE


class Streams(RunCase):
    def with_input(self, stdin, *words):
        return subprocess.run(self.a.command_line("run", "--to", "kind=web", *words), stdin=stdin,
                              capture_output=True, text=True, timeout=PATIENCE, check=False)

    def pipe_of(self, data):
        ours, theirs = os.pipe()
        self.addCleanup(os.close, ours)
        os.write(theirs, data)
        os.close(theirs)
        return ours

    def test_a_reader_that_goes_away_is_told_where_the_run_stands(self):
        self.hosts("beta", "gamma")
        run = self.begin("--live", "--at-once", "1", *self.script("for i in $(seq 600); do echo; sleep 0.1; done"))
        run.stdout.readline()
        run.stdout.close()
        errors = run.stderr.read()
        self.assertEqual(run.wait(PATIENCE), -signal.SIGPIPE)
        self.assertIn("goes on: beta\nnot run: gamma\n", errors)
        self.assertEqual(self.hinted(errors, "--stop").returncode, 0)

    def test_input_that_would_not_be_sent_is_refused_unless_a_script_is_reading_it(self):
        self.hosts("beta")
        pathlib.Path(self.folder, "new").write_text("one\ntwo\n")
        kept = pathlib.Path(self.folder, "kept")
        kept.write_text("old")
        run = shlex.join(map(str, self.a.command_line("run", "--to", "beta", "--")))

        def shell(line):
            return subprocess.run(["bash", "-c", line + "; exit $?"], stdin=subprocess.DEVNULL, cwd=self.folder,
                                  capture_output=True, text=True, timeout=PATIENCE, check=False)

        # This writer prints only once the run has ended.
        late = "(until [ -e over ]; do sleep 0.1; done; cat new) | ({}; code=$?; touch over; exit $code)"
        for line in ("{} <new", "timeout 1m {} <new", "{} <<<text", "cat new | timeout 1m {}",
                     "cat new | ({}; exit $?)", late):
            done = shell(line.format(f"{run} tee {kept}"))
            self.assertEqual((done.returncode, kept.read_text()), (2, "old"), line)
            self.assertIn("--stdin", done.stderr)
        for line in (f"while read word; do {run} echo $word; done <new",
                     f"cat new | while read word; do {run} echo $word </dev/null; done"):
            self.assertEqual(shell(line).stdout, "beta: exit 0\n  one\nbeta: exit 0\n  two\n", line)

    def test_the_idle_pipe_of_a_parent_is_no_input(self):
        self.hosts("beta")
        ours, theirs = os.pipe()
        with open(ours) as idle, open(theirs, "w"):
            done = self.with_input(idle, "echo", "ran")
        self.assertEqual((done.returncode, done.stdout, done.stderr), (0, "beta: exit 0\n  ran\n", ""))

    def test_input_script_directory_and_variables_arrive_and_unsent_input_is_left_alone(self):
        self.hosts("beta")
        waiting = self.pipe_of(b"new\n")
        done = self.with_input(waiting, "cat")
        self.assertEqual((done.returncode, done.stdout, done.stderr.count("--stdin")), (2, "", 1))
        done = self.with_input(waiting, "--stdin", "cat")
        self.assertEqual((done.stdout, done.stderr), ("beta: exit 0\n  new\n", ""))

        script = pathlib.Path(self.folder) / "my script.sh"
        text = '#!/bin/sh\necho "$1|$PWD|$A|$B"\ncat\n'
        windows = text.replace("\n", "\r\n")
        for saved, later in ((text.encode(), ["--later", "1h"]), (windows.encode("utf-8-sig"), []),
                             (windows.encode(), []), (text.replace("\n", "\r").encode(), [])):
            script.write_bytes(saved)
            done = self.with_input(self.pipe_of(b"in\n"), *later, "--script", str(script), "--stdin", "--chdir", "/usr",
                                   "--env", "A=x=$y", "--env", "B=[a,b]", "--", "--to me")
            self.assertEqual(done.stdout, "beta: exit 0\n  --to me|/usr|x=$y|[a,b]\n  in\n")

        for encoding in ("utf-16", "utf-16-le"):
            script.write_bytes(windows.encode(encoding))
            done = self.with_input(self.pipe_of(b""), "--script", str(script))
            self.assertEqual((done.stdout, done.returncode), ("", 1))
            self.assertIn("my script.sh is not UTF-8", done.stderr)

        script.write_bytes(bytes(70_000))
        with open("/dev/zero", "rb") as endless:
            for words, told in ((["--stdin", "cat"], "larger than 1 MiB"), (["--script", "/none"], "No such file"),
                                (["--script", str(script), "--later", "1h"], "64 KiB"),
                                (["--env", "A", "true"], "NAME=VALUE"),
                                (["--env", "HEARSAY_USER=root", "true"], "HEARSAY_*")):
                done = self.with_input(endless, *words)
                self.assertEqual((done.stdout, done.returncode != 0), ("", True))
                self.assertIn(told, done.stderr)

    def test_live_lines_come_before_the_end_with_errors_apart_and_none_is_left_out(self):
        self.hosts("beta", "gamma")
        run = self.begin("--live", *self.script("printf 'fir'; echo oops >&2; printf 'st\\033\\n'; gate; printf last"))
        self.assertEqual(sorted(run.stdout.readline() for _ in range(2)), ["beta: first\\x1b\n", "gamma: first\\x1b\n"])
        self.open_gate()
        shown, errors = run.communicate(timeout=PATIENCE)
        self.assertEqual((run.returncode, sorted(shown.splitlines())), (0, ["beta: last", "gamma: last"]))
        self.assertEqual(sorted(errors.splitlines()), ["beta, gamma (2 hosts): exit 0", "beta: oops", "gamma: oops"])

        shown = self.a.command("run", "--live", "--to", "beta", "seq", "300000").stdout  # twice the target's buffer
        self.assertTrue(shown == "".join(f"beta: {number}\n" for number in range(1, 300_001)), len(shown))
        lines = self.a.command("run", "--live", "--json", "--later", "1h", "--to", "beta", "printf", "a\\n\\377").stdout
        text, raw, result, _ = map(json.loads, lines.splitlines())
        self.assertEqual((text["line"], text["stream"], raw["line_base64"], result["status"]),
                         ("a", "stdout", "/w==", "ok"))

    def test_a_signal_ends_a_live_run_whose_output_never_pauses(self):
        self.hosts("beta")
        run = self.begin("--live", "--timeout", "30s", "yes", "y" * 1000)
        run.stdout.readline()
        run.send_signal(signal.SIGTERM)
        errors = run.communicate(timeout=PATIENCE)[1]
        self.assertIn("goes on: beta", errors)
        self.assertEqual(self.hinted(errors, "--stop").returncode, 0)

    def test_a_capped_timeout_and_the_true_size_are_told(self):
        self.hosts("beta")
        done = self.on_web("--timeout", "2h", "--json", "head", "-c", "1000000", "/dev/zero")
        result = json.loads(done.stdout.splitlines()[0])
        self.assertEqual((done.returncode, result["size"], result["capped_timeout"]), (0, 1_000_000, 3600))
        self.assertIn("beta: --timeout is capped at 3600 s", done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
