"""A network on loopback with hearsay-web beside its first daemon."""
import http.client
import json
import os
import pathlib
import re
import shutil
import subprocess

from support.harness import Case
from support.host import BUILD
from support.waiting import eventually

HEARSAY_WEB = os.environ.get("HEARSAY_WEB", str(BUILD / "web/hearsay-web"))


class Web:
    """hearsay-web at a port that the system chose."""

    def __init__(self, socket, log, *options, listen="127.0.0.1:0", user=None):
        self.log = pathlib.Path(log)
        # The build directory may be closed to others.
        program = HEARSAY_WEB if user is None else shutil.copy(HEARSAY_WEB, self.log.parent)
        with self.log.open("w") as out:
            self.process = subprocess.Popen(
                [program, "--socket", str(socket), "--listen", listen, *options],
                stdin=subprocess.DEVNULL, stdout=out, stderr=out, user=user)
        eventually(lambda: "http://" in self.log.read_text() or self.process.poll() is not None,
                   "hearsay-web to listen")
        found = re.search(r"http://\S+:(\d+)/", self.log.read_text())
        self.port = int(found[1]) if found else None

    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}/"

    def get(self, path, method="GET", body=None, timeout=10, **headers):
        """(status, text, headers)"""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=timeout)
        try:
            connection.request(method, path, body, {k.replace("_", "-"): v for k, v in headers.items()})
            reply = connection.getresponse()
            return reply.status, reply.read().decode(), reply.headers
        finally:
            connection.close()

    def state(self):
        return json.loads(self.get("/state")[1])

    def stop(self):
        if self.process.poll() is None:
            self.process.terminate()
        return self.process.wait(10)


class Viewed(Case):
    def web(self, daemon, *options, **more):
        web = Web(daemon.folder / "api", pathlib.Path(self.folder) / "web.log", *options, **more)
        self.addCleanup(web.stop)
        return web
