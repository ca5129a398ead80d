"""A daemon's API socket as it looks on an overloaded host."""
import contextlib
import socket
import socketserver
import threading
import time


def forward(source, target, pause_before):
    """Line by line, so payloads have to end with a newline."""
    with contextlib.suppress(OSError), source.makefile("rb") as lines:  # either side may hang up
        for line in lines:
            time.sleep(pause_before(line))
            target.sendall(line)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def slow_api(daemon, marker, seconds):
    """Yields the path of a socket on which each line with the marker takes so long."""
    def pause_before(line):
        return seconds if marker in line else 0

    def serve(client, *_):
        with socket.socket(socket.AF_UNIX) as upstream:
            upstream.connect(f"{daemon.folder}/api")
            threading.Thread(target=forward, args=(upstream, client, pause_before), daemon=True).start()
            forward(client, upstream, pause_before)

    with socketserver.ThreadingUnixStreamServer(f"{daemon.folder}/slow-api", serve) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server.server_address
        finally:
            server.shutdown()
