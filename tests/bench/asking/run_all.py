"""run_all: `hearsay run uptime` on 100 hosts, 3 of them killed the moment before; until all are accounted for.

Then, in turn, the same again and ssh to as many addresses, 64 at a time as clush does it. One sshd serves the
living ones; the dead refuse at once, which spares ssh its time limit. All hosts share this machine's processors."""
import collections
import getpass
import json
import os
import pathlib
import statistics
import subprocess
import time
from collections.abc import Iterator
from typing import Any

from handler_start import start_handlers
from support.host import BUILD, end_with_parent
from support.waiting import eventually
from systems import Hearsay

NODES = int(os.environ.get("HEARSAY_RUN_NODES", "100"))
DEAD = 3
ROUNDS = 3
SSHD = pathlib.Path(os.environ.get("HEARSAY_SSHD", "/usr/sbin/sshd"))  # left out if it is not there


def timed(words: list[Any], lines: str = "") -> tuple[float, str]:
    begun = time.monotonic()
    done = subprocess.run(words, input=lines, capture_output=True, text=True, timeout=300, check=False)
    return time.monotonic() - begun, done.stdout


def by_hearsay(asker: Any) -> float:
    took, said = timed([BUILD / "client/hearsay", "--socket", asker.socket, "run", "--json", "uptime"])
    statuses = collections.Counter(json.loads(line)["status"] for line in said.splitlines()[:-1])
    assert statuses["ok"] == NODES - DEAD and statuses["off"] + statuses["silent"] == DEAD, statuses
    return took


def start_sshd(host: Any) -> subprocess.Popen[bytes]:
    """In the lab's namespace, with a /run and a key of its own."""
    key, config = host.folder / "ssh_key", host.folder / "sshd_config"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    config.write_text(f"HostKey {key}\nAuthorizedKeysFile {key}.pub\nPidFile {key}.pid\nStrictModes no\n"
                      "AuthenticationMethods publickey\nMaxStartups 200\n")
    server = subprocess.Popen(
        host.inside(["unshare", "-m", "sh", "-c", 'mount -t tmpfs run /run && mkdir /run/sshd && exec "$0" -D -f "$1"',
                     SSHD, config]), preexec_fn=end_with_parent)
    eventually(key.with_suffix(".pid").exists, "sshd listens", 10)
    return server


def by_ssh(host: Any) -> float:
    places = [f"ssh://127.0.0.{number + 1}:{22 if number < NODES - DEAD else 23}\n" for number in range(NODES)]
    took, said = timed(host.inside([
        "xargs", "-P64", "-n1", "sh", "-c", 'ssh -n -F none -i "$0" -o BatchMode=yes -o IdentitiesOnly=yes '
        '-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null "$1" uptime || true', host.folder / "ssh_key"]),
        "".join(places))
    assert said.count("load average") == NODES - DEAD, said
    return took


def run(lab: Any, namespace: Any) -> list[dict[str, Any]]:
    system = Hearsay(lab, namespace, NODES)
    asker, services = system.hosts[0], []
    try:
        system.start()
        allowing = f'[[run]]\nfrom = ["{asker.ask(op="key")["node"]}"]\nuser = "{getpass.getuser()}"\n'
        for host in system.hosts:
            services.append(start_handlers(host, allowing))
        if SSHD.exists():
            services.append(start_sshd(asker))
        for host in system.hosts[-DEAD:]:
            host.process.kill()
        just_killed = by_hearsay(asker)
        ours, theirs = zip(*[(by_hearsay(asker), by_ssh(asker) if SSHD.exists() else 0) for _ in range(ROUNDS)])
    finally:
        for service in services:
            service.terminate()
            service.wait(20)
        system.close()
    return [{"name": "run_all", "nodes": NODES, "dead": DEAD, "just_killed_s": just_killed,
             "known_dead_s": statistics.median(ours), "ssh_s": statistics.median(theirs) or None}]


def targets(rows: list[dict[str, Any]]) -> Iterator[tuple[str, bool]]:
    row, = rows
    for key in ("just_killed_s", "known_dead_s"):
        yield f"all accounted for within 2.5 s: {key} {row[key]:.2f}", row[key] < 2.5
    if row["ssh_s"]:
        factor = row["ssh_s"] / row["known_dead_s"]
        yield f"ssh slower: {factor:.1f} times", factor > 1
