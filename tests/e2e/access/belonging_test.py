"""A kept network over the years: newcomers, nightly jobs, keepers apart, a lost disk, a new secret."""
import json
import signal
import subprocess
import unittest

from support.api import Refused
from support.harness import Case, alive
from support.waiting import PATIENCE, eventually


def host_at(daemon, name):
    return next((host for host in daemon.call("network.rules")["hosts"] if host["name"] == name), {})


def secrets_of(daemon):
    return (daemon.state / "network").read_text()


def typed(daemon, text, *words):
    return subprocess.run(daemon.command_line(*words), input=text, text=True, capture_output=True,
                          timeout=PATIENCE, check=False)


class Kept(Case):
    def good(self, result):
        self.assertEqual(result.returncode, 0, result.stderr)
        return result

    def joined(self, name, token, seed):
        daemon = self.daemon(name).start()
        daemon.call("network.join", token=token, seeds=[seed.address()])
        return daemon

    def let_in(self, name, token, seed):
        daemon = self.joined(name, token, seed)
        eventually(lambda: host_at(daemon, name)["by"] != "nobody", f"{name} to be let in")
        return daemon


class Tokens(Kept):
    def test_who_has_a_fresh_token_gets_in_with_only_the_keeper_there(self):
        a, = self.network_of("alpha")
        for number in range(8):
            self.let_in(f"new{number}", a.call("network.invite")["token"], a).stop(signal.SIGKILL)

    def test_the_newest_of_a_thousand_tokens_lets_in_and_the_first_does_not(self):
        a, = self.network_of("alpha")
        with a.api() as api:
            tokens = [api.call("network.invite")["token"] for _ in range(1040)]
        self.assertEqual(len(a.call("network.rules")["invitations"]), 1)
        self.assertEqual(len(set(tokens)), len(tokens))  # many were made in one millisecond
        late = self.joined("late", tokens[0], a)
        self.let_in("new", tokens[-1], a)
        eventually(lambda: late.call("network.rules")["own"] == "waiting", "the other to wait")

    def test_no_new_token_pushes_out_an_invitation_that_is_valid(self):
        a, = self.network_of("alpha")
        with a.api() as api:
            token = api.call("network.invite", name="workers")["token"]
            for _ in range(1023):
                api.call("network.invite")
            self.assertRaisesRegex(Refused, "oldest", api.call, "network.invite")
            self.assertEqual(api.call("network.token", name="workers")["token"], token)
            api.call("network.invite", name="workers")
        self.assertEqual(len(a.call("network.rules")["invitations"]), 2)


class Rules(Kept):
    def test_the_host_that_bans_tells_its_programs_as_all_others_do(self):
        a, _ = self.network_of("alpha", "beta")
        with a.api() as api:
            api.call("events")
            a.call("network.ban", member="beta")
            self.assertEqual(api.next_event("banned")[0]["name"], "beta")

    def test_a_rule_stays_while_hundreds_are_made_and_lifted(self):
        a, b = self.network_of("alpha", "beta")
        with a.api() as api:
            api.call("network.allow", topic="payroll", roles=["ops"])
            for night in range(520):
                for roles in (["ops"], []):
                    api.call("network.allow", topic=f"job-{night}", roles=roles)
            api.call("network.allow", topic="last", roles=["ops"])
        eventually(lambda: [rule["topic"] for rule in b.call("network.rules")["topics"]] == ["last", "payroll"],
                   "both rules on beta")
        with self.assertRaises(Refused):
            b.call("publish", b"x", topic="payroll")

    def test_roles_that_two_keepers_decide_apart_are_merged_one_by_one(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        b.call("network.keeper", step="import", keeper=a.call("network.keeper", step="export")["token"])
        a.call("network.invite")
        for role in ("ops", "db"):
            a.call("network.role", member="gamma", name=role)
        eventually(lambda: host_at(b, "gamma")["roles"] == ["db", "ops"], "beta to know the roles")
        b.stop()
        c.stop()
        for role, on in (("ops", False), ("db", False), ("mail", True)):
            a.call("network.role", member="gamma", name=role, on=on)
        a.stop()
        b.start()
        for role, on in (("web", True), ("db", False), ("db", True), ("ci", True)):
            b.call("network.role", member="gamma", name=role, on=on)
        for daemon in (a, c):
            daemon.start().call("connect", address=b.address())
        for daemon in (a, b, c):
            eventually(lambda d=daemon: host_at(d, "gamma").get("roles") == ["ci", "mail", "web"], "merged roles")
        eventually(lambda: "giving the role db is overruled" in b.log and "(ci, db, ops, web) are overruled" in b.log,
                   "the log to say so")
        b.call("network.role", member="gamma", name="db")
        eventually(lambda: "db" in host_at(c, "gamma")["roles"], "the role to be given again")


class Recovery(Kept):
    def test_a_new_host_keeps_the_network_by_the_recovery_line(self):
        a = self.daemon("alpha").start()
        created = self.good(a.command("network", "create", "office"))
        self.assertEqual(len(created.stdout.split()), 1)
        b = self.let_in("beta", a.call("network.invite")["token"], a)
        eventually(lambda: "it has no backup" in b.command("status").stdout, "status to say so")
        self.assertNotIn("no backup", a.command("check").stdout)
        line = self.good(a.command("network", "keeper", "export")).stdout.strip()
        a.stop()
        eventually(lambda: "--recover" in b.command("network", "token", "--new").stderr, "the advice")

        c = self.joined("gamma", b.call("network.token")["token"], b)
        eventually(lambda: c.call("network.rules")["own"] == "waiting", "gamma to wait")
        recover = ("network", "keeper", "--recover")
        other = self.daemon("other").start()
        self.assertIn("network join", typed(other, line, *recover).stderr)
        self.assertIn("not the admin key",
                      typed(c, other.call("network.create", name="x")["recovery"], *recover).stderr)
        self.assertIn(f"has {len(line)} characters", typed(c, line[:-3], *recover).stderr)
        self.good(typed(c, f"From the safe:\r\n{line[:40].upper()}\r\n {line[40:]}\r\n", *recover))
        eventually(lambda: host_at(c, "alpha").get("by") == "keeper", "gamma to get the list")
        self.good(c.command("network", "ban", "alpha"))
        self.let_in("delta", c.call("network.invite")["token"], b)
        self.assertEqual(host_at(b, "alpha")["standing"], "out")
        self.assertNotIn("no backup", c.command("status").stdout)

    def test_status_is_content_once_the_key_was_exported(self):
        a, = self.network_of("alpha")
        eventually(lambda: "it has no backup" in a.command("status").stdout, "status to say so")
        self.good(a.command("network", "keeper", "export"))
        a.stop()
        self.assertNotIn("no backup", a.start().command("status").stdout)


class Secret(Kept):
    def test_one_command_changes_it_for_all_who_belong_and_nobody_else(self):
        a, b, c, out = self.network_of("alpha", "beta", "gamma", "out")
        old = secrets_of(a)
        a.call("network.ban", member="out")
        waiting = self.joined("waiting", old, b)
        eventually(lambda: waiting.call("network.rules")["own"] == "waiting", "it to wait")
        self.assertIn("alpha", b.command("network", "rotate").stderr)
        rotated = self.good(a.command("network", "rotate"))
        self.assertIn("network token --new", rotated.stderr)  # the ban has ended all invitations
        new = rotated.stdout
        self.assertNotEqual(new, old)
        self.assertEqual([secrets_of(daemon) for daemon in (a, b, c, out, waiting)], [new] * 3 + [old] * 2)
        self.assertEqual(b.call("network.show")["network"]["secrets"], 1)
        b.call("network.join", token=old)  # a playbook runs again
        self.assertEqual(secrets_of(b), new)
        c.stop()
        c.start()
        eventually(lambda: c.call("status")["links"] == 2, "gamma to be back")

    def test_who_is_away_is_named_and_waited_for(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        c.stop()
        first = a.command("network", "rotate", "--wait", "1s")
        self.assertEqual(first.returncode, 1)
        self.assertIn("the new one: gamma (away)\n", first.stderr)
        self.assertIn("network ban HOST", first.stderr)
        with subprocess.Popen(a.command_line("network", "rotate", "--wait", "20s"), text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as second:
            self.assertEqual(second.stderr.readline(), "Waiting for gamma (away)\n")
            self.assertEqual(secrets_of(b), first.stdout)  # the same offer
            c.start()
            new, said = second.communicate()
        self.assertEqual(second.returncode, 0, said)
        eventually(lambda: secrets_of(c) == new, "gamma to have written the new secret alone")
        c.stop()
        forced = json.loads(self.good(a.command("network", "rotate", "--wait", "1s", "--force", "--json")).stdout)
        self.assertEqual([host["name"] for host in forced["lacking"]], ["gamma"])
        c.start().call("network.join", token=forced["token"])
        eventually(lambda: "gamma" in alive(b), "gamma to be back by the token")

    def test_a_secret_that_a_banned_host_has_got_is_not_used(self):
        a, b = self.network_of("alpha", "beta")
        a.call("network.secret", step="offer")
        eventually(lambda: secrets_of(b) == secrets_of(a), "beta to get it")
        a.call("network.ban", member="beta")
        with self.assertRaises(Refused):
            a.call("network.secret", step="use")
        new = self.good(a.command("network", "rotate")).stdout.strip()
        b.call("network.rotate", step="promote")
        self.assertNotEqual(b.call("network.rotate", step="finish")["token"], new)

    def test_by_hand_the_last_step_cuts_nobody_off_unasked(self):
        a, b = self.network_of("alpha", "beta")
        self.good(a.command("network", "rotate", "add"))
        token = self.good(a.command("network", "rotate", "promote")).stdout
        refused = a.command("network", "rotate", "finish")
        self.assertEqual((refused.returncode, secrets_of(a)), (1, token))
        self.assertIn("lock out beta", refused.stderr)
        b.call("network.join", token=token)
        self.assertNotIn("beta", self.good(a.command("network", "rotate", "finish")).stderr)

    def test_no_new_secret_is_mistaken_for_the_one_that_a_host_has(self):
        """Hosts show 8 bits of their secrets: 1 random secret in 85 would look like beta's."""
        a, _ = self.network_of("alpha", "beta")
        a.call("network.rotate", step="add")
        token = a.call("network.token")["token"]
        with a.api() as api:
            for _ in range(100):  # with two secrets held it is 1 in 23
                for step in ("add", "promote"):
                    api.call("network.rotate", step=step)
                self.assertEqual([host["secret"] for host in api.call("network.rules")["hosts"]
                                  if host["name"] == "beta"], ["no"])
                api.call("network.join", token=token)

    def test_steps_by_hand_hold_after_one_command_and_a_restart(self):
        a, = self.network_of("alpha")
        self.good(a.command("network", "rotate"))
        for step in ("add", "promote", "finish"):
            token = self.good(a.command("network", "rotate", step)).stdout
            a.stop()
            self.assertEqual(a.start().command("network", "token").stdout, token)


if __name__ == "__main__":
    unittest.main()
