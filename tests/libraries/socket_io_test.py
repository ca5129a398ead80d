"""The adapter for Socket.IO, with npm's socket.io: the tests in socket_io/."""
import os
import subprocess
import tempfile
import unittest

from support import machine
from support.documents import ROOT
from support.harness import HEARSAYD
from support.installed import SOCKET_IO, npm_modules

LAST_RELEASE = "f330f228"  # 0.6.0


class SocketIo(unittest.TestCase):
    def test_the_chat(self):
        self.check("chat_test.js", 2)

    def test_the_adapter(self):
        self.check("adapter_test.js", 6)

    def test_packets(self):
        self.check("packets_test.js", 12)

    def test_peers(self):
        self.check("peers_test.js", 7)

    def test_applications(self):
        self.check("applications_test.js", 2)

    @machine.needs(machine.OTHER_USERS)
    def test_rights(self):
        self.check("rights_test.js", 7)

    @machine.needs(machine.Need("the git history", ("git", "-C", str(ROOT), "cat-file", "-e", LAST_RELEASE)))
    def test_beside_the_last_release(self):
        with tempfile.TemporaryDirectory() as folder:
            archive = subprocess.check_output(["git", "-C", ROOT, "archive", LAST_RELEASE, "client/node"])
            subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
            self.check("released_test.js", 1, RELEASED_LIBRARY=f"{folder}/client/node")

    def check(self, name, count, **environment):
        done = subprocess.run(["node", ROOT / "tests/libraries/socket_io" / name],
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300,
                              env={**os.environ, **environment, "HEARSAYD": HEARSAYD,
                                   "NODE_PATH": npm_modules(*SOCKET_IO)})
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertRegex(done.stdout, rf"[#ℹ] pass {count}\n")


if __name__ == "__main__":
    machine.main("node", "npm")
