"""Labelled secrets, `network trust`, the doctor's review of local rights, `config harden` and `prepare-image`.

Runs in namespaces of its own, where the system's paths are empty and /etc has its own accounts.
"""
import json
import os
import pathlib
import pty
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

from support import machine
from support.harness import HEARSAY, HEARSAYD
from support.host import BUILD, end_with_parent
from support.waiting import PATIENCE, eventually

ETC = pathlib.Path("/etc/hearsay")
STATE = pathlib.Path("/var/lib/hearsay")
DROP_IN = ETC / "conf.d/00-harden.toml"
GROUP = 7000
UIDS = {"_hearsay": 7001, "_hearsay-files": 7002, "ann": 7003, "bob": 7004}
QUIET = '[listen]\naddresses = ["127.0.0.1"]\nport = 0\n[discovery]\nbeacon = false\n'
RUN_AS_ROOT = '[[run]]\nfrom = ["@ops"]\nuser = "root"\n'
SERVICES = {name: BUILD / f"{name}/hearsay-{name}" for name in ("handlers", "files", "services")}


def mount(*words):
    subprocess.run(["mount", "-n", *map(str, words)], check=True)


def write(path, text=""):
    path = pathlib.Path(path)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


def tree(folder):
    return sorted(str(path.relative_to(folder)) for path in pathlib.Path(folder).rglob("*") if not path.is_dir())


def make_private_etc(scratch):
    mount("-t", "tmpfs", "tmpfs", scratch)
    for name in ("upper", "work"):
        os.mkdir(f"{scratch}/{name}")
    mount("-t", "overlay", "overlay", "-o", f"lowerdir=/etc,upperdir={scratch}/upper,workdir={scratch}/work", "/etc")
    ETC.mkdir(exist_ok=True)
    # bob is in the socket's group as a member, the others by their primary group.
    write("/etc/passwd", "root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n" + "".join(
        f"{name}:x:{uid}:{uid if name == 'bob' else GROUP}::/:/bin/sh\n" for name, uid in UIDS.items()))
    write("/etc/group", f"root:x:0:\nhearsay:x:{GROUP}:bob\nops:x:7100:bob\n")


class Host(unittest.TestCase):
    def setUp(self):
        for folder in ("/run", "/var/lib", "/srv", ETC):
            mount("-t", "tmpfs", "-o", "mode=755", "tmpfs", folder)
        for folder, mode in ((STATE, 0o700), (pathlib.Path("/run/hearsay"), 0o750)):
            folder.mkdir(mode)
            os.chown(folder, UIDS["_hearsay"], GROUP)
        # The build may lie where only root can reach it.
        for program in (HEARSAY, HEARSAYD):
            mount("--bind", program, write(f"/run/bin/{os.path.basename(program)}"))
        write(ETC / "hearsay.toml", QUIET)
        self.environment = {"PATH": "/run/bin:/usr/sbin:/usr/bin:/bin"}

    def line(self, user, words):
        switch = [] if user == "root" else ["setpriv", f"--reuid={user}", f"--regid={GROUP}", "--init-groups"]
        return [*switch, *map(str, words)]

    def type(self, words, user="root", code=0, **options):
        """Both streams, as `2>&1` joins them."""
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, **options}
        done = subprocess.run(self.line(user, ["hearsay", *words.split()]), env=self.environment, text=True, cwd="/",
                              timeout=PATIENCE, check=False, **options)
        if code is not None:
            self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def begin(self, *words, user="root"):
        process = subprocess.Popen(self.line(user, words), env=self.environment, cwd="/", preexec_fn=end_with_parent,
                                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def start(self, *words, user="_hearsay"):
        daemon = self.begin("hearsayd", *words, user=user)
        asker = user if "--user" in words else "root"
        eventually(lambda: '"node"' in self.type("key show --json", asker, code=None), "the daemon")
        return daemon

    def start_handlers(self, text):
        write(ETC / "handlers.d/run.toml", text)
        for folder in ("/var/lib/hearsay-handlers", "/run/hearsay-handlers"):
            os.makedirs(folder, exist_ok=True)
        handlers = self.begin(SERVICES["handlers"])
        eventually(lambda: "hearsay/run" in self.type("handlers", code=None), "the handlers")
        return handlers

    def stop(self, process):
        process.terminate()
        process.wait(PATIENCE)

    def key(self):
        return self.type("key show").strip()


class Secrets(Host):
    def test_each_secret_is_labelled_and_standard_output_is_the_bare_token(self):
        self.start()
        lines = self.type("network create office").splitlines()
        token = self.type("network token")
        self.assertEqual(lines[-2:], ["The join token, on standard output:", token.strip()])
        self.assertRegex(lines[-5], "^Admin recovery key. Store it offline: .* controls the network.$")
        self.type("network keeper --recover", input=lines[-4])
        for words in ("network token --new", "network rotate add"):
            self.assertRegex(self.type(words), r"\nThe join token, on standard output:\nhearsay1-\w+\n\Z")
        self.type("network leave")
        with open("/run/errors", "w+") as errors:
            self.assertRegex(self.type("network create other", stderr=errors), r"\Ahearsay1-\w+\n\Z")
            errors.seek(0)
            self.assertRegex(errors.read(), r"(?s)\AThe join token is on standard output.*\n  hearsay-keeper1-\w+\n\Z")

    def test_a_terminal_shows_the_token_first(self):
        self.start()
        screen, terminal = pty.openpty()
        self.type("network create office", stdout=terminal)
        self.assertRegex(os.read(screen, 4096).decode(), r"\Ahearsay1-\w+\r\n")
        for end in (screen, terminal):
            os.close(end)


class Trust(Host):
    def test_a_network_that_a_plain_member_made_counts_once_root_trusts_it(self):
        self.start()
        self.assertIn("no network", self.type("network trust"))
        self.type("network create office")
        self.start_handlers(RUN_AS_ROOT)
        self.type(f"network role ops {self.key()}")
        eventually(lambda: "uid=0" in self.type("run -- id", code=None), "a run in root's network")
        for words in ("network leave", "network create mine", f"network role ops {self.key()}"):
            self.type(words, "ann")
        eventually(lambda: "network trust" in self.type("run -- id", "ann", code=1), "the refusal with its fix")
        self.type("network trust", "ann", code=1)
        said = self.type("network trust")
        self.assertIn('the network "mine"', said)
        self.assertIn(self.type("network keeper").strip() + " (this host has its key)", said)
        eventually(lambda: "uid=0" in self.type("run -- id", "ann", code=None), "a run in the trusted network")
        self.assertEqual(json.loads(self.type("network trust --json"))["network"]["name"], "mine")


class Hardening(Host):
    def notes(self):
        report = json.loads(self.type("doctor --json", code=None, stderr=subprocess.DEVNULL))
        ours = ("open_administration", "open_runners", "unused_grant")
        self.assertEqual([one for one in report["findings"] if one["code"] in ours], [])  # they set the exit code
        return {note["code"]: note["text"] for note in report["notes"] if note["code"] in ours}

    def test_the_doctor_names_what_is_open_and_to_whom(self):
        self.start()
        self.assertEqual(self.notes(), {})
        handler = '[[on]]\ntopic = "t"\nfrom = ["*"]\nrun = ["/bin/true"]\nuser = "{}"\n'
        write(ETC / "handlers.d/a.toml", handler.format("nobody"))
        self.assertEqual(self.notes(), {})
        write(ETC / "handlers.d/a.toml", handler.format("root"))
        self.assertRegex(self.notes()["open_administration"], "handler as root .*: ann, bob may stop")
        write(ETC / "handlers.d/a.toml", f'[[run]]\nfrom = ["{self.key()}"]\nuser = "nobody"\n')
        self.assertIn("runs commands for other hosts", self.notes()["open_administration"])
        self.assertIn("runs its own commands", self.notes()["open_runners"])
        (ETC / "handlers.d/a.toml").unlink()

        write(ETC / "conf.d/api.toml", '[api]\npublishers = ["@ops", "_hearsay-files"]\n')
        self.type("reload")
        self.assertRegex(self.notes()["open_administration"], "restricts api.publishers.*; bob may read the token")
        self.assertIn("api.publishers names _hearsay-files", self.notes()["unused_grant"])
        self.type("network create office")
        self.assertIn("holds the admin key", self.notes()["open_administration"])
        self.assertNotIn("open_runners", self.notes())
        self.type(f"network role ops {self.key()}")
        self.assertRegex(self.notes()["open_runners"], "role @ops.*ann, bob may read the commands.*; bob may start")
        self.type("config harden")
        self.assertEqual(list(self.notes()), ["unused_grant"])

    def test_it_takes_from_users_what_it_says_and_only_once(self):
        write(ETC / "conf.d/api.toml", '[api]\nadministrators = ["@ops"]\n')
        self.start()
        self.type("network create office")
        self.type("network token", "bob")
        losses = ["bob {} no longer read the token", "ann, bob {} no longer start commands"]
        planned = self.type("config harden --dry-run", "ann")
        self.assertIn("use sudo", self.type("config harden", "bob", code=1))
        self.assertFalse(DROP_IN.exists())
        said = self.type("config harden", umask=0o077)
        for loss in losses:
            self.assertIn("\n" + loss.format("could"), planned)
            self.assertIn("\n" + loss.format("can"), said)
        self.assertNotIn("administrators", said + DROP_IN.read_text())
        for words in ("network token", "network keeper export", "run -- id"):
            self.type(words, "bob", code=1)
        self.type("reload", "bob")
        self.type("publish t x", "ann")

        written = DROP_IN.stat()
        self.assertIn("Nothing to write", self.type("config harden"))
        self.assertEqual(DROP_IN.stat().st_ino, written.st_ino)
        write(DROP_IN, DROP_IN.read_text().replace('runners = ["root"]', 'runners = ["ann"]'))
        (ETC / "conf.d/api.toml").unlink()
        self.assertIn("ann, bob can no longer stop", self.type("config harden"))
        api = json.loads(self.type("config show --json"))["config"]["api"]
        self.assertEqual([api["administrators"], api["runners"], api["keepers"]], [["root"], ["ann"], ["root"]])

    def test_it_fails_and_changes_nothing_where_it_cannot_take_effect(self):
        daemon = self.start("--config", write("/srv/other/hearsay.toml", QUIET))
        self.assertIn("does not read /etc/hearsay/hearsay.toml", self.type("config harden", code=1))
        for text, cause in (("[api]\nrunners = []\n", "late.toml sets api.runners = []"), ("[api\n", "late.toml:1:")):
            write(ETC / "conf.d/late.toml", text)
            self.assertIn(cause, self.type("config harden", code=1))
        (ETC / "conf.d/late.toml").unlink()
        self.assertEqual(tree(ETC), ["hearsay.toml"])
        write(DROP_IN, "[log]\nlevel = 'debug'\n")
        self.assertIn("has lines that would be lost", self.type("config harden", code=1))
        DROP_IN.unlink()

        self.assertIn("has reloaded", self.type("config harden /srv/other/hearsay.toml"))
        self.type("reload", "ann", code=1)
        self.stop(daemon)
        self.assertIn("take effect when it starts", self.type("config harden"))
        self.start()
        self.type("reload", "ann", code=1)


class Imaging(Host):
    def start_files(self):
        files = self.begin(SERVICES["files"])
        source = write("/srv/source/report", "figures")
        eventually(lambda: self.type(f"share {source}", code=None) and "whole" in self.type("files --json", code=None),
                   "the shared file")
        return files

    def test_a_clone_of_a_keeper_has_only_the_token(self):
        write(ETC / "conf.d/files.toml", "[files]\nport = 0\n")
        daemon = self.start()
        self.type("network create office")
        original = self.key()
        self.type("publish t x --lifetime 2h")
        running = {"hearsayd": daemon, "hearsay-files": self.start_files(),
                   "hearsay-handlers": self.start_handlers(RUN_AS_ROOT),
                   "hearsay-services": self.begin(SERVICES["services"])}
        eventually(pathlib.Path("/run/hearsay-services/names").exists, "the services")
        outside = write("/srv/outside/precious")
        for folder in ("hearsay", "hearsay-handlers", "hearsay-services", "hearsay-files"):
            write(f"/var/lib/{folder}/of a later/release")
            os.symlink(outside.parent, f"/var/lib/{folder}/of a later/link")
        os.symlink(outside, STATE / "link")

        self.assertRegex(self.type("prepare-image", code=1), r"(?s)/keeper-\w+\n.*keeper export.*--delete-keeper-key")
        self.assertIn("use sudo", self.type("prepare-image", "ann", code=1))
        self.type("prepare-image --delete-keeper-key --socket /run/other.sock", code=2)
        for name, process in running.items():
            self.assertIn(f"{name} is still running", self.type("prepare-image --delete-keeper-key", code=1))
            self.stop(process)
        before = tree("/var/lib")
        planned = self.type("prepare-image --keep-token --delete-keeper-key --dry-run")
        self.assertEqual(tree("/var/lib"), before)
        said = self.type("prepare-image --keep-token --delete-keeper-key")
        self.assertEqual(tree("/var/lib"), ["hearsay/network"])
        self.assertTrue(outside.exists())
        self.assertEqual(re.findall("^    .*", planned, re.M), re.findall("^    .*", said, re.M))
        self.assertRegex(said, r"(?s)Deleted the shared files.*    report\n.*anyone with the image has the network's")
        self.assertNotIn("Deleted the", self.type("prepare-image --keep-token"))

        clone = self.start()
        self.assertNotEqual(self.key(), original)
        self.assertIn("office", self.type("network show"))
        self.type("network keeper export", code=1)
        self.assertEqual(json.loads(self.type("kept --json"))["kept"], [])
        self.stop(clone)
        self.type("prepare-image")
        self.assertEqual(tree("/var/lib"), [])

    def test_the_only_copy_of_a_job_is_deleted_only_when_that_is_confirmed(self):
        write(ETC / "conf.d/places.toml", '[node]\nstate_dir = "/srv/data/"\n')
        daemon = self.start(user="root")
        self.type("network create office")
        self.type("queue create mail mail/*")
        self.type("publish mail/x text")
        prepare = "prepare-image --delete-keeper-key"
        refusal = r"(?s)only copy.*/mail\.db\n.*queue retire.*--delete-jobs"
        self.assertRegex(self.type(f"{prepare} --dry-run", code=1), refusal)
        self.type("queue purge mail --yes")
        eventually(lambda: "only copy" not in self.type(f"{prepare} --dry-run", code=None), "the empty queue to pass")
        self.stop(daemon)
        self.assertRegex(self.type(prepare, code=1), refusal)  # now nobody knows what is in it
        self.type(f"{prepare} --delete-jobs")
        self.assertEqual(tree("/srv"), [])

    def test_configured_directories_lose_only_what_hearsay_wrote(self):
        write(ETC / "conf.d/places.toml", '[node]\nstate_dir = "/srv/data/"\nname = "template"\n'
              '[network]\nfile = "/srv/keys/token"\n[files]\nfolder = "/srv/www"\nport = 0\n')
        theirs = ["data/notes", "data/old/hosts", "keys/other", "source/report", "www/index.html"]
        for name in theirs:
            write(f"/srv/{name}", "not hearsay's")
        daemon = self.start(user="root")
        self.type("network create office")
        self.stop(self.start_files())
        self.stop(daemon)
        self.assertIn("www/report", tree("/srv"))
        shutil.copy(next(pathlib.Path("/srv/data").glob("keeper-*")), "/srv/data/a copy")
        write(STATE / "identity", "from before the directory was moved")
        self.assertIn("/srv/data/a copy", self.type("prepare-image", code=1))
        said = self.type("prepare-image --delete-keeper-key")
        self.assertEqual((tree("/srv"), tree("/var/lib")), (theirs, []))
        self.assertIn("so not deleted, in /srv/www:\n    index.html\n", said)
        self.assertIn("every clone will be called template", said)

    def test_an_exported_keeper_key_counts_as_one(self):
        write(ETC / "conf.d/places.toml", '[node]\nstate_dir = "/srv/data"\n')
        daemon = self.start(user="root")
        self.type("network create office")
        write("/srv/data/backup", self.type("network keeper export", stderr=subprocess.DEVNULL))
        self.stop(daemon)
        self.assertIn("/srv/data/backup", self.type("prepare-image", code=1))
        self.type("prepare-image --delete-keeper-key")
        self.assertEqual(tree("/srv"), [])

    def test_the_system_is_prepared_although_the_user_has_an_installation_too(self):
        self.environment["HOME"] = "/srv/home"
        own = write("/srv/home/.local/state/hearsay/identity")
        write(STATE / "identity")
        self.assertIn(f"{own.parent} is not deleted", self.type("prepare-image"))
        self.assertEqual((tree("/var/lib"), own.exists()), ([], True))
        STATE.rmdir()
        self.environment["HOME"] = "/srv/another"
        self.assertIn("there is no state in /var/lib/hearsay", self.type("prepare-image"))

    def test_every_failure_is_reported_and_the_rest_is_deleted(self):
        os.symlink(write("/srv/elsewhere/file").parent, "/var/lib/hearsay-handlers")
        write(STATE / "epoch")
        self.assertIn("hearsay-handlers is a symbolic link", self.type("prepare-image", code=1))
        os.unlink("/var/lib/hearsay-handlers")
        os.makedirs(STATE / "a mount")
        mount("--bind", "/srv/elsewhere", STATE / "a mount")
        frozen = write("/var/lib/hearsay-services/web.toml").parent
        mount("--bind", "-o", "ro", frozen, frozen)
        said = self.type("prepare-image", code=1)
        for part in ("a mount is a mount point", "web.toml: Read-only file system", "not ready"):
            self.assertIn(part, said)
        self.assertNotIn("Ready", said)
        self.assertEqual(tree("/var/lib"), ["hearsay-services/web.toml", "hearsay/a mount/file"])

    def test_a_user_prepares_only_the_own_installation(self):
        home = write("/srv/ann/.config/hearsay/hearsay.toml", QUIET).parents[2]
        locked = write(home / ".local/share/hearsay-files/read-only/file").parent
        subprocess.run(["chown", "-R", "ann", home], check=True)
        locked.chmod(0o500)
        self.environment["HOME"] = str(home)
        daemon = self.start("--user", user="ann")
        self.type("network create office", "ann")
        self.stop(daemon)
        write(STATE / "identity")
        self.assertNotIn("sudo", self.type("prepare-image --user", "ann", code=1))
        self.type("prepare-image --user --delete-keeper-key", "ann")
        self.assertEqual((tree(home), tree("/var/lib")), ([".config/hearsay/hearsay.toml"], ["hearsay/identity"]))


class Confined(Host):
    FILTER = """import errno, os, seccomp, sys
rules = seccomp.SyscallFilter(seccomp.ERRNO(errno.EPERM))
for name in sys.argv[1:]:
    if seccomp.resolve_syscall(seccomp.Arch.NATIVE, name) >= 0:
        rules.add_rule(seccomp.ALLOW, name)
rules.load()
os.execvp("hearsayd", ["hearsayd"])"""

    def calls_in(self, names):
        groups = [name for name in names if name.startswith("@")]
        if not groups:
            return set(names)
        listed = subprocess.check_output(["systemd-analyze", "syscall-filter", *groups], text=True)
        return set(names) - set(groups) | self.calls_in(re.findall(r"^ +([@\w-]+)$", listed, re.M))

    def start_filtered(self):
        unit = pathlib.Path(__file__).parents[3] / "packaging/debian/hearsay.service"
        allowed = set()
        for denies, names in re.findall(r"^SystemCallFilter=(~?)(.*)", unit.read_text(), re.M):
            (allowed.difference_update if denies else allowed.update)(self.calls_in(names.split()))
        daemon = self.begin("python3", "-c", self.FILTER, *allowed, user="_hearsay")
        eventually(lambda: '"node"' in self.type("key show --json", code=None), "the daemon")
        return daemon

    @machine.needs("systemd-analyze", machine.module("seccomp"))
    def test_backup_salvage_import_and_restore_work_with_the_user_and_filter_of_the_unit(self):
        daemon = self.start_filtered()
        self.type("network create office")
        self.type("queue create work jobs")
        for payload in ("first-job", "second-job"):
            self.type(f"publish jobs {payload} --queue work")
        self.type("backup /srv/backup")
        self.stop(daemon)
        database, = STATE.glob("jobs/*/work.db")
        database.write_bytes(bytes(100) + database.read_bytes()[100:].replace(b"first-job", b"First-job"))
        daemon = self.start_filtered()
        eventually(lambda: "jobs salvaged: 1" in self.type("check", code=None), "the salvage")
        self.assertIn("imported 1 job; 1 already", self.type("queue import /srv/backup"))
        self.type("queue purge work --yes")
        self.stop(daemon)
        self.type("restore /srv/backup")
        self.start_filtered()
        eventually(lambda: re.search(r'"waiting": ?2', self.type("queue list --json")), "the jobs")


def go_apart():
    if "HEARSAY_IS_APART" not in os.environ:
        apart = ["unshare", "--mount", "--net", "sh", "-ec", 'ip link set lo up; exec "$@"', "sh"]
        with tempfile.TemporaryDirectory() as scratch:
            sys.exit(subprocess.run([*apart, sys.executable, *sys.argv], check=False,
                                    env={**os.environ, "HEARSAY_IS_APART": scratch}).returncode)
    # The tests empty the system's paths, which must never be the real ones.
    assert not os.path.samefile("/proc/self/ns/mnt", f"/proc/{os.getppid()}/ns/mnt"), "not in a namespace of its own"
    os.umask(0o022)
    make_private_etc(os.environ["HEARSAY_IS_APART"])


if __name__ == "__main__":
    machine.main(machine.OTHER_USERS, machine.NAMESPACES, "ip", prepare=go_apart)
else:
    raise unittest.SkipTest("run this file as a program: it needs namespaces of its own")
