"""delivery.pair_beside_slow_host with a NATS server on each host, under the same load."""
import contextlib
import socket
import time

from nats_mesh import NatsMesh
from support.delivery import LOG_RATE, SLOW_MBIT, pair_figures
from support.traffic import Publisher, Reader
from support.waiting import eventually


class NatsClient:
    def connect(self, sock):
        self.sock, self.file = sock, sock.makefile("rb")
        self.request(b'CONNECT {"verbose":false}\r\n')

    def request(self, commands):
        """Returns when the server has processed them."""
        self.sock.sendall(commands + b"PING\r\n")
        while (line := self.file.readline()) != b"PONG\r\n":
            self.handle_control(line)

    def handle_control(self, line):
        assert line.startswith((b"INFO", b"PING")), f"nats-server said {line}"
        if line.startswith(b"PING"):
            self.sock.sendall(b"PONG\r\n")


class NatsPublisher(NatsClient, Publisher):
    def send(self, payloads):
        header = f"PUB {self.topic} {self.size}\r\n".encode()
        self.request(b"".join(header + payload + b"\r\n" for payload in payloads))
        return [True] * len(payloads)


class NatsReader(NatsClient, Reader):
    def subscribe(self, sock, topic):
        self.connect(sock)
        self.request(f"SUB {topic} 1\r\n".encode())

    def handle(self, line):
        if line.startswith(b"MSG"):
            size = int(line.split()[-1])
            self.record(self.file.read(size + 2)[:size], size)
        else:
            self.handle_control(line)


def nats_pair_beside_slow_host(lab, seconds=30):
    lab.add_bridge("br")
    addresses = [f"10.83.0.{number}" for number in (1, 2, 3)]
    places = [(lab.add_place(f"n{number}", "br", f"{ip}/24"), ip, ip) for number, ip in enumerate(addresses)]
    lab.set_cable("n2", SLOW_MBIT)

    def client_of(number):
        with lab.inside(places[number][0]):
            return socket.create_connection((addresses[number], 4222), 60)

    with contextlib.closing(NatsMesh(lab, places[0][0], len(places), places)) as mesh:
        mesh.start()
        time.sleep(2)  # servers dial each other every second, and then close duplicate routes
        reader, probes = NatsReader(client_of(1), "logs"), [NatsReader(client_of(number), "probe") for number in (1, 2)]
        with NatsPublisher(client_of(0), "probe", 10):
            eventually(lambda: all(probe.count() for probe in probes), "the servers have routes", 30)
        with NatsPublisher(client_of(0), "logs", LOG_RATE) as logs:
            time.sleep(seconds)
        return pair_figures(logs, reader)
