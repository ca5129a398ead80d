"""`hearsay subscribe` loses nothing to its own slowness, keeps the order, and confirms only what has succeeded."""
import re
import shlex
import signal
import subprocess
import unittest

from support.bursts import publish_numbers
from support.harness import Case
from support.routes import await_route
from support.subscriber import Subscriber
from support.waiting import PATIENCE, eventually


class Flooded(Case):
    def start(self):
        self.source, self.reader = self.network_of("source", "reader")

    def prepare(self):
        """Between the subscription and the burst."""

    def test_a_pipe_that_pauses_gets_a_whole_burst_in_order(self):
        self.start()
        pipe = self.enterContext(subprocess.Popen(self.reader.command_line("subscribe", "t", "--lines"), text=True,
                                                  stdout=subprocess.PIPE))
        self.addCleanup(pipe.kill)
        eventually(lambda: self.reader.call("status")["api"]["subscribers"] == 1, "the subscription")
        self.prepare()
        count = 160  # twice api.subscriber_queue
        publish_numbers(self.source, range(count), 100_000)
        eventually(lambda: self.reader.call("status")["counters"]["messages_delivered"] >= count, "the burst")
        numbers = (int(line) for line in pipe.stdout if line.strip())
        publish_numbers(self.source, [count])
        self.assertEqual(list(iter(numbers.__next__, count)), list(range(count)))

    def test_commands_run_one_at_a_time_for_a_whole_burst(self):
        self.start()
        gate = self.reader.folder / "gate"
        script = f'read -r n; [ "$n" ] || exit 0; echo begin $n; until [ -e {gate} ]; do sleep 0.1; done; echo end $n'
        command = Subscriber(self, self.reader, "t", "--exec", shlex.join(["sh", "-c", script]))
        self.prepare()
        count = 40  # more than the 16 MiB that a worker's commands may wait with
        publish_numbers(self.source, range(count), 500_000)
        eventually(lambda: command.lines() == ["begin 0"], "the first command")
        gate.touch()
        eventually(lambda: f"end {count - 1}" in command.lines(), "the last command")
        self.assertEqual(command.lines(), [f"{word} {n}" for n in range(count) for word in ("begin", "end")])
        self.assertEqual(command.errors(), "")


class Routed(Flooded):
    def start(self):
        self.source, self.reader, *_ = self.network_of("source", "reader", "c", "d", "e",
                                                       config='[flood]\nrouted = ["t"]\n')

    def prepare(self):
        with self.source.api() as api:
            await_route(api, "t")


class Alone(Case):
    def start(self, config=""):
        self.host = self.daemon("alpha", config).start()
        self.host.call("network.create", name="office")
        self.gate = self.host.folder / "gate"

    def executing(self, script, *words):
        return Subscriber(self, self.host, "t", *words, "--exec", shlex.join(["sh", "-c", "read -r n; " + script]))

    def gated(self, *words):
        return self.executing(f"echo $n; until [ -e {self.gate} ]; do sleep 0.1; done", *words)

    def failing_for_two(self, *words):
        return self.executing(f"echo $n; [ $n != 2 ] || [ -e {self.gate} ]", "--follow=jobs", *words)

    def test_without_order_nothing_is_dropped_either(self):
        self.start()
        command = self.gated("--unordered", "--count", "40")
        publish_numbers(self.host, range(40), 500_000)
        self.gate.touch()
        self.assertEqual(command.process.wait(PATIENCE), 0, command.errors())
        self.assertEqual(sorted(map(int, command.lines())), list(range(40)))

    def test_a_real_gap_makes_the_exit_code_1(self):
        self.start('[limits]\nstore = "8MiB"\n')
        command = self.gated("--count", "24")  # more than its queue holds
        publish_numbers(self.host, range(60), 500_000)
        self.gate.touch()
        self.assertEqual(command.process.wait(PATIENCE), 1)
        self.assertIn("no longer has them", command.errors())

    def test_what_came_before_the_timeout_still_runs(self):
        self.start()
        publish_numbers(self.host, range(3))
        done = self.host.command("subscribe", "t", "--since", "1min", "--timeout", "2s", "--exec",
                                 "sh -c 'read -r n; [ $n != 0 ] || sleep 2.5; echo $n'")
        self.assertEqual((done.returncode, done.stdout.split()), (0, ["0", "1", "2"]), done.stderr)

    def test_a_durable_subscription_retries_a_failure_before_it_goes_on(self):
        self.start()
        command = self.failing_for_two("--count", "3")
        publish_numbers(self.host, (1, 2, 3))
        eventually(lambda: "attempt 2 " in command.errors(), "two failures")
        self.gate.touch()
        self.assertEqual(command.process.wait(PATIENCE), 0, command.errors())
        self.assertRegex("".join(command.lines()), "^1222+3$")
        self.assertEqual(re.findall(r"follows in (\d+)s", command.errors())[:2], ["1", "2"])

    def test_a_message_whose_command_was_killed_comes_again_after_a_restart(self):
        self.start()
        command = self.executing("echo $n; [ $n = 1 ] || sleep 60", "--follow=jobs", "--exec-timeout", "2s")
        publish_numbers(self.host, (1, 2, 3))
        eventually(lambda: "took too long" in command.errors() and "2" in command.lines(), "the time limit")
        command.process.terminate()
        command.process.wait(PATIENCE)
        again = self.host.command("subscribe", "t", "--follow=jobs", "--count", "2", "--lines")
        self.assertEqual(again.stdout.split(), ["2", "3"])

    def test_the_command_that_is_shown_skips_the_message_for_good(self):
        self.start()
        command = self.failing_for_two("--count", "3")
        publish_numbers(self.host, [1])
        eventually(command.lines, "the first command")
        command.process.send_signal(signal.SIGUSR1)  # nothing has failed yet, so it means nothing
        publish_numbers(self.host, (2, 3))
        eventually(lambda: "attempt 2 " in command.errors(), "two failures")
        subprocess.run(re.search("`(.*)`", command.errors())[1], shell=True, check=True)
        self.assertEqual(command.process.wait(PATIENCE), 1)
        self.assertEqual(command.lines()[-1], "3")
        publish_numbers(self.host, [4])
        self.assertEqual(self.host.command("subscribe", "t", "--follow=jobs", "--count", "1", "--raw").stdout, "4\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
