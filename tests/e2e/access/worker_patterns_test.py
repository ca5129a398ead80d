"""A user who may not read the topics of a group or queue cannot make other messages its jobs."""
import unittest

from support.api import Refused
from support.jobs import JobsCase, done_by, publish
from support.uids import call_as
from support.waiting import eventually

USER, PAYER = 10001, 10002
RIGHTS = f'[[api.topic]]\nmatch = "pay/*"\nread = [{PAYER}]\n'


class WorkerPatterns(JobsCase):
    def begin(self, kind):
        self.kind = kind
        self.host, b = self.network_of("a", "b", config=RIGHTS)
        self.payer = self.worker(b, topics=["pay/*"], **{kind: "pay"})
        eventually(lambda: self.patterns() == [["pay/*"]], "the pattern")

    def patterns(self):
        return [sorted(one["topics"]) for one in self.host.call(f"{self.kind}s")[f"{self.kind}s"]]

    def assert_unchanged(self):
        self.assertEqual(self.patterns(), [["pay/*"]])
        publish(self.host, [1], topic="pay/eu")
        eventually(lambda: done_by(self.payer) == [1], "the job")

    def test_a_group(self):
        self.begin("group")
        for wider in ("*", "p*", "*/eu"):
            with self.assertRaisesRegex(Refused, r"forbidden.*pay/\*"):
                call_as(USER, self.host, "subscribe", topics=["mail", wider], group="pay")
        self.assert_unchanged()
        # Workers with topics of their own can still share the name, and so can a reader of all topics.
        for user, pattern in ((USER, "mail"), (PAYER, "*"), (USER, "*")):
            call_as(user, self.host, "subscribe", topics=[pattern], group="pay")

    def test_a_queue(self):
        self.begin("queue")
        for wider in ("*", "p*", "*/eu"):
            call_as(USER, self.host, "subscribe", topics=["mail", wider], queue="pay")
        self.assert_unchanged()


if __name__ == "__main__":
    unittest.main(verbosity=2)
