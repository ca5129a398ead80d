"""A user who may not read the topics of a group or queue cannot make other messages its jobs."""
import unittest

from support.api import Refused
from support.jobs import JobsCase, done_by, publish
from support.uids import call_as
from support.waiting import eventually

USER, PAYER = 10001, 10002
RIGHTS = f'[[api.topic]]\nmatch = "pay/*"\nread = [{PAYER}]\n'


class WorkerPatterns(JobsCase):
    def check(self, kind):
        a, b = self.network_of("a", "b", config=RIGHTS)
        worker = self.worker(b, topics=["pay/*"], **{kind: "pay"})

        def patterns():
            return [sorted(one["topics"]) for one in a.call(f"{kind}s")[f"{kind}s"]]

        eventually(lambda: patterns() == [["pay/*"]], "the pattern")
        for wider in ("*", "p*", "*/eu"):
            with self.assertRaisesRegex(Refused, r"forbidden.*pay/\*"):
                call_as(USER, a, "subscribe", topics=["mail", wider], **{kind: "pay"})
        self.assertEqual(patterns(), [["pay/*"]])
        publish(a, [1], topic="pay/eu")
        eventually(lambda: done_by(worker) == [1], "the job")
        # Workers with topics of their own can still share the name, and so can a reader of all topics.
        call_as(USER, a, "subscribe", topics=["mail"], **{kind: "pay"})
        call_as(PAYER, a, "subscribe", topics=["*"], **{kind: "pay"})
        call_as(USER, a, "subscribe", topics=["*"], **{kind: "pay"})

    def test_a_group(self):
        self.check("group")

    def test_a_queue(self):
        self.check("queue")


if __name__ == "__main__":
    unittest.main(verbosity=2)
