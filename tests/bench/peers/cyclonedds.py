"""Cyclone DDS, reliable multicast without daemons, for comparison: its nodes live in hearsay_load
itself, each a domain with sockets and threads of its own."""
from load import speaks
from support.lab import run


class CycloneDds:
    name = "cyclonedds"
    package = "libddsc0debian"

    def __init__(self, lab, namespace, nodes):
        self.namespace = namespace
        self.nodes = nodes

    @staticmethod
    def obstacle(namespace):
        if not namespace:
            return "it needs a network namespace, where loopback can carry multicast"
        return None if speaks("cyclonedds") else "hearsay_load was built without its library"

    def start(self):
        run("ip", "-n", self.namespace, "link", "set", "lo", "multicast", "on")
        run("ip", "-n", self.namespace, "route", "replace", "multicast", "224.0.0.0/4", "dev", "lo")

    def endpoints(self):
        return range(self.nodes)

    def pids(self):
        return []

    def close(self):
        run("ip", "-n", self.namespace, "route", "del", "multicast", "224.0.0.0/4", "dev", "lo")
        run("ip", "-n", self.namespace, "link", "set", "lo", "multicast", "off")
