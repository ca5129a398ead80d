"""Files of handlers that are written, spoilt, mended and removed while messages come."""
import shlex
import signal
import sys
import time
import unittest

from support.handlers import HandlersCase
from support.slow_api import slow_api
from support.waiting import eventually

# Runs until the test opens the gate.
GATED = 'n=$(cat); echo "begin $n" >> $OUT; until [ -e $OUT.gate ]; do sleep 0.1; done; echo "end $n" >> $OUT'
# A loop is named only if each run takes under a second (docs/decisions/execution.md#handlers). Beside other tests, a
# `hearsay publish` that is built with a sanitizer takes longer than that to start and end.
PUBLISH = shlex.join([sys.executable, "-I", "-S", "-c", r"""
import socket, sys
api = socket.socket(socket.AF_UNIX)
api.connect(sys.argv[1])
api.sendall(b'{"op":"publish","topic":"t","size":1}\nx')
api.recv(4096)
"""])


class Edits(HandlersCase):
    def setUp(self):
        super().setUp()
        self.a, self.handlers = self.alone()
        self.file = self.handlers.files / "job.toml"

    def say(self, *texts, topic="t"):
        for text in texts:
            self.a.call("publish", f"{text}\n".encode(), topic=topic)

    def expect(self, *lines):
        eventually(lambda: len(self.handlers.lines()) >= len(lines), f"the runs {lines}")
        self.assertEqual(self.handlers.lines(), list(lines))

    def edit(self, change):
        """Returns when the service has seen it."""
        before = self.handlers.log.count("handlers from")
        change()
        eventually(lambda: self.handlers.log.count("handlers from") > before, "the folder to be read")

    def test_the_last_good_version_goes_on_also_over_a_restart(self):
        self.handlers.write("job", "cat >> $OUT")
        self.handlers.start()
        self.edit(lambda: self.handlers.write_file("job", self.file.read_text() + "tiemout = 3\n"))
        self.say(1)
        self.expect("1")
        self.assertIn("job.toml: its last valid version stays in use", self.handlers.log)
        self.handlers.stop()
        self.say(2)
        self.handlers.start()
        self.expect("1", "2")

    def test_a_file_that_is_gone_or_empty_for_a_moment_misses_nothing(self):
        self.handlers.write("job", "cat >> $OUT")
        self.handlers.start()
        text = self.file.read_text()
        self.edit(self.file.unlink)
        self.say(1)
        self.edit(self.file.touch)
        self.say(2)
        self.file.write_text(text)
        self.expect("1", "2")

    def test_a_new_file_gets_what_came_since_it_was_written_in_order_and_nothing_older(self):
        self.say("older", topic="u")
        self.handlers.write("job", "cat >> $OUT")
        self.say(1)  # the service starts with its first file
        self.handlers.start()
        self.expect("1")
        self.edit(lambda: self.handlers.write("new", "cat >> $OUT", "mistake = 1", topic="u"))
        self.say(2, topic="u")
        self.handlers.write("new", "cat >> $OUT", topic="u")
        self.say(*range(3, 9), topic="u")
        self.expect(*"12345678")

    def catch_up_through(self, api):
        self.handlers.socket = self.enterContext(api)
        self.handlers.write("job", "cat >> $OUT")
        texts = [f"missed {number}" for number in range(4)]
        self.say(*texts)
        self.handlers.start()
        self.expect(*texts)

    def test_a_new_file_misses_nothing_when_the_daemon_reads_the_request_late(self):
        self.catch_up_through(slow_api(self.a, b'"since"', 0.5))

    def test_a_new_file_misses_nothing_when_the_daemon_replays_slowly(self):
        self.catch_up_through(slow_api(self.a, b"missed ", 0.4))

    def test_remarks_neighbours_and_another_name_leave_one_run_at_a_time(self):
        self.handlers.write("job", GATED)
        self.handlers.start()
        text = self.file.read_text()
        self.say(1)
        self.expect("begin 1")
        self.edit(lambda: self.handlers.write_file("job", "# a remark\n" + text))
        self.say(2)
        self.edit(lambda: self.handlers.write_file("job", text.replace('"t"', '"other"') + text))
        self.edit(lambda: self.file.rename(self.file.with_name("renamed.toml")))
        self.say(3)
        self.handlers.ran.with_suffix(".gate").touch()
        self.expect("begin 1", "end 1", "begin 2", "end 2", "begin 3", "end 3")

    def begin_with_two_waiting(self):
        self.handlers.write("job", GATED)
        self.handlers.start()
        self.say(1, 2, 3)
        self.expect("begin 1")
        eventually(lambda: self.handlers.status()["job.toml"]["waiting"] == 2, "two to wait")

    def test_what_waits_gets_the_new_command(self):
        self.begin_with_two_waiting()
        text = self.file.read_text().replace(f'{self.a.folder}/job.sh', f'/usr/bin/tee", "-a", "{self.handlers.ran}')
        self.edit(lambda: self.handlers.write_file("job", text))
        self.handlers.ran.with_suffix(".gate").touch()
        self.expect("begin 1", "end 1", "2", "3")

    def test_removing_a_file_stops_what_waits(self):
        self.begin_with_two_waiting()
        self.edit(self.file.unlink)
        self.handlers.ran.with_suffix(".gate").touch()
        eventually(lambda: "removed; 2 queued messages will not run" in self.handlers.log, "it to be told")
        self.expect("begin 1", "end 1")

    def test_a_handler_that_feeds_itself_on_three_hosts_is_named_and_slowed(self):
        hosts = self.network_of("one", "two", "three")
        services = [self.handlers_at(host) for host in hosts]
        for host, service in zip(hosts, services):
            service.write("job", f"echo >> $OUT; exec {PUBLISH} {host.socket}")
            service.start()
        hosts[0].call("publish", b"x", topic="t")
        for service in services:
            eventually(lambda one=service: "job.toml: a loop" in one.log, "the loop to be named")
        eventually(lambda: "a loop" in hosts[0].command("handlers", "--file", f"{hosts[0].folder}/run/status").stderr,
                   "`hearsay handlers` to name it")
        self.assertLess(min(len(service.lines()) for service in services), 100)
        # Three more runs have two pauses of a second between them, unless a run itself takes over a second.
        began = time.monotonic()
        for service, runs in [(service, len(service.lines())) for service in services]:
            eventually(lambda one=service, wanted=runs + 3: len(one.lines()) >= wanted, "three more runs")
        self.assertGreater(time.monotonic() - began, 1)


class AfterRestart(HandlersCase):
    """A daemon that has just started replays nothing until its neighbours have brought back what it had."""

    def start_without_neighbour(self, **options):
        """Three messages have come for a new file, and the host that still has them is paused."""
        alpha, beta = self.network_of("alpha", "beta")
        handlers = self.handlers_at(beta)
        handlers.write("job", "cat >> $OUT")
        alpha.call("publish", b"refetched after the restart", topic="other")
        eventually(lambda: beta.call("status")["counters"]["messages_delivered"] >= 1, "the first message")
        for number in "123":
            alpha.call("publish", f"{number}\n".encode(), topic="t", **options)
        eventually(lambda: beta.call("status")["counters"]["messages_delivered"] >= 4, "all messages")
        beta.stop()
        alpha.process.send_signal(signal.SIGSTOP)
        beta.start()
        return alpha, handlers.start()

    def catch_up(self, **options):
        alpha, handlers = self.start_without_neighbour(**options)
        time.sleep(1.5)  # longer than the service listens to a quiet daemon
        alpha.process.send_signal(signal.SIGCONT)
        eventually(lambda: sorted(handlers.lines()) == list("123"), "the three runs")

    def test_a_new_file_gets_the_messages_that_came_before(self):
        self.catch_up()

    def test_a_new_file_gets_the_durable_messages_that_came_before(self):
        self.catch_up(lifetime=86400)

    def test_the_log_says_so_if_no_neighbour_brings_them_in_time(self):
        _, handlers = self.start_without_neighbour()
        eventually(lambda: "messages may be missing" in handlers.log, "the warning")


if __name__ == "__main__":
    unittest.main(verbosity=2)
