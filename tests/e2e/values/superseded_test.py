"""After a failover, the old value of a key does not come back."""
import json
import subprocess
import unittest

from support.bad_days import DAY, come_back, link
from support.harness import Case
from support.waiting import PATIENCE, eventually

KEY = "db/primary"


def raw(daemon, key=KEY):
    done = daemon.command("get", key, "--raw")
    return done.stdout.strip() if done.returncode == 0 else done.stdout + done.stderr.strip()


def listed(daemon):
    return [(value["value"], value.get("superseded", False)) for value in daemon.call("get", keys=[KEY])["values"]]


class Failover(Case):
    def fail_over(self, stops_old=False, **options):
        self.old, self.new, self.third = self.network_of("old", "new", "third")
        self.old.call("set", key=KEY, value="db1")
        eventually(lambda: raw(self.new) == raw(self.third) == "db1", "the first value")
        if stops_old:
            self.old.stop()
        self.new.call("set", key=KEY, value="db2", **options)
        eventually(lambda: listed(self.third) == [("db2", False), ("db1", True)], "both values")

    def await_no_value(self, *daemons):
        for daemon in daemons:
            eventually(lambda one=daemon: listed(one) == [("db1", True)], f"the old value alone on {daemon.name}")
            self.assertEqual(raw(daemon), f"hearsay: no host has set {KEY}")

    def test_when_the_second_value_is_unset(self):
        self.fail_over()
        watch = self.enterContext(subprocess.Popen(self.third.command_line("get", KEY, "--raw", "--watch"),
                                                   stdout=subprocess.PIPE, text=True))
        self.addCleanup(watch.kill)
        self.assertEqual(watch.stdout.readline(), "db2\n")
        self.new.call("unset", key=KEY)
        self.assertEqual(watch.stdout.readline(), "\n")
        self.await_no_value(self.old, self.new, self.third)
        self.assertRegex(self.third.command("get", KEY).stdout, r"old +db/primary +db1 .* \(superseded\)")
        self.old.call("set", key=KEY, value="db1")
        eventually(lambda: raw(self.third) == "db1", "a new set to count")

    def test_when_it_expires(self):
        self.fail_over(lifetime=5)
        self.await_no_value(self.old, self.new, self.third)

    def test_when_its_host_leaves_while_the_old_one_is_off(self):
        self.fail_over(stops_old=True)
        self.new.call("network.leave")
        self.await_no_value(self.third)
        come_back(self.old, self.third)
        self.await_no_value(self.old)

    def test_a_day_after_its_host_has_gone(self):
        self.fail_over()
        eventually(lambda: len(listed(self.old)) == 2, "the old host to hear of it")
        for daemon in self.daemons:
            daemon.stop()
        come_back(self.old, ahead=DAY)
        come_back(self.third, self.old, ahead=DAY)
        eventually(lambda: listed(self.third) == [("db1", True)], "the old value alone")

    def test_when_the_old_host_returns_a_day_after_the_second_value_was_unset(self):
        self.fail_over(stops_old=True)
        self.new.call("unset", key=KEY)
        self.third.stop()
        come_back(self.new, ahead=DAY)
        come_back(self.old, self.new, ahead=DAY)
        eventually(lambda: listed(self.old) == listed(self.new) == [("db1", True)], "the old value alone")

    def test_on_a_host_that_has_just_started(self):
        self.fail_over(stops_old=True)
        for daemon in self.daemons:
            daemon.stop()
        self.old.start()
        self.assertIn(f"hearsay: {KEY}: not known yet", raw(self.old)[:40])
        self.new.start()
        self.third.start()
        waiting = self.enterContext(subprocess.Popen(self.old.command_line("get", KEY, "--raw"),
                                                     stdout=subprocess.PIPE, text=True))
        link(self.old, self.new, self.third)
        self.assertIn(waiting.communicate(timeout=PATIENCE)[0], ("db2\n", ""))  # a loaded machine may be too slow
        eventually(lambda: raw(self.old) == "db2", "the new value")

    def test_a_setter_whose_clock_is_behind_still_wins(self):
        a, b = self.network_of("a", "b")
        come_back(b, a, ahead=-60)
        a.call("set", key=KEY, value="db1")
        eventually(lambda: raw(b) == "db1", "the first value")
        b.call("set", key=KEY, value="db2")
        eventually(lambda: raw(a) == raw(b) == "db2", "the second value")

    def test_held_values_and_services_are_not_superseded(self):
        a, b = self.network_of("a", "b")
        for key, value, is_held in ((KEY, "db1", True), ("service/web", json.dumps({"port": 80}), False)):
            self.enterContext(a.api()).call("set", key=key, value=value, while_connected=is_held)
            eventually(lambda k=key, v=value: raw(b, k) == v, "the first value")
            b.call("set", key=key, value="{}")
            eventually(lambda k=key: raw(a, k) == "{}", "the second value")
            b.call("unset", key=key)
            eventually(lambda k=key, v=value: raw(a, k) == raw(b, k) == v, "the first value again")


if __name__ == "__main__":
    unittest.main(verbosity=2)
