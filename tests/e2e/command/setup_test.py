"""`hearsay setup` on users' installations. tests/package/setup.sh has the part that needs systemd."""
import os
import pwd
import re
import subprocess
import unittest

from support.harness import HEARSAY, Case
from support.homes import QUIET, Home
from support.host import BUILD
from support.waiting import PATIENCE, eventually

ME = pwd.getpwuid(os.getuid()).pw_name
GRANTS = f"--allow-run @ops --run-as {ME} --allow-files @ops --no-start"


class Setup(Case):
    def test_one_command_for_each_host_gives_a_working_run(self):
        alpha, beta = Home(self, "alpha").start(), Home(self, "beta").start()
        token = alpha.path / "token"
        created = alpha.run(f"setup --create office --token-file {token}")
        self.assertEqual(created.returncode, 0, created.stderr)
        self.assertIn("changed: create network office\n", created.stdout)
        self.assertNotRegex(created.stdout + created.stderr, "hearsay(-keeper)?1-")
        self.assertEqual(token.stat().st_mode & 0o777, 0o600)
        self.assertEqual(alpha.changes(f"--create office --token-file {token}"), [])

        seed = alpha.ask("status")["self"]["addresses"][0]
        options = f"--token-file {token} --seed {seed} --tag app=web --tag zone=b {GRANTS}"
        before = beta.files()
        planned = beta.changes(f"{options} --dry-run")
        self.assertEqual((beta.files(), beta.ask("network show")["network"]), (before, None))
        self.assertEqual(beta.changes(options), planned)
        self.assertEqual(planned, ["write conf.d/50-setup-tags.toml", "write conf.d/50-setup-seeds.toml",
                                   "write conf.d/50-setup-files.toml", "reload hearsayd", "join network office",
                                   "write handlers.d/setup-run.toml"])
        self.assertIn('senders = ["@ops"]', beta.run("config show").stdout)

        # The same in other words, with the token as a mail client passes it on.
        before = beta.files()
        again = f"--tag zone=b --tag app=web --join --seed {seed} {GRANTS.replace('@ops', 'Ops,@ops')}"
        self.assertEqual(beta.changes(again, f"> {token.read_text().strip()}\r\n"), [])
        self.assertEqual(beta.files(), before)
        self.assertEqual(beta.ask("setup")["ports"], [{"port": 4327, "protocol": "tcp", "purpose": "hearsay-files"}])

        beta.daemon.terminate()
        beta.daemon.wait(PATIENCE)
        beta.start().begin(BUILD / "handlers/hearsay-handlers")
        self.assertEqual(beta.ask("tags")["tags"], {"app": "web", "zone": "b"})
        self.assertEqual(alpha.run("network role ops alpha").returncode, 0)
        eventually(lambda: "it-works" in alpha.run("run --to app=web -- echo it-works").stdout, "the run")

    def test_the_line_that_a_refusal_suggests_allows_the_run_or_the_share(self):
        alpha, beta = Home(self, "alpha").start(), Home(self, "beta").start()
        token = alpha.path / "token"
        alpha.changes(f"--create office --token-file {token}")
        beta.changes(f"--token-file {token} --seed {alpha.ask('status')['self']['addresses'][0]}")
        self.assertEqual(alpha.run("wait --members 2").returncode, 0)
        for host in (alpha, beta):
            host.write("conf.d/port.toml", "[files]\nport = 0\n")
            self.assertEqual(host.run("reload").returncode, 0)

        def start(host, name):
            host.begin(BUILD / f"{name}/hearsay-{name}")
            eventually(lambda: f"{name} running" in host.run("status").stdout, f"hearsay-{name}")

        def suggestion(words):
            refused = alpha.run(words)
            self.assertEqual(refused.returncode, 1, refused.stdout + refused.stderr)
            line, = re.findall(r"run on beta:\n  hearsay (setup .*)\n", refused.stderr)
            self.assertIn("hearsay network role ROLE " + alpha.run("key show").stdout, refused.stderr)
            return line

        start(alpha, "files")
        run, share = "run --to beta -- echo it-works", f"share {alpha.write('notes', 'text')} --to beta"
        for words, name in ((run, "handlers"), (share, "files")):
            line = suggestion(words)
            start(beta, name)  # with systemd, setup does this
            if name == "handlers":
                beta.changes(GRANTS)  # for other senders
            eventually(lambda words=words: re.search("not in `from`|no files from", alpha.run(words).stderr),
                       "a refusal")
            self.assertEqual(suggestion(words), line)
            typed = subprocess.run(["sh", "-c", f'"$0" {line}', HEARSAY], env=beta.environment, capture_output=True,
                                   text=True, timeout=PATIENCE, check=False)
            self.assertEqual(typed.returncode, 0, typed.stdout + typed.stderr)
            eventually(lambda words=words: alpha.run(words).returncode == 0, f"{words} to be allowed")
            self.assertNotIn("hearsay setup", alpha.run(words).stderr)
        self.assertIn(f'from = ["@ops"]\nuser = "{ME}"', beta.files()["handlers.d/setup-run.toml"][0])
        self.assertEqual(beta.ask("config show")["config"]["files"]["senders"].count("@ops"), 1)

    def test_an_installed_handler_file_that_anyone_can_write_fails_the_check(self):
        host = Home(self, "alpha")
        host.start().write("handlers.d/run.toml", f'[[run]]\nfrom = ["@ops"]\nuser = "{ME}"\n').chmod(0o666)
        self.assertEqual(host.run(f"config check {host.etc}/hearsay.toml").returncode, 1)

    def test_options_replace_their_own_part_and_leave_the_rest(self):
        host = Home(self, "alpha").start()
        host.changes(f"--create office --tag app=web --tag zone=b {GRANTS}")
        before = host.files()
        report = host.ask(f"setup --tag app=db --allow-run dev --run-as {ME} --no-start")
        self.assertEqual([change["detail"] for change in report["changes"]], [
            'node.tags = { app = "db" } (was { app = "web", zone = "b" })', "",
            f'runs from ["@dev"] as {ME} (was runs from ["@ops"] as {ME})'])
        self.assertRegex(" ".join(report["notes"]), "No host has the role dev")
        self.assertEqual(host.files()["conf.d/50-setup-files.toml"], before["conf.d/50-setup-files.toml"])
        self.assertEqual(host.run("tags set app=cache").returncode, 0)
        self.assertEqual(host.changes("--tag app=db"), ["set tag"])
        self.assertEqual(host.ask("tags")["tags"], {"app": "db"})
        host.daemon.terminate()
        host.daemon.wait(PATIENCE)
        self.assertEqual(host.start().changes("--tag app=db"), [])

    def test_runs_are_nobodys_unless_an_account_is_named(self):
        host = Home(self, "alpha")
        self.assertEqual(host.changes("--allow-run ops --no-start"), ["write handlers.d/setup-run.toml"])
        self.assertRegex(host.files()["handlers.d/setup-run.toml"][0], r'\nfrom = \["@ops"\]\nuser = "nobody"\n\Z')

    def test_hand_written_files_are_neither_replaced_nor_overridden(self):
        host = Home(self, "alpha").start()
        for name, text, same, other in (
                ("conf.d/00-early.toml", '[files]\nsenders = ["dev"]\n', "--allow-files @dev", "--allow-files @ops"),
                ("conf.d/late.toml", '[node]\ntags = { app = "db" }\n', "--tag app=db", "--tag app=web"),
                ("conf.d/50-setup-tags.toml", '[node]\ntags = { a = "b" }\n', "--tag a=b", "--tag a=c"),
                ("conf.d/late.toml", "[files]\nsenders = []\n", "", "--allow-files @ops"),
                ("handlers.d/run.toml", '[[run]]\nfrom = ["@ops"]\nuser = "root"\n',
                 "--allow-run ops --run-as root", "--allow-run ops")):
            with self.subTest(text):
                file = host.write(name, text)
                host.refuses(f"--create office {other} --no-start", name)
                self.assertEqual(set(host.changes(f"{same} --no-start")) - {"reload hearsayd"}, set())
                file.unlink()
        host.changes("--allow-run ops --no-start")
        with (host.etc / "handlers.d/setup-run.toml").open("a") as file:
            file.write('timeout = "2h"\n')
        self.assertEqual(host.changes("--allow-run ops --no-start"), [])
        host.refuses("--allow-run dev --no-start", "edited by hand")
        self.assertIsNone(host.ask("network show")["network"])

    def test_mistakes_are_refused_before_anything_changes(self):
        host, other = Home(self, "alpha").start(), Home(self, "beta").start()
        token = other.path / "token"
        other.changes(f"--create office --token-file {token}")
        for options, words, code in (
                ("--allow-run *", "name a role", 2), ("--allow-files app=web", "tags and names grant nothing", 2),
                ("--tag zone", "KEY=VALUE", 2), ("--tag a=b,c=d", "its own --tag", 2), ("--tag Zone=b", "node.tags", 2),
                ("--tag app=db", "twice", 2), ("--create Office!", "1 to 32", 2), ("--seed a:b", "--seed", 2),
                ("--enable wep", 'did you mean "web"', 2),
                ("--socket /nowhere --dry-run", "not the socket", 2),  # else a user is first told to use sudo
                ("--allow-run ops --run-as no-such-user", "no user", 1), ("--join", "no token", 1),
                (f"--create office --token-file {token}", "omit --create", 1),
                (f"--create office --token-file {host.etc}/hearsay.toml", "holds no token", 1)):
            with self.subTest(options):
                host.refuses(f"--tag app=web {options}", words, code)
        host.refuses("--tag app=web --join", "damaged", typed=token.read_text()[:-5])
        for option in ("--create", "--token-file", "--allow-run"):
            self.assertEqual(host.run(["setup", option, ""]).returncode, 2, option)
        host.changes("--create office")
        host.refuses(f"--tag app=web --token-file {token}", "another network")
        host.refuses("--tag app=web --create lab", "another network")

    def test_each_invitation_gives_its_roles_until_it_is_revoked(self):
        alpha, web, db, late = (Home(self, name).start() for name in ("alpha", "web", "db", "late"))
        alpha.changes("--create office")
        options = f"--join --seed {alpha.ask('status')['self']['addresses'][0]}"
        tokens = {name: alpha.ask(f"network token --new --name {name} --role {name} --passing")["token"]
                  for name in ("web", "db")}
        self.assertIn("stay valid", alpha.run("network token --new").stderr)
        self.assertEqual(alpha.ask("network token --name db")["token"], tokens["db"])
        self.assertNotIn(alpha.ask("network token")["token"], tokens.values())
        web.changes(options, tokens["web"])
        db.changes(options, tokens["db"])
        alpha.ask("network token --revoke --name web")
        self.assertEqual({host["name"]: (host["standing"], host["by"], host["roles"])
                          for host in alpha.ask("network rules")["hosts"] if host["roles"]},
                         {"web": ("in", "keeper", ["web"]), "db": ("in", "invitation", ["db"])})
        self.assertEqual(alpha.run("network token --revoke --name web").returncode, 1)
        self.assertEqual(web.changes(options, tokens["web"]), [])  # it was admitted in time
        self.assertIn("was revoked", late.ask(f"setup {options}", tokens["web"], code=1)["error"])
        self.assertEqual(late.changes(options, tokens["db"]), ["join network office"])
        self.assertEqual(late.ask("network rules")["own"], "in")

    def test_a_banned_host_lets_nobody_in_with_the_invitation_that_its_ban_has_ended(self):
        alpha, banned, late, misled = (Home(self, name).start() for name in ("alpha", "banned", "late", "misled"))
        alpha.changes("--create office")
        token = alpha.ask("network token --new")["token"]

        def joining(seed):
            return f"--join --seed {seed.ask('status')['self']['addresses'][0]}"
        banned.changes(joining(alpha), token)
        self.assertEqual(alpha.run("network ban banned").returncode, 0)
        eventually(lambda: banned.ask("network rules")["own"] == "out", "the ban")
        self.assertIn("was revoked", late.ask(f"setup {joining(alpha)}", token, code=1)["error"])
        late.daemon.kill()
        alpha.daemon.kill()  # so only the banned host can answer, and it has not been told of the invitation's end
        notes = misled.ask(f"setup {joining(banned)}", token)["notes"]
        self.assertIn("No other host has accepted the invitation yet", "".join(notes))

    def test_a_new_invitation_drops_no_roles_unasked(self):
        alpha = Home(self, "alpha").start()
        alpha.changes("--create office")
        self.assertEqual(alpha.run("network restrict sensor m").returncode, 0)
        for name, role in (("--name iot", "web"), ("", "sensor")):
            token = alpha.ask(f"network token --new {name} --role {role}")["token"]
            refused = alpha.run(f"network token --new {name}")
            self.assertEqual((refused.returncode, alpha.ask(f"network token {name}")["token"]), (1, token))
            self.assertRegex(refused.stderr, f"add --role {role}.*--revoke ?{name}`")
            alpha.ask(f"network token --revoke {name}")
            alpha.ask(f"network token --new {name}")
        alpha.ask("network token --new --role web")
        alpha.ask("network token --new")

    def test_a_step_that_fails_fails_the_command(self):
        host = Home(self, "alpha")
        host.refuses("--tag app=web", "hearsayd is not running", code=3)
        host.start()
        report = host.ask("setup --allow-files ops", code=1)
        self.assertRegex(report["error"], "^hearsay-files is not running.*hearsay-files --user")
        self.assertTrue(report["changed"])
        # A daemon that reads other files.
        host.daemon.terminate()
        host.daemon.wait(PATIENCE)
        elsewhere = host.path / "elsewhere.toml"
        elsewhere.write_text(QUIET)
        host.start("--config", elsewhere).refuses("--tag app=web", "reads other files")


if __name__ == "__main__":
    unittest.main()
