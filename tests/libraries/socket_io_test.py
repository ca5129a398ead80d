"""The adapter for Socket.IO, with npm's socket.io: the tests in socket_io/."""
import os
import subprocess
import unittest

from support import machine
from support.documents import ROOT
from support.harness import HEARSAYD
from support.installed import SOCKET_IO, npm_modules


class SocketIo(unittest.TestCase):
    def test_the_chat(self):
        self.check("chat_test.js", 2)

    def test_the_adapter(self):
        self.check("adapter_test.js", 6)

    def check(self, name, count):
        done = subprocess.run(["node", ROOT / "tests/libraries/socket_io" / name],
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300,
                              env={**os.environ, "HEARSAYD": HEARSAYD, "NODE_PATH": npm_modules(*SOCKET_IO)})
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertRegex(done.stdout, rf"[#ℹ] pass {count}\n")


if __name__ == "__main__":
    machine.main("node", "npm")
