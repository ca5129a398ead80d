"""Kept messages while hosts vanish, clocks are wrong and the keeper decides."""
import shutil
import signal
import unittest

from support.bad_days import DAY, HOUR, come_back, link, set_clock, switch_off
from support.kept import KeptCase, holds, keep, kept, read
from support.waiting import eventually


class BadDays(KeptCase):
    def test_a_host_installed_anew_gets_it_in_order_though_the_publisher_is_gone(self):
        a, b, c = self.network_of("a", "b", "c")
        switch_off(c, a)
        payloads = [b"v%d" % number for number in range(50)]
        holds(a, *[keep(b, payload) for payload in payloads])
        b.stop(signal.SIGKILL)
        come_back(a, ahead=7 * DAY)
        shutil.rmtree(c.state)
        come_back(c, ahead=7 * DAY)
        with c.api() as api:
            api.call("subscribe", topics=["t"])
            c.call("network.join", token=a.call("network.token")["token"], seeds=[a.address()])
            got = [api.next_event("message") for _ in payloads]
        self.assertEqual([(head["name"], payload) for head, payload in got], [("b", one) for one in payloads])
        eventually(lambda: kept(a)[-1]["waiting"] == [], "nothing to wait for the host that c was")

    def test_one_half_withdrew_what_the_other_delivered_for_a_week(self):
        a, b, c, late = self.network_of("a", "b", "c", "late")
        c.stop(), late.stop()
        keep(a, b"expires", lifetime=DAY)
        first = keep(a, b"withdrawn")
        read(b, b"withdrawn", since=60)
        b.stop()
        a.call("withdraw", message=first)
        second = keep(a, b"instead")
        a.stop()
        come_back(b, ahead=7 * DAY)
        come_back(c, b, ahead=7 * DAY)
        self.assertEqual(read(c, b"withdrawn"), [b"withdrawn"])
        come_back(a, b, ahead=7 * DAY)
        for host in (a, b, c):
            holds(host, second)
        come_back(late, c, ahead=7 * DAY)
        self.assertEqual(read(late, b"instead"), [b"instead"])

    def test_a_clock_that_is_a_day_off_loses_and_repeats_nothing(self):
        a, b, c = self.network_of("a", "b", "c")
        keep(a, b"had", lifetime=2 * HOUR)
        read(c, b"had")
        c.stop()
        keep(a, b"while behind")
        come_back(c, a, b, ahead=-DAY)
        self.assertEqual(read(c, b"while behind"), [b"while behind"])
        c.stop()
        keep(a, b"seems over", lifetime=2 * HOUR)
        keep(a, b"while ahead")
        come_back(c, a, b, ahead=DAY)
        self.assertEqual(read(c, b"while ahead"), [b"while ahead"])
        self.refused("clock_skewed", keep, c, b"")
        set_clock(c, 0)
        self.assertEqual(read(c, b"seems over"), [b"seems over"])
        self.assertEqual(c.call("status")["counters"]["messages_delivered"], 2)

    def test_nothing_of_a_publisher_that_was_banned_meanwhile(self):
        keeper, banned, stale, c = self.network_of("keeper", "banned", "stale", "c")
        c.stop()
        message = keep(banned, b"bad")
        holds(keeper, message), holds(stale, message)
        stale.stop(), banned.stop()
        keeper.call("network.ban", member="banned")
        good = keep(keeper, b"good")
        come_back(stale, keeper)
        come_back(c)
        link(c, stale)
        for host in (keeper, stale, c):
            holds(host, good)
            self.assertEqual(read(host, b"good"), [b"good"])

    def test_a_rule_that_came_meanwhile_holds_it_back(self):
        keeper, b, c = self.network_of("keeper", "b", "c")
        c.stop()
        holds(keeper, keep(b, b"without the role"))
        keeper.call("network.allow", topic="t", roles=["ops"])
        keeper.call("network.role", member="keeper", name="ops")
        keep(keeper, b"with it")
        come_back(c, keeper)
        self.assertEqual(read(c, b"with it"), [b"with it"])
        self.assertEqual(c.call("status")["counters"]["messages_delivered"], 1)
        self.assertEqual([one["held_back"] for one in kept(c)], [True, False])
        keeper.call("network.role", member="b", name="ops")
        self.assertEqual(read(c, b"without the role"), [b"without the role"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
