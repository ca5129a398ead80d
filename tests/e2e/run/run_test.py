"""`hearsay run` on real hosts."""
import base64
import json
import os
import pty
import select
import signal
import unittest

from support.runs import RunCase
from support.waiting import PATIENCE, eventually


class Run(RunCase):
    def test_slips_run_nothing_and_do_not_look_like_success(self):
        self.hosts("beta")
        noting = self.script("echo ran >> $OUT")
        for words, code, said in ((["run", *noting, "--to", "alpha"], 2, "run --to alpha -- sh"),
                                  (["once", "--", "echo", *noting], 2, "NAME is missing"),
                                  (["hold", "--prefer", "beta", "--", "echo", *noting], 2, "NAME is missing"),
                                  (["run", "--stop", "ab" * 16 + "/0", "--to", "beta"], 1, "knows the run")):
            done = self.a.command(*words)
            self.assertEqual(done.returncode, code, words)
            self.assertIn(said, done.stderr)
        self.assertEqual(self.written(), [])
        self.assertEqual(self.a.command("once", "job", "--", "echo", "[a,b]", "--to").stdout, "[a,b] --to\n")

    def test_without_a_network_it_says_so_at_once(self):
        done = self.daemon("alone").start().command("run", "--", "true")
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertIn("in no network yet", done.stderr)

    def test_equal_outputs_are_grouped_and_all_others_are_named(self):
        *_, dead = self.hosts("web2", "web10", "web3", "web4")
        done = self.on_web("echo", "up")
        self.assertEqual((done.returncode, done.stdout, done.stderr),
                         (0, "web2, web3, web4, web10 (4 hosts): exit 0\n  up\n", ""))
        dead.stop(signal.SIGKILL)
        eventually(lambda: self.a.members()["web4"]["state"] == "failed", "its death")
        done = self.a.command("run", "--", *self.script("echo up; [ $HOST != web3 ] || { echo no >&2; exit 100; }"))
        self.assertEqual((done.returncode, done.stdout.splitlines()), (1, [
            "web2, web10 (2 hosts): exit 0", "  up", "web3: exit 100", "  up", "  no", 'web3: exit 100, "no"',
            "does not allow it: alpha", "off: web4"]))

    def test_a_role_or_a_key_allows_it_and_a_name_does_not(self):
        beta, gamma = self.hosts("beta", "gamma")
        key = beta.call("key")["short"]
        self.allow(self.a, key)
        self.assertEqual(beta.command("run", "true").stdout, "alpha: exit 0\ndoes not allow it: beta, gamma\n")
        namesake = self.daemon(key).start()
        namesake.call("network.join", token=self.a.call("network.token")["token"], seeds=[self.a.address()])
        eventually(lambda: "alpha" in namesake.members() and key in self.a.members(), "it to join")
        self.assertEqual(namesake.command("run", "--to", "alpha", "true").stdout, "does not allow it: alpha\n")
        file = self.services["gamma"].files / "run.toml"
        for word in ("alpha", "*"):
            file.write_text(f'[run]\nfrom = ["{word}"]\nuser = "root"\n')
            self.assertIn(f'run.from: "{word}" proves nothing', gamma.command("config", "check", str(file)).stderr)
        file.unlink()
        self.assertEqual(self.on_web("true").stdout, "beta: exit 0\ndoes not allow it: gamma\n")

    def test_what_was_typed_arrives_and_what_is_shown_moves_no_cursor(self):
        self.hosts("beta")
        words = [b"a b", b"'\"", b"x\ny", b"$(id)", b"", b"--json", b"--a=", b"[a,b]", b"{}", b"%%", b"--", b"-h",
                 b"status", b"caf\xe9", b"\x1b[2J\r\xc2\x9b\t."]
        for parting, words in ((["--"], words), ([], [word for word in words if word != b"--json"])):
            result, end = map(json.loads, self.on_web("--json", *parting, "printf", "%s|", *words).stdout.splitlines())
            self.assertEqual(base64.b64decode(result["output_base64"]), b"|".join(words) + b"|")
            self.assertEqual((result["label"], result["exit"], end["hosts"], end["ok"]), ("beta", 0, 1, 1))
        self.assertEqual(self.on_web("printf", "%s", words[-1]).stdout, "beta: exit 0\n  \\x1b[2J\\r\\xc2\\x9b\t.\n")
        self.assertNotIn("\x1b", self.services["beta"].log)

    def test_limits_and_wrong_use_are_told(self):
        self.hosts("beta")
        self.assertEqual(self.on_web("--timeout", "1s", "sleep", "60").stdout, "beta: took too long and was killed\n")
        self.assertIn('exit 127, "cannot run nothing-here: No such', self.on_web("nothing-here").stdout)
        long = self.on_web("seq", "200000").stdout
        self.assertRegex(long, r"(?s)^beta: exit 0\n  1\n.*\[\d+ bytes left out\].*\n  200000\n$")
        for words, told in (([], "a command is needed"), (["df -h"], "-- sh -c 'df -h'"),
                            (["--later", "5min", "true"], "1h to 30d"), (["--results", "../x"], "not the id"),
                            (["--later", "2h", "--results", "abcdef"], "excludes"),
                            (["--to", "a=b", "true"], "no host matches"), (["echo", "x" * 70000], "64 KiB")):
            done = self.a.command("run", *words)
            self.assertIn(told, done.stderr)
            self.assertNotEqual(done.returncode, 0)

    def test_a_rolling_run_goes_by_name_and_stops_at_the_first_failure(self):
        self.hosts("web10", "web2", "web1")
        done = self.on_web("--at-once", "1", *self.script(
            "echo $HOST >> $OUT; sleep 0.2; echo end >> $OUT; [ $HOST != web2 ]"))
        self.assertEqual((done.returncode, done.stdout), (1, "web1: exit 0\nweb2: exit 1\nnot run: web10\n"))
        self.assertEqual(self.written(), ["web1", "end", "web2", "end"])

    def test_a_signal_says_what_goes_on_and_how_to_end_it(self):
        self.hosts("beta")
        run = self.begin(*self.script("echo $$ >> $OUT; exec sleep 60"))
        pid, = eventually(self.written, "it to begin")
        self.assertEqual(self.on_web("true").returncode, 0, "another one runs beside it")
        run.send_signal(signal.SIGINT)
        shown, errors = run.communicate(timeout=PATIENCE)
        self.assertEqual((run.returncode, shown), (130, "goes on: beta\n"))
        self.assertEqual(self.hinted(errors, "--results").stdout, "goes on: beta\n")
        stopped = self.hinted(errors, "--stop")
        self.assertEqual((stopped.returncode, stopped.stdout), (0, "beta: was stopped\n"))
        self.assertFalse(os.path.exists(f"/proc/{pid}"))

    def test_a_terminal_shows_progress_and_is_asked_whether_to_stop(self):
        self.hosts("beta")
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        run = self.begin(*self.script("echo x >> $OUT; exec sleep 60"), stdin=theirs, stderr=theirs,
                         env={"TERM": "xterm"})
        eventually(self.written, "it to begin")
        run.send_signal(signal.SIGINT)
        seen = b""
        while b"[y/N]" not in seen and select.select([ours], [], [], PATIENCE)[0]:
            seen += os.read(ours, 4096)
        self.assertIn(b"0 of 1 done, 0 failed, 1 running", seen)
        os.write(ours, b"y\n")
        self.assertEqual(run.communicate(timeout=PATIENCE)[0], "beta: was stopped\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
