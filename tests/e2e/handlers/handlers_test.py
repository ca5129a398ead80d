"""hearsay-handlers with a real daemon: commands that run for messages, as the user who runs this."""
import getpass
import os
import signal
import time
import unittest

from support.handlers import HandlersCase, sleeping
from support.restarts import RESTARTS, Publisher
from support.waiting import eventually


class Commands(HandlersCase):
    def test_a_command_has_the_payload_and_says_who_and_what(self):
        a, handlers = self.alone()
        handlers.write("job", 'echo "$HEARSAY_TOPIC $HEARSAY_NAME $(cat) $USER $(id -un)" >> $OUT; '
                              'echo started; exit 3', "retry = false", publisher="alpha")
        handlers.write("other", "echo wrong >> $OUT", publisher="beta")
        handlers.start()
        a.call("publish", b"v2 is out", topic="t")
        eventually(lambda: "ended with 3" in handlers.log, "the end of the command")
        me = getpass.getuser()
        self.assertEqual(handlers.lines(), [f"t alpha v2 is out {me} {me}"])
        self.assertIn("job.toml: started", handlers.log)
        eventually(lambda: handlers.status()["job.toml"]["failed"] == 1, "the status")
        table = a.command("handlers", "--file", str(a.folder / "run/status"))
        self.assertEqual(table.returncode, 0)
        self.assertRegex(table.stdout, r"job\.toml +t +\S+ +1 +1 .*ended with 3")

    def test_without_handlers_it_rests_when_the_daemon_has_ended(self):
        a, handlers = self.alone()
        handlers.begin()
        eventually(lambda: "0 handlers" in handlers.log, "it to look")
        a.stop()
        before = handlers.processor_time()
        time.sleep(3)
        self.assertLess(handlers.processor_time() - before, 0.2)
        a.start()
        handlers.write("job", "cat >> $OUT")
        eventually(lambda: a.call("status")["api"]["subscribers"] > 0, "it to subscribe")
        a.call("publish", b"x", topic="t")
        eventually(lambda: handlers.lines() == ["x"], "the command")

    def test_each_message_is_handled_once_over_restarts_of_everything(self):
        a, b, _ = self.network_of("alpha", "beta", "gamma")
        handlers = self.handlers_at(b)
        handlers.write_file(  # one process for each: other tests take the processors, too
            "job", f'[[on]]\ntopic = "t"\nfrom = ["alpha"]\nuser = "{getpass.getuser()}"\n'
                   f'run = ["/usr/bin/tee", "-a", "{handlers.ran}"]\nagain = true\n')
        handlers.start()
        publisher = Publisher(a, b"%d\n")
        for turn in range(RESTARTS):
            before = publisher.count
            eventually(lambda least=before + 100: publisher.count > least and handlers.lines(), "runs")
            b.stop(signal.SIGKILL if turn % 2 else signal.SIGTERM)
            b.start()
        publisher.stop()
        wanted = [str(number) for number in range(publisher.count)]
        eventually(lambda: set(wanted) <= set(handlers.lines()), "all runs", 100)
        time.sleep(1)  # for what runs twice
        self.assertEqual(sorted(handlers.lines(), key=int), wanted)

    def test_a_run_that_was_cut_off_runs_again_only_if_it_may(self):
        a, handlers = self.alone()
        handlers.write("once", 'echo once >> $OUT; sleep 60')
        handlers.write("again", 'echo again >> $OUT; sleep 60', "again = true")
        handlers.start()
        a.call("publish", b"x", topic="t")
        eventually(lambda: len(handlers.lines()) == 2, "both to run")
        handlers.stop()
        handlers.write("once", 'echo once >> $OUT')
        handlers.write("again", 'echo again >> $OUT', "again = true")
        handlers.start()
        eventually(lambda: handlers.lines().count("again") == 2, "one to run again")
        eventually(lambda: "was interrupted" in handlers.log, "the other to be reported")
        self.assertEqual(handlers.lines().count("once"), 1)
        eventually(lambda: handlers.status()["once.toml"]["cut_off"] == 1, "the status")

    def test_commands_that_hang_or_print_without_end_or_fork_are_ended(self):
        a, handlers = self.alone()
        handlers.write("hangs", "trap '' TERM; setsid sleep 61 & sleep 61", 'timeout = "1s"\nretry = false')
        handlers.write("prints", "yes", 'timeout = "1s"\nretry = false')
        handlers.write("quick", "echo quick >> $OUT")
        handlers.start()
        a.call("publish", b"x", topic="t")
        eventually(lambda: handlers.lines() == ["quick"], "the other one, meanwhile")
        eventually(lambda: handlers.log.count("took too long and was killed") == 2, "both ends")
        self.assertRegex(handlers.log, r"prints\.toml: printed \d+ bytes more")
        self.assertLess(len(handlers.log), 200_000)
        if os.getuid() == 0:
            eventually(lambda: not sleeping("61"), "what it left behind to end too")

    def test_commands_end_with_a_service_that_crashes(self):
        a, handlers = self.alone()
        handlers.write("long", "exec sleep 65")
        handlers.start()
        a.call("publish", b"x", topic="t")
        eventually(lambda: sleeping("65"), "it to run")
        handlers.stop(signal.SIGKILL)
        eventually(lambda: not sleeping("65"), "it to end")
        eventually(lambda: a.call("status")["api"]["subscribers"] == 0, "its connection to end")

    def test_a_mistake_stops_only_its_file_and_is_mended_while_it_runs(self):
        a, handlers = self.alone()
        handlers.write("good", "echo good >> $OUT")
        handlers.write_file("bad", '[[on]]\ntopci = "t"\n')
        handlers.start()
        a.call("publish", b"x", topic="t")
        eventually(lambda: handlers.lines() == ["good"], "the good one to run")
        self.assertIn('bad.toml:2:9: on.topci: unknown key', handlers.log)
        shown = a.command("handlers", "--file", str(a.folder / "run/status"))
        self.assertEqual(shown.returncode, 1)
        self.assertIn('did you mean "topic"', shown.stderr)
        handlers.write("bad", "echo mended >> $OUT", topic="u")
        eventually(lambda: "2 handlers" in handlers.log, "the file to be read again")
        a.call("publish", b"x", topic="u")
        eventually(lambda: handlers.lines() == ["good", "mended"], "the other one to run")

    def test_a_role_lets_a_host_in_and_is_taken_within_seconds(self):
        a, b = self.network_of("alpha", "beta")
        handlers = self.handlers_at(a)
        handlers.write("job", "cat >> $OUT", publisher="@ops")
        handlers.write("other", "cat >> $OUT", publisher="ops")
        handlers.start()
        numbers = iter(range(1000))

        def runs():
            """How many handlers run for one more message of beta."""
            number = str(next(numbers))
            b.call("publish", f"{number}\n".encode(), topic="t")
            time.sleep(0.5)
            return handlers.lines().count(number)

        self.assertEqual(runs(), 0)
        a.call("network.role", member="beta", name="ops")
        eventually(lambda: runs() == 2, "both to run", 10)
        a.call("network.role", member="beta", name="ops", on=False)
        eventually(lambda: runs() == 0, "none to run", 10)

    def test_a_message_is_not_lost_when_the_daemon_ends_before_it_says_who_has_the_role(self):
        a, handlers = self.alone()
        a.call("network.role", member="alpha", name="ops")
        handlers.write("job", "cat >> $OUT", publisher="@ops")
        handlers.start()
        handlers.process.send_signal(signal.SIGSTOP)
        a.call("publish", b"job\n", topic="t", lifetime=600)
        time.sleep(0.5)  # until it is on its way
        a.stop(signal.SIGKILL)
        handlers.process.send_signal(signal.SIGCONT)
        time.sleep(2.5)  # longer than the service waits for an answer
        a.start()
        eventually(lambda: handlers.lines() == ["job"], "it to run")

    def test_a_file_that_comes_while_the_daemon_is_away_costs_no_other(self):
        a, handlers = self.alone()
        handlers.write("old", "echo old >> $OUT")
        handlers.start()
        a.stop()
        handlers.write("new", "echo new >> $OUT", topic="u")
        eventually(lambda: "2 handlers" in handlers.log, "the file to be read")
        time.sleep(3)  # longer than the service waits for an answer
        a.start()
        for topic in ("t", "u"):
            eventually(lambda one=topic: a.call("publish", b"x", topic=one) and
                       {"t": "old", "u": "new"}[one] in handlers.lines(), f"the handler of {topic}")


if __name__ == "__main__":
    unittest.main(verbosity=2)
