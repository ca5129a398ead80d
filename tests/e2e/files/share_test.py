"""`hearsay share` and `hearsay files` on ordinary days."""
import contextlib
import getpass
import json
import os
import pathlib
import re
import pty
import signal
import socket
import subprocess
import unittest

from support.harness import alive
from support.host import BUILD
from support.sharing import MIB, PIECE, SharingCase, noise, overwrite
from support.waiting import PATIENCE, eventually


class Share(SharingCase):
    def test_all_get_it_and_the_publisher_sends_one_copy(self):
        hosts = self.hosts(alpha={"rate": "2MiB"}, beta={}, gamma={}, delta={})
        image = self.original("lab.img", noise(3 * MIB + 17))
        self.assertEqual(hosts[0].do("share", image), "lab.img 3.0MiB: 4 hosts have it\n")
        for host in hosts:
            self.assert_has(host, image)
        self.assertLess(hosts[0].sent(), 2.5 * 3 * MIB, "nothing was passed on")
        self.assertRegex(hosts[1].do("files"), r"lab.img +3.0MiB +alpha +whole +\d{4}-\d\d-\d\d \d\d:\d\d\n")
        [file] = json.loads(hosts[1].do("files", "--json"))["files"]
        self.assertEqual((file["path"], file["bytes"]), (f"{hosts[1].folder}/lab.img", 3 * MIB + 17))

    def test_the_command_waits_on_over_a_restart_of_its_daemon(self):
        alpha, beta = self.hosts(alpha={}, beta={"rate": "256KiB"})
        image = self.original("a", noise(4 * MIB))
        command = subprocess.Popen(alpha.daemon.command_line("share", image), stdout=subprocess.PIPE, text=True)
        self.addCleanup(command.kill)
        beta.wait_for_bytes("a", 3 * PIECE)
        alpha.daemon.stop()
        beta.daemon.process.send_signal(signal.SIGSTOP)  # so that alpha does not meet it at once
        alpha.daemon.start()
        self.assertRaises(subprocess.TimeoutExpired, command.wait, 1)
        beta.daemon.process.send_signal(signal.SIGCONT)
        alpha.daemon.call("connect", address=beta.daemon.address())
        beta.configure(rate=0)
        self.assertEqual(command.communicate(timeout=3 * PATIENCE)[0], "a 4.0MiB: 2 hosts have it\n")
        self.assert_has(beta, image)

    def test_a_terminal_shows_each_host(self):
        alpha, _ = self.hosts(alpha={}, beta={"rate": "256KiB"})
        screen, terminal = pty.openpty()
        line = alpha.daemon.command_line("share", self.original("a", noise(MIB)), "--lifetime", "1h")
        shown = b""
        with subprocess.Popen(line, stdout=terminal, env={"TERM": "xterm"}) as command:
            os.close(terminal)
            self.assertEqual(command.wait(3 * PATIENCE), 0)
            with contextlib.suppress(OSError), open(screen, "rb", 0) as output:
                while more := output.read(4096):
                    shown += more
        self.assertRegex(shown.decode(), r"(?s)beta +\[#+ +\] \d\d%.*a 1.0MiB: 2 hosts have it\r\n$")

    def test_a_host_that_was_off_gets_it_from_another(self):
        alpha, beta, gamma = self.hosts(alpha={}, beta={}, gamma={})
        key = gamma.daemon.call("key")["node"]
        gamma.switch_off()
        eventually(lambda: "gamma" not in alive(alpha.daemon), "gamma to be gone")
        image = self.original("lab.img", noise(MIB))
        self.assertIn("2 hosts have it, 1 is off and gets it when back (gamma)", alpha.do("share", image))
        alpha.daemon.call("member.forget", member="gamma")  # as after an hour
        alpha.do("share", image, "--to", key, "--to", "beta", "--as", "by key")
        alpha.switch_off()
        beta.switch_off()
        beta.daemon.start()
        beta.start()
        gamma.switch_on(beta)
        gamma.wait_for("lab.img")
        gamma.wait_for("by key")
        self.assert_has(gamma, image)

    def test_only_who_is_meant_gets_it(self):
        alpha, beta, gamma = self.hosts(alpha={}, beta={}, gamma={})
        one, two = self.original("one", b"1"), self.original("two", b"2")
        last = json.loads(alpha.do("share", one, "--to", "beta", "--as", "site.conf", "--json").splitlines()[-1])
        self.assertEqual((last["complete"], [(host["label"], host["state"]) for host in last["hosts"]]),
                         (True, [("beta", "whole")]))
        self.assertEqual(gamma.listed()["files"], [])
        alpha.do("share", two, "--to", "gamma", "--as", "site.conf")
        self.assert_has(beta, one, "site.conf")
        self.assert_has(gamma, two, "site.conf")
        eventually(lambda: alpha.do("files").count("held for others") == 2, "both copies")
        self.assertEqual(alpha.names(), [])
        self.assert_refused(alpha.run("share", one, "--to", "nobody"), "no host and no role is called nobody")
        eventually(lambda: len(alpha.parts()) == 2, "the draft to go")
        self.assert_refused(alpha.run("share", one, "--to", "role=none"), "no host matches role=none")
        self.assert_refused(beta.run("files", "--remove", "site.conf", "stie.conf"), 'no file "stie.conf" is here')
        self.assert_has(beta, one, "site.conf")

    def test_who_takes_no_files_is_named_and_gets_them_when_that_is_mended(self):
        alpha, *others = self.hosts(alpha={}, off=None, shy={"senders": None}, strict={"senders": ["ops", "alpha"]},
                                    tight={"room": "1MiB"})
        off, shy, _, tight = others
        image = self.original("lab.img", noise(MIB))
        done = alpha.run("share", image)
        self.assertEqual((done.returncode, done.stdout), (1, "lab.img 1.0MiB: 1 host has it, 4 cannot\n"))
        for words in ("off: takes no files: hearsay-files is not running", "shy, strict: takes no files from alpha",
                      "files.room"):
            self.assertIn(words, done.stderr)
        self.assert_refused(off.run("share", image), "enable --now hearsay-files", code=3)
        self.assert_refused(tight.run("share", image), "raise files.room")
        self.assertIn("not taken", shy.do("files"))
        off.start()
        shy.configure(senders=[alpha.daemon.call("key")["short"]])
        alpha.daemon.call("network.role", member="alpha", name="ops")
        tight.configure(room="2TB")
        for host in others:
            host.wait_for("lab.img")
            self.assert_has(host, image)

    def test_of_a_new_version_only_what_has_changed_travels(self):
        alpha, beta = self.hosts(alpha={}, beta={})
        image = self.original("site/m.img", noise(3 * MIB))
        gone = self.original("site/gone", b"x")
        alpha.do("share", image.parent)
        before = alpha.sent()
        overwrite(image, MIB, b"new")
        gone.unlink()
        self.original("site/a", b"moves all that is behind it")
        alpha.do("share", f"{image.parent}/")
        self.assert_has(beta, image.parent)
        self.assertLess(alpha.sent() - before, 3 * PIECE)
        self.assertEqual(len(beta.listed()["files"]), 1)
        self.assertEqual(len(alpha.daemon.call("kept")["kept"]), 1)

    def test_of_two_of_one_name_all_keep_the_later(self):
        alpha, beta, late = self.hosts(alpha={}, beta={}, late=None)
        alpha.run("share", self.original("one/x", b"a file"))
        folder = self.original("two/x/y", b"a folder").parent
        self.assertIn("replaces the version from alpha", beta.run("share", folder).stderr)
        late.start()
        eventually(lambda: (late.folder / "x/y").exists(), "the later one")
        for host in (alpha, beta, late):
            self.assert_has(host, folder)

    def test_what_is_removed_stays_away(self):
        alpha, beta = self.hosts(alpha={}, beta={})
        for name in "abc":
            alpha.do("share", self.original(name, name.encode()))
        self.assertEqual(beta.do("files", "--remove", "a"), "a: removed on 1 host\n")
        self.assert_refused(beta.run("files", "--remove", "a"), 'no file "a" is here')
        (beta.folder / "b").unlink()
        beta.switch_off()
        alpha.do("files", "--remove", "c", "--everywhere")
        beta.switch_on(alpha)
        eventually(lambda: "beta" in alive(alpha.daemon) and not beta.file("c"), "c to go")
        alpha.do("share", self.original("d"))
        self.assertEqual((alpha.names(), beta.names()), (["a", "b", "d"], ["d"]))
        alpha.do("share", self.original("a", b"a"))
        self.assertEqual(beta.names(), ["a", "d"])
        self.assertEqual(alpha.do("files", "--remove", "b", "--everywhere"),
                         "b: removed on 1 host, 1 did not have it\n")
        self.assertEqual(alpha.do("files", "--remove", "typo", "--everywhere"),
                         "typo: removed on 0 hosts, 2 did not have it\n")

    def test_when_an_offer_is_withdrawn_whole_files_stay_and_parts_go(self):
        alpha, beta = self.hosts(alpha={}, beta={"rate": "64KiB"})
        alpha.do("share", self.original("a", noise(4 * MIB)), "--no-wait")
        alpha.wait_for("a")
        beta.wait_for_bytes("a", PIECE)
        alpha.do("withdraw", alpha.file("a")["message"])
        alpha.do("share", self.original("b", noise(4 * MIB, 2)), "--no-wait", "--lifetime", "1min", "--to", "beta")
        alpha.wait_for("b")
        alpha.do("withdraw", alpha.file("b")["message"])
        eventually(lambda: not beta.parts() and not beta.listed()["files"] and not alpha.parts(), "the parts to go")
        self.assertEqual((alpha.names(), alpha.file("a")["until"], beta.names()), (["a"], None, []))

    def test_a_handler_runs_once_when_a_file_of_its_sender_is_whole(self):
        alpha, beta = self.hosts(alpha={}, beta={})
        place = beta.daemon.folder / "handlers"
        for folder in ("d", "state", "run"):
            (place / folder).mkdir(parents=True)
        seen = self.original("seen")
        script = f'read -r path; echo "$HEARSAY_NAME $HEARSAY_FILE $(cat "$path")" >>{seen}'
        (place / "d/flash.toml").write_text(f'[[on]]\nfile = "*.img"\nfrom = ["alpha"]\nuser = "{getpass.getuser()}"\n'
                                            f'run = {json.dumps(["/bin/sh", "-c", script])}\n')
        handlers = subprocess.Popen([BUILD / "handlers/hearsay-handlers", "--handlers", place / "d", "--run",
                                     place / "run", "--state", place / "state", "--socket", beta.daemon.folder / "api"])
        self.addCleanup(handlers.wait)
        self.addCleanup(handlers.kill)
        eventually(lambda: beta.daemon.call("status")["api"]["subscribers"] >= 2, "the handlers")
        with beta.daemon.api() as api:
            api.call("subscribe", topics=["hearsay/files/whole"])
            alpha.do("share", self.original("$(a) b.img", b"first"))
            notice = api.next_event("message")[1]
        alpha.do("share", self.original("other.txt"))
        for host in (alpha, beta):
            host.daemon.call("publish", notice, topic="hearsay/files/whole")
        beta.do("share", self.original("own.img"))
        beta.kill()
        beta.start()
        alpha.do("share", self.original("z.img", b"last"))
        eventually(lambda: "last" in seen.read_text(), "the handler")
        self.assertEqual(seen.read_text(), f"alpha {beta.folder}/$(a) b.img first\nalpha {beta.folder}/z.img last\n")

    def test_a_closed_connection_leaves_no_thread_behind(self):
        def stacks():  # each has a guard page, also that of a thread that has ended and is not joined
            maps = pathlib.Path(f"/proc/{host.service.pid}/maps").read_text()
            # ThreadSanitizer keeps larger inaccessible ranges for threads that are gone.
            return sum(int(end, 16) - int(start, 16) == os.sysconf("SC_PAGE_SIZE")
                       for start, end in re.findall(r"^(\w+)-(\w+) ---p ", maps, re.MULTILINE))

        (host,) = self.hosts(alpha=None)
        host.start("env", "GLIBC_TUNABLES=glibc.pthread.stack_cache_size=0")
        before = stacks()
        lines = [self.enterContext(socket.socket(socket.AF_UNIX)) for _ in range(30)]
        for line in lines:
            line.connect(str(host.folder / ".hearsay/socket"))
        eventually(lambda: stacks() > before + 20, "a thread for each connection")
        for line in lines:
            line.close()
        eventually(lambda: stacks() < before + 10, "their stacks to be freed")

    def test_the_service_outlasts_its_daemon_and_follows_a_new_folder(self):
        alpha, beta = self.hosts(alpha={}, beta={})
        beta.daemon.stop()
        beta.daemon.start().call("connect", address=alpha.daemon.address())
        eventually(beta.answers, "the service")
        beta.folder = beta.daemon.folder / ("long" * 40)
        beta.configure(folder=str(beta.folder))
        eventually(lambda: beta.folder.exists() and beta.answers() and len(alive(alpha.daemon)) == 2, "the new start")
        alpha.do("share", self.original("a", b"a"))
        self.assertEqual(beta.names(), ["a"])
        self.assertIn("whole", beta.do("files"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
