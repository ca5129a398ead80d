"""The recipe for `ssh -L` of docs/use/OTHER-SYSTEMS.md, as printed, with an sshd of its own on loopback."""
import getpass
import os
import pathlib
import subprocess
import sys
import tempfile
import types
import unittest

from support import machine
from support.celery_case import kill
from support.documents import ROOT, printed
from support.drivers import DRIVERS, Program, build_driver
from support.harness import HEARSAYD
from support.ports import reserve_port
from support.python_client import hearsay
from support.waiting import PATIENCE, SLACK, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

UNPACKED = ROOT / "build/sshd"
# As root, sshd needs a folder and an account that only its package makes. They exist in a mount namespace.
AS_ROOT = ["unshare", "--mount", "sh", "-ec", "mount -n -t tmpfs run /run; mkdir /run/sshd; cp /etc/passwd /run; "
           'echo sshd:x:65533:65534::/run/sshd: >> /run/passwd; mount -n --bind /run/passwd /etc/passwd; exec "$@"',
           "sh"]
# What Python lacks on macOS, or on some builds for it, and how shutdown() fails there on a closed connection.
AS_ON_MACOS = """
import _socket, errno, os, runpy, select, socket, sys, time
for module, prefixes in ((socket, ("MSG_NOSIGNAL", "SOCK_NONBLOCK", "SOCK_CLOEXEC", "SO_PEERCRED")),
                         (select, ("poll", "POLL", "epoll", "EPOLL")), (time, "CLOCK_BOOTTIME"),
                         (os, ("pipe2", "eventfd", "pidfd_open"))):
    for name in [name for name in vars(module) if name.startswith(prefixes)]:
        delattr(module, name)
import selectors
selectors.DefaultSelector = selectors.SelectSelector

class Socket(_socket.socket):
    def shutdown(self, how):
        if select.select([self], [], [], 0)[0] and not self.recv(1, socket.MSG_PEEK):
            raise OSError(errno.ENOTCONN, "Socket is not connected")
        super().shutdown(how)

import hearsay._connection
hearsay._connection._socket = type(_socket)("_socket")
hearsay._connection._socket.socket = Socket
sys.path.insert(0, os.path.dirname(sys.argv[1]))
runpy.run_path(sys.argv[1])
"""


def unpack_sshd():
    """Installing the package would start a server on this machine."""
    if UNPACKED.exists():
        return
    UNPACKED.parent.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=UNPACKED.parent) as name:
        work = pathlib.Path(name)
        more = ["libwtmpdb0"] if machine.succeeds("apt-cache", "show", "libwtmpdb0") else []  # from Debian 13 on
        if subprocess.run(["apt-get", "-qq", "download", "openssh-server", "libwrap0", *more], cwd=work).returncode:
            raise machine.Skip("openssh-server cannot be downloaded")
        for package in work.glob("*.deb"):
            subprocess.run(["dpkg-deb", "--extract", package, work / "root"], check=True)
        (work / "root").rename(UNPACKED)


class Forwarded(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.host, = self.enterContext(testing.Network()).hosts
        self.client = self.enterContext(hearsay.Client(self.host.path, reconnect=True))
        self.start_sshd(port := reserve_port())
        self.forward(port)

    def start(self, *command, **options):
        with (self.home / "log").open("a") as log:
            process = subprocess.Popen(command, start_new_session=True, stdin=subprocess.DEVNULL, stderr=log, **options)
        self.addCleanup(kill, process)

    def start_sshd(self, port):
        for name in ("host", "user"):
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.home / name], check=True)
        (self.home / "sshd_config").write_text(
            f"ListenAddress 127.0.0.1:{port}\nHostKey {self.home}/host\nAuthorizedKeysFile {self.home}/user.pub\n"
            "PidFile none\nStrictModes no\nPasswordAuthentication no\nKbdInteractiveAuthentication no\n"
            + "".join(f"Sshd{path.name[5:]}Path {path}\n" for path in UNPACKED.glob("usr/lib/openssh/sshd-*")
                      if path.name in ("sshd-session", "sshd-auth")))
        libraries = ":".join(str(path) for path in UNPACKED.glob("usr/lib/*-linux-*"))
        self.start(*(AS_ROOT if os.geteuid() == 0 else ()), UNPACKED / "usr/sbin/sshd", "-D", "-e", "-f",
                   self.home / "sshd_config", env={**os.environ, "LD_LIBRARY_PATH": libraries})
        eventually(lambda: "listening" in (self.home / "log").read_text(), "sshd")

    def forward(self, port):
        (self.home / "known").write_text(f"web1 {(self.home / 'host.pub').read_text()}")
        (self.home / "ssh_config").write_text(
            f"HostName 127.0.0.1\nPort {port}\nUser {getpass.getuser()}\nIdentityFile {self.home}/user\nBatchMode yes\n"
            f"IdentityAgent none\nIdentitiesOnly yes\nHostKeyAlias web1\nUserKnownHostsFile {self.home}/known\n")
        recipe = printed("docs/use/OTHER-SYSTEMS.md", "Forwarding the socket with SSH", "sh")
        self.start("bash", "-ec", 'ssh() { command ssh -F ~/ssh_config "$@"; }\n'
                   + recipe.replace(hearsay.SOCKET, self.host.path) + "wait", env={**os.environ, "HOME": self.home})
        self.forwarded = types.SimpleNamespace(path=str(self.home / ".hearsay/web1.sock"))
        eventually(lambda: os.path.exists(self.forwarded.path), "the forwarded socket")

    def check(self, command):
        self.client.create_queue("work", "jobs/*")
        program = Program(self, self.forwarded, command)
        for line in ("subscribe t", "queue jobs/* work", "answer price 2", "publish t 500000"):
            self.assertEqual(program(line), "ok")
        self.assertEqual(program("next"), "t 500000")
        self.assertEqual(self.client.ask_one("price").text(), "done")
        self.host.stop()
        self.assertRegex(program("publish t 1"), "closed|disconnected|Closed", "a call does not wait for the daemon")
        self.host.start()
        self.client.publish("t", "12")
        self.client.publish("jobs/a", "")
        self.assertEqual([program("next"), program("job"), program("done")], ["t 2", "jobs/a 1 0 -", "ok"])
        self.assertEqual([program("publish t 3"), program("next")], ["ok", "t 3"])

    def test_python_as_on_macos(self):
        self.check([sys.executable, "-c", AS_ON_MACOS, DRIVERS / "driver.py"])

    def test_asyncio_as_on_macos(self):
        self.check([sys.executable, "-c", AS_ON_MACOS, DRIVERS / "driver_asyncio.py"])

    def test_go(self):
        self.check(build_driver("go"))

    def test_node(self):
        self.check(build_driver("node"))

    @machine.needs(machine.module("kombu"))
    def test_kombu_as_on_macos(self):
        (self.home / "app.py").write_text(
            "import kombu, kombu.asynchronous, hearsay.kombu\n"
            "connection = kombu.Connection('hearsay://', transport_options={'prefix': 'app'})\n"
            "with connection, connection.SimpleQueue('q') as queue:\n"
            "    connection.register_with_event_loop(kombu.asynchronous.Hub())\n"
            "    queue.put('hello')\n"
            "    print(queue.get(timeout=60).payload)\n")
        said = subprocess.check_output(
            [sys.executable, "-c", AS_ON_MACOS, self.home / "app.py"], text=True, timeout=3 * PATIENCE * SLACK,
            env={**os.environ, "HEARSAY_SOCKET": self.forwarded.path, "PYTHONPATH": ROOT / "client/python"})
        self.assertEqual(said, "hello\n")


if __name__ == "__main__":
    machine.main("apt-get", "ssh", "go", "node", *([machine.NAMESPACES] if os.geteuid() == 0 else []),
                 prepare=unpack_sshd)
