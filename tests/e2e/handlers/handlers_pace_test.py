"""Each handler reads at its own pace, and a message is done only when its command has succeeded."""
import json
import re
import time
import unittest

from support import backlogs
from support.bursts import publish_numbers
from support.handlers import HandlersCase
from support.routes import await_route
from support.waiting import eventually

NUMBER = 'read -r n; [ "$n" ] || exit 0; '
FAILS_FOR_TWO = NUMBER + "echo $n >> $OUT; [ $n != 2 ] || [ -e $OUT.gate ] || exit 3"


def runs_of(handlers, name):
    return [int(line.split()[1]) for line in handlers.lines() if line.split()[0] == name]


def open_gate(handlers):
    handlers.ran.with_suffix(".gate").touch()


def await_subscriptions(host, count):
    eventually(lambda: host.call("status")["api"]["subscribers"] == count, f"{count} subscriptions")


def publish_by_default(host, number):
    """With the default lifetime."""
    backlogs.publish_numbers(host, [number], topic="t")


def await_backlogs(host, count):
    def listed():
        return host.call("clients", local=True)["hosts"][0]["clients"]
    eventually(lambda: sum("backlog" in one for one in listed()) == count, f"{count} backlogs")


class Bursts(HandlersCase):
    def check_burst(self, source, reader, prepare=lambda: None):
        """It is larger than what the daemon sends one subscription without confirmations."""
        handlers = self.handlers_at(reader)
        handlers.write("slow", NUMBER + "until [ -e $OUT.gate ]; do sleep 0.1; done; echo slow $n >> $OUT")
        handlers.write("fast", NUMBER + "echo fast $n >> $OUT")
        handlers.begin()
        await_subscriptions(reader, 2)
        prepare()
        numbers = list(range(40))
        publish_numbers(source, numbers, 500_000)
        eventually(lambda: runs_of(handlers, "fast") == numbers, "the fast handler, while the slow one is stuck")
        open_gate(handlers)
        eventually(lambda: runs_of(handlers, "slow") == numbers, "the slow handler")

    def test_a_slow_handler_loses_nothing_and_holds_up_no_other(self):
        self.check_burst(*self.network_of("source", "reader"))

    def test_the_same_on_a_route(self):
        source, reader, *_ = self.network_of("source", "reader", "c", "d", "e", config='[flood]\nrouted = ["t"]\n')
        self.check_burst(source, reader, lambda: await_route(self.enterContext(source.api()), "t"))


class Positions(HandlersCase):
    def alone_with_short_lifetime(self):
        a, = self.network_of("alpha", config=backlogs.SHORT_LIFETIME)
        return a, self.handlers_at(a)

    def test_more_handlers_than_a_user_has_names_each_get_every_message_once_over_a_restart(self):
        a, handlers = self.alone_with_short_lifetime()
        names = [f"h{number}" for number in range(18)]
        for name in names:
            handlers.write(name, NUMBER + f"echo {name} $n >> $OUT", "ordered = false" if name == "h1" else "")
        handlers.start()
        publish_numbers(a, [1])
        eventually(lambda: [one["runs"] for one in handlers.status().values()] == [1] * len(names), "the first runs")
        handlers.stop()
        publish_by_default(a, 2)
        await_backlogs(a, len(names))
        handlers.start()
        eventually(lambda: all(2 in runs_of(handlers, name) for name in names), "the second runs")
        self.assertEqual([runs_of(handlers, name) for name in names], [[1, 2]] * len(names))

    def restart_after(self, change):
        a, handlers = self.alone()
        handlers.write("job", NUMBER + "echo $n >> $OUT")
        handlers.start()
        publish_numbers(a, [1])
        eventually(lambda: handlers.has_count("job", "runs", 1), "the first run")
        handlers.stop()
        publish_numbers(a, [2])
        change(handlers)
        handlers.start()
        publish_numbers(a, [3])
        eventually(lambda: "3" in handlers.lines(), "the last run")
        self.assertEqual(handlers.lines(), ["1", "2", "3"])

    def test_a_file_that_was_renamed_meanwhile_keeps_its_position(self):
        self.restart_after(lambda handlers: (handlers.files / "job.toml").rename(handlers.files / "renamed.toml"))

    def test_a_pattern_that_was_widened_meanwhile_keeps_what_waits(self):
        self.restart_after(lambda handlers: handlers.write("job", NUMBER + "echo $n >> $OUT", topic="t*"))

    def test_a_backlog_outlasts_a_change_of_the_pattern(self):
        a, handlers = self.alone_with_short_lifetime()
        handlers.write("job", NUMBER + "echo $n >> $OUT")
        handlers.start().stop()
        publish_by_default(a, 1)
        await_backlogs(a, 1)
        handlers.write("job", NUMBER + "echo $n >> $OUT", topic="t*")
        handlers.start()
        eventually(lambda: handlers.lines() == ["1"], "the run")

    def test_a_backlog_outlasts_a_start_with_a_mistyped_topic_or_without_the_file(self):
        a, handlers = self.alone_with_short_lifetime()
        job = NUMBER + "echo $n >> $OUT"
        handlers.write("job", job)
        handlers.start().stop()
        mistakes = (lambda: handlers.write("job", job, topic="tt"), (handlers.files / "job.toml").unlink)
        for number, mistake in enumerate(mistakes):
            publish_by_default(a, number)
            await_backlogs(a, 1)
            mistake()
            handlers.begin()
            eventually(lambda n=number: handlers.log.count("no longer reads t;") > n, "the warning")
            if number == 0:
                handlers.stop()
            handlers.write("job", job)
            if number == 0:
                handlers.begin()
            eventually(lambda n=number: str(n) in handlers.lines(), "the run")
            await_backlogs(a, 0)
            handlers.stop()
        self.assertEqual(handlers.lines(), ["0", "1"])

    def test_an_interrupted_run_starts_again_after_its_default_lifetime(self):
        a, handlers = self.alone_with_short_lifetime()
        handlers.write("job", NUMBER + "echo $n >> $OUT; [ -e $OUT.gate ] || sleep 60", "again = true")
        handlers.start()
        publish_by_default(a, 1)
        eventually(handlers.lines, "the first run")
        handlers.stop()
        await_backlogs(a, 1)
        time.sleep(1)  # the lifetime, counted from the start of the run
        open_gate(handlers)
        handlers.start()
        eventually(lambda: handlers.lines() == ["1", "1"], "the second run")

    def test_once_does_not_run_from_a_backlog_what_another_host_may_have_run(self):
        a, b = self.network_of("alpha", "beta", config=backlogs.SHORT_LIFETIME)
        present, away = self.handlers_at(a), self.handlers_at(b)
        for handlers in (present, away):
            handlers.write("job", NUMBER + "echo $n >> $OUT", "once = true")
            handlers.start()
            await_subscriptions(handlers.daemon, 2)  # its messages, and the bids
        away.stop()
        with b.api() as api:
            api.call("subscribe", topics=["duty/*"])
            api.call("publish", b"1\n", topic="t")
            while b"takes" not in (word := api.next_event("message"))[1]:
                pass
        eventually(present.lines, "the run")
        time.sleep(word[0]["lifetime"] + 1)
        present.stop()
        away.start()
        publish_numbers(b, [2])
        eventually(away.lines, "a run on the host that was away")
        self.assertEqual((present.lines(), away.lines()), (["1"], ["2"]))
        self.assertIn("another may have run it", away.log)

    def test_a_new_table_above_a_handler_does_not_take_its_position(self):
        def insert(handlers):
            text = (handlers.files / "job.toml").read_text()
            handlers.write_file("job", re.sub(r"run = .*", 'run = ["/bin/true"]', text) + text)
        self.restart_after(insert)

    def test_a_state_without_positions_misses_and_repeats_nothing(self):
        self.restart_after(lambda handlers: (handlers.daemon.folder / "runs/subscriptions").unlink())

    def test_a_backlog_outlasts_the_loss_of_the_positions(self):
        a, handlers = self.alone()
        handlers.write("job", NUMBER + "echo $n >> $OUT; [ $n != 1 ] || sleep 60")
        publish_numbers(a, (1, 2))  # before the service has copied the file
        handlers.start()
        eventually(handlers.lines, "the first run")
        handlers.stop()
        (a.folder / "runs/subscriptions").unlink()
        handlers.start()
        eventually(lambda: handlers.lines() == ["1", "2"], "the second run")

    def test_a_removed_handler_gives_its_name_back(self):
        a, handlers = self.alone()
        handlers.write("job", "true")
        handlers.start()
        record = a.folder / "runs/subscriptions"
        name = json.loads(record.read_text())[0]["name"]
        handlers.write("job", "true", topic="u")
        eventually(lambda: name not in record.read_text(), "the old name to be released")
        self.assertIn("no durable subscription", a.command("unsubscribe", name).stderr)


class Failures(HandlersCase):
    def begin(self, more=""):
        self.a, self.handlers = self.alone()
        self.handlers.write("job", FAILS_FOR_TWO, more)
        self.handlers.start()
        publish_numbers(self.a, (1, 2, 3))

    def await_runs(self, pattern):
        eventually(lambda: "3" in self.handlers.lines(), "the last message")
        self.assertRegex("".join(self.handlers.lines()), f"^{pattern}$")

    def test_a_failure_is_retried_also_after_a_restart(self):
        self.begin()
        eventually(lambda: "attempt 2 " in self.handlers.log, "two failures")
        self.handlers.stop()
        open_gate(self.handlers)
        self.handlers.start()
        self.await_runs("1222+3")

    def test_a_handler_that_runs_once_in_the_network_retries_on_its_host(self):
        self.begin("once = true")
        eventually(lambda: "attempt 1 " in self.handlers.log, "the failure")
        open_gate(self.handlers)
        self.await_runs("122+3")

    def test_a_failure_is_shown_with_the_command_that_skips_it(self):
        self.begin()
        eventually(lambda: "--skip" in self.handlers.shown().stderr, "`hearsay handlers` to show it")
        eventually(lambda: "is retrying" in self.a.command("status").stdout, "`hearsay status` to show it")
        self.assertIn("no handler is retrying", self.handlers.shown("--skip", "00/0").stderr)
        message = re.search("--skip (.*)`", self.handlers.shown().stderr)[1]
        self.assertEqual(self.handlers.shown("--skip", message).returncode, 0)
        self.await_runs("12+3")
        eventually(lambda: self.handlers.shown().returncode == 0, "the problem to end")

    def test_requests_are_answered_while_a_message_waits_for_its_retry(self):
        self.begin("answer = true")
        eventually(lambda: "attempt 1 " in self.handlers.log, "the failure")
        self.assertEqual(self.a.command("ask", "t", "7", "--one").returncode, 0)
        self.assertNotIn("3", self.handlers.lines())

    def test_a_final_exit_code_is_not_retried(self):
        self.begin("final_exit_code = 3")
        self.await_runs("123")

    def test_retries_can_be_turned_off(self):
        self.begin("retry = false")
        self.await_runs("123")


if __name__ == "__main__":
    unittest.main(verbosity=2)
