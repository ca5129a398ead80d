"""values: 40 nodes set 250 keys each; until all nodes know all 10,000, and the memory that costs one."""
import time

from support.api import Api
from support.waiting import eventually
from systems import FORM_SECONDS, Hearsay

NODES = 40
KEYS = 250
TEXT = "10.0.0.1:5432 since the last failover"


def memory_mb(pid):
    with open(f"/proc/{pid}/smaps_rollup", encoding="ascii") as file:
        return next(int(line.split()[1]) for line in file if line.startswith("Pss_Anon")) / 1024


def run(lab, namespace):
    system = Hearsay(lab, namespace, NODES)
    try:
        system.start()
        time.sleep(5)
        before = [memory_mb(pid) for pid in system.pids()]
        begun = time.monotonic()
        for number, host in enumerate(system.hosts):
            with Api(host.socket) as api:
                for key in range(KEYS):
                    api.ask(op="set", key=f"service/{key}", value=f"{TEXT} {number}")
        told = time.monotonic()
        eventually(lambda: all(len(host.ask(op="get")["values"]) == NODES * KEYS
                               for host in system.hosts), "all nodes know all values", FORM_SECONDS)
        known = time.monotonic()
        time.sleep(10)
        grown = [after - mb for after, mb in zip(map(memory_mb, system.pids()), before)]
        return [{"name": "values", "nodes": NODES, "values": NODES * KEYS, "set_s": told - begun,
                 "known_s": known - told, "mean_mb": sum(grown) / len(grown), "max_mb": max(grown)}]
    finally:
        system.close()


def targets(rows):
    """(what, is reached) for each goal."""
    row, = rows
    yield f"at most 12 MB a node: {row['max_mb']:.1f} MB", row["max_mb"] <= 12
