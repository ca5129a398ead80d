"""Names of living hosts in a hosts file, which is the test's own, with real daemons."""
import os
import pathlib
import select
import signal
import subprocess
import sys
import unittest
import unittest.mock

from support.harness import Case, alive
from support.waiting import PATIENCE, eventually

PYTHON = pathlib.Path(__file__).resolve().parents[3] / "client/python"
sys.path.insert(0, str(PYTHON))

from keep_hosts import MARK, lines_of, with_lines, write

BEFORE = b"127.0.0.1\tlocalhost\r\n\n  # \xff\n192.0.2.1 alpha github.com"


class KeepHosts(Case):
    def setUp(self):
        super().setUp()
        self.file = pathlib.Path(self.folder, "hosts")
        self.file.write_bytes(BEFORE)
        self.file.chmod(0o640)
        self.keeper = None

    def tearDown(self):
        if self.keeper:
            self.keeper.kill()
            self.keeper.communicate()
        super().tearDown()

    def start(self, daemon):
        self.keeper = subprocess.Popen(
            [sys.executable, str(PYTHON / "keep_hosts.py"), str(self.file)], text=True,
            stderr=subprocess.PIPE, env={**os.environ, "HEARSAY_SOCKET": f"{daemon.folder}/api"})

    def join(self, first, name, says=None):
        daemon = self.daemon(name)
        daemon.name = says or name
        daemon.write_config()
        daemon.start().call("network.join", token=first.call("network.token")["token"],
                            seeds=[first.address()])
        return daemon

    def names(self):
        """Those of the program's lines, all of which have the address that the daemons have here."""
        lines = [line.split() for line in self.file.read_bytes().decode("latin1").split("\n")
                 if line.endswith(MARK)]
        self.assertLessEqual({line[0] for line in lines}, {"127.0.0.1"})
        return [line[1].removesuffix(".hearsay.internal") for line in lines]

    def await_names(self, *names):
        eventually(lambda: self.names() == list(names), f"{names} in the file")

    def test_members_come_and_go_and_all_else_stays(self):
        a, *_ = self.network_of("alpha", "localhost", "under_score")
        self.start(a)
        self.await_names("alpha", "localhost")
        self.assertTrue(self.file.read_bytes().startswith(BEFORE + b"\n"))
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o640)

        with self.file.open("ab") as file:
            file.write(b"\n192.0.2.2 operator\n")
        delta = self.join(a, "delta")
        self.await_names("alpha", "delta", "localhost")

        a.stop()
        self.assertTrue(select.select([self.keeper.stderr], [], [], PATIENCE)[0], "a word about it")
        self.assertIn("hearsay status", self.keeper.stderr.readline())
        self.assertEqual(self.names(), ["alpha", "delta", "localhost"])
        a.start()
        eventually(lambda: len(alive(a)) == 4, "the others to be found again")
        delta.stop(signal.SIGKILL)
        self.await_names("alpha", "localhost")

        # Of two hosts that say they are twin neither is, until one of them is gone.
        self.join(a, "twin")
        self.await_names("alpha", "localhost", "twin")
        other = self.join(a, "other", says="Twin")
        self.await_names("alpha", "localhost")
        other.stop(signal.SIGKILL)
        self.await_names("alpha", "localhost", "twin")

        self.keeper.terminate()
        self.assertEqual(self.keeper.wait(PATIENCE), 0)
        self.assertEqual(self.file.read_bytes(), BEFORE + b"\n192.0.2.2 operator\n")
        self.assertEqual([path.name for path in pathlib.Path(self.folder).glob("*hosts*")], ["hosts"])

    def test_a_file_that_cannot_be_written(self):
        self.file.unlink()
        self.start(self.daemon("alone").start())
        _, said = self.keeper.communicate(timeout=PATIENCE)
        self.assertEqual((self.keeper.returncode, said.count("\n")), (1, 1), said)
        self.assertIn(f"No such file or directory; make it: sudo touch {self.file}\n", said)

    def test_it_writes_only_what_differs_and_loses_no_edit(self):
        edits = [b"192.0.2.3 meanwhile\n"]

        def edit(_):
            if edits:
                self.file.write_bytes(edits.pop())

        with unittest.mock.patch("os.fsync", edit):
            write(self.file, [f"192.0.2.4 new {MARK}"])
        self.assertEqual(self.file.read_text(), f"192.0.2.3 meanwhile\n192.0.2.4 new {MARK}\n")
        inode = self.file.stat().st_ino
        write(self.file, [f"192.0.2.4 new {MARK}"])
        self.assertEqual(self.file.stat().st_ino, inode)

    def test_every_other_byte_stays(self):
        for text in (b"", b"\n", b"a", b"a\n", b"a\r\n", b"a\r\nb", b"a\n\n", BEFORE):
            written = with_lines(text, [f"192.0.2.4 x {MARK}", f"192.0.2.5 y {MARK}"])
            self.assertEqual(written.count(MARK.encode()), 2)
            self.assertEqual(with_lines(written, []), text)
            self.assertEqual(with_lines(written.replace(b"\n", b"\r\n"), []).count(MARK.encode()), 0)

    def test_only_host_names_and_addresses_become_lines(self):
        def line_of(name, *addresses):
            found = lines_of([{"name": name, "state": "alive", "addresses": list(addresses)}])
            return found[0].removesuffix(f" {MARK}") if found else None

        for name in ("", "-a", "a-", "a..b", "a b", "a\n", "a#", "\u212a", "x" * 64, "a." * 120 + "a"):
            self.assertIsNone(line_of(name, "192.0.2.1:1"), name)
        self.assertEqual(line_of("Web-1.eu", "[fe80::1%eth0]:1", "[fe80::1]:1", "0.0.0.0:1", "here:1",
                                 "[2001:db8::1%\n192.0.2.1 github.com]:1", "[2001:db8::2]:4327"),
                         "2001:db8::2 web-1.eu.hearsay.internal")
        self.assertIsNone(line_of("web", "[fe80::1%eth0]:1"))


if __name__ == "__main__":
    unittest.main()
