"""Ports for programs that must come back at the same address, or that cannot choose one themselves."""
import errno
import pathlib
import socket

FIRST = 10000  # above hearsay's own ports and those of common services
locks = []


def reserve_port():
    """A free port that no other test gets before this process ends.

    The kernel may give a port of its ephemeral range to any socket while it is unused, so those come last.
    The lock is an abstract Unix socket: like the port, it belongs to the network namespace.
    """
    low, high = map(int, pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split())
    for port in sorted(range(FIRST, 65536), key=lambda one: low <= one <= high):
        lock = socket.socket(socket.AF_UNIX)
        try:
            lock.bind(f"\0hearsay-test-port-{port}")
            for kind in (socket.SOCK_DGRAM, socket.SOCK_STREAM):
                with socket.socket(socket.AF_INET, kind) as probe:
                    probe.bind(("127.0.0.1", port))
        except OSError as error:
            lock.close()
            if error.errno != errno.EADDRINUSE:
                raise
        else:
            locks.append(lock)
            return port
    raise RuntimeError("no port is free")
