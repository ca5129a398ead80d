"""Zenoh in peer mode, for comparison: each peer is a process of hearsay_load, in a TCP mesh on loopback."""
from load import speaks


class Zenoh:
    name = "zenoh"

    def __init__(self, lab, namespace, nodes, places=None):
        self.nodes = nodes

    @staticmethod
    def obstacle(namespace):
        if not namespace:
            return "it needs a network namespace for its ports"
        return None if speaks("zenoh") else "hearsay_load was built without libzenohc (see tests/bench/README.md)"

    def start(self):
        pass

    def endpoints(self):
        return range(self.nodes)

    def pids(self):
        return []

    def close(self):
        pass
