"""Values under wrong clocks and from old backups."""
import datetime
import time
import unittest

from support.api import Refused
from support.bad_days import DAY, HOUR, back_up, come_back, findings, link, restore, set_clock
from support.harness import Case
from support.waiting import eventually


def values(daemon):
    try:
        return {value["key"]: value["value"] for value in daemon.call("get")["values"]}
    except Refused as refusal:
        return refusal.code


def all_see(daemons, **wanted):
    for daemon in daemons:
        eventually(lambda: values(daemon) == wanted, f"{wanted} on {daemon.name}")


class Clocks(Case):
    def test_set_and_unset_are_refused_under_a_wrong_clock(self):
        a, b, c = self.network_of("a", "b", "c")
        c.call("set", key="old", value="1")
        come_back(c, a, b, ahead=HOUR)
        eventually(lambda: "clock" in findings(c), "c to notice")
        for words in (["set", "new", "1"], ["unset", "old"]):
            done = c.command(*words)
            self.assertEqual(done.returncode, 1)
            self.assertIn("clock", done.stderr)
        set_clock(c, 0)
        eventually(lambda: c.command("set", "old", "2").returncode == 0, "c to be heard")
        all_see([a, b, c], old="2")

    def say_alone(self, ahead):
        a, b = self.network_of("a", "b")
        b.call("set", key="gone", value="1")
        all_see([a], gone="1")
        a.stop()
        come_back(b, ahead=ahead)
        b.call("set", key="said", value="1", lifetime=600)
        b.call("unset", key="gone")
        come_back(a, b)
        return a, b

    def is_said_anew(self, a, b):
        all_see([a, b], said="1")
        until = a.call("get")["values"][0]["until"]
        self.assertAlmostEqual(datetime.datetime.fromisoformat(until).timestamp(), time.time() + 600, delta=120)

    def test_what_was_set_while_ahead_is_said_anew(self):
        a, b = self.say_alone(HOUR)
        set_clock(b, 0)
        self.is_said_anew(a, b)

    def test_what_was_set_while_behind_is_said_anew(self):
        a, b = self.say_alone(-DAY)
        set_clock(b, 0)
        self.is_said_anew(a, b)

    def test_also_when_the_clock_is_right_only_after_a_restart(self):
        a, b = self.say_alone(DAY)
        come_back(b, a, ahead=0)
        self.is_said_anew(a, b)

    def test_a_reader_that_is_ahead_is_told_the_reason(self):
        a, b, c = self.network_of("a", "b", "c")
        a.call("set", key="db", value="db3")
        come_back(c, a, b, ahead=HOUR)
        eventually(lambda: "clock" in findings(c), "c to notice")
        done = c.command("get", "db")
        self.assertEqual(done.returncode, 1)
        self.assertIn("clock", done.stderr)
        set_clock(c, 0)
        all_see([c], db="db3")

    def test_values_stand_again_after_a_night(self):
        a, b = self.network_of("a", "b")
        b.call("set", key="db", value="db3")
        b.stop()
        come_back(a, ahead=DAY)
        come_back(b, ahead=DAY)
        self.assertEqual(values(b), {"db": "db3"})
        link(b, a)
        all_see([a], db="db3")


class Backups(Case):
    def test_a_host_restored_from_its_keys_keeps_its_values(self):
        a, b = self.network_of("a", "b")
        b.call("set", key="db", value="db3")
        all_see([a], db="db3")
        b.stop()
        for file in b.state.iterdir():
            if file.name not in ("identity", "network"):
                file.unlink()
        come_back(b, a)
        all_see([b, a], db="db3")
        eventually(lambda: "a backup?" in b.log, "the log to name it")

    def test_newer_values_win_over_an_old_copy_of_the_folder(self):
        a, b = self.network_of("a", "b")
        for key in ("changed", "gone", "same"):
            b.call("set", key=key, value="old")
        back_up(b)
        come_back(b, a)
        b.call("set", key="changed", value="new")
        b.call("set", key="added", value="new")
        b.call("unset", key="gone")
        all_see([a], changed="new", added="new", same="old")
        self.assertNotIn("a backup?", b.log)
        restore(b)
        come_back(b, a)
        all_see([b, a], changed="new", added="new", same="old")
        eventually(lambda: "a backup?" in b.log, "the log to name it")

    def test_who_leaves_the_network_takes_its_values_along(self):
        a, b = self.network_of("a", "b")
        b.call("set", key="db", value="db3")
        all_see([a], db="db3")
        b.call("network.leave")
        all_see([a])


if __name__ == "__main__":
    unittest.main(verbosity=2)
