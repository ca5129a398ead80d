"""Sockets that stand between a program and the daemon of a hearsay.testing host."""
import contextlib
import select
import socket
import socketserver
import threading


class Proxy(socketserver.ThreadingUnixStreamServer):
    """Stands before a host's daemon. A subclass can change what passes."""
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, host):
        self.target, self.path = host.path, host.path + ".proxy"
        super().__init__(self.path, None)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, program, _):
        with socket.socket(socket.AF_UNIX) as daemon, contextlib.suppress(OSError):
            daemon.connect(self.target)
            while ready := select.select([program, daemon], [], [])[0]:
                if not (data := ready[0].recv(1 << 16)):
                    break
                data = self.request(data) if ready[0] is program else self.reply(data)
                (daemon if ready[0] is program else program).sendall(data)

    def request(self, data):
        return data

    def reply(self, data):
        return data


class CountingDaemon(Proxy):
    """It changes nothing, and keeps what passes."""
    requests = replies = b""
    accepted = 0

    def finish_request(self, program, address):
        self.accepted += 1
        super().finish_request(program, address)

    def request(self, data):
        self.requests += data
        return data

    def reply(self, data):
        self.replies += data
        return data
