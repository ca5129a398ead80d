"""What a month of sharing does to the store: other users' files, small disks, groups, clocks, restarts."""
import base64
import json
import os
import pathlib
import shutil
import signal
import subprocess
import time
import unittest

from support import machine
from support.bad_days import set_clock
from support.handlers import Handlers
from support.harness import Case, alive
from support.host import BUILD
from support.sharing import MIB, PIECE, SharingCase, noise
from support.sharing_accounts import HEARSAY, TOPIC, USERS, as_user, start_hosts, use_private_accounts
from support.waiting import PATIENCE, eventually


def component(host):
    return next((each for each in host.daemon.call("status")["components"] if each["name"] == "files"), {})


def problems(host):
    return {each["code"]: each["text"] for each in component(host).get("problems", [])}


class Store(unittest.TestCase):
    """One network, whose services run as _hearsay-files."""

    original = SharingCase.original
    assert_has = SharingCase.assert_has
    assert_refused = SharingCase.assert_refused

    @classmethod
    def setUpClass(cls):
        network = Case()
        network.setUp()
        cls.folder = network.folder
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.addClassCleanup(lambda: [daemon.stop() for daemon in network.daemons])
        network.addCleanup = cls.addClassCleanup
        cls.alpha, cls.beta, cls.gamma = start_hosts(network, "alpha", "beta", "gamma")

    def configure(self, host, **keys):
        self.addCleanup(host.configure, **{key: host.keys.get(key) for key in keys})
        host.configure(**keys)

    def offers_for(self, name):
        with self.alpha.daemon.api() as api:
            kept = api.call("kept", topics=[TOPIC], payloads=True)["kept"]
        return [each for each in kept
                if each["payload_base64"] and f'"name":"{name}"'.encode() in base64.b64decode(each["payload_base64"])]

    def waiting_share(self, *words):
        command = subprocess.Popen(self.alpha.daemon.command_line("share", *words), text=True,
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(command.kill)
        return command

    def test_a_directory_that_was_given_away_is_not_reported_as_removed(self):
        site = self.original("given/css/a", b"a").parents[1]
        self.alpha.do("share", site)
        subprocess.run(["chown", "-R", "ann", self.beta.folder / "given"], check=True)
        subprocess.run(["chown", "-R", "ann", self.gamma.folder / "given/css"], check=True)
        done = self.alpha.run("files", "--remove", "given", "--everywhere")
        self.assertEqual((done.returncode, done.stdout), (1, "given: removed on 1 host, 2 cannot\n"))
        for host in (self.beta, self.gamma):
            self.assertIn(f"sudo chown -R _hearsay-files {host.folder}/given", done.stderr)
            self.assert_has(host, site)
            self.assertIn("given: cannot be removed: hearsay-files may not write", host.do("files"))
            eventually(lambda host=host: "removal of given" in problems(host).get("cannot_remove", ""), "the finding")
            subprocess.run(["chown", "-R", "_hearsay-files", host.folder / "given"], check=True)
        for host in (self.beta, self.gamma):
            eventually(lambda host=host: "given" not in host.names() and not problems(host), "the removal")

    def test_what_cannot_be_deleted_from_the_trash_is_reported_and_counted(self):
        self.beta.do("share", self.original("trashed"), "--to", "beta")
        used = self.beta.listed()["used"]
        stuck = self.beta.folder / ".hearsay/trash/1"
        stuck.mkdir()
        (stuck / "of root").write_bytes(noise(MIB))
        self.beta.do("files", "--remove", "trashed")
        eventually(lambda: f"rm -r {stuck}" in problems(self.beta).get("cannot_remove", ""), "the finding")
        self.assertGreater(self.beta.listed()["used"], used + MIB // 2)
        shutil.rmtree(stuck)
        self.beta.do("share", self.original("trashed"), "--to", "beta")
        eventually(lambda: not problems(self.beta), "the finding to end")

    def test_a_lack_of_room_and_a_crash_at_the_start_are_findings(self):
        self.configure(self.gamma, room="1MiB")
        self.assertEqual(self.alpha.run("share", self.original("roomy", noise(MIB)), "--to", "gamma").returncode, 1)
        eventually(lambda: "share roomy: it needs" in problems(self.gamma).get("no_room", ""), "the finding")
        self.gamma.configure(room=None)
        eventually(lambda: not problems(self.gamma), "the finding to end")

        self.gamma.kill()
        self.addCleanup(self.gamma.start)
        self.addCleanup(os.chown, self.gamma.folder / ".hearsay", USERS["_hearsay-files"], HEARSAY)
        os.chown(self.gamma.folder / ".hearsay", 0, 0)
        os.chmod(self.gamma.daemon.folder / "api", 0o666)
        done = subprocess.run([*as_user("_hearsay-files"), BUILD / "files/hearsay-files", "--socket",
                               self.gamma.daemon.folder / "api"], capture_output=True, timeout=PATIENCE, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("chown -R _hearsay-files", json.dumps(self.gamma.daemon.call("status")["findings"]))

    def test_a_truncated_file_is_not_shown_as_whole_and_comes_back(self):
        image = self.original("cut", noise(PIECE))
        self.alpha.do("share", image)
        os.truncate(self.beta.folder / "cut", 0)
        self.beta.wait_for("cut")
        self.assert_has(self.beta, image)

    def test_the_same_content_is_left_alone_unless_forced(self):
        image = self.original("same", b"firmware")

        def share(*words):
            printed = self.alpha.do("share", image, "--to", "beta", *words)
            eventually(lambda: self.beta.record("same")["notice"], "the notice for handlers")
            return printed, (self.beta.folder / "same").stat().st_mtime_ns, self.beta.record("same")["notice"]
        first, again, forced = share(), share(), share("--force")
        self.assertEqual(again, ("same 8B: 1 host has it, 1 had it already\n", *first[1:]))
        self.assertEqual([one == other for one, other in zip(first, forced)], [True, False, False])

    def test_groups_that_alternate_leave_one_offer_each(self):
        for round_, to in enumerate((["beta"], ["gamma"], ["beta"], ["gamma"])):
            self.alpha.do("share", self.original("turns", bytes([round_])), "--to", *to)
        self.assertEqual(len(self.offers_for("turns")), 2)
        self.alpha.do("share", self.original("turns", b"all"))
        self.assertEqual(len(self.offers_for("turns")), 1)
        self.alpha.do("files", "--remove", "turns", "--everywhere")
        self.alpha.do("share", self.original("turns", b"anew"))
        self.assertEqual(len(self.offers_for("turns")), 2, "the removal stands for longer")

    def test_a_host_that_missed_a_version_for_all_gets_it_after_one_for_others(self):
        self.gamma.kill()
        self.alpha.do("share", self.original("split", b"for all"), "--no-wait")
        self.alpha.wait_for("split")
        self.alpha.do("share", self.original("split", b"for two"), "--to", "alpha", "--to", "beta")
        self.gamma.start()
        self.gamma.wait_for("split")
        self.assertEqual([(host.folder / "split").read_bytes() for host in (self.alpha, self.beta, self.gamma)],
                         [b"for two", b"for two", b"for all"])

    def test_a_later_share_wins_over_a_version_from_a_clock_that_is_ahead(self):
        ahead = {"format": 1, "name": "late", "version": int(time.time() + 240) * 1000, "remove": True}
        message = self.gamma.daemon.call("publish", json.dumps(ahead).encode(), topic=TOPIC, to=["beta"])
        self.assertEqual(self.gamma.ask(self.beta, {**ahead, **message})["state"], "removed")
        self.alpha.do("share", self.original("late", b"later"))
        self.assertEqual((self.beta.folder / "late").read_bytes(), b"later")

    def test_a_transfer_outlasts_the_lifetime_and_ends_with_a_withdrawal(self):
        self.configure(self.beta, rate="128KiB")
        image = self.original("outlasts", noise(2 * MIB))
        command = self.waiting_share(image, "--to", "beta", "--lifetime", "2s")
        eventually(lambda: self.beta.file("outlasts").get("until", "") is None, "the offer to expire")
        self.assertEqual(self.beta.file("outlasts")["state"], "coming")
        withdrawn = self.waiting_share(self.original("stopped", noise(4 * MIB, 2)), "--to", "beta", "--lifetime", "1h")
        self.beta.wait_for("stopped", "coming")
        self.alpha.do("withdraw", self.beta.file("stopped")["message"])
        self.assertEqual(withdrawn.communicate(timeout=2 * PATIENCE)[1], "hearsay: beta: the offer was withdrawn\n")
        self.beta.configure(rate=0)
        self.assertEqual(command.communicate(timeout=2 * PATIENCE)[0], "outlasts 2.0MiB: 1 host has it\n")
        self.assert_has(self.beta, image)
        self.assertNotIn("stopped", self.beta.names())

    def test_an_offer_that_expires_while_a_service_is_down_is_named_as_the_cause(self):
        self.configure(self.gamma, rate="256KiB")
        command = self.waiting_share(self.original("expires", noise(4 * MIB, 3)), "--to", "gamma", "--lifetime", "3s")
        self.gamma.wait_for_bytes("expires", 4 * PIECE)
        self.gamma.kill()
        eventually(lambda: not self.alpha.file("expires").get("until"), "the offer to expire")
        self.gamma.start()
        self.assertIn("gamma: the offer expired", command.communicate(timeout=2 * PATIENCE)[1])
        eventually(lambda: not self.alpha.file("expires"), "the sender's copy to go", 2 * PATIENCE)

    def test_a_private_file_is_shared_only_sealed(self):
        key = self.original("tls/inner/key", b"secret")
        top = key.parent.parent
        (top / "lock").touch(0o600)
        (top.parent / "link").symlink_to(key)
        for closed, mode, path in ((key, 0o600, key), (key, 0o640, top), (key, 0o600, top.parent / "link"),
                                   (key.parent, 0o744, top), (top, 0o711, top)):
            closed.chmod(mode)
            for more in ([], ["--to", "beta"], ["--dry-run"]):
                done = self.alpha.daemon.command("share", str(path), "--as", "open", *more)
                self.assertEqual((done.returncode, done.stdout), (1, ""))
                self.assertRegex(done.stderr, f"(?s){closed} is private on this host.*--as open --sealed --to HOST")
            subprocess.run(done.stderr.rpartition(": ")[2], shell=True, check=True)
        self.assertEqual(self.offers_for("open"), [])
        (top / "lock").chmod(0o600)
        self.assertEqual(self.alpha.run("share", top, "--as", "open").stderr, "")
        key.chmod(0o600)
        self.assertEqual(self.alpha.run("share", key, "--as", "shut", "--sealed", "--to", self.beta.key).stderr, "")

    def test_hosts_are_selected_as_for_other_verbs(self):
        image = self.original("narrow", b"a")
        self.assertEqual(self.alpha.do("share", image, "--to", "*a", "--except", "alpha", "--dry-run").split(),
                         ["NAME", "STATE", "beta", "online", "gamma", "online"])
        self.assertEqual(self.offers_for("narrow"), [])
        self.assertEqual(self.alpha.do("share", image, "--except", "alpha", "--where", "*ta"),
                         "narrow 1B: 1 host has it\n")
        self.assertEqual(["narrow" in host.names() for host in (self.alpha, self.beta, self.gamma)],
                         [False, True, False])
        self.assert_refused(self.alpha.run("share", image, "--to", "beta", "--except", "beta"), "no host is selected")


class OwnNetwork(SharingCase):
    def test_of_two_files_that_do_not_fit_together_one_arrives(self):
        alpha, beta = self.hosts(alpha={}, beta=None)
        for seed, name in enumerate("ab"):
            alpha.do("share", self.original(name, noise(7 * MIB, seed)), "--no-wait")
        beta.folder.mkdir()
        beta.start("unshare", "-m", "sh", "-c", 'mount -t tmpfs -o size=10m none "$0" && exec "$@"', beta.folder)
        beta.folder = pathlib.Path(f"/proc/{beta.service.pid}/root{beta.folder}")
        eventually(lambda: sorted(file["state"] for file in beta.listed()["files"]) == ["refused", "whole"],
                   "one to arrive", 2 * PATIENCE)
        self.assertGreater(shutil.disk_usage(beta.folder).free, 2 * MIB)
        eventually(lambda: "the disk is full" in problems(beta).get("no_room", ""), "the finding")
        beta.service.terminate()
        self.assertEqual(beta.service.wait(PATIENCE), 0)
        self.assertNotIn("no_room", problems(beta))

    def test_a_handler_that_waited_runs_once_after_all_hosts_have_restarted(self):
        [alpha] = self.hosts(alpha={})
        with alpha.daemon.api() as listener:
            listener.call("subscribe", topics=["hearsay/files/whole"])
            alpha.do("share", self.original("before.img"))
            listener.next_event("message")
        noticed = time.time()
        eventually(lambda: time.time() > noticed + 0.05, "the coarse clock of file times to pass the notice")
        handlers = Handlers(alpha.daemon)
        self.addCleanup(handlers.stop)
        run = json.dumps(["/bin/sh", "-c", f'basename "$HEARSAY_FILE" >>{handlers.ran}'])
        handlers.write_file("flash", f'[[on]]\nfile = "*.img"\nfrom = ["*"]\nuser = "root"\nrun = {run}\n')
        handlers.start()
        alpha.do("share", self.original("done.img"))
        for name in ("waited.img", "last.img"):
            eventually(lambda: handlers.has_count("flash", "runs", 1), "the handler")
            handlers.stop()
            alpha.do("share", self.original(name))
            alpha.answers()  # it has told the daemon by now
            alpha.kill()
            alpha.daemon.stop(signal.SIGKILL)
            alpha.daemon.start()
            alpha.start()
            handlers.start()
            eventually(lambda name=name: name in handlers.lines(), "the handler that waited")
        self.assertEqual(handlers.lines(), ["done.img", "waited.img", "last.img"])

    def test_a_handler_that_waits_still_runs_if_another_host_shares_the_same_content(self):
        alpha, beta = self.hosts(alpha={}, beta={})
        handlers = Handlers(beta.daemon)
        self.addCleanup(handlers.stop)
        run = json.dumps(["/bin/sh", "-c", f'basename "$HEARSAY_FILE" >>{handlers.ran}'])
        sender = alpha.daemon.call("key")["node"]
        handlers.write_file("flash", f'[[on]]\nfile = "*.img"\nfrom = ["{sender}"]\nuser = "root"\nrun = {run}\n')
        for name, first, second in (("other.img", beta, alpha), ("waited.img", alpha, beta)):
            first.do("share", self.original(name, b"firmware"))
            second.do("share", self.original(name, b"firmware"))
        beta.kill()
        beta.start()
        beta.do("share", self.original("waited.img", b"firmware"))
        handlers.start()
        eventually(handlers.lines, "the handler")
        self.assertEqual(handlers.lines(), ["waited.img"])

    def test_a_clock_that_is_ahead_neither_outranks_nor_expires_a_later_share(self):
        alpha, beta = self.hosts(alpha={}, beta=None)
        beta.daemon.stop()
        set_clock(beta.daemon, 240)
        beta.daemon.start().call("connect", address=alpha.daemon.address())
        ahead = ["env", *(f"{key}={value}" for key, value in beta.daemon.environment.items())]
        beta.start(*ahead)
        eventually(lambda: alive(alpha.daemon) == {"alpha", "beta"} and
                   beta.daemon.call("links")["links"][0]["clock_offset"], "the clocks to be compared")
        alpha.do("share", self.original("a", b"short"), "--lifetime", "2min")
        beta.do("files", "--remove", "a")
        beta.do("share", self.original("b", b"earlier"), "--to", "beta")
        eventually(lambda: len(alpha.daemon.call("kept")["kept"]) == 2, "the offer to be relayed")
        beta.kill()
        for name in "ab":
            alpha.do("share", self.original(name, b"later"), "--no-wait")
        beta.start(*ahead)
        for name in "ab":
            file = beta.folder / name
            eventually(lambda file=file: file.exists() and file.read_bytes() == b"later", "the later share")


if __name__ == "__main__":
    machine.main(prepare=use_private_accounts)
