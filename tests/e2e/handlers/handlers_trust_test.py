"""Who can make hearsay-handlers run commands as root: local users, and writers of its files."""
import os
import shutil
import subprocess
import unittest

from support import machine
from support.handlers import HandlersCase
from support.harness import HEARSAY
from support.waiting import PATIENCE, eventually

USER = 54321  # has no account, and is in the socket's group


@machine.needs(machine.OTHER_USERS)
class Trust(HandlersCase):
    def setUp(self):
        super().setUp()
        os.chmod(self.folder, 0o755)
        self.program = shutil.copy(HEARSAY, self.folder)  # the build directory may be closed to others
        self.a = self.daemon("alpha").start()
        self.handlers = self.handlers_at(self.a)
        self.handlers.write_file("run", '[[run]]\nfrom = ["@ops"]\nuser = "root"\n')

    def as_user(self, *words):
        os.chown(self.handlers.socket, 0, USER)
        os.chmod(self.handlers.socket, 0o660)
        return subprocess.run([self.program, "--socket", self.handlers.socket, *words], user=USER, group=USER,
                              extra_groups=[], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=PATIENCE, check=False)

    def take_over(self):
        for words in (("create", "mine"), ("role", "ops", "alpha")):
            done = self.as_user("network", *words)
            self.assertEqual(done.returncode, 0, done.stderr)

        def run_if_served():
            done = self.as_user("run", "--", "id", "-u")
            return "is not running" not in done.stdout and done

        refused = eventually(run_if_served, "hearsay-handlers to have connected")
        self.assertEqual((refused.returncode, refused.stdout), (1, "does not allow it: alpha\n"))
        return refused

    def test_a_role_of_a_network_that_a_local_user_has_created_grants_nothing_until_root_trusts_it(self):
        self.a.call("network.create", name="office")
        self.handlers.write("role", "echo role >> $OUT", publisher='@ops", "*", "alpha')
        self.handlers.write("key", "echo key >> $OUT", publisher=self.a.call("key")["node"])
        self.handlers.start()
        self.a.call("publish", b"", topic="t")
        eventually(lambda: len(self.handlers.lines()) == 2, "both handlers to run in the first network")
        self.assertEqual(self.as_user("network", "leave").returncode, 0)
        refused = self.take_over()
        sentence = self.a.call("network.rules")["untrusted"]
        self.assertIn("hearsay network trust", sentence)
        self.assertIn(sentence, refused.stderr)
        self.assertRegex(self.handlers.log, rf'audit: refused run \w+ of alpha \(\w+, user "[^"]*{USER}"\): ')
        self.assertEqual(self.as_user("publish", "t", "x").returncode, 0)
        eventually(lambda: self.handlers.has_count("role", "denied", 1) and self.handlers.has_count("key", "runs", 2),
                   "only the key to count")
        shown = self.handlers.shown()
        self.assertEqual(shown.returncode, 1)
        for text in (shown.stderr, self.handlers.log):
            self.assertIn(f"only keys count in `from`: {sentence}", text)

        self.a.call("network.trust")
        allowed = self.as_user("run", "--", "sh", "-c", "id -u; echo $HEARSAY_USER")
        self.assertRegex(allowed.stdout, rf"^alpha: exit 0\n  0\n  .*{USER}\n$")
        self.assertRegex(self.handlers.log, rf'audit: run.toml: run \w+ of alpha \(\w+, user "[^"]*{USER}"\), as root')
        eventually(lambda: self.handlers.shown().returncode == 0, "the problem to be gone")

    def test_a_first_grant_to_everyone_counts_in_a_users_network_and_one_to_a_role_does_not(self):
        self.assertIn("hearsay network trust", self.as_user("network", "create", "mine").stderr)
        self.assertEqual(self.as_user("network", "role", "ops", "alpha").returncode, 0)
        self.handlers.write("all", "echo all >> $OUT")
        self.handlers.write("named", "echo named >> $OUT", publisher='@ops", "alpha')
        self.handlers.start().stop()
        self.a.stop()
        self.a.start()
        self.handlers.start()
        self.a.call("publish", b"", topic="t")
        eventually(lambda: self.handlers.lines() == ["all"] and self.handlers.has_count("named", "denied", 1),
                   "only the grant to everyone to count")
        self.assertEqual(self.as_user("run", "--", "id").stdout, "does not allow it: alpha\n")
        for name in ("run", "named"):
            (self.handlers.files / f"{name}.toml").unlink()
        eventually(lambda: self.handlers.shown().returncode == 0, "no problem to be left")

        self.assertEqual(self.as_user("network", "leave").returncode, 0)
        self.assertEqual(self.as_user("network", "create", "another").returncode, 0)
        eventually(lambda: self.as_user("publish", "t", "x") and self.handlers.shown().returncode == 1,
                   "a later change to suspend it")
        self.assertEqual(self.handlers.lines(), ["all"])

    def test_a_daemon_without_a_network_is_pinned_again_when_it_comes_back_without_its_state(self):
        self.handlers.start()
        self.a.stop()
        shutil.rmtree(self.a.state)
        self.a.start()
        eventually(lambda: "this host's key was" in self.handlers.log, "the service to meet the new daemon")
        self.assertIn("hearsay network trust", self.take_over().stderr)

    def test_other_writers_of_files_and_of_roots_programs_are_named_with_the_fix(self):
        self.handlers.write("job", "true")
        self.handlers.start()
        self.assertEqual(self.a.command("config", "check", str(self.handlers.files)).stderr, "")
        file, program = self.handlers.files / "job.toml", self.a.folder / "job.sh"
        os.chown(file, USER, 0)
        os.chown(program, 0, USER)
        program.chmod(0o775)
        self.a.folder.chmod(0o777)
        script = self.a.folder / "script.sh"
        script.touch()
        os.chown(script, USER, 0)
        self.handlers.write_file("script", '[[on]]\ntopic = "u"\nfrom = ["*"]\nuser = "root"\n'
                                           f'run = ["/bin/sh", "{script}"]\n')
        fixes = (f"user {USER} can write {file}, and so run commands as root: `sudo chown root {file}`",
                 f"`sudo chmod g-w {program}`", f"`sudo chmod go-w {self.a.folder}`", f"`sudo chown root {script}`")
        checked = self.a.command("config", "check", str(self.handlers.files))
        self.assertEqual(checked.returncode, 0)
        for fix in fixes:
            self.assertIn(fix, checked.stderr)
            eventually(lambda f=fix: f in self.handlers.log and f in self.handlers.shown().stderr, "the warning")
        os.chown(file, 0, 0)
        os.chown(script, 0, 0)
        program.chmod(0o755)
        self.a.folder.chmod(0o755)
        eventually(lambda: self.handlers.shown().stderr == "", "the warnings to end")

        services = self.a.folder / "services.d"
        services.mkdir()
        os.chown(program, USER, 0)
        for user in ("root", "nobody"):
            (services / f"{user}.toml").write_text(f'port = 80\ncheck = ["{program}"]\nuser = "{user}"\n')
        os.chown(services, USER, 0)
        warnings = self.a.command("config", "check", str(services)).stderr.splitlines()
        self.assertEqual([line.rpartition("`sudo chown root ")[2] for line in warnings],
                         [f"{services}`", f"{program}`"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
