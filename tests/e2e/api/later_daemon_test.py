"""Clients at a daemon of a later release, whose configuration has keys that they do not know."""
import contextlib
import json
import pathlib
import select
import socket
import socketserver
import threading
import unittest

from support.harness import Case
from support.sharing import FileHost


def add_keys(data):
    """To the reply to config.show."""
    return data.replace(rb"[node]\n", rb"[later]\nkey = 1\n[node]\nlater = true\n")


class LaterDaemon(Case):
    def stand_before(self, daemon):
        """Takes the place of its socket."""
        path = daemon.folder / "api"
        real = path.rename(daemon.folder / "real-api")

        def serve(client, *_):
            with socket.socket(socket.AF_UNIX) as upstream, contextlib.suppress(OSError):
                upstream.connect(str(real))
                while data := (source := select.select([client, upstream], [], [])[0][0]).recv(1 << 16):
                    upstream.sendall(data) if source is client else client.sendall(add_keys(data))

        server = self.enterContext(socketserver.ThreadingUnixStreamServer(str(path), serve))
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(server.shutdown)

    def test_the_command_and_a_service_ignore_them(self):
        daemon, = self.network_of("alpha")
        host = FileHost(daemon)
        self.addCleanup(host.kill)
        host.configure()
        before = json.loads(host.do("config", "show", "--json"))
        self.stand_before(daemon)
        shown = host.run("config", "show", "--json")
        self.assertIn("node.later is not shown", shown.stderr)
        self.assertEqual((shown.returncode, json.loads(shown.stdout)), (0, before))
        host.start()
        original = pathlib.Path(self.folder, "motd")
        original.write_text("hello")
        host.do("share", original)
        self.assertEqual((host.folder / "motd").read_text(), "hello")


if __name__ == "__main__":
    unittest.main(verbosity=2)
