"""What hearsay is measured beside on the same work, in flood_max and flood_quiet.

HEARSAY_BENCH_SYSTEMS names those that are wanted, as "nats,zenoh"; without it all are."""
import os
import subprocess

from nats_mesh import NatsMesh

RIVALS = [NatsMesh]


def present(namespace, rivals=RIVALS):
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
    """The Debian packages' own, for the record; None of what is not there."""
    def version(package):
        done = subprocess.run(["dpkg-query", "-W", "-f", "${Version}", package],
                              capture_output=True, text=True, timeout=10)
        return done.stdout or None

    return {rival.name: version(rival.package) for rival in RIVALS}
