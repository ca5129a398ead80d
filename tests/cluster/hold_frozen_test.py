#!/usr/bin/env python3
"""`hearsay hold` on hosts that stand still."""
import signal
import time

from support.holding import IN_ORDER, Holding
from support.serving import lines_of, main, until


class Frozen(Holding):
    def test_a_holder_that_wakes_lets_go_and_says_what_may_have_been(self):
        a, *others = self.lan(3)
        a.hold(self.notes)
        self.expect("+h1")
        for machine in others:
            machine.hold(self.notes)
        a.signal(signal.SIGSTOP)
        time.sleep(10)
        until(lambda: len(lines_of(self.notes)) == 2, "another takes over")
        heir = lines_of(self.notes)[1]
        a.signal(signal.SIGCONT)
        until(lambda: f"waiting: {heir[1:]} holds it" in a.said(), "it waits behind the other")
        self.expect(f"+h1 {heir} -h1")
        self.assertRegex(a.said(), r"was stalled for \d\ds; .* may have run on both")

    def test_a_daemon_that_hangs_and_a_next_one_that_is_stopped(self):
        a, _, c = self.lan(3)
        _, second, _ = self.hold_everywhere(*IN_ORDER)
        until(lambda: len(c.values("duty/job")) == 3, "all stand")
        second.send_signal(signal.SIGSTOP)
        a.host.process.send_signal(signal.SIGSTOP)
        self.expect("+h1 -h1 +h3")
        self.assertNotIn("releasing the duty", c.said())
        second.send_signal(signal.SIGCONT)
        self.expect("+h1 -h1 +h3 -h3 +h2")


if __name__ == "__main__":
    main()
