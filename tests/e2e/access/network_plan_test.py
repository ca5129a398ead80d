"""`network create --from` creates the whole network or none, and a move takes no host of the old network along."""
import base64
import hashlib
import signal
import subprocess
import tomllib
import unittest

from support.harness import Case, alive, key_of
from support.syscalls import Trace
from support.waiting import eventually


def key(number):
    return base64.b32encode(hashlib.sha256(b"%d" % number).digest()).decode().lower().rstrip("=")


def plan_of(count):
    hosts = (f'# as of 1.2.3\n[[host]]\nkey = "{key(number)}"\nname = "web{number}.example.com"\nroles = ["a", "b"]\n'
             for number in range(count))
    return "".join(hosts) + '[[acl]]\ntopic = "deploy*"\nroles = ["a"]\n'


def bytes_written(daemon):
    with open(f"/proc/{daemon.process.pid}/io") as counters:
        return int(dict(line.split(": ") for line in counters)["wchar"])


class Plans(Case):
    def create(self, keeper, plan):
        (keeper.folder / "plan.toml").write_text(plan)
        return keeper.command("network", "create", "second", "--from", keeper.folder / "plan.toml")

    def test_two_thousand_hosts_are_written_once_and_outlast_a_crash(self):
        keeper, plan = self.daemon("keeper").start(), plan_of(2000)
        created = self.create(keeper, plan)
        self.assertEqual(created.returncode, 0, created.stderr)
        self.assertLess(bytes_written(keeper), 5 * (keeper.state / "decisions").stat().st_size)
        keeper.stop(signal.SIGKILL)
        again, wanted = tomllib.loads(keeper.start().command("network", "export").stdout), tomllib.loads(plan)
        self.assertEqual(again["acl"], wanted["acl"])
        self.assertEqual({host["key"]: host for host in again["host"] if host["key"] != key_of(keeper)},
                         {host["key"]: host for host in wanted["host"]})
        self.assertTrue(keeper.call("network.rules")["closed"])

    def test_an_interrupted_command_leaves_nothing(self):
        keeper = self.daemon("keeper").start()
        with keeper.api() as api:
            api.call("network.plan", member=key(7), name="stray")
        self.assertIsNone(keeper.call("network.show")["network"])
        self.assertEqual(self.create(keeper, plan_of(1)).returncode, 0)
        self.assertEqual({host["id"] for host in keeper.call("network.rules")["hosts"]}, {key(0), key_of(keeper)})

    def test_a_crash_after_any_file_leaves_the_whole_network_or_none(self):
        for number, file in enumerate(("keeper-" + "?" * 16, "decisions", "network")):
            keeper = self.daemon(f"keeper{number}").start()
            (keeper.folder / "plan.toml").write_text(plan_of(3))
            line = keeper.command_line("network", "create", "second", "--from", keeper.folder / "plan.toml")
            with Trace(keeper.folder / "trace", [keeper.process], "delay_enter=150ms"), \
                    subprocess.Popen(line, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
                eventually(lambda: any(keeper.state.glob(file)), file)
                keeper.stop(signal.SIGKILL)
            if keeper.start().call("network.show")["network"] is None:
                self.assertEqual(self.create(keeper, plan_of(3)).returncode, 0)
            rules = keeper.call("network.rules")
            self.assertEqual((len(rules["hosts"]), len(rules["topics"]), rules["closed"]), (4, 1, True), file)

    def test_a_plan_that_cannot_be_stored_creates_no_network(self):
        keeper = self.daemon("keeper").start()
        (keeper.state / "decisions").mkdir()
        self.assertEqual(self.create(keeper, plan_of(3)).returncode, 1)
        keeper.stop(signal.SIGKILL)
        self.assertIsNone(keeper.start().call("network.show")["network"])

    def test_a_file_beyond_the_limits_is_refused(self):
        keeper = self.daemon("keeper").start()
        for plan, said in (("a" + ".a" * 200_000 + " = 1\n", "nested too deeply"), (plan_of(4096), "4,?096"),
                           (plan_of(4097), "plan.toml:20482:.*4,?096")):
            created = self.create(keeper, plan)
            self.assertEqual((created.returncode, created.stdout), (1, ""))
            self.assertRegex(created.stderr, said)
            eventually(lambda: (shown := keeper.call("network.show"))["network"] is None and not shown["leaving"],
                       "no network")

    def test_a_restart_during_the_move_forgets_the_old_keeper(self):
        old, *moved = self.network_of("old", "crashes", "stops")
        tables = old.command("network", "export").stdout.split("\n\n")
        keeper = self.daemon("keeper").start()
        token = self.create(keeper, "\n\n".join(table for table in tables if key_of(old) not in table)).stdout.strip()
        for host, number in zip(moved, (signal.SIGKILL, signal.SIGTERM)):
            eventually(lambda: b"old" in b"".join(file.read_bytes() for file in host.state.glob("hosts")), "its list")
            host.call("network.replace", token=token, seeds=[keeper.address()])
            host.stop(number)
            host.start()
        for host in (keeper, *moved):
            eventually(lambda: len(alive(host)) == 3, "both to arrive")
            self.assertEqual({one["name"] for one in host.call("select")["hosts"]}, {"keeper", "crashes", "stops"})


if __name__ == "__main__":
    unittest.main(verbosity=2)
