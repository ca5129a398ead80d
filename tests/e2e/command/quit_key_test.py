"""`q` quits `hearsay top`, and the terminal is restored however the command ends."""
import os
import pty
import select
import signal
import subprocess
import termios
import unittest

from support.harness import Case
from support.waiting import PATIENCE, eventually


class Terminal:
    """A session on a pseudo-terminal, which is the controlling terminal of `words`."""

    def __init__(self, case, words):
        self.master, self.slave = pty.openpty()
        case.addCleanup(os.close, self.master)
        case.addCleanup(os.close, self.slave)
        self.before = self.settings()
        self.process = subprocess.Popen(
            ["env", "--default-signal", "TERM=xterm", "setsid", "--ctty", *words],
            stdin=self.slave, stdout=self.slave, stderr=self.slave, cwd=case.folder)
        case.addCleanup(self.process.wait)
        case.addCleanup(self.process.kill)

    def settings(self):
        return termios.tcgetattr(self.slave)

    def type(self, keys):
        os.write(self.master, keys.encode())

    def expect(self, text):
        shown = b""

        def is_shown():
            nonlocal shown
            while select.select([self.master], [], [], 0)[0]:
                shown += os.read(self.master, 65536)
            return text.encode() in shown

        eventually(is_shown, f"{text!r} on the terminal")


class QuitKey(Case):
    def setUp(self):
        super().setUp()
        self.alpha = self.daemon("alpha").start()

    def top(self, *options, interval="100ms"):
        terminal = Terminal(self, self.alpha.command_line("top", "--interval", interval, *options))
        eventually(lambda: terminal.settings() != terminal.before, "top to read single keys")
        return terminal

    def assert_ends(self, terminal, code):
        self.assertEqual(terminal.process.wait(PATIENCE), code)
        self.assertEqual(terminal.settings(), terminal.before)

    def test_q_quits_without_waiting_for_the_next_update(self):
        terminal = self.top(interval="1h")
        terminal.type("xq")
        self.assert_ends(terminal, 0)

    def test_other_keys_do_not_quit(self):
        terminal = self.top("--reconnect")
        terminal.type("x\n")
        for _ in range(2):
            terminal.expect("Press q to quit.")
        self.assertIsNone(terminal.process.poll())

    def test_signals_restore_the_terminal(self):
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGPIPE):
            with self.subTest(number.name):
                terminal = self.top()
                terminal.process.send_signal(number)
                self.assert_ends(terminal, -number)

    def test_the_last_update_restores_the_terminal(self):
        terminal = Terminal(self, self.alpha.command_line("top", "--interval", "50ms", "--count", "2"))
        self.assert_ends(terminal, 0)

    def test_a_daemon_that_stops_ends_top_or_is_awaited_until_q(self):
        ending, waiting = self.top(), self.top("--reconnect")
        self.alpha.stop()
        self.assert_ends(ending, 3)
        waiting.expect("hearsay: ")
        waiting.type("q")
        self.assert_ends(waiting, 0)

    def test_a_suspended_job_restores_the_terminal_until_it_continues(self):
        # Unlike bash, dash does not repair the terminal when a job stops.
        script = '"$@"; echo suspended; read line; fg'
        terminal = Terminal(self, ["dash", "-mc", script, "dash",
                                   *self.alpha.command_line("top", "--interval", "100ms")])
        terminal.expect("Press q to quit.")
        terminal.type("\x1a")
        terminal.expect("suspended")
        self.assertEqual(terminal.settings(), terminal.before)
        terminal.type("\n")
        eventually(lambda: terminal.settings() != terminal.before, "top to read single keys again")
        terminal.type("q")
        self.assert_ends(terminal, 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
