"""Readers with a name: while 200 messages a second come and the daemon is restarted or killed, each
message is shown once, over restarts of the reader too.

HEARSAY_RESTARTS=20 restarts and kills so often (3 by default).
"""
import asyncio
import collections
import random
import signal
import subprocess
import threading
import time
import unittest

from support.api import Refused
from support.harness import HEARSAY, Case
from support.python_client import hearsay
from support.restarts import RESTARTS, Publisher
from support.waiting import eventually

signals_while_writing = unittest.skipIf("libtsan" in subprocess.check_output(["ldd", HEARSAY], text=True),
                                        "ThreadSanitizer runs no signal handler while a write blocks")


class Follower:
    """`hearsay subscribe t --follow`, whose output outlives it."""

    def __init__(self, daemon, *words):
        self.path = daemon.folder / "shown"
        self.command = daemon.command_line("subscribe", "t", "--lines", *words)
        self.process = None

    def start(self):
        with self.path.open("a") as out:
            self.process = subprocess.Popen(self.command, stdout=out, stderr=subprocess.DEVNULL)
        return self

    def stop(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        self.process.wait()

    def shown(self):
        return [int(line) for line in self.path.read_text().splitlines()]


def heed_signals():
    """A test that runs in the background or under nohup has inherited that these are ignored."""
    for number in (signal.SIGINT, signal.SIGHUP):
        signal.signal(number, signal.SIG_DFL)


class ReaderCase(Case):
    def backlog(self, count, line="{}"):
        """A daemon at which so many messages, published at once, wait for the reader `jobs`."""
        a = self.daemon("alpha").start()
        a.call("network.create", name="office")
        with a.api() as api:
            api.call("subscribe", topics=["t"], name="jobs")
        lines = "".join(line.format(number) + "\n" for number in range(count))
        subprocess.run(a.command_line("publish", "t", "--lines"), input=lines, text=True, check=True)
        return a, lines


class Follow(ReaderCase):
    def follow_over(self, number, *words, restarts_reader=False):
        a, b, _ = self.network_of("alpha", "beta", "gamma")
        follower = Follower(b, *words).start()
        self.addCleanup(follower.stop, signal.SIGKILL)
        eventually(lambda: b.call("status")["api"]["subscribers"] == 1, "the subscription")
        publisher = Publisher(a)
        unconfirmed = set()
        for turn in range(RESTARTS):
            before = len(follower.shown())
            eventually(lambda least=before + 100: len(follower.shown()) > least, "messages")
            if restarts_reader and turn % 2 == 0:
                follower.stop()
            if restarts_reader and turn % 2 == 1:
                # It confirms what it has printed before it prints more, but not to a daemon that has gone.
                confirmed = len(follower.shown())
                eventually(lambda least=confirmed: len(follower.shown()) > least, "another message")
                b.call("version")  # the daemon has read what was sent before
                b.stop(number)
                follower.stop()
                unconfirmed.update(follower.shown()[confirmed:])
            else:
                b.stop(number)
            b.start()
            if restarts_reader:
                follower.start()
        publisher.stop()
        count = publisher.count
        eventually(lambda: set(range(count)) <= set(follower.shown()), f"all {count}")
        time.sleep(1)  # for what comes twice
        twice = [n for n, times in collections.Counter(follower.shown()).items() if times > 1]
        return [n for n in twice if n not in unconfirmed]

    def test_over_clean_restarts_each_is_shown_once(self):
        self.assertEqual(self.follow_over(signal.SIGTERM, "--follow"), [])

    def test_over_crashes_each_is_shown_once(self):
        self.assertEqual(self.follow_over(signal.SIGKILL, "--follow=jobs"), [])

    def test_one_that_is_restarted_itself_goes_on_under_its_name(self):
        self.assertEqual(
            self.follow_over(signal.SIGTERM, "--follow=jobs", restarts_reader=True), [])

    def test_a_signal_in_a_backlog_neither_repeats_nor_cuts_a_line(self):
        a, lines = self.backlog(20_000, "message {}")
        shown = b""
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            with subprocess.Popen(a.command_line("subscribe", "t", "--lines", "--follow=jobs"), bufsize=0,
                                  stdout=subprocess.PIPE, pipesize=4096, preexec_fn=heed_signals) as reader:
                shown += reader.stdout.read(1)
                reader.send_signal(number)
                shown += reader.stdout.read()
            self.assertEqual(reader.returncode, -number)
        rest = a.command("subscribe", "t", "--lines", "--follow=jobs", "--count", str(20_000 - shown.count(b"\n")))
        self.assertTrue(shown.decode() + rest.stdout == lines, f"{shown[-30:]}, then {rest.stdout[:30]!r}")

    @signals_while_writing
    def test_a_signal_ends_a_reader_whose_output_is_not_read(self):
        a, lines = self.backlog(3, "{}" + "x" * 50_000)
        with subprocess.Popen(a.command_line("subscribe", "t", "--lines", "--follow=jobs"), bufsize=0,
                              stdout=subprocess.PIPE, pipesize=4096) as reader:
            self.addCleanup(reader.kill)
            reader.stdout.read(1)
            reader.terminate()
            eventually(lambda: reader.poll() == -signal.SIGTERM, "its end")
        self.assertTrue(a.command("subscribe", "t", "--lines", "--follow=jobs", "--count", "3").stdout == lines)

    @signals_while_writing
    def test_a_reader_that_ends_at_a_full_pipe_has_cut_no_line(self):
        a, _ = self.backlog(2000, "message {}")
        with subprocess.Popen(a.command_line("subscribe", "t", "--lines", "--follow=jobs"), bufsize=0,
                              stdout=subprocess.PIPE, pipesize=4096) as reader:
            self.addCleanup(reader.kill)
            shown = b""
            for _ in range(3):
                time.sleep(0.2)
                shown += reader.stdout.read(4096)
            time.sleep(0.2)
            reader.terminate()
            eventually(lambda: reader.poll() == -signal.SIGTERM, "its end")
            shown += reader.stdout.read()
        self.assertEqual(shown.decode(), "".join(f"message {n}\n" for n in range(shown.count(b"\n"))))

    def test_it_ends_by_the_signal_that_has_ended_its_consumer_too(self):
        a, _ = self.backlog(20_000)
        for ignores_sigpipe in (False, True):  # as Python and systemd leave it
            with subprocess.Popen(a.command_line("subscribe", "t", "--lines", "--follow=jobs"), bufsize=0,
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE, pipesize=4096,
                                  restore_signals=not ignores_sigpipe) as reader:
                reader.stdout.read(1)
                time.sleep(0.2)
                reader.terminate()
                reader.stdout.close()
                self.assertEqual((reader.stderr.read(), reader.wait()), (b"", -signal.SIGTERM))

    def test_a_command_is_confirmed_while_the_last_one_still_runs(self):
        a, _ = self.backlog(2)
        words = ["subscribe", "t", "--follow=jobs", "--count", "2", "--exec", "sh -c 'read n; echo; sleep $n$n.3'"]
        with subprocess.Popen(a.command_line(*words), stdout=subprocess.PIPE) as reader:
            self.assertEqual(reader.stdout.read(2), b"\n\n")  # the second has begun
            a.call("version")  # the daemon has read what was sent before
            reader.kill()
        self.assertEqual(a.command("subscribe", "t", "--lines", "--follow=jobs", "--count", "1").stdout, "1\n")

    def test_it_succeeds_only_once_the_daemon_has_noted_the_last_confirmation(self):
        a, _ = self.backlog(1)
        self.addCleanup(a.process.send_signal, signal.SIGCONT)
        pause = f"sh -c 'kill -STOP {a.process.pid}; echo'"
        words = ["subscribe", "t", "--follow=jobs", "--count", "1", "--exec", pause]
        with subprocess.Popen(a.command_line(*words), stdout=subprocess.PIPE) as reader:
            reader.stdout.readline()
            self.assertRaises(subprocess.TimeoutExpired, reader.wait, 0.5)
            a.process.send_signal(signal.SIGCONT)
        self.assertEqual(reader.returncode, 0)

    def test_commands_go_on_while_the_daemon_hangs_and_are_confirmed_afterwards(self):
        a, _ = self.backlog(400)  # one event, and more confirmations than a socket holds
        self.addCleanup(a.process.send_signal, signal.SIGCONT)
        ran = a.folder / "ran"
        # The first stays unfinished, so each of the others takes a request of its own.
        job = f"sh -c 'read n; [ $n != 0 ] || {{ kill -STOP {a.process.pid}; exec sleep 200; }}; echo $n >> {ran}'"
        words = ["subscribe", "t", "--follow=jobs", "--exec", job, "--exec-jobs", "2", "--exec-timeout", "200s"]
        reader = subprocess.Popen(a.command_line(*words))
        self.addCleanup(reader.terminate)
        eventually(lambda: ran.exists() and len(ran.read_text().split()) == 399, "all other commands")
        reader.terminate()
        a.process.send_signal(signal.SIGCONT)
        reader.wait()
        a.call("publish", b"end", topic="t")
        again = a.command("subscribe", "t", "--lines", "--follow=jobs", "--count", "2").stdout
        self.assertIn(again, ("0\nend\n", "0\n399\n"))  # the last may have been stopped behind its echo

    def test_exactly_the_unconfirmed_come_again_in_whatever_order_the_others_were(self):
        a, b = self.network_of("alpha", "beta")
        with b.api() as api:
            api.call("subscribe", topics=["t"], name="jobs")
        for batch in range(4):
            lines = "".join(f"{batch * 30 + n}\n" for n in range(30))
            subprocess.run(a.command_line("publish", "t", "--lines"), input=lines, text=True, check=True)
        left, chance = set(range(120)), random.Random(1)
        for stop in (None, signal.SIGTERM, signal.SIGKILL, None, signal.SIGKILL, None):
            eventually(lambda: b.call("status")["api"]["subscribers"] == 0, "the name to be free")
            with b.api() as api:
                api.call("subscribe", topics=["t"], name="jobs")
                ids = {int(data): head["id"] for head, data in (api.next_event("message") for _ in left)}
                self.assertEqual(set(ids), left)
                for number in chance.sample(sorted(left), min(len(left), 23)):
                    b.call("confirm", name="jobs", message=ids[number], alone=True)
                    left.remove(number)
            if stop:
                b.stop(stop)
                b.start()
        a.call("publish", b"end", topic="t")
        self.assertEqual(b.command("subscribe", "t", "--lines", "--follow=jobs", "--count", "1").stdout, "end\n")

    def test_what_a_full_disk_has_refused_comes_again(self):
        a, lines = self.backlog(3)
        words = ["subscribe", "t", "--lines", "--follow=jobs"]
        for limit in (["--count", "3"], ["--timeout", "10s"]):
            with open("/dev/full", "wb") as full:
                outcome = subprocess.run(a.command_line(*words, *limit), stdout=full, stderr=subprocess.PIPE, text=True)
            self.assertEqual((outcome.returncode, outcome.stderr), (1, "hearsay: cannot write to standard output\n"))
        self.assertEqual(a.command(*words, "--count", "3", "--timeout", "10s").stdout, lines)

    def test_finished_commands_of_a_backlog_do_not_run_again(self):
        a, _ = self.backlog(40)
        ran = a.folder / "ran"
        script = a.folder / "job"
        script.write_text(f"#!/bin/sh\nread -r text\necho $text >> {ran}\n[ $text != $1 ] || sleep 20\n")
        script.chmod(0o755)
        expected = []
        for first, last, number in ((0, 10, signal.SIGTERM), (10, 20, signal.SIGKILL)):
            words = ["subscribe", "t", "--follow=jobs", "--exec", f"{script} {last}", "--exec-jobs", "1"]
            with subprocess.Popen(a.command_line(*words), stdout=subprocess.DEVNULL) as reader:
                self.addCleanup(reader.kill)
                eventually(lambda n=last: ran.exists() and ran.read_text().endswith(f"\n{n}\n"), f"command {last}")
                a.call("version")  # the daemon has read what was sent before
                reader.send_signal(number)
            expected += map(str, range(first, last + 1))
            self.assertEqual(ran.read_text().split(), expected)
        self.assertEqual(a.command("subscribe", "t", "--lines", "--follow=jobs", "--count", "1").stdout, "20\n")

    def test_a_backlog_is_confirmed_while_it_is_worked_off_after_a_restart_of_the_daemon(self):
        a, b = self.network_of("alpha", "beta")
        b.call("subscribe", topics=["t"], name="jobs")
        subprocess.run(a.command_line("publish", "t", "--lines", "--lifetime", "10min"), check=True,
                       input=b"".join(b"%03d\n" % n for n in range(500)))
        ran, pause = b.folder / "ran", b.folder / "pause"
        job = f"sh -c 'n=$(cat); echo $n >> {ran}; while [ $n = 001 -a -e {pause} ]; do sleep 0.05; done; sleep 0.02'"
        pause.touch()
        words = ["subscribe", "t", "--follow=jobs"]
        with subprocess.Popen(b.command_line(*words, "--exec", job, "--exec-jobs", "1")) as reader:
            self.addCleanup(reader.kill)
            eventually(lambda: ran.exists() and "001" in ran.read_text(), "the second command")
            b.stop()
            b.start()
            self.assertEqual(b.command("subscribe", "t", "--since", "1h", "--count", "500").returncode, 0)
            pause.unlink()
            eventually(lambda: "030" in ran.read_text(), "thirty commands")
            reader.terminate()
        done = list(map(int, ran.read_text().split()))
        self.assertEqual(done, list(range(len(done))))
        self.assertIn(int(b.command(*words, "--lines", "--count", "1").stdout), (done[-1], done[-1] + 1))

    def test_a_backlog_that_a_restarted_daemon_has_lost_is_still_worked_off(self):
        a, lines = self.backlog(20)
        ran, pause = a.folder / "ran", a.folder / "pause"
        job = f"sh -c 'echo $(cat) >> {ran}; while [ -e {pause} ]; do sleep 0.05; done; sleep 0.02'"
        pause.touch()
        words = ["subscribe", "t", "--follow=jobs", "--exec", job, "--exec-jobs", "1", "--count", "20"]
        with subprocess.Popen(a.command_line(*words), stderr=subprocess.DEVNULL) as reader:
            self.addCleanup(reader.kill)
            eventually(ran.exists, "the first command")
            a.stop()
            a.start()
            pause.unlink()
            self.assertEqual(reader.wait(20), 0)
        self.assertEqual(ran.read_text(), lines)

    def test_what_a_command_has_not_finished_runs_again_when_the_reader_was_killed(self):
        a = self.daemon("alpha").start()
        a.call("network.create", name="office")
        ran = a.folder / "ran"
        script = a.folder / "job"
        script.write_text(f"#!/bin/sh\nread -r text\necho $text >> {ran}\n[ $text = 2 ] && sleep 60\n:\n")
        script.chmod(0o755)
        words = ["subscribe", "t", "--follow=jobs", "--exec", str(script), "--exec-jobs", "1"]
        with subprocess.Popen(a.command_line(*words)) as first:
            eventually(lambda: a.call("status")["api"]["subscribers"] == 1, "the subscription")
            for number in range(5):
                a.call("publish", b"%d" % number, topic="t")
            eventually(lambda: ran.exists() and ran.read_text() == "0\n1\n2\n", "three runs")
            time.sleep(1.2)  # the daemon writes once a second
            first.send_signal(signal.SIGTERM)
        script.write_text(f"#!/bin/sh\nread -r text\necho $text >> {ran}\n")
        self.assertEqual(a.command(*words, "--count", "3").returncode, 0)
        self.assertEqual(ran.read_text(), "0\n1\n2\n2\n3\n4\n")

    def test_two_programs_of_one_name_and_an_id_are_refused_in_a_sentence(self):
        a = self.daemon("alpha").start()
        a.call("network.create", name="office")
        with a.api() as api:
            api.call("subscribe", topics=["t"], name="jobs")
            outcome = a.command("subscribe", "t", "--follow=jobs")
            self.assertEqual(outcome.returncode, 1)
            self.assertIn("another program is subscribed as jobs", outcome.stderr)
            with self.assertRaises(Refused):
                api.call("confirm", message="0" * 32 + "/0")
        outcome = a.command("subscribe", "t", "--follow", "--since", "0" * 32 + "/0")
        self.assertEqual(outcome.returncode, 2)


class FollowInPython(ReaderCase):
    def test_over_restarts_and_crashes_each_comes_once(self):
        a, b, _ = self.network_of("alpha", "beta", "gamma")
        got = []
        messages = hearsay.follow("t", path=f"{b.folder}/api")
        reading = threading.Thread(target=lambda: got.extend(int(m.payload) for m in messages))
        reading.start()
        publisher = Publisher(a)
        for number in (signal.SIGTERM, signal.SIGKILL):
            before = publisher.count
            eventually(lambda least=before: publisher.count > least + 100, "messages")
            b.stop(number)
            b.start()
        publisher.stop()
        eventually(lambda: set(range(publisher.count)) <= set(got), "all messages")
        messages.close()
        reading.join()
        self.assertEqual(sorted(got), list(range(publisher.count)))

    def test_a_slow_program_that_crashes_in_a_backlog_repeats_only_the_last(self):
        """It sends more confirmations than may be under way, and more than a socket holds while the daemon hangs."""
        a, _ = self.backlog(3000)
        self.addCleanup(a.process.send_signal, signal.SIGCONT)
        got = []
        with self.assertRaises(ZeroDivisionError), hearsay.follow("t", name="jobs", path=f"{a.folder}/api") as messages:
            for message in messages:
                got.append(int(message.payload))
                time.sleep(0.011)
                if len(got) == 1:
                    a.process.send_signal(signal.SIGSTOP)
                if len(got) == 300:
                    a.process.send_signal(signal.SIGCONT)
                if len(got) >= 1099:
                    a.call("version")  # the daemon has read what was sent before
                if len(got) == 1100:
                    raise ZeroDivisionError
        self.assertEqual(got, list(range(1100)))
        self.assertEqual(a.command("subscribe", "t", "--lines", "--follow=jobs", "--count", "1").stdout, "1099\n")

    def test_what_was_not_finished_comes_again_under_the_name(self):
        a = self.daemon("alpha").start()
        a.call("network.create", name="office")
        path = f"{a.folder}/api"
        with hearsay.follow("t", name="jobs", path=path) as messages:
            for number in range(6):
                a.call("publish", b"%d" % number, topic="t")
            self.assertEqual([next(messages).text(), next(messages).text()], ["0", "1"])
        with self.assertRaises(ZeroDivisionError):
            with hearsay.follow("t", name="jobs", path=path) as messages:
                self.assertEqual([next(messages).text(), next(messages).text()], ["2", "3"])
                messages.confirm()
                self.assertEqual(next(messages).text(), "4")
                raise ZeroDivisionError

        async def rest():
            async with hearsay.follow_async("t", name="jobs", path=path) as messages:
                return [(await anext(messages)).text() for _ in range(2)]

        self.assertEqual(asyncio.run(rest()), ["4", "5"])
        with hearsay.follow("t", name="jobs", path=path) as messages:
            self.assertIsNone(messages.receive(timeout=0.3))
            with self.assertRaisesRegex(hearsay.Refused, "another program is subscribed as jobs"):
                hearsay.follow("t", name="jobs", path=path)


if __name__ == "__main__":
    unittest.main(verbosity=2)
