"""What messages cost a daemon in memory when the last has expired."""
import pathlib
import re
import unittest

from support.harness import Case
from support.waiting import eventually

MIB = 1 << 20


def about(daemon, name):
    return pathlib.Path(f"/proc/{daemon.process.pid}/{name}").read_text()


def size_of(daemon, kind):
    return int(re.search(rf"{kind}: +(\d+)", about(daemon, "smaps_rollup"))[1]) << 10


class Memory(Case):
    def setUp(self):
        super().setUp()
        self.alpha, self.beta = self.network_of("alpha", "beta")
        if re.search("lib[at]san", about(self.beta, "maps")):
            self.skipTest("a sanitizer has a heap of its own")
        self.reader = self.enterContext(self.beta.api())
        self.reader.call("subscribe", topics=["t"])

    def send(self, payload, lifetime):
        self.alpha.call("publish", payload, topic="t", lifetime=lifetime)
        self.reader.next_event("message")

    def test_it_is_given_back_when_messages_have_expired(self):
        at_rest = size_of(self.beta, "Anonymous")
        for _ in range(24):
            self.send(bytes(MIB), 12)
            self.send(b"stays between them", 600)
        self.assertGreater(size_of(self.beta, "Anonymous"), at_rest + 14 * MIB)
        for daemon in (self.alpha, self.beta):
            eventually(lambda: size_of(daemon, "Anonymous") < at_rest + 12 * MIB, f"memory of {daemon.name}", 60)


if __name__ == "__main__":
    unittest.main(verbosity=2)
