"""`check` warns of messages that expire unread, and of a configuration with which the next start would fail."""
import unittest

from support.harness import Case
from support.jobs import publish
from support.waiting import eventually


def findings(host):
    return {each["code"]: each for each in host.call("status")["findings"]}


class Warnings(Case):
    def assert_check(self, host, code, pattern):
        done = host.command("check")
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertRegex(done.stdout, pattern)

    def test_messages_that_expire_unread_until_the_subscription_is_retired(self):
        a, _ = self.network_of("a", "b")
        a.command("subscribe", "orders", "--follow=billing", "--timeout", "0.1s")
        publish(a, range(5), topic="orders", lifetime=1)
        eventually(lambda: "5 of its" in findings(a).get("stalled_subscription", {}).get("text", ""), "the finding")
        self.assert_check(a, 1, "^WARNING - the durable subscription billing .* 5 of its messages have expired")
        retire = findings(a)["stalled_subscription"]["commands"][-1].split("#")[0].split()
        a.command(*retire[1:])
        self.assert_check(a, 0, "^OK")

    def test_a_refused_reload_until_the_files_are_mended(self):
        a, _ = self.network_of("a", "b")
        a.write_config('[flood]\nlifetime = "soon"\n')
        self.assertNotEqual(a.command("reload").returncode, 0)
        self.assert_check(a, 1, "^WARNING - a reload was refused.* the next start of hearsayd will fail")
        a.write_config()
        self.assert_check(a, 0, "^OK")

    def test_a_change_that_awaits_a_restart_is_advice(self):
        a, _ = self.network_of("a", "b")
        a.write_config("[flood]\nleaf = true\n")
        for _ in range(2):
            self.assertEqual(a.call("reload")["needs_restart"], ["flood.leaf"])
            self.assert_check(a, 0, "^OK .* advice: the change of flood.leaf in the configuration awaits a restart")
        a.write_config()
        a.call("reload")
        self.assertNotIn("needs_restart", findings(a))


if __name__ == "__main__":
    unittest.main(verbosity=2)
