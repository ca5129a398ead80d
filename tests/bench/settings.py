"""Where a network is measured. 16 daemons on two cores mostly wait for a core; 4 do so less, and with cables of a
set rate they wait for those, as real hosts do."""
import contextlib
import pathlib
import time

from load import times
from support import host

BRIDGE, CLIENTS_BRIDGE = "br-cables", "br-clients"


class Setting:
    """By a name: NODES on loopback, or NODES@MBIT with a cable each to one switch."""

    def __init__(self, name):
        nodes, _, mbit = name.partition("@")
        self.name, self.nodes, self.mbit = name, int(nodes), int(mbit or 0)

    @contextlib.contextmanager
    def cables(self, lab, namespace):
        """(namespace, address, address for clients) of each node. A broker's clients have wires of their own,
        as they would be on its host."""
        lab.add_bridge(BRIDGE)
        lab.add_bridge(CLIENTS_BRIDGE)
        lab.plug(namespace, "clients", CLIENTS_BRIDGE, "c-load", "10.82.0.254/24")
        places = []
        for number in range(self.nodes):
            place = lab.add_place(f"n{number}", BRIDGE, f"10.81.0.{number + 1}/24")
            lab.set_cable(f"n{number}", self.mbit)
            lab.plug(place, "clients", CLIENTS_BRIDGE, f"c-n{number}", f"10.82.0.{number + 1}/24")
            places.append((place, f"10.81.0.{number + 1}", f"10.82.0.{number + 1}"))
        yield places
        lab.clear_switch()
        for place, _, _ in places:
            lab.remove_namespace(place)

    @contextlib.contextmanager
    def network(self, make, lab, namespace, **sections):
        with self.cables(lab, namespace) if self.mbit else contextlib.nullcontext() as places, \
                contextlib.closing(make(lab, namespace, self.nodes, places=places, **sections)) as system:
            system.start()
            time.sleep(1)  # joining is not what is measured
            yield system


def daemons_in_turn(turn):
    """Names the hearsayd that hosts are started with meanwhile: this one, and that of HEARSAY_BENCH_BEFORE if it is
    set. Who goes first alternates with `turn`."""
    own, other = host.DAEMON, times("BEFORE", "")
    daemons = [("hearsay", own)] + [("before", pathlib.Path(other).resolve())] * bool(other)
    try:
        for name, host.DAEMON in daemons[::-1] if turn % 2 else daemons:
            yield name
    finally:
        host.DAEMON = own
