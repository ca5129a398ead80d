"""Who belongs and who may say what, by the commands that an operator types."""
import json
import os
import shutil
import subprocess
import unittest

from support.api import Refused
from support.harness import HEARSAY, Case
from support.waiting import eventually


class Keeper(Case):
    def rules(self, daemon):
        return json.loads(daemon.command("network", "rules", "--json").stdout)

    def standing(self, daemon, name):
        return {host["name"]: host["standing"] for host in self.rules(daemon)["hosts"]}.get(name)

    def run_ok(self, daemon, *words):
        result = daemon.command(*words)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result

    def join(self, daemon, token, keeper):
        """By a file, as cloud-init and Ansible do it."""
        file = daemon.folder / "token"
        file.write_text(f"Token:\r\n{token}\r\n")
        return self.run_ok(daemon, "network", "join", "--token-file", str(file), "--seed",
                           keeper.address())

    def test_a_ban_holds_over_restarts_until_it_is_taken_back(self):
        self.keeps_ports = True
        a, b, c = self.network_of("alpha", "beta", "gamma")
        said = self.run_ok(a, "network", "ban", "gamma").stderr
        self.assertIn("gamma is banned", said)
        self.assertIn("beta", said)  # came in the last 7 days
        eventually(lambda: self.standing(b, "gamma") == "out", "beta to know")
        self.assertNotIn("gamma", b.members())
        eventually(lambda: c.call("status")["links"] == 0, "gamma to be alone")
        self.assertRegex(c.command("status").stdout, r"banned from the\s+network on\s+20")
        with self.assertRaises(Refused) as refused:
            c.call("publish", b"x", topic="t")
        self.assertEqual(refused.exception.code, "not_in")
        for daemon in (a, b, c):
            daemon.stop()
        for daemon in (a, b, c):
            daemon.start()
        eventually(lambda: a.call("status")["links"] == 1, "alpha and beta to meet")
        self.assertEqual(self.standing(b, "gamma"), "out")
        self.run_ok(a, "network", "unban", "gamma")
        eventually(lambda: "gamma" in b.members(), "gamma to be back")

    def test_an_invitation_is_a_token_that_ends_with_the_next_ban(self):
        a, b = self.network_of("alpha", "beta")
        old = a.call("network.token")["token"]
        token = self.run_ok(a, "network", "token", "--new", "--role", "web", "--expires",
                            "2 days").stdout.strip()
        self.assertEqual(self.run_ok(a, "network", "token").stdout.strip(), token)
        c, d = self.daemon("gamma").start(), self.daemon("delta").start()
        for _ in range(2):  # the second time changes nothing
            self.join(c, token, a)
        eventually(lambda: self.standing(b, "gamma") == "in", "gamma to be in")
        self.join(d, old, a)
        eventually(lambda: self.standing(b, "delta") == "waiting", "delta to wait")
        eventually(lambda: "not been admitted yet" in d.command("status").stdout, "delta to be told")
        self.assertIn("delta", a.command("status").stdout)
        self.run_ok(a, "network", "accept", "delta")
        eventually(lambda: self.standing(b, "delta") == "in", "delta to be in")

        self.run_ok(a, "network", "allow", "deploy*", "web")
        eventually(lambda: self.rules(b)["topics"], "beta to know the rule")
        self.assertIn("restricts this topic to other roles", b.command("publish", "deploy", "v2").stderr)
        with b.api() as listening:
            listening.call("subscribe", topics=["deploy"])
            self.run_ok(c, "publish", "deploy", "v2")
            self.assertEqual(listening.next_event("message")[1], b"v2")
        self.run_ok(a, "network", "role", "web", "beta")
        eventually(lambda: b.command("publish", "deploy", "v3").returncode == 0, "beta to be heard")
        self.run_ok(a, "network", "role", "web", "beta", "--remove")
        eventually(lambda: b.command("publish", "deploy", "v3").returncode != 0, "it to be taken")
        self.run_ok(a, "network", "allow", "deploy*", "--everyone")
        eventually(lambda: b.command("publish", "deploy", "v4").returncode == 0, "all to be heard")
        for text in ("alpha", "waiting", "TOPIC"):
            self.assertNotIn(text, b.command("network", "rules").stdout.replace("kept by  alpha", "")
                             .replace("alpha  ", ""))

    def test_a_role_changes_on_all_of_its_hosts_or_on_none(self):
        a, _, _ = self.network_of("alpha", "app1", "app2")

        def holders():
            return sorted(host["name"] for host in self.rules(a)["hosts"] if "shop" in host["roles"])

        def assert_refused(line, text):
            before, done = holders(), a.command("network", "role", *line.split())
            self.assertEqual((done.returncode, text in done.stderr, holders()), (1, True, before), done.stderr)

        for number in range(8):
            a.call("network.role", member="alpha", name=f"role{number}")
        assert_refused("shop app1 app9 app2", "because of app9")
        assert_refused("shop app1 alpha", "at most 8 roles")
        self.run_ok(a, "network", "role", "shop", "app1", "app2")
        self.assertEqual(holders(), ["app1", "app2"])
        assert_refused("shop app1 app9 app2 --remove", "because of app9")
        assert_refused("shpo app1 --remove", "no host has the role shpo")
        self.run_ok(a, "network", "role", "shop", "app1", "app2", "--remove")
        self.assertEqual(holders(), [])
        self.run_ok(a, "network", "role", "shop", "app1", "--remove", "--yes")

    def test_an_acl_is_replaced_by_one_that_no_host_meets_only_if_that_is_confirmed(self):
        a, _ = self.network_of("alpha", "beta")

        def acls():
            return {rule["topic"]: rule["roles"] for rule in self.rules(a)["topics"]}

        self.run_ok(a, "network", "role", "shop", "alpha")
        self.run_ok(a, "network", "role", "till", "beta")
        self.run_ok(a, "network", "ban", "beta")
        self.run_ok(a, "network", "allow", "pay/*", "shop")
        for role in ("shpo", "till"):
            done = a.command("network", "allow", "pay/*", role)
            self.assertIn(f"hearsay network allow 'pay/*' {role} --yes", done.stderr)
            self.assertEqual((done.returncode, acls()), (1, {"pay/*": ["shop"]}))
        done = a.command("network", "restrict", "shop", "a/*", "z" * 255)
        self.assertEqual((done.returncode, acls()), (1, {"pay/*": ["shop"]}))
        self.run_ok(a, "network", "allow", "pay/*", "next", "shop")
        self.run_ok(a, "network", "allow", "pay/*", "next", "--yes")
        self.run_ok(a, "network", "allow", "pay/*", "next")  # no change
        self.assertEqual(acls(), {"pay/*": ["next"]})

    def test_a_name_means_the_host_about_which_there_is_something_to_decide(self):
        a, b = self.network_of("alpha", "beta")
        old = a.call("network.token")["token"]
        self.run_ok(a, "network", "ban", "beta")
        b.stop()
        shutil.rmtree(b.state)  # installed anew
        b.start()
        self.join(b, old, a)
        eventually(lambda: "not been admitted yet" in b.command("status").stdout, "the new one to be told")
        self.assertIn("is not admitted", b.command("publish", "t", "x").stderr)
        self.run_ok(a, "network", "accept", "beta")
        eventually(lambda: b.command("publish", "t", "x").returncode == 0, "it to be let in")

        def stand():
            return sorted(host["standing"] for host in self.rules(a)["hosts"]
                          if host["name"] == "beta")
        self.assertEqual(stand(), ["in", "out"])
        self.run_ok(a, "network", "unban", "beta")
        self.assertEqual(stand(), ["in", "in"])

    def test_who_cannot_decide_is_told_who_can(self):
        alone = self.daemon("alone").start()
        self.assertIn("in no network yet", alone.command("network", "ban", "beta").stderr)
        a, b = self.network_of("alpha", "beta")
        eventually(lambda: any(host["keeps"] for host in self.rules(b)["hosts"]), "beta to know")
        refused = b.command("network", "ban", "alpha")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("alpha", refused.stderr)
        self.assertIn("--yes", a.command("network", "ban", "alpha").stderr)
        self.assertIn("1 to 32", a.command("network", "role", "Not A Role", "beta").stderr)
        self.assertIn("--everyone", a.command("network", "allow", "t").stderr)
        self.assertIn("left or failed", a.command("forget", "beta").stderr)
        b.stop()
        self.run_ok(a, "forget", "beta")
        self.assertNotIn("beta", a.members())

    def test_another_host_keeps_the_network_with_the_exported_key(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        key = self.run_ok(a, "network", "keeper", "export").stdout
        result = subprocess.run(b.command_line("network", "keeper", "import"), input=key, text=True,
                                capture_output=True, timeout=20, check=False)
        self.assertEqual(result.returncode, 0, result.stderr)
        a.stop()
        self.run_ok(b, "network", "ban", "gamma")
        eventually(lambda: c.call("status")["links"] == 0, "gamma to be out")
        spoilt = subprocess.run(c.command_line("network", "keeper", "import"), input=key[:-9],
                                text=True, capture_output=True, timeout=20, check=False)
        self.assertIn("invalid or incomplete", spoilt.stderr)

    def test_an_open_network_gets_a_keeper_that_others_follow_by_hand(self):
        a, b = self.daemon("alpha").start(), self.daemon("beta").start()
        for daemon in (a, b):
            daemon.call("network.open", name="fair")
        b.call("connect", address=a.address())
        eventually(lambda: "alpha" in b.members(), "beta to know alpha")
        self.assertIn("keeper create", a.command("network", "ban", "beta").stderr)
        key = self.run_ok(a, "network", "keeper", "create").stdout.strip()
        eventually(lambda: b.call("network.keeper")["claims"], "beta to be told")
        self.assertEqual(b.call("network.keeper")["claims"][0]["keeper"], key)
        self.run_ok(b, "network", "keeper", "follow", key[:16])
        self.assertEqual(self.rules(b)["keeper"], key)

    def test_the_token_comes_from_the_service_manager(self):
        a = self.daemon("alpha").start()
        token = a.call("network.create", name="office")["token"]
        b = self.daemon("beta").start()
        (b.folder / "hearsay.token").write_text(token + "\n")
        result = subprocess.run([HEARSAY, "--socket", f"{b.folder}/api", "network", "join"],
                                stdin=subprocess.DEVNULL, capture_output=True, timeout=20,
                                env={**os.environ, "CREDENTIALS_DIRECTORY": str(b.folder)},
                                check=False)
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertEqual(b.call("status")["network"]["name"], "office")


if __name__ == "__main__":
    unittest.main()
