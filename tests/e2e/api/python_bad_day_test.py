"""The Python module when something happens: signals, forks, restarts, threads that end."""
import asyncio
import contextlib
import logging
import os
import pathlib
import signal
import sys
import threading
import time
import traceback
import unittest

from support.harness import Case
from support.python_client import hearsay
from support.waiting import eventually


class OwnDeadline(Exception):
    """What these programs raise in their handlers."""


@contextlib.contextmanager
def alarm(seconds, error=OwnDeadline, interval=0.0):
    """A program's own time limit: SIGALRM, whose handler raises."""
    def handle(*_):
        raise error("the program's own")
    before = signal.signal(signal.SIGALRM, handle)
    signal.setitimer(signal.ITIMER_REAL, seconds, interval)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, before)


def in_a_child(work):
    """Forks; returns the child's process id. It ends with 0 when `work` raises nothing."""
    child = os.fork()
    if child == 0:
        code = 1
        try:
            work()
            code = 0
        except BaseException:  # pylint: disable=broad-exception-caught
            traceback.print_exc()
        finally:
            sys.stderr.flush()
            os._exit(code)
    return child


class BadDay(Case):
    def setUp(self):
        super().setUp()
        self.alpha = self.daemon("alpha").start()
        self.alpha.call("network.create", name="office")
        self.path = f"{self.alpha.folder}/api"

    def client(self, **options):
        client = hearsay.Client(self.path, **options)
        self.addCleanup(client.close)
        return client

    def subscribe(self, *topics, **options):
        messages = hearsay.subscribe(*topics, path=self.path, **options)
        self.addCleanup(messages.close)
        return messages

    @contextlib.contextmanager
    def silent_daemon(self):
        """It answers what it was asked only afterwards."""
        self.alpha.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.alpha.process.send_signal(signal.SIGCONT)

    def let_beta_join(self):
        token = self.alpha.call("network.token")["token"]
        self.daemon("beta").start().call("network.join", token=token, seeds=[self.alpha.address()])

    def ends_well(self, child):
        """Whether it has ended, with 0, in time."""
        def ended():
            process, status = os.waitpid(child, os.WNOHANG)
            return (status,) if process else None
        self.assertEqual(eventually(ended, "the child to end"), (0,))

    # ---- calls that are cut short

    def test_after_a_call_that_was_cut_short_the_next_gets_its_own_answer(self):
        client = self.client()
        for error in (OwnDeadline, KeyboardInterrupt):
            with self.silent_daemon(), self.assertRaises(error), alarm(0.1, error):
                client.call("ping")
            self.assertEqual(client.call("tags")["tags"], {})
            with self.silent_daemon(), self.assertRaises(error), alarm(0.1, error):
                client.members()
            self.assertRegex(client.publish("t", "x"), r"^[0-9a-f]{32}/0$")

    def test_a_request_that_was_cut_in_half_leaves_no_half_behind(self):
        client = self.client()
        with self.silent_daemon(), self.assertRaises(OwnDeadline), alarm(0.2):
            client.publish("t", bytes(1 << 20))
        self.assertEqual([member["name"] for member in client.members()], ["alpha"])

    def test_a_timeout_of_the_program_is_no_timeout_of_the_call(self):
        client, messages, events = self.client(), self.subscribe("t"), hearsay.events(self.path)
        with events:
            for wait in (messages.receive, events.receive, lambda: messages.receive(timeout=20),
                         lambda: next(messages)):
                with self.assertRaisesRegex(TimeoutError, "the program's own"):
                    with alarm(0.05, TimeoutError):
                        wait()
        for error in (TimeoutError, BlockingIOError, BrokenPipeError):
            with self.silent_daemon(), self.assertRaisesRegex(error, "the program's own"):
                with alarm(0.05, error):
                    client.status()
            with self.silent_daemon(), self.assertRaisesRegex(error, "the program's own"):
                with alarm(0.2, error):
                    client.publish("t", bytes(1 << 20))
        client.publish("t", "still there")
        self.assertEqual(messages.receive(timeout=20).payload, b"still there")

    def test_a_storm_of_signals_mixes_nothing_up(self):
        messages = self.subscribe("t", since=60)  # so that none is lost to a slow reader
        sent = [b"%d:" % number + bytes(number % 700) for number in range(20_000)]
        publisher = threading.Thread(target=self.client().publish_many, args=("t", sent))
        publisher.start()
        got, interrupted = [], 0

        def handle(_, frame):
            """Raises wherever the module is, but not while the last one is on its way out."""
            is_in_module = frame.f_code.co_filename.startswith(hearsay.__path__[0])
            if is_in_module and not isinstance(sys.exc_info()[1], OwnDeadline):
                raise OwnDeadline

        before = signal.signal(signal.SIGALRM, handle)
        self.addCleanup(signal.signal, signal.SIGALRM, before)
        signal.setitimer(signal.ITIMER_REAL, 0.001, 0.0003)
        while publisher.is_alive():
            try:
                got.append(messages.receive().payload)
            except OwnDeadline:
                interrupted += 1
        signal.setitimer(signal.ITIMER_REAL, 0)
        while (message := messages.receive(timeout=1)) is not None:
            got.append(message.payload)
        self.assertTrue(got == sent, f"{len(got)} of {len(sent)} messages")
        self.assertGreater(interrupted, 20)

    def test_a_program_that_dies_of_a_broken_pipe_does_not_die_of_the_daemon(self):
        client = self.client()
        before = signal.signal(signal.SIGPIPE, signal.SIG_DFL)
        self.addCleanup(signal.signal, signal.SIGPIPE, before)
        self.alpha.stop()
        with self.assertRaises(hearsay.Closed):
            client.publish("t", "x")

    # ---- forks

    def test_both_sides_of_a_fork_get_their_own_answers(self):
        client = self.client()

        def ask():
            for _ in range(200):
                self.assertEqual(client.call("tags")["tags"], {})
                self.assertTrue(client.publish("t", "x"))
                self.assertEqual(client.members()[0]["name"], "alpha")

        child = in_a_child(ask)
        ask()
        self.ends_well(child)

    def test_both_sides_of_a_fork_get_every_message(self):
        messages = self.subscribe("t")
        client = self.client()
        payloads = [b"%d" % number for number in range(300)]
        client.publish_many("t", payloads[:100])
        self.assertEqual(messages.receive(timeout=20).payload, b"0")

        def listen():
            got = [messages.receive(timeout=20).payload for _ in payloads[1:]]
            self.assertEqual(got, payloads[1:])

        child = in_a_child(listen)
        client.publish_many("t", payloads[100:])
        listen()
        self.ends_well(child)

    def test_closing_on_one_side_of_a_fork_leaves_the_other_connected(self):
        client, messages = self.client(), self.subscribe("t")
        self.ends_well(in_a_child(lambda: (client.close(), messages.close())))
        client.publish("t", "x")
        self.assertEqual(messages.receive(timeout=20).payload, b"x")

    def test_a_program_may_connect_and_then_go_into_the_background(self):
        # It may have given up the right to connect again by then.
        result = pathlib.Path(self.folder) / "result"

        def first():
            client, messages = hearsay.Client(self.path), hearsay.subscribe("t", path=self.path)
            parent = os.getpid()

            def second():
                eventually(lambda: not pathlib.Path(f"/proc/{parent}").exists(), "the parent's end")
                os.rename(self.path, f"{self.path}.gone")
                client.publish("t", "from behind")
                result.write_bytes(messages.receive(timeout=20).payload)

            in_a_child(second)

        self.ends_well(in_a_child(first))
        eventually(lambda: result.exists() and result.read_bytes() == b"from behind", "its word")

    # ---- the daemon goes and comes

    def restart(self):
        self.alpha.stop()
        self.alpha.start()

    def test_a_loop_with_since_goes_on_over_a_restart(self):
        """As programs have it that follow docs/reference/API.md: no option asks for it."""
        self.alpha.call("publish", b"first", topic="jobs/1")
        got = []
        with self.subscribe("jobs/*", since=3600.0, ordered=True) as messages:
            for message in messages:
                got.append(message.payload)
                if len(got) == 1:
                    self.restart()
                    self.alpha.call("publish", b"second", topic="jobs/2")
                if len(got) == 2:
                    break
            self.assertEqual((got, messages.gaps), ([b"first", b"second"], 0))

    def test_what_came_before_it_was_back_is_not_missed(self):
        with self.subscribe("t", reconnect=True) as messages, self.assertLogs("hearsay") as log:
            self.assertIsNone(messages.receive(timeout=0.01))
            self.alpha.stop()
            self.assertIsNone(messages.receive(timeout=0.3))
            self.alpha.start()
            self.alpha.call("publish", b"early", topic="t")
            self.assertEqual(messages.receive(timeout=20).payload, b"early")
            self.alpha.call("publish", b"late", topic="t")
            self.assertEqual(next(messages).payload, b"late")
        self.assertEqual(len(log.output), 1, log.output)

    def test_who_wants_no_second_connection_is_told(self):
        with self.subscribe("t", reconnect=False) as messages:
            self.alpha.stop()
            for _ in range(2):
                with self.assertRaisesRegex(hearsay.Closed, "the daemon has closed the connection"):
                    next(messages)

    def test_a_loop_goes_on_over_a_restart_though_nobody_asked_for_it(self):
        for feed, do in ((self.subscribe("t"), lambda: self.alpha.call("publish", b"x", topic="t")),
                         (hearsay.events(self.path), self.let_beta_join)):
            with feed:
                self.restart()
                threading.Timer(1, do).start()
                self.assertTrue(next(feed))

    def test_a_loop_ends_when_the_daemon_stays_away_and_says_so_in_the_log(self):
        with self.subscribe("t", timeout=1) as messages:
            self.alpha.stop()
            with self.assertLogs("hearsay", logging.WARNING) as log:
                self.assertEqual(list(messages), [])
            self.assertIn("nothing more comes", log.output[-1])
            with self.assertRaises(hearsay.Closed):
                messages.receive()

    def test_events_go_on_over_a_restart_and_tell_that_there_was_one(self):
        with hearsay.events(self.path, reconnect=True) as events:
            self.restart()
            self.assertIsNone(events.receive(timeout=1))
            self.assertEqual(events.gaps, 1)
            self.let_beta_join()
            while next(events).kind != "member_joined":
                pass

    def test_a_client_goes_on_after_a_restart_unless_it_may_not(self):
        client, once = self.client(), self.client(reconnect=False)
        self.restart()
        self.assertTrue(client.publish("t", "x"))
        self.alpha.stop()
        for asked in (client, client, once):
            with self.assertRaises(hearsay.Closed):
                asked.status()
        self.alpha.start()
        self.assertTrue(client.publish("t", "x"))
        with self.assertRaises(hearsay.Closed):
            once.status()

    def test_a_client_that_waits_connects_again(self):
        client = self.client(reconnect=True)
        self.restart()
        self.assertTrue(client.publish("t", "x"))
        self.alpha.stop()
        later = threading.Timer(0.5, self.alpha.start)
        later.start()
        self.addCleanup(later.join)
        self.assertEqual(client.status()["self"]["name"], "alpha")

    def test_a_service_may_start_before_the_daemon(self):
        self.alpha.stop()
        with self.assertRaises(hearsay.NotRunning):
            self.subscribe("t", reconnect=True, timeout=0.3)
        later = threading.Timer(0.5, self.alpha.start)
        later.start()
        self.addCleanup(later.join)
        messages = self.subscribe("t", reconnect=True)
        self.client().publish("t", "x")
        self.assertEqual(next(messages).payload, b"x")

    # ---- threads and tasks

    def test_a_thread_that_listens_can_be_stopped(self):
        for listen in (lambda: hearsay.subscribe("t", path=self.path),
                       lambda: hearsay.events(self.path),
                       lambda: hearsay.subscribe("t", path=self.path, reconnect=True)):
            feed, ended = listen(), []
            thread = threading.Thread(target=lambda f=feed, e=ended: e.append(list(f)), daemon=True)
            thread.start()
            time.sleep(0.05)  # it waits by then, most likely; if not, all the better
            feed.close()
            thread.join(10)
            self.assertEqual(ended, [[]])
            with self.assertRaises(hearsay.Closed):
                feed.receive()
        eventually(lambda: self.alpha.call("status")["api"]["subscribers"] == 0, "their end")

    def test_a_handler_may_end_the_loop(self):
        with self.subscribe("t") as messages:
            before = signal.signal(signal.SIGTERM, lambda *_: messages.close())
            self.addCleanup(signal.signal, signal.SIGTERM, before)
            threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGTERM)).start()
            self.assertEqual(list(messages), [])

    def test_threads_share_a_client_and_a_subscription(self):
        client, messages, got = self.client(), self.subscribe("t"), []
        listeners = [threading.Thread(target=lambda: got.extend(m.payload for m in messages))
                     for _ in range(4)]
        speakers = [threading.Thread(target=lambda name=name: [
            client.publish("t", f"{name}{number}") for number in range(100)]) for name in "abcd"]
        for thread in listeners + speakers:
            thread.start()
        for thread in speakers:
            thread.join()
        eventually(lambda: len(got) == 400, "all messages")
        messages.close()
        for thread in listeners:
            thread.join(10)
        self.assertEqual(len(set(got)), 400)

    def test_asyncio_gets_messages_beside_other_tasks_and_over_a_restart(self):
        async def program():
            client = self.client(reconnect=True)
            turns, got = 0, []

            async def listen(messages):
                async for message in messages:
                    got.append(message.payload)

            async with hearsay.subscribe_async("t", path=self.path) as messages:
                self.assertIsNone(await messages.receive(timeout=0.01))
                tasks = [asyncio.create_task(listen(messages)) for _ in range(2)]
                await asyncio.to_thread(client.publish, "t", "one")
                while len(got) < 1:
                    await asyncio.sleep(0.01)
                await asyncio.to_thread(self.restart)
                await asyncio.to_thread(client.publish, "t", "two")
                while len(got) < 2:
                    await asyncio.sleep(0.01)
                    turns += 1
                messages.close()
                await asyncio.gather(*tasks)
            self.assertEqual(got, [b"one", b"two"])
            with self.assertRaises(hearsay.Closed):
                await messages.receive()

        asyncio.run(asyncio.wait_for(program(), 60))

    def test_asyncio_is_told_what_goes_wrong(self):
        async def program():
            with self.assertRaises(hearsay.Refused):
                async with hearsay.subscribe_async(path=self.path):
                    pass
            with self.silent_daemon(), self.assertRaises(hearsay.NoAnswer):
                async with hearsay.events_async(self.path, timeout=0.1):
                    pass
            async with hearsay.events_async(self.path, reconnect=False) as events:
                await asyncio.to_thread(self.let_beta_join)
                while (await events.receive()).kind != "member_joined":
                    pass
                await asyncio.to_thread(self.alpha.stop)
                with self.assertRaises(hearsay.Closed):
                    async for _ in events:
                        pass

        asyncio.run(asyncio.wait_for(program(), 60))

    # ---- what is no text and no bytes

    def test_what_is_no_payload_is_refused_and_not_made_one(self):
        client = self.client()
        for wrong in (7, True, None, 1.5, [1, 2], {"a": 1}):
            with self.assertRaisesRegex(TypeError, "a payload is str or bytes, not "):
                client.publish("t", wrong)
            with self.assertRaisesRegex(TypeError, "a payload is str or bytes, not "):
                client.publish_many("t", ["x", wrong])
        for wrong in ("abc", b"abc", bytearray(b"abc")):
            with self.assertRaisesRegex(TypeError, r"publish\(\) takes one"):
                client.publish_many("t", wrong)
        for wrong in (7, b"t", None, ["t"]):
            for call in (lambda wrong=wrong: client.publish(wrong, "x"),
                         lambda wrong=wrong: client.publish_many(wrong, ["x"]),
                         lambda wrong=wrong: self.subscribe(wrong)):
                with self.assertRaisesRegex(TypeError, "a topic is str, not "):
                    call()
        with hearsay.Subscription("many letters", path=self.path) as messages:
            for payload in (b"x", bytearray(b"x"), memoryview(b"x"), "x"):
                client.publish("many letters", payload)
                self.assertEqual(messages.receive(timeout=20).payload, b"x")

    def test_a_payload_never_becomes_a_request(self):
        client = self.client()
        evil = b'{"op":"tags.set","tags":["was=here"]}\n'
        with self.assertRaises(hearsay.Refused):
            client.publish("t" * 70_000, evil)
        with self.assertRaises(ValueError):
            client.publish("t", evil, lifetime=float("nan"))
        with self.assertRaises(ValueError):
            client.call("publish", evil, topic="t", size=0)
        self.assertEqual(client.call("tags")["tags"], {})


if __name__ == "__main__":
    unittest.main(verbosity=2)
