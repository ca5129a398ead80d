"""A daemon restarts before its network is there. No program on its host takes "not known yet" for "deleted"."""
import json
import threading
import time
import types

from support.drivers import Program, build_driver
from support.holding import Holding
from support.serving import lines_of, main, until
from support.waiting import eventually


class Watched(Holding):
    """The owner has values, a service and two duties. Every kind of watcher runs on the other host."""

    def setUp(self):
        super().setUp()
        self.owner, self.late = self.lan(2)
        self.runs, self.changes, self.listings = (self.lab.folder / name for name in ("runs", "changes", "listings"))
        self.owner.host.call("set", key="db", value="stays")
        self.owner.offer("web")
        for machine in self.machines:
            machine.serve()
        self.hold_everywhere("--prefer", "h1")
        self.assertEqual(self.owner.once(self.runs, "backup", "--within", "1h").wait(60), 0)
        self.late.wait_for("web", self.owner)
        self.start_watchers()
        self.has_lost_name, is_over = False, threading.Event()
        self.addCleanup(is_over.set)
        threading.Thread(target=self.look_at_names, args=(is_over,)).start()
        self.marks = 0
        self.expect_deletions(0)

    def start_watchers(self):
        self.libraries = {}
        for language in ("c", "python", "asyncio", "go", "node"):
            build_driver(language)
            self.libraries[language] = Program(self, types.SimpleNamespace(path=str(self.late.host.socket)))
            self.assertEqual(self.libraries[language]("watch db*"), "ok")
        with self.changes.open("w") as changes, self.listings.open("w") as listings:
            self.late.hearsay("get", "db*", "--watch", "--reconnect", stdout=changes)
            self.late.hearsay("services", "--watch", "--json", stdout=listings)
        until(lambda: lines_of(self.changes) and lines_of(self.listings), "the first lines")
        # They read all the time, since some libraries reconnect only then.
        self.seen = {language: [] for language in self.libraries}
        for language in self.libraries:
            threading.Thread(target=self.read_changes, args=(language,), daemon=True).start()

    def read_changes(self, language):
        program = self.libraries[language]
        program.tell("\n".join(["change"] * 2000))
        for line in program.process.stdout:
            self.seen[language].append(line.strip())

    def look_at_names(self, is_over):
        while not is_over.wait(0.02):
            self.has_lost_name |= self.late.leads("web") != {self.owner.address}

    def all_seen(self):
        return {**self.seen, "command": [line.split()[-1].replace("(unset)", "-") for line in lines_of(self.changes)]}

    def expect_deletions(self, count):
        until(lambda: all(seen.count("-") >= count for seen in self.all_seen().values()), "the deletions")
        self.marks += 1
        self.owner.host.call("set", key="db/mark", value=str(self.marks))
        until(lambda: all(str(self.marks) in seen for seen in self.all_seen().values()), "the mark")
        deletions = {watcher: seen.count("-") for watcher, seen in self.all_seen().items()}
        self.assertEqual(deletions, dict.fromkeys(deletions, count))
        for watcher in deletions.keys() - {"c"}:  # which gives all values again after its gap
            self.assertEqual(self.all_seen()[watcher].count("stays"), 1, watcher)

    def restart(self, late_by, crashes=False, meanwhile=lambda: None):
        self.late.host.kill() if crashes else self.late.host.stop()
        meanwhile()
        if late_by:
            self.lab.unplug(self.late.name)
        self.late.host.start()
        self.late.host.wait_ready(30)
        once = self.late.once(self.runs, "backup", "--within", "1h")
        time.sleep(late_by)
        self.lab.replug(self.late.name, "br0")
        self.assertEqual(once.wait(60), 0)

    def expect_no_failover(self):
        self.assertEqual(
            {"hold": lines_of(self.notes), "once": lines_of(self.runs), "lost name": self.has_lost_name,
             "services": {len(json.loads(line)["services"]) for line in lines_of(self.listings)}},
            {"hold": ["+h1"], "once": ["backup h1"], "lost name": False, "services": {1}})


class Short(Watched):
    def test_only_true_deletions_are_reported(self):
        for count, late_by in enumerate((8, 0), start=1):
            self.restart(late_by, meanwhile=lambda: self.owner.host.call("unset", key="db/mark"))
            with self.subTest(late_by=late_by):
                self.expect_deletions(count)
        self.expect_no_failover()

    def test_the_end_of_an_own_value_needs_no_network(self):
        with self.late.host.api() as holder:
            holder.call("set", key="db/own", value="held", while_connected=True)
            self.expect_deletions(0)
            self.late.host.kill()
        self.lab.unplug(self.late.name)
        self.late.host.start()
        until(lambda: all("-" in seen for seen in self.all_seen().values()), "the deletion")
        self.lab.replug(self.late.name, "br0")
        self.expect_deletions(1)


class Alone(Holding):
    def test_a_host_that_has_never_met_another_does_not_wait_for_one(self):
        only, = self.lan(1)
        self.assertEqual(only.once(self.notes, "backup").wait(30), 0)
        self.assertEqual((lines_of(self.notes), only.said()), (["backup h1"], ""))

    def test_a_survivor_that_restarts_does_not_wait_long_for_the_hosts_that_it_has_outlived(self):
        dead, survivor = self.lan(2)
        eventually(lambda: survivor.host.states().get("h1") == "alive", "the link")
        self.assertEqual(survivor.host.command("wait", "--synced").returncode, 0)
        dead.kill()
        eventually(lambda: survivor.host.states()["h1"] == "failed", "the failure", 30)
        self.assertIn("h1", survivor.host.command("members", "--to", "h1").stdout)
        for job in ("backup", "report"):  # the second run has seen no host go
            survivor.host.stop()
            survivor.host.start().wait_ready(30)
            self.assertEqual(survivor.once(self.notes, job).wait(60), 0)
            status = survivor.host.call("status")
            self.assertEqual(status["sync"]["state"], "isolated")
            self.assertLess(status["self"]["uptime"], 40)
        self.assertEqual(lines_of(self.notes), ["backup h2", "report h2"])


class Long(Watched):
    def test_a_hundred_restarts(self):
        for number, late_by in enumerate([30, 30, 1, 2, 3, 5, 17] + [0] * 93):
            self.restart(late_by, crashes=number % 2 == 1)
            self.expect_deletions(0)
            self.expect_no_failover()

    def test_a_host_whose_peer_is_dead_takes_over_in_the_end(self):
        holder = self.enterContext(self.owner.host.api())
        holder.call("set", key="db/primary", value="held", while_connected=True)
        for seconds in (20, 55, 3600):  # over before the first event "isolated", before a later one, and never
            holder.call("set", key=f"db/lease{seconds}", value="leased", lifetime=seconds)
        until(lambda: all(seen.count("leased") == 3 and "held" in seen for seen in self.all_seen().values()), "all")
        self.late.host.stop()
        self.owner.kill()
        self.late.host.start()
        eventually(lambda: "+h2" in lines_of(self.notes), "the takeover", 90)
        self.late.wait_for("web")
        self.assertIn("waiting: this host has not caught up", self.late.said())
        self.assertIn("goes on without them", self.late.said())
        eventually(lambda: all(seen.count("-") >= 3 for seen in self.all_seen().values()), "the deletions", 30)
        deletions = {watcher: seen.count("-") for watcher, seen in self.all_seen().items()}
        self.assertEqual(deletions, dict.fromkeys(deletions, 3))


if __name__ == "__main__":
    main()
