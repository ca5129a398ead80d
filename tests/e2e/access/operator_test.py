"""Labelled secrets, `network trust`, the review of local rights, and `prepare-image`.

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
from support.documents import ROOT
from support.harness import HEARSAY, HEARSAYD
from support.host import BUILD, end_with_parent
from support.uids import note_untrusted_change
from support.waiting import PATIENCE, eventually

ETC = pathlib.Path("/etc/hearsay")
STATE = pathlib.Path("/var/lib/hearsay")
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
        for words in ("network token --new", "network rotate add"):
            self.assertRegex(self.type(words), r"\nThe join token, on standard output:\nhearsay1-\w+\n\Z")
        self.type("network leave")
        with open("/run/errors", "w+") as errors:
            self.assertRegex(self.type("network create other", stderr=errors), r"\Ahearsay1-\w+\n\Z")
            errors.seek(0)
            self.assertRegex(errors.read(), r"\AThe join token is on standard output")

    def test_the_recovery_key_is_shown_only_at_a_terminal_or_on_request(self):
        self.start()
        for words in ("network create office", "network create office --json"):
            said = self.type(words)
            self.assertNotIn("hearsay-keeper1-", said)
            self.assertIn("hearsay network keeper export", said)
            self.type("network leave")
        screen, terminal = pty.openpty()
        self.assertRegex(self.type("network create office", stderr=terminal), r"\Ahearsay1-\w+\n\Z")
        self.assertIn(self.type("network keeper export", stderr=subprocess.DEVNULL).strip(),
                      os.read(screen, 4096).decode())
        for end in (screen, terminal):
            os.close(end)

    def test_a_terminal_shows_the_token_first(self):
        self.start()
        screen, terminal = pty.openpty()
        self.type("network create office", stdout=terminal)
        self.assertRegex(os.read(screen, 4096).decode(), r"\Ahearsay1-\w+\r\n")
        for end in (screen, terminal):
            os.close(end)


class Trust(Host):
    def test_a_network_that_a_plain_member_made_in_an_earlier_release_counts_once_root_trusts_it(self):
        daemon = self.start()
        self.assertIn("no network", self.type("network trust"))
        self.type("network create mine", "ann", code=1)
        self.type("network create mine")
        self.type(f"network role ops {self.key()}")
        self.stop(daemon)
        note_untrusted_change(STATE, "ann")
        self.start()
        self.start_handlers(RUN_AS_ROOT)
        eventually(lambda: "network trust" in self.type("run -- id", code=1), "the refusal with its fix")
        self.type("network trust", "ann", code=1)
        said = self.type("network trust")
        self.assertIn('the network "mine"', said)
        self.assertIn(self.type("network keeper").strip() + " (this host has its key)", said)
        eventually(lambda: "uid=0" in self.type("run -- id", code=None), "a run in the trusted network")
        self.assertEqual(json.loads(self.type("network trust --json"))["network"]["name"], "mine")


class LocalRights(Host):
    def test_a_member_of_the_group_gains_root_only_by_a_list(self):
        self.start()
        self.type("network create office")
        self.type(f"network role ops {self.key()}")
        self.start_handlers(RUN_AS_ROOT)
        eventually(lambda: "uid=0" in self.type("run -- id", code=None), "a run of root")
        for words, key in (("network token", "keepers"), ("network keeper export", "keepers"),
                           ("run -- id", "runners"), ("reload", "administrators")):
            self.assertIn(f"only root and the users in api.{key}", self.type(words, "bob", code=1))
        for words in ("publish t x", "queue create mail mail/*"):
            self.type(words, "bob")
        write(ETC / "conf.d/rights.toml", '[api]\nrunners = ["@ops", "_hearsay-files"]\n')
        self.type("reload")
        self.assertIn("uid=0", self.type("run -- id", "bob"))
        self.type("run -- id", "ann", code=1)
        self.assertIn("api.runners names _hearsay-files", self.type("doctor", code=None))

    def test_an_allow_list_for_an_unknown_account_fails_the_check_of_the_installed_files(self):
        text = '[[api.account]]\nusers = ["anne"]\n'
        self.assertIn("no user anne", self.type(f"config check {write('/srv/hearsay.toml', text)}"))
        write(ETC / "conf.d/rights.toml", text)
        self.assertIn("no user anne on this host, which restricts every user", self.type("config check", code=1))

    def test_an_upgrade_of_the_package_prints_what_the_operator_has_to_do(self):
        mount("-t", "overlay", "overlay", "-o", "lowerdir=/run/bin:/usr/bin", "/usr/bin")
        self.addCleanup(subprocess.run, ["umount", "-l", "/usr/bin"], check=True)
        mount("--bind", HEARSAY, "/usr/bin/hearsay")
        os.chown(write(ETC / "handlers.d/run.toml", RUN_AS_ROOT), UIDS["ann"], GROUP)
        write(ETC / "conf.d/rights.toml", "[api]\npublishers = []\n")

        def configure(former):
            return subprocess.run(["sh", ROOT / "packaging/debian/hearsay.postinst", "configure", former], text=True,
                                  env=self.environment, capture_output=True, check=True).stderr
        said = configure("0.6.0+20270108.181948~debian12")
        for part in ("name the user in runners", "sudo chown root /etc/hearsay/handlers.d/run.toml",
                     "api.publishers: an empty list allows only root"):
            self.assertIn(part, said)
        self.assertEqual([configure(former) for former in ("", "0.7.0~debian12")], ["", ""])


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
