"""Python's subscriptions, workers and clients may be closed at any moment, also by a signal handler."""
import concurrent.futures
import itertools
import logging
import sys
import unittest

from support.harness import Case
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually


class Closer:
    """A trace function that closes the feed before the instruction with that number in that file."""

    def __init__(self, feed, file, number):
        self.feed, self.file, self.left = feed, file, number

    def __call__(self, frame, event, _):
        if not frame.f_code.co_filename.endswith(self.file):
            return None
        frame.f_trace_opcodes = True
        if event == "opcode":
            if self.left == 0:
                self.feed.close()
            self.left -= 1
        return self


class Close(Case):
    def setUp(self):
        super().setUp()
        self.alpha, = self.network_of("alpha")
        self.path = str(self.alpha.folder / "api")

    def close_at_each_instruction(self, file, open_feed):
        api = self.enterContext(self.alpha.api())
        for number in itertools.count():
            with self.subTest(number), open_feed() as feed:
                api.call("publish", b"x", topic="t")
                sys.settrace(closer := Closer(feed, file, number))
                try:
                    next(feed, None)
                finally:
                    sys.settrace(None)
                    feed.close()
            if closer.left >= 0:  # the item came before that instruction
                break
        self.assertGreater(number, 100)

    def test_a_loop_over_messages_ends_quietly_wherever_it_is_closed(self):
        self.close_at_each_instruction("_feed.py", lambda: hearsay.subscribe("t", path=self.path))

    def test_a_loop_over_jobs_ends_quietly_wherever_it_is_closed(self):
        logging.disable()  # each worker warns of the job that the one before it has lost
        self.addCleanup(logging.disable, logging.NOTSET)
        self.close_at_each_instruction("_worker.py", lambda: hearsay.jobs("t", group="g", attempts=1, path=self.path))

    def test_a_subscription_that_was_opening_does_not_outlast_its_client(self):
        client = hearsay.Client(self.path, timeout=PATIENCE)
        self.alpha.stop()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            with self.assertLogs("hearsay") as logs:
                opening = pool.submit(client.subscribe, "t")
                eventually(lambda: logs.output, "the subscription to wait for the daemon")
            client.close()
            self.alpha.start()
            self.assertRaises(hearsay.Closed, opening.result)


if __name__ == "__main__":
    unittest.main()
