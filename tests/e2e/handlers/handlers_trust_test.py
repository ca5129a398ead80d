"""Who can make hearsay-handlers run commands as root: local users, and writers of its files."""
import os
import shutil
import subprocess
import unittest

from support import machine
from support.background import Background
from support.handlers import HandlersCase
from support.harness import HEARSAY
from support.host import BUILD
from support.uids import note_untrusted_change
from support.waiting import PATIENCE, eventually

USER = 54321  # has no account, and is in the socket's group


@machine.needs(machine.OTHER_USERS)
class Trust(HandlersCase):
    def setUp(self):
        super().setUp()
        os.chmod(self.folder, 0o755)
        self.program = shutil.copy(HEARSAY, self.folder)  # the build directory may be closed to others
        self.a = self.daemon("alpha", config=f"runners = [{USER}]\n[discovery]\nbeacon = false\n").start()
        self.handlers = self.handlers_at(self.a)
        self.handlers.write_file("run", '[[run]]\nfrom = ["@ops"]\nuser = "root"\n')

    def as_user(self, *words):
        os.chown(self.handlers.socket, 0, USER)
        os.chmod(self.handlers.socket, 0o660)
        return subprocess.run([self.program, "--socket", self.handlers.socket, *words], user=USER, group=USER,
                              extra_groups=[], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=PATIENCE, check=False)

    def restart_as_taken_over(self, is_pinned=True):
        """Releases up to 0.6.0 let the user create a network. Now only their note of that can be left."""
        self.a.stop()
        note_untrusted_change(self.a.state, USER, is_pinned)
        self.a.start()

    def create_network(self):
        self.assertIn("api.keepers", self.as_user("network", "create", "mine").stderr)
        self.a.call("network.create", name="mine")
        self.a.call("network.role", member="alpha", name="ops")

    def refused_run(self):
        def run_if_served():
            done = self.as_user("run", "--", "id", "-u")
            return "is not running" not in done.stdout and done

        refused = eventually(run_if_served, "hearsay-handlers to have connected")
        self.assertEqual((refused.returncode, refused.stdout), (1, "does not allow it: alpha\n"))
        return refused

    def test_a_role_of_a_network_that_a_local_user_has_created_grants_nothing_until_root_trusts_it(self):
        self.create_network()
        self.handlers.write("role", "echo role >> $OUT", publisher='@ops", "*", "alpha')
        self.handlers.write("key", "echo key >> $OUT", publisher=self.a.call("key")["node"])
        self.handlers.start()
        self.a.call("publish", b"", topic="t")
        eventually(lambda: len(self.handlers.lines()) == 2, "both handlers to run in the first network")
        self.restart_as_taken_over()
        refused = self.refused_run()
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
        self.create_network()
        self.restart_as_taken_over(is_pinned=False)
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

        self.restart_as_taken_over()
        eventually(lambda: self.as_user("publish", "t", "x") and self.handlers.shown().returncode == 1,
                   "a later change to suspend it")
        self.assertEqual(self.handlers.lines(), ["all"])

    def test_a_daemon_without_a_network_is_pinned_again_when_it_comes_back_without_its_state(self):
        self.handlers.start()
        self.a.stop()
        shutil.rmtree(self.a.state)
        self.a.start()
        eventually(lambda: "this host's key was" in self.handlers.log, "the service to meet the new daemon")
        eventually((self.a.state / "trust").exists, "the grants to be bound")

    def test_a_file_that_a_user_owns_never_runs(self):
        self.create_network()
        self.handlers.write("job", "echo ran >> $OUT")
        for name in ("job", "run"):
            os.chown(self.handlers.files / f"{name}.toml", USER, 0)
        self.handlers.write("other", "echo other >> $OUT")
        self.handlers.start()
        self.a.call("publish", b"", topic="t")
        eventually(self.handlers.lines, "root's own handler")
        self.assertEqual(self.a.command("run", "--", "id").returncode, 1)
        self.assertEqual((self.handlers.lines(), self.handlers.shown().returncode), (["other"], 1))
        os.chown(self.handlers.files / "run.toml", 0, 0)
        eventually(lambda: self.a.command("run", "--", "id").returncode == 0, "the corrected file")

    def test_a_handler_is_suspended_while_others_can_write_its_file_or_roots_program(self):
        self.create_network()
        self.handlers.write("job", "echo ran >> $OUT")
        self.handlers.start()
        self.assertEqual(self.a.command("config", "check", str(self.handlers.files)).stderr, "")
        file, program = self.handlers.files / "job.toml", self.a.folder / "job.sh"
        for runs, (path, owner, mode, fix) in enumerate((
                (file, (USER, 0), 0o644, f"can write {file}, and so run commands as root: `sudo chown root {file}`"),
                (program, (0, USER), 0o775, f"`sudo chmod g-w {program}`"),
                (self.a.folder, (0, 0), 0o777, f"`sudo chmod go-w {self.a.folder}`"))):
            os.chown(path, *owner)
            path.chmod(mode)
            checked = self.a.command("config", "check", str(self.handlers.files))
            self.assertEqual(checked.returncode, 1)
            self.assertIn(fix, checked.stderr)
            eventually(lambda f=fix: f in self.handlers.log and f in self.handlers.shown().stderr, "the problem")
            if path == file:  # the stored copy of its last valid version is suspended too
                self.handlers.stop()
                self.handlers.start()
            self.a.call("publish", b"", topic="t")
            eventually(lambda: self.handlers.has_count("job", "waiting", 1), "the message to wait")
            self.assertEqual(len(self.handlers.lines()), runs)
            os.chown(path, 0, 0)
            path.chmod(0o755)
            eventually(lambda r=runs: len(self.handlers.lines()) == r + 1, "the message that waited")
        eventually(lambda: self.handlers.shown().stderr == "", "the problems to end")

    def test_a_queued_command_waits_while_its_grant_is_suspended(self):
        self.create_network()
        self.handlers.start()
        file, ran = self.handlers.files / "run.toml", self.a.folder / "ran"
        os.chown(file, USER, 0)
        eventually(lambda: "suspended" in self.handlers.log, "the suspension")
        for later in ([], ["--later", "1h"]):
            Background(self, *self.a.command_line("run", "--to", "alpha", *later, "--", "touch", str(ran)))
        eventually(lambda: self.handlers.has_count("run", "waiting", 1), "the command to wait")
        self.assertFalse(ran.exists())
        os.chown(file, 0, 0)
        eventually(ran.exists, "the command that waited")

    def test_a_service_is_withdrawn_while_a_user_owns_the_file_of_its_check(self):
        self.create_network()
        file = self.a.folder / "services.d/web.toml"
        file.parent.mkdir()
        file.write_text('port = 80\ncheck = ["true"]\nuser = "root"\n')
        Background(self, BUILD / "services/hearsay-services", "--services", file.parent,
                   "--names", self.a.folder / "names", "--socket", self.a.socket)
        for owner, count in ((0, 1), (USER, 0), (0, 1)):
            os.chown(file, owner, 0)
            eventually(lambda c=count: len(self.a.call("get", keys=["service/web"])["values"]) == c, f"{count} offers")

    def test_the_check_refuses_scripts_of_root_and_files_of_services_that_others_can_write(self):
        script = self.a.folder / "script.sh"
        script.touch(0o755)
        os.chown(script, USER, 0)
        self.handlers.write_file("script", '[[on]]\ntopic = "u"\nfrom = ["*"]\nuser = "root"\n'
                                           f'run = ["/bin/sh", "{script}"]\n')
        checked = self.a.command("config", "check", str(self.handlers.files))
        self.assertEqual((checked.returncode, f"`sudo chown root {script}`" in checked.stderr), (1, True))
        file = self.a.folder / "services.d/web.toml"
        file.parent.mkdir()
        for text, owner, code in ((f'check = ["{script}"]\nuser = "root"', 0, 1), (f'check = ["{script}"]', 0, 0),
                                  ('check = ["true"]', USER, 1), ("", USER, 0)):
            file.write_text(f"port = 80\n{text}\n")
            os.chown(file, owner, 0)
            self.assertEqual(self.a.command("config", "check", str(file.parent)).returncode, code, text)


if __name__ == "__main__":
    unittest.main(verbosity=2)
