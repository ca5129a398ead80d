#!/usr/bin/env python3
"""`hearsay hold` when the network is split."""
import time

from support.holding import IN_ORDER, Holding
from support.serving import lines_of, main, until


class Split(Holding):
    def test_a_standby_that_is_cut_off_waits_until_a_queue_is_resumed(self):
        a, _, c = self.lan(3)
        a.host.call("queue.create", queue="work", topics=["jobs/*"])
        self.hold_everywhere(*IN_ORDER)
        self.lab.unplug("h3")
        until(lambda: "waiting: this host is cut off" in c.said(), "h3 notices the outage")
        once = c.once(self.notes, "backup")
        until(lambda: "backup: waiting: this host is cut off" in c.said(), "the run waits")
        time.sleep(12)  # `once` gives up on any other obstacle after ten seconds
        self.assertEqual((lines_of(self.notes), once.poll()), (["+h1"], None))
        self.assertEqual(c.host.command("queue", "resume", "work").returncode, 0)
        self.assertEqual(once.wait(30), 0)
        until(lambda: sorted(lines_of(self.notes)) == ["+h1", "+h3", "backup h3"], "h3 does both duties")

    def test_a_minority_gives_up_its_duty_unless_it_has_all_candidates(self):
        a, b, *_ = self.lan(5)
        self.hold_everywhere(*IN_ORDER)
        only = b.hearsay("hold", "other", "--", "sleep", "900")
        until(lambda: "other: this host holds it" in b.said(), "h2 holds the other duty")
        self.lab.add_bridge("apart")
        for name in ("h1", "h2"):
            self.lab.replug(name, "apart")
        until(lambda: "job: waiting: this host is cut off" in b.said() and len(lines_of(self.notes)) >= 3, "the move")
        time.sleep(3)
        self.assertEqual(sorted(lines_of(self.notes)), ["+h1", "+h3", "-h1"])
        self.assertIn("releasing the duty: this host is cut off", a.said())
        self.assertNotIn("other: releasing", b.said())
        self.assertIsNone(only.poll())

    def test_with_among_1_each_side_has_its_own_until_they_meet(self):
        a, _, _ = self.lan(3)
        self.hold_everywhere("--among", "1", *IN_ORDER)
        self.lab.unplug("h1")
        self.expect("+h1 +h2")
        self.lab.replug("h1", "br0")
        self.expect("+h1 +h2 -h1 -h2 +h1")
        self.assertIn("both have run the command since", a.said())

    def test_a_standby_that_was_alone_yields(self):
        a, b, c = self.lan(3)
        a.hold(self.notes)
        self.expect("+h1")  # before the others stand: without --prefer, the lot would decide
        for standby in (b, c):
            standby.hold(self.notes, "--among", "1")
        until(lambda: "h1 holds it" in b.said() and "h1 holds it" in c.said(), "the others wait")
        self.lab.unplug("h3")
        self.expect("+h1 +h3")
        self.lab.replug("h3", "br0")
        self.expect("+h1 +h3 -h3")
        until(lambda: c.said().count("waiting: h1 holds it") == 2, "h3 waits again")
        self.assertNotIn("releasing the duty", a.said() + b.said())

    def test_among_leaves_it_to_the_larger_side(self):
        a, _, _ = self.lan(3)
        self.hold_everywhere("--among", "3", *IN_ORDER)
        self.lab.unplug("h1")
        until(lambda: sorted(lines_of(self.notes)) == ["+h1", "+h2", "-h1"], "only the two hold it")
        self.assertIn("releasing the duty: it needs 2 of 3 candidate hosts", a.said())
        self.assertEqual(a.once(self.notes, "backup", "--among", "3").wait(60), 1)
        self.assertEqual(len(lines_of(self.notes)), 3)


if __name__ == "__main__":
    main()
