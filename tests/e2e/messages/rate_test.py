"""flood.rate: what is over it waits at its publisher, is named there, and lets an alarm pass."""
import subprocess
import time
import unittest

from support.api import Refused
from support.harness import Case
from support.waiting import PATIENCE, eventually

RATE = 32 << 10


class Rate(Case):
    def setUp(self):
        super().setUp()
        self.alpha, self.beta, _ = self.network_of("alpha", "beta", "gamma", config=f"[flood]\nrate = {RATE}\n")
        self.reader = self.enterContext(self.beta.api())

    def flood(self, count, *words):
        lines = self.alpha.folder / "lines"
        lines.write_text("".join(f"{number:0100}\n" for number in range(count)))
        with lines.open() as text:
            process = subprocess.Popen(self.alpha.command_line("publish", "logs", "--lines", *words), stdin=text)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def waiting(self):
        return self.alpha.call("status")["waiting"]

    def test_every_copy_counts_and_all_arrives(self):
        self.reader.call("subscribe", topics=["logs"])
        began = time.monotonic()
        self.assertEqual(self.flood(400).wait(3 * PATIENCE), 0)
        self.assertGreater(time.monotonic() - began, 2 * 400 * 100 / RATE)
        self.assertEqual(sorted(int(self.reader.next_event("message")[1]) for _ in range(400)), list(range(400)))

    def test_status_names_the_flood_an_alarm_passes_it_and_a_reload_frees_it(self):
        self.assertNotIn("waiting", self.alpha.command("status").stdout)
        flood = self.flood(20_000)
        eventually(lambda: "of logs" in self.alpha.command("status").stdout, "the flood to be named")
        eventually(lambda: "for flood.rate" in self.alpha.command("status").stdout, "its reason to be named")
        self.reader.call("subscribe", topics=["logs", "alarm"])
        eventually(lambda: any(topic["messages"] > 500 for topic in self.waiting()["topics"]), "a long queue")
        before = self.alpha.call("status")["counters"]["messages_published"]
        self.alpha.call("publish", b"fire", topic="alarm")
        last = 0
        while (payload := self.reader.next_event("message")[1]) != b"fire":
            last = int(payload)
        self.assertLess(last, before + 400)
        self.alpha.write_config()
        self.alpha.call("reload")
        self.assertEqual(flood.wait(3 * PATIENCE), 0)
        self.assertIsNone(self.waiting()["for"])

    def test_a_large_message_is_paid_afterwards_and_what_others_say_goes_on(self):
        self.reader.call("subscribe", topics=["*"])
        self.alpha.call("publish", bytes(1 << 20), topic="image")
        self.assertEqual(len(self.reader.next_event("message")[1]), 1 << 20)
        eventually(lambda: self.waiting()["debt"] > 20, "the debt")
        with self.assertRaises(Refused) as refused:
            self.alpha.call("publish", bytes(10_000), topic="image", wait=False)
        self.assertEqual(refused.exception.code, "busy")
        self.alpha.call("publish", b"fire", topic="alarm", wait=False)
        self.assertEqual(self.reader.next_event("message")[1], b"fire")
        self.assertEqual(self.beta.call("status")["waiting"]["debt"], 0)

    def test_a_rate_that_carries_nothing_is_refused(self):
        code, lines = self.daemon("slow", "[flood]\nrate = 100\n").run_to_end()
        self.assertNotEqual(code, 0)
        self.assertIn("8KiB or more", "".join(lines))


if __name__ == "__main__":
    unittest.main()
