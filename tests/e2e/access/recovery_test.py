"""A fleet leaves a network whose keeper key was stolen: docs/operate/ACCESS-CONTROL.md."""
import pathlib
import signal
import subprocess
import tomllib
import unittest

from support.api import Refused
from support.harness import HEARSAY, alive, key_of
from support.runs import RunCase
from support.waiting import PATIENCE, eventually


def network_of(daemon):
    return (daemon.call("network.show")["network"] or {}).get("name")


def typed(daemon, text, *words):
    return subprocess.run(daemon.command_line(*words), input=text, text=True, capture_output=True, timeout=PATIENCE)


class Recovery(RunCase):
    def new_keeper(self, plan):
        keeper = self.daemon(f"keeper{len(self.daemons)}").start()
        (keeper.folder / "plan.toml").write_bytes(plan if isinstance(plan, bytes) else plan.encode())
        return keeper, keeper.command("network", "create", "second", "--from", keeper.folder / "plan.toml")

    def test_one_sealed_run_moves_the_fleet_and_the_old_key_can_do_nothing(self):
        a, web, away, thief = self.a, *_ = self.network_of("alpha", "web", "away", "thief")
        self.services = {}
        for host in (web, away):
            a.call("network.role", member=host.name, name="front")
            self.allow(host, f'{key_of(a)}", "@ops')
        a.call("network.allow", topic="deploy*", roles=["front"])
        thief.call("network.keeper", step="import", keeper=a.call("network.keeper", step="export")["token"])
        thief.call("network.role", member="thief", name="ops")
        eventually(lambda: thief.command("run", "--to", "web", "true").returncode == 0, "the thief to run commands")
        self.switch_off(away)

        tables = a.command("network", "export").stdout.split("\n\n")
        keeper, created = self.new_keeper("\n\n".join(table for table in tables if key_of(thief) not in table))
        self.assertEqual(created.returncode, 0, created.stderr)
        move = f"{HEARSAY} --socket {self.folder}/$HOST/api network join --replace --seed {keeper.address()}"
        moved = typed(a, created.stdout, "run", "--sealed", "--later", "1d", "--stdin", "--to", "@front",
                      *self.script(move))
        self.assertEqual(moved.returncode, 1, moved)
        self.assertRegex(moved.stdout, r'(?s)web: exit 0.*moves to the network "second".*off, will run it: away')
        thief.call("network.ban", member="web")  # too late
        self.switch_on(away)
        eventually(lambda: alive(keeper) == {keeper.name, "web", "away"}, "both to arrive")
        self.assertEqual(self.hinted(moved.stderr, "--results").returncode, 0)
        self.assertEqual(typed(a, created.stdout, "network", "join", "--replace").returncode, 0)
        eventually(lambda: "alpha" in alive(keeper), "the sender to find the others without a seed")

        self.assertEqual([rule["topic"] for rule in web.call("network.rules")["topics"]], ["deploy*"])
        eventually(lambda: a.command("run", "--sealed", "--to", "web", "--to", "away", "true").returncode == 0, "a run")
        self.assertEqual(alive(thief), {"thief"})
        old_key = thief.call("network.keeper", step="export")["token"]
        self.assertRaises(Refused, web.call, "network.keeper", step="import", keeper=old_key)
        thief.call("network.replace", token=created.stdout.strip(), seeds=[keeper.address()])
        thief.stop()
        thief.start()
        eventually(lambda: thief.call("network.rules")["own"] == "waiting", "even the token to admit no other host")

    def test_a_crash_after_the_reply_ends_in_the_new_network(self):
        a, b = self.network_of("alpha", "beta")
        key = key_of(b)
        b.call("publish", b"old", topic="t", lifetime=86400)
        keeper, created = self.new_keeper(a.command("network", "export").stdout)
        for seed in (a.address(), keeper.address()):  # the first is a mistake
            b.call("network.replace", token=created.stdout.strip(), seeds=[seed])
        a.call("network.secret", step="offer")  # makes a member store its network anew
        eventually(lambda: b.call("network.show")["network"]["secrets"] == 2, "the old keeper's secret")
        b.stop(signal.SIGKILL)
        self.assertEqual((network_of(b.start()), key_of(b), b.call("kept")["kept"]), ("second", key, []))
        eventually(lambda: "beta" in alive(keeper), "beta to arrive")

    def test_a_file_as_editors_save_it_gives_the_same_network(self):
        a, _ = self.network_of("alpha", "beta")
        a.call("network.role", member="beta", name="web")
        a.call("network.allow", topic='a "b" #*', roles=["web"])
        plan = a.command("network", "export").stdout
        for saved in (plan.encode(), plan.replace("\n", "\r\n").encode("utf-8-sig")):
            keeper, _ = self.new_keeper(saved)
            again = tomllib.loads(keeper.command("network", "export").stdout)
            again["host"] = [host for host in again["host"] if host["key"] != key_of(keeper)]
            self.assertEqual(again, tomllib.loads(plan))

    def test_a_wrong_file_names_its_line_and_creates_nothing(self):
        key = key_of(self.daemon("alpha").start())
        host = f'\n[[host]]\nkey = "{key}"\n'
        for plan, said in (("", "no [[host]]"),
                           (host + 'role = ["a"]', 'did you mean "roles"'),
                           (host.encode("utf-16"), "plan.toml:1:1: this line is not UTF-8"),
                           (host * 2, "two tables"),
                           (host.replace(key, key[:16]), "plan.toml:2:"),
                           (host + 'roles = ["Bad Role"]', "plan.toml:2:"),
                           (host + 'roles = "ops"', "plan.toml:4:"),
                           (host + "[[acl]]\ntopic = 't'", "needs a topic and roles")):
            keeper, created = self.new_keeper(plan)
            self.assertEqual((created.returncode, created.stdout, network_of(keeper)), (1, "", None), plan)
            self.assertIn(said, created.stderr)
            self.assertFalse(pathlib.Path(keeper.state, "network").exists())


if __name__ == "__main__":
    unittest.main(verbosity=2)
