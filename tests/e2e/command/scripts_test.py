"""What scripts do with the command: pipes whose ends go away, and a daemon that is restarted."""
import os
import pathlib
import signal
import subprocess
import threading
import time
import unittest

from support.api import Refused
from support.harness import HEARSAYD, Case
from support.waiting import PATIENCE, SLACK, eventually


class Scripts(Case):
    def setUp(self):
        super().setUp()
        self.alpha = self.daemon("alpha").start()
        self.alpha.call("network.create", name="office")

    def start(self, *words, **options):
        process = subprocess.Popen(self.alpha.command_line(*words), text=True,
                                   **{"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE,
                                      "stderr": subprocess.PIPE, **options})
        self.addCleanup(self.end, process)
        return process

    @staticmethod
    def end(process):
        process.kill()
        process.wait()
        for file in (process.stdin, process.stdout, process.stderr):
            if file:
                file.close()

    def subscribers(self, count):
        eventually(lambda: self.alpha.call("status")["api"]["subscribers"] == count,
                   f"{count} subscribers")

    def restart(self, away=0.0):
        self.alpha.stop()
        time.sleep(away)
        self.alpha.start()

    def test_a_subscriber_ends_when_its_reader_has_gone(self):
        for words in (("subscribe", "t", "--lines"), ("subscribe", "t", "--json"), ("events",)):
            with self.subTest(words):
                reader = self.start(*words)
                self.subscribers(1)
                reader.stdout.close()
                self.assertEqual(reader.wait(10), -signal.SIGPIPE)
                self.subscribers(0)

    def test_a_subscriber_ends_when_nobody_reads_what_its_commands_print(self):
        reader = self.start("subscribe", "t", "--exec", "cat")
        self.subscribers(1)
        reader.stdout.close()
        self.assertEqual(reader.wait(10), 128 + signal.SIGPIPE)

    def test_one_whose_output_is_closed_does_not_spin(self):
        command = " ".join(self.alpha.command_line("subscribe", "t"))
        reader = subprocess.Popen(["sh", "-c", f"exec {command} >&-"], stdin=subprocess.DEVNULL)
        self.addCleanup(self.end, reader)
        self.subscribers(1)
        time.sleep(0.5)
        used = sum(map(int, pathlib.Path(f"/proc/{reader.pid}/stat").read_text().split()[13:15]))
        self.assertLess(used / os.sysconf("SC_CLK_TCK"), 0.2)

    def test_what_is_printed_to_a_closed_stream_does_not_reach_the_daemon(self):
        def run(closing, *words):
            return subprocess.run(["sh", "-c", f'exec "$@" {closing}', "sh", *self.alpha.command_line(*words)],
                                  stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE * SLACK)

        self.alpha.call("publish", b'{"op":"set","key":"from-payload","value":"x"}', topic="t")
        done = run(">&-", "subscribe", "t", "--lines", "--since=1min", "--count=1")
        self.assertEqual(self.alpha.call("get", keys=["from-payload"])["values"], [])
        self.assertEqual(done.returncode, 1)
        self.assertIn("cannot write to standard output", done.stderr)

    def test_a_daemon_without_standard_streams_stops_cleanly(self):
        self.alpha.stop()
        self.alpha.process = subprocess.Popen(
            ["sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh", HEARSAYD, "--config", self.alpha.config_file])
        eventually(self.alpha.answers, "the daemon to answer")
        self.assertEqual(self.alpha.stop(), 0)

    def test_one_whose_starter_ignores_broken_pipes_says_why_it_ends(self):
        reader = self.start("subscribe", "t", restore_signals=False)
        self.subscribers(1)
        reader.stdout.close()
        self.assertEqual(reader.wait(10), 1)
        self.assertIn("cannot write to standard output", reader.stderr.read())

    def test_a_search_that_has_found_its_line_ends_the_pipe(self):
        command = " ".join(self.alpha.command_line("subscribe", "t", "--lines"))
        shell = subprocess.Popen(["sh", "-c", f"{command} | grep -m1 done"], text=True,
                                 stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        self.addCleanup(self.end, shell)
        self.subscribers(1)
        self.alpha.call("publish", b"done", topic="t")
        self.assertEqual(shell.communicate(timeout=10)[0], "done\n")

    def test_lines_are_published_over_a_restart_and_none_is_lost(self):
        publisher = self.start("publish", "t", "--lines", stdin=subprocess.PIPE)
        reader = self.start("subscribe", "t", "--lines", "--reconnect")
        self.subscribers(1)
        lines = [f"line {number}" for number in range(400)]

        def write():
            for line in lines:
                publisher.stdin.write(line + "\n")
                publisher.stdin.flush()
                time.sleep(0.01)

        writer = threading.Thread(target=write)
        writer.start()
        for away in (0.0, 0.5):
            time.sleep(0.5)
            self.restart(away)
        writer.join()
        publisher.stdin.close()
        self.assertEqual(publisher.wait(20), 0, publisher.stderr.read())
        got = []
        while len(got) < len(lines):  # one that was on its way may come twice, never none
            line = reader.stdout.readline().rstrip("\n")
            if line not in got:
                got.append(line)
        self.assertEqual(sorted(got), sorted(lines))

    def test_a_line_that_waits_for_a_daemon_is_sent_when_it_is_there(self):
        publisher = self.start("publish", "t", "--lines", stdin=subprocess.PIPE)
        eventually(lambda: self.alpha.call("status")["api"]["clients"] == 2, "the connection")
        self.alpha.stop()
        publisher.stdin.write("early\n")
        publisher.stdin.flush()
        time.sleep(0.5)
        self.alpha.start()
        publisher.stdin.close()
        self.assertEqual(publisher.wait(20), 0, publisher.stderr.read())
        self.assertEqual(self.alpha.command("subscribe", "t", "--lines", "--since", "1min", "--count",
                                            "1", "--timeout", "10s").stdout, "early\n")

    def test_a_subscriber_waits_for_the_daemon_if_it_is_told_to(self):
        for words in (("--lines",), ("--exec", "sh -c 'cat; echo'")):
            with self.subTest(words):
                reader = self.start("subscribe", "t", "--reconnect", "--count", "2", *words)
                self.subscribers(1)
                self.alpha.call("publish", b"one", topic="t")
                self.assertEqual(reader.stdout.readline(), "one\n")
                self.restart()
                self.alpha.call("publish", b"two", topic="t")
                self.assertEqual(reader.stdout.readline(), "two\n")
                self.assertEqual(reader.wait(20), 0)

    def test_a_handler_may_finish_when_it_is_told_to_end(self):
        reader = self.start("subscribe", "t", "--exec", "sh -c 'trap \"sleep 0.3; echo saved; exit\" "
                            "TERM; echo begun; while :; do sleep 0.01; done'")
        self.subscribers(1)
        self.alpha.call("publish", b"", topic="t")
        self.assertEqual(reader.stdout.readline(), "begun\n")
        reader.terminate()
        self.assertEqual(reader.stdout.readline(), "saved\n")
        self.assertEqual(reader.wait(20), 128 + signal.SIGTERM)

    def test_all_connections_taken_is_told_each_time(self):
        beta = self.daemon("beta")
        config = beta.config_file.read_text()
        beta.config_file.write_text(config.replace("[api]\n", "[api]\nclients = 2\n"))
        beta.start()

        def taken():
            """One that has closed may still be counted."""
            api = beta.api()
            try:
                return api.call("ping") and api
            except (Refused, ConnectionError):
                api.close()
                return None

        held = [eventually(taken, "a connection")]
        self.addCleanup(lambda: [api.close() for api in held])
        for _ in range(2):
            while more := taken():  # beyond `clients` some are kept for root
                held.append(more)
            time.sleep(0.2)
        for _ in range(20):
            for words, code in ((("check",), 3), (("status",), 1), (("publish", "t", "x"), 1)):
                result = beta.command(*words)
                self.assertEqual(result.returncode, code)
                self.assertIn(f"there are {len(held)} open connections",
                              result.stdout + result.stderr)

    def test_a_hung_daemon_is_told_to_monitoring_before_it_gives_up(self):
        self.alpha.process.send_signal(signal.SIGSTOP)
        self.addCleanup(self.alpha.process.send_signal, signal.SIGCONT)
        began = time.monotonic()
        result = self.alpha.command("check")
        self.assertLess(time.monotonic() - began, 9)
        self.assertEqual(result.returncode, 2)
        self.assertIn("CRITICAL - hearsayd does not answer", result.stdout)


if __name__ == "__main__":
    unittest.main(verbosity=2)
