"""What the API and the command say while a restarted host has not caught up."""
import json
import signal
import unittest

from support.harness import Case
from support.waiting import eventually

LISTINGS = ("members", "members --to beta", "kept", "network rules", "groups", "queues", "services", "duties")


class CatchingUp(Case):
    keeps_ports = True

    def setUp(self):
        super().setUp()
        self.alpha, self.beta = self.network_of("alpha", "beta")
        self.alpha.call("set", key="db", value="db3")
        eventually(lambda: self.beta.call("get")["values"], "the value")
        self.beta.stop()
        self.alpha.process.send_signal(signal.SIGSTOP)
        self.beta.start()

    def expect_complete(self, is_complete):
        self.assertIs(self.beta.call("get")["complete"], is_complete)
        for verb in LISTINGS:
            self.assertIs(json.loads(self.beta.command(*verb.split(), "--json").stdout)["complete"], is_complete, verb)
        self.assertIn(f"\nhearsay_synced {is_complete:d}\n", self.beta.command("metrics").stdout)
        exported = self.beta.command("network", "export")
        self.assertEqual((exported.returncode, "[[host]]" in exported.stdout), (0 if is_complete else 1, True))
        self.assertEqual("\nsync " not in self.beta.command("status").stdout, is_complete)
        self.assertEqual(self.beta.command("wait", "--synced", "--timeout=0s").returncode, 0 if is_complete else 1)

    def test_unknown_is_not_no(self):
        unknown = self.beta.command("get", "db")
        self.assertEqual(unknown.returncode, 1)
        self.assertIn("db: not known yet", unknown.stderr)
        self.expect_complete(False)
        self.alpha.process.send_signal(signal.SIGCONT)
        self.assertEqual(self.beta.command("wait", "--synced").returncode, 0)
        self.assertEqual(self.beta.command("get", "db", "--raw").stdout, "db3\n")
        self.assertIn("no host has set other", self.beta.command("get", "other").stderr)
        self.expect_complete(True)
        self.assertEqual(self.beta.command("wait").returncode, 2)

    def test_events_go_only_to_programs_that_ask(self):
        with self.beta.api() as watcher, self.beta.api() as listener, self.beta.api() as released:
            self.assertIs(watcher.call("get", watch=True, sync=True)["complete"], False)
            listener.call("events", sync=True)
            released.call("get", watch=True)
            released.call("events")
            self.alpha.process.send_signal(signal.SIGCONT)
            self.assertEqual(watcher.read_event()[0]["value"], "db3")
            self.assertEqual(watcher.read_event()[0], {"event": "listing", "complete": True})
            while listener.next_event("sync_changed")[0]["sync"]["state"] != "current":
                pass
            self.alpha.call("set", key="last", value="1")
            while (event := released.read_event()[0]).get("key") != "last":
                self.assertNotIn(event["event"], ("listing", "sync_changed"))

    def test_forgetting_the_missing_host_completes_the_listings(self):
        eventually(lambda: self.beta.call("status")["sync"]["state"] == "isolated", "the deadline")
        self.assertRegex(self.beta.command("status").stdout, r"\nmissing +alpha\n")
        self.assertEqual(self.beta.command("forget", "alpha").returncode, 0)
        self.assertEqual(self.beta.command("wait", "--synced").returncode, 0)


class Expected(Case):
    keeps_ports = True

    def test_a_host_that_has_yet_to_reach_its_seed_is_not_current_after_a_restart(self):
        alpha, = self.network_of("alpha")
        token, seed = alpha.call("network.token")["token"], alpha.address()
        alpha.stop()
        beta = self.daemon("beta").start()
        beta.call("network.join", token=token, seeds=[seed])
        beta.stop()
        self.assertIs(beta.start().call("get")["complete"], False)
        alpha.start()
        self.assertEqual(beta.command("wait", "--synced").returncode, 0)

    def test_hosts_that_start_together_do_not_wait_long_for_one_that_had_left(self):
        *servers, laptop = self.network_of("alpha", "beta", "laptop")
        laptop.stop()
        eventually(lambda: all(each.call("status")["members"]["left"] == 1 for each in servers), "the farewell")
        for each in servers:
            each.stop()
        for each in servers:
            each.start()
        self.assertEqual(servers[0].command("wait", "--synced").returncode, 0)


class OpenNetwork(Case):
    def test_its_first_host_expects_no_other(self):
        first = self.daemon("first").start()
        first.call("network.open", name="fair")
        self.assertEqual(first.command("wait", "--synced", "--timeout=5s").returncode, 0)


if __name__ == "__main__":
    unittest.main()
