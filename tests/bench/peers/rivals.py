"""What hearsay is measured beside on the same work.

HEARSAY_BENCH_SYSTEMS names those that are wanted, as "nats,zenoh"; without it all are."""
import os
import subprocess

from nats_mesh import NatsMesh


def present(namespace, rivals):
    """Those that can run here; says of each other one why not."""
    wanted = os.environ.get("HEARSAY_BENCH_SYSTEMS")
    found = []
    for rival in rivals:
        if wanted is not None and rival.name not in wanted.split(","):
            continue
        obstacle = rival.obstacle(namespace)
        if obstacle:
            print(f"  without {rival.name}: {obstacle}")
        else:
            found.append(rival)
    return found


def versions():
    """That of Debian's package, for the record; None if it is not installed."""
    done = subprocess.run(["dpkg-query", "-W", "-f", "${Version}", NatsMesh.package],
                          capture_output=True, text=True, timeout=10)
    return {NatsMesh.name: done.stdout or None}
