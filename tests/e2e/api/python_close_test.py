"""A Python subscription may be closed by a signal handler, which can run between any two instructions."""
import itertools
import sys
import unittest

from support.harness import Case
from support.python_client import hearsay


class Closer:
    """A trace function that closes the subscription before the instruction with that number in _feed.py."""

    def __init__(self, subscription, number):
        self.subscription, self.left = subscription, number

    def __call__(self, frame, event, _):
        if not frame.f_code.co_filename.endswith("_feed.py"):
            return None
        frame.f_trace_opcodes = True
        if event == "opcode":
            if self.left == 0:
                self.subscription.close()
            self.left -= 1
        return self


class Close(Case):
    def test_a_loop_ends_quietly_wherever_it_is_closed(self):
        alpha, = self.network_of("alpha")
        with alpha.api() as api:
            for number in itertools.count():
                with self.subTest(number), hearsay.subscribe("t", path=str(alpha.folder / "api")) as messages:
                    api.call("publish", b"x", topic="t")
                    sys.settrace(closer := Closer(messages, number))
                    try:
                        next(messages, None)
                    finally:
                        sys.settrace(None)
                if closer.left >= 0:  # the message came before that instruction
                    break
        self.assertGreater(number, 100)


if __name__ == "__main__":
    unittest.main()
