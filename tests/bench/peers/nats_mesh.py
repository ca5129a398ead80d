"""nats-server with its defaults on 127.0.0.1 to 127.0.0.N, a full mesh of routes, for comparison."""
import re
import shutil
import socket
import subprocess
import time

from support.host import end_with_parent
from support.lab import run
from systems import on_loopback

FORM_SECONDS = 60
PAYLOAD_MAX = 8 << 20  # the default is 1 MiB with its headers
SEGMENT_HEADERS = 52  # IPv4, and TCP with timestamps


class NatsMesh:
    name = "nats"
    package = "nats-server"

    def __init__(self, lab, namespace, nodes, places=None, program="nats-server"):
        self.program = program
        self.lab = lab
        self.namespace = namespace
        self.nodes = nodes
        self.places = places or on_loopback(namespace, nodes)
        self.processes = []

    @staticmethod
    def is_installed():
        return shutil.which("nats-server") is not None

    @staticmethod
    def obstacle(_namespace):
        return None if NatsMesh.is_installed() else "it is not installed"

    def start(self):
        # All are named: what servers tell each other of routes has the wrong addresses on loopback,
        # where every connection comes from 127.0.0.1.
        routes = ", ".join(f'"nats://{ip}:6222"' for _, ip, _ in self.places)
        for number, (place, ip, for_clients) in enumerate(self.places):
            prefix = ["ip", "netns", "exec", place] if place else []
            config = self.lab.folder / f"nats{number}.conf"
            config.write_text(
                f'listen: "{for_clients}:4222"\nserver_name: "n{number}"\nmax_payload: {PAYLOAD_MAX}\n'
                f'cluster {{ name: "bench", listen: "{ip}:6222", advertise: "{ip}:6222"\n'
                f'    no_advertise: true, routes: [{routes}]\n{self.route_security()} }}\n'
                + self.more_settings(number))
            with open(self.lab.folder / f"nats{number}.log", "wb") as log:
                self.processes.append(subprocess.Popen(
                    prefix + [self.program, "--config", str(config)], stdin=subprocess.DEVNULL,
                    stdout=log, stderr=log, preexec_fn=end_with_parent))
        deadline = time.monotonic() + FORM_SECONDS
        for number in range(self.nodes):
            self.wait_for(number, deadline)

    def route_security(self):
        return ""

    def more_settings(self, _number):
        return ""

    def wait_for(self, number, deadline):
        while True:
            try:
                with self.lab.inside(self.namespace):
                    socket.create_connection((self.places[number][2], 4222), 5).close()
                return
            except OSError:
                if time.monotonic() > deadline:
                    raise RuntimeError(f"nats-server {number} does not listen") from None
                time.sleep(0.05)

    def endpoints(self):
        return [f"{for_clients}:4222" for _, _, for_clients in self.places]

    def pids(self):
        return [process.pid for process in self.processes]

    def loopback_bytes(self):
        """Of all IP packets between the servers so far. The interface would count those of the clients too."""
        routes = run("ss", "--net", self.namespace, "--tcp", "--info", "--numeric", "sport = :6222 or dport = :6222")
        payload, segments = (sum(map(int, re.findall(rf"\b{key}:(\d+)", routes)))
                             for key in ("bytes_sent", "segs_out"))
        return payload + SEGMENT_HEADERS * segments

    def close(self):
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait(10)


class NatsTlsMesh(NatsMesh):
    """Servers authenticate each other and encrypt, as hearsay's daemons do. Their local clients do neither."""

    name = "nats-tls"

    def __init__(self, lab, namespace, nodes, places=None):
        super().__init__(lab, namespace, nodes, places)
        self.key, self.certificate = lab.folder / "nats.key", lab.folder / "nats.pem"
        names = ",".join(f"IP:{ip}" for _, ip, _ in self.places)
        run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-days", "1", "-subj", "/CN=bench",
            "-addext", f"subjectAltName={names}", "-keyout", self.key, "-out", self.certificate)

    def route_security(self):
        return f'tls {{ cert_file: "{self.certificate}", key_file: "{self.key}", ca_file: "{self.certificate}" }}'
