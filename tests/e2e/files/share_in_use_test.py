"""A received directory is in use: others add to it, mount it and edit it. The services do not run as root."""
import os
import random
import shutil
import subprocess
import unittest

from support import machine
from support.harness import Case
from support.sharing import MIB, SharingCase, contents, noise
from support.sharing_accounts import HEARSAY, USERS, as_user, start_hosts, use_private_accounts
from support.waiting import eventually

SEED = int(os.environ.get("HEARSAY_SEED", "1"))


def random_tree(chance, depth=0):
    """Few names, so that successive versions change the kind of an entry."""
    kinds = [lambda: (False, chance.randbytes(9)), lambda: (True, b"#!"), lambda: ("link", "a")]
    kinds += [lambda: random_tree(chance, depth + 1)] * (3 if depth < 2 else 0)
    return {name: chance.choice(kinds)() for name in chance.sample("abcd", chance.randint(0, 4))}


def write_tree(top, tree):
    top.mkdir()
    for name, entry in tree.items():
        if isinstance(entry, dict):
            write_tree(top / name, entry)
        elif entry[0] == "link":
            (top / name).symlink_to(entry[1])
        else:
            (top / name).write_bytes(entry[1])
            (top / name).chmod(0o755 if entry[0] else 0o644)


class InUse(unittest.TestCase):
    original = SharingCase.original
    assert_has = SharingCase.assert_has

    @classmethod
    def setUpClass(cls):
        network = Case()
        network.setUp()
        cls.folder = network.folder
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.addClassCleanup(lambda: [daemon.stop() for daemon in network.daemons])
        network.addCleanup = cls.addClassCleanup
        cls.alpha, cls.beta, cls.gamma = start_hosts(network, "alpha", "beta", "gamma")

    def share(self, original, *words):
        return self.alpha.do("share", original, "--to", "beta", *words)

    def mount(self, path):
        place = self.beta.daemon.folder / f"mount-{path.name}"
        place.mkdir() if path.is_dir() else place.touch()
        subprocess.run(["mount", "--bind", path, place], check=True)
        self.addCleanup(subprocess.run, ["umount", place], check=True)
        return place

    def test_what_root_has_added_survives_updates_and_a_removal(self):
        app = self.original("app/lib/old.py", b"1").parents[1]
        self.share(app)
        landed = self.beta.folder / "app"
        (landed / "lib/__pycache__").mkdir(mode=0o700)
        (landed / "lib/__pycache__/old.pyc").write_bytes(b"compiled")
        (landed / "local.conf").write_bytes(b"mine")
        (landed / "notes").write_bytes(b"mine")
        foreign = {"lib": {"__pycache__": {"old.pyc": (False, b"compiled")}}, "local.conf": (False, b"mine"),
                   "notes": (False, b"mine")}
        shutil.rmtree(app / "lib")
        self.original("app/main.py", b"2")
        self.share(app)
        self.assertEqual(contents(landed), {**foreign, **contents(app)})

        for name in ("lib", "local.conf"):
            self.original(f"app/{name}", b"theirs")
        done = self.alpha.run("share", app, "--to", "beta")
        self.assertIn(f"{landed}/lib, {landed}/local.conf were not put there", done.stderr)
        self.assertEqual((done.returncode, contents(landed)), (1, {**foreign, "main.py": (False, b"2")}))

        self.alpha.do("files", "--remove", "app", "--everywhere")
        self.assertEqual(contents(landed), foreign)
        self.beta.kill()
        self.beta.start()
        for name in ("lib", "local.conf"):
            (app / name).unlink()
        self.share(app)
        self.assertEqual(contents(landed), {**foreign, **contents(app)})

    def test_a_mount_follows_any_sequence_of_updates_in_place(self):
        chance = random.Random(SEED)
        site = self.original("site/a").parent
        self.share(site)
        mounted = self.mount(self.beta.folder / "site")
        for _ in range(8):
            shutil.rmtree(site)
            write_tree(site, random_tree(chance))
            self.share(site, "--in-place")
            self.assertEqual(contents(mounted), contents(site), SEED)
        self.share(self.original("one.conf", b"a longer one"))
        mounted = self.mount(self.beta.folder / "one.conf")
        self.share(self.original("one.conf", b"short"), "--in-place")
        self.assertEqual(mounted.read_bytes(), b"short")
        mounted.chmod(0o444)
        self.share(self.original("one.conf", b"third"), "--in-place")
        os.chown(mounted, USERS["ann"], HEARSAY)
        done = self.alpha.run("share", self.original("one.conf", b"fourth"), "--to", "beta", "--in-place")
        self.assertIn("belongs to another user", done.stderr)
        self.assertEqual((done.returncode, mounted.read_bytes()), (1, b"third"))

    def test_a_name_stays_in_place_until_a_share_says_otherwise(self):
        www = self.original("www/index", b"1").parent
        self.share(www, "--in-place")
        mounted = self.mount(self.beta.folder / "www")
        self.beta.kill()
        self.beta.start()
        for sender, text in ((self.gamma, b"2"), (self.gamma, b"2"), (self.alpha, b"3")):
            self.original("www/index", text)
            sender.do("share", www, "--to", "beta")
            self.assertEqual(contents(mounted), contents(www))
        for text, words in ((b"4", ["--no-in-place"]), (b"5", [])):
            before = (self.beta.folder / "www").stat().st_ino
            self.share(self.original("www/index", text).parent, *words)
            self.assertNotEqual((self.beta.folder / "www").stat().st_ino, before)

        # The host misses the share that has the option.
        conf = self.original("missed/a", b"1").parent
        self.share(conf)
        mounted = self.mount(self.beta.folder / "missed")
        self.beta.kill()
        self.share(self.original("missed/a", b"2").parent, "--in-place", "--no-wait")
        self.share(self.original("missed/a", b"3").parent, "--no-wait")
        self.beta.start()
        eventually(lambda: contents(mounted) == contents(conf), "the update")
        self.share(self.original("now-a-file", b"4"), "--as", "missed")
        self.assertEqual((self.beta.folder / "missed").read_bytes(), b"4")

    def test_an_update_in_place_leaves_unchanged_entries_alone(self):
        def identities():
            return {path.name: (path.lstat().st_ino, path.lstat().st_ctime_ns)
                    for path in (self.beta.folder / "tree").iterdir()}

        for name in ("same", "edited", "program"):
            tree = self.original(f"tree/{name}", noise(MIB) + b"1").parent
        for name in ("link", "moved"):
            (tree / name).symlink_to("same")
        self.share(tree)
        before = identities()
        self.original("tree/edited", noise(MIB) + b"2")
        (tree / "program").chmod(0o755)
        (tree / "moved").unlink()
        (tree / "moved").symlink_to("link")
        self.share(tree, "--in-place")
        self.assert_has(self.beta, tree)
        self.assertEqual(dict(before.items() & identities().items()).keys(), {"same", "link"})
        self.share(tree, "--in-place", "--force")
        self.assertFalse(before.items() & identities().items())

    def test_an_update_in_place_spares_a_running_script_and_nothing_else(self):
        for name, start in (("job", b"#!/bin/sh\n"), ("job.sh", b"")):
            self.share(self.original(name, start + b"echo begun; read line\n" + b"#" * 9000 + b"\necho old\n"))
            script = self.beta.folder / name
            with subprocess.Popen(["sh", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as run:
                run.stdout.readline()
                new = self.original(name, start + b"echo new\n" * 2000)
                done = self.alpha.run("share", new, "--to", "beta", "--in-place")
                self.assertEqual((run.communicate(b"\n")[0], done.returncode), (b"old\n", 0))
            self.assertIn("mount it again", done.stderr)
            self.assert_has(self.beta, new)
        mounted = self.mount(self.beta.folder / "job")
        self.share(self.original("job", b"#!/bin/sh\n"), "--in-place")
        self.assertEqual(mounted.read_bytes(), b"#!/bin/sh\n")
        self.share(self.original("open.conf", b"1"))
        with (self.beta.folder / "open.conf").open("rb") as opened:
            self.share(self.original("open.conf", b"2"), "--in-place")
            self.assertEqual(opened.read(), b"2")

    def test_what_was_added_to_a_sealed_directory_keeps_a_plain_one_out(self):
        keys = self.original("secrets/a", b"1").parent
        self.alpha.do("share", keys, "--sealed", "--to", self.beta.key)
        (self.beta.folder / "secrets/derived").write_bytes(b"mine")
        self.alpha.do("files", "--remove", "secrets", "--everywhere")
        self.assertEqual(self.alpha.run("share", keys, "--to", "beta").returncode, 1)

    def test_a_repair_stays_in_place_and_keeps_an_edit_that_was_made_while_it_waited(self):
        self.original("data/edited", b"theirs")
        data = self.original("data/lost", noise(MIB)).parent
        self.share(data)
        mounted = self.mount(self.beta.folder / "data")
        self.alpha.kill()
        (mounted / "lost").unlink()
        eventually(lambda: self.beta.file("data") and self.beta.record("data")["state"] == "coming", "the repair")
        (mounted / "edited").write_bytes(b"my own")
        self.alpha.start()
        self.beta.wait_for("data", "changed")
        self.assertEqual(contents(mounted), {**contents(data), "edited": (False, b"my own")})
        self.share(data)
        self.assertEqual(contents(mounted), contents(data))

    def test_a_file_that_root_has_moved_over_a_shared_one_is_not_deleted(self):
        for name in ("moved", "given"):
            self.share(self.original(name, b"theirs"))
        self.original("own", b"root's").replace(self.beta.folder / "moved")
        os.chown(self.beta.folder / "given", USERS["ann"], HEARSAY)
        done = self.beta.run("files", "--remove", "moved", "given")
        self.assertEqual(done.returncode, 1)
        self.assertIn("moved was not put there by hearsay", done.stderr)
        self.assertEqual(((self.beta.folder / "moved").read_bytes(), "given" in self.beta.names()), (b"root's", False))

    @unittest.skipUnless(shutil.which("strace"), "needs strace")
    def test_a_sealed_directory_lands_after_a_crash_just_before(self):
        keys = self.original("keys/old", b"1").parent
        self.alpha.do("share", keys, "--sealed", "--to", self.gamma.key)
        (keys / "old").rename(keys / "new")
        self.gamma.kill()
        super(type(self.gamma), self.gamma).start("strace", "-fqq", "-o/dev/null", "-etrace=renameat2",
                                                  "-einject=renameat2:error=EIO:signal=KILL", "-P",
                                                  self.gamma.folder / "keys", *as_user("_hearsay-files"))
        self.alpha.do("share", keys, "--sealed", "--to", self.gamma.key, "--no-wait")
        eventually(lambda: self.gamma.service.poll() is not None, "the crash")
        self.assertEqual(os.listdir(self.gamma.folder / "keys"), ["old"])
        self.gamma.start()
        self.gamma.wait_for("keys")
        self.assert_has(self.gamma, keys)


class OwnNetwork(SharingCase):
    def test_one_file_for_several_hosts_is_stored_once(self):
        alpha, beta, *others = self.hosts(alpha={"room": "3MiB"}, beta=None, gamma={}, delta={})
        image = self.original("image", noise(2 * MIB))
        alpha.do("share", image, "--to", "beta", "--no-wait")
        for host in others:
            alpha.do("share", image, "--to", host.name)
        self.assertLess(alpha.listed()["used"], 2.1 * MIB)
        self.assert_refused(alpha.run("share", self.original("image", noise(2 * MIB, 2)), "--to", "gamma"), "room")
        alpha.do("share", self.original("image", b"small"), "--to", "delta")
        for host in (alpha, *others):
            host.kill()
        alpha.start()
        beta.start()
        beta.wait_for("image")
        self.assertEqual((beta.folder / "image").read_bytes(), noise(2 * MIB))

    def test_the_service_follows_a_disk_that_is_mounted_late(self):
        alpha, = self.hosts(alpha={})
        subprocess.run(["mount", "-t", "tmpfs", "none", alpha.folder], check=True)
        self.addCleanup(subprocess.run, ["umount", "-l", alpha.folder], check=True)
        eventually(lambda: alpha.run("files").returncode == 0, "the service to start anew")
        alpha.do("share", self.original("late", b"x"))
        self.assertEqual(alpha.names(), ["late"])
        alpha.kill()
        self.doCleanups()


if __name__ == "__main__":
    machine.main(prepare=use_private_accounts)
