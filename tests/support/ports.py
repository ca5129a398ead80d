"""UDP ports for daemons that must come back at the same address."""
import errno
import pathlib
import socket

FIRST = 10000  # above hearsay's own ports and those of common services
locks = []


def reserve_port():
    """A free port that no other test gets before this process ends.

    The kernel may give a port of its ephemeral range to any socket as soon as the daemon has closed it, so this one
    lies outside that range. The lock is an abstract Unix socket: like the port, it belongs to the network namespace.
    """
    low, high = map(int, pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split())
    for port in (*range(FIRST, low), *range(high + 1, 65536)):
        lock = socket.socket(socket.AF_UNIX)
        try:
            lock.bind(f"\0hearsay-test-port-{port}")
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
                probe.bind(("127.0.0.1", port))
        except OSError as error:
            lock.close()
            if error.errno != errno.EADDRINUSE:
                raise
        else:
            locks.append(lock)
            return port
    raise RuntimeError(f"no free port outside the ephemeral range {low} to {high}")
