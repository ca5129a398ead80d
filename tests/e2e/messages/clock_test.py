"""A host without a battery: its clock starts in 1970 and is put right while it runs."""
import signal
import time
import unittest

from support.api import Refused
from support.bad_days import HOUR, findings, set_clock
from support.harness import Case, alive
from support.waiting import eventually


def values(daemon):
    """None while the host cannot tell: two clocks are never set in the same instant, and it may hear of the gap."""
    try:
        return {each["key"]: each["value"] for each in daemon.call("get", keys=["*"])["values"]}
    except Refused as refusal:
        if refusal.code != "clock_skewed":
            raise
        return None


def has_right_clock(daemon):
    return "clock" not in findings(daemon)


def boot(daemon, ahead=None):
    set_clock(daemon, 20 - int(time.time()) if ahead is None else ahead)
    return daemon.start()


class Clocks(Case):
    def assert_talk(self, one, other):
        for sender, receiver in ((one, other), (other, one)):
            eventually(lambda: alive(sender) == {one.name, other.name} and has_right_clock(sender), "both")
            with receiver.api() as api:
                api.call("subscribe", topics=[sender.name])
                sender.call("publish", b"now", topic=sender.name)
                self.assertEqual(api.next_event("message")[1], b"now")

    def test_after_a_power_cut_it_says_why_it_is_silent_and_then_has_lost_nothing(self):
        server, pi = self.network_of("server", "pi")
        pi.call("set", key="of-pi", value="1")
        eventually((pi.state / "values").exists, "the value on the disk")
        pi.stop(signal.SIGKILL)
        server.call("set", key="of-server", value="2")
        server.call("publish", b"while off", topic="kept", lifetime=86400)
        with boot(pi).api() as api:
            pi.call("connect", address=server.address())
            eventually(lambda: not has_right_clock(pi), "the finding")
            with self.assertRaisesRegex(Refused, "clock"):
                pi.call("publish", b"", topic="t")
            set_clock(pi, 0)
            api.call("subscribe", topics=["kept"], since=600)
            self.assertEqual(api.next_event("message")[1], b"while off")
        self.assert_talk(server, pi)
        eventually(lambda: values(server) == values(pi) == {"of-pi": "1", "of-server": "2"}, "all values on both")

    def test_it_joins_in_1970(self):
        server, pi = self.daemon("server").start(), boot(self.daemon("pi"))
        pi.call("network.join", token=server.call("network.create", name="n")["token"], seeds=[server.address()])
        eventually(lambda: not has_right_clock(pi), "the finding")
        set_clock(pi, 0)
        self.assert_talk(server, pi)

    def test_a_network_a_value_and_a_reader_of_1970_go_on(self):
        server, pi = self.daemon("server").start(), boot(self.daemon("pi"))
        token = pi.call("network.create", name="n")["token"]
        pi.call("set", key="early", value="1")
        with pi.api() as api:
            api.call("subscribe", topics=["server"], name="job")
        eventually(lambda: pi.call("status")["api"]["subscribers"] == 0, "the reader to have gone")
        set_clock(pi, 0)
        server.call("network.join", token=token, seeds=[pi.address()])
        self.assert_talk(server, pi)
        eventually(lambda: values(server) == {"early": "1"}, "the value")
        with pi.api() as api:
            api.call("subscribe", topics=["server"], name="job")
            self.assertEqual(api.next_event("message")[1], b"now")

    def test_values_are_renewed_without_a_write_and_outlive_a_power_cut(self):
        server, pi = boot(self.daemon("server"), 0), boot(self.daemon("pi"), 0)
        pi.call("network.join", token=server.call("network.create", name="n")["token"], seeds=[server.address()])
        pi.call("set", key="k", value="1")
        eventually(lambda: values(server) and (pi.state / "values").exists(), "the value")
        saved, hours = None, 0
        # Until it has listened to a neighbour, a clock that is set dates the value anew.
        while saved != (saved := (pi.state / "values").read_bytes()):
            hours += 2
            self.assertLess(hours, 40, "every renewal is written")
            for daemon in (server, pi):
                set_clock(daemon, hours * HOUR)
            eventually(lambda: values(server) == {"k": "1"}, "its renewal")
            time.sleep(1)  # five times Board::kSavePause
        pi.stop(signal.SIGKILL)
        set_clock(server, 48 * HOUR)
        boot(pi, 48 * HOUR).call("connect", address=server.address())
        eventually(lambda: values(server) == {"k": "1"}, "the value to stand again")


if __name__ == "__main__":
    unittest.main()
