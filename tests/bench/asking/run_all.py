"""run_all: `hearsay run uptime` on 100 hosts, 3 of them killed the moment before; until all are accounted for.

Then, in turn, the same again, ssh to as many addresses, 64 at a time, and clush with its defaults. One sshd serves the
living ones; the dead refuse at once, which spares ssh its time limit. All hosts share this machine's processors.

With --live: from the start of the command to its first line of output on one host and on all, and the peak memory of
the command and of the target's handlers while one host prints 50 MB."""
import collections
import getpass
import json
import os
import pathlib
import re
import shutil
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
CLUSH = shutil.which("clush")  # of Debian's clustershell; likewise
SSH_OPTIONS = "-o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null"
LINE = "y" * 99
LINES = 500_000  # 50 MB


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
        "xargs", "-P64", "-n1", "sh", "-c", f'ssh -n -F none -i "$0" {SSH_OPTIONS} "$1" uptime || true',
        host.folder / "ssh_key"]), "".join(places))
    assert said.count("load average") == NODES - DEAD, said
    return took


def by_clush(host: Any) -> float:
    """clush takes no port for a host, so the dead get theirs from ssh's configuration."""
    config = host.folder / "ssh_config"
    config.write_text("".join(f"Host 127.0.0.{number + 1}\n  Port 23\n" for number in range(NODES - DEAD, NODES)))
    options = f"-F {config} {SSH_OPTIONS} -i {host.folder / 'ssh_key'}"
    took, said = timed(host.inside([CLUSH, "-n", "-o", options, "-w", f"127.0.0.[1-{NODES}]", "uptime"]))
    assert said.count("load average") == NODES - DEAD, said
    return took


def live(asker: Any, *words: str) -> subprocess.Popen[bytes]:
    return subprocess.Popen([BUILD / "client/hearsay", "--socket", asker.socket, "run", "--live", *words],
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                            preexec_fn=end_with_parent)


def first_line(asker: Any, *to: str) -> float:
    """The command goes on, so that a line that only comes at its end is late."""
    begun = time.monotonic()
    with live(asker, *to, "--", "sh", "-c", "echo up; sleep 1") as process:
        assert process.stdout and process.stdout.readline().endswith(b": up\n")
        took = time.monotonic() - begun
        assert len(process.stdout.readlines()) == (0 if to else NODES - DEAD - 1)
    return took


def peak_mb(pid: int) -> float:
    peak = re.search(r"VmHWM:\s*(\d+) kB", pathlib.Path(f"/proc/{pid}/status").read_text())
    assert peak
    return int(peak[1]) * 1024 / 1e6


def large_output(asker: Any, target: Any, handlers: subprocess.Popen[bytes]) -> dict[str, float]:
    """The command waits after its last line, so that the peak can be read while the process exists."""
    begun = time.monotonic()
    with live(asker, "--to", target.ask(op="key")["node"], "--", "sh", "-c",
              f"yes {LINE} | head -n {LINES}; sleep 2") as process:
        assert process.stdout
        assert all(process.stdout.readline().endswith(f": {LINE}\n".encode()) for _ in range(LINES))
        row = {"large_s": time.monotonic() - begun, "command_mb": peak_mb(process.pid),
               "handlers_mb": peak_mb(handlers.pid)}
        assert process.stdout.read() == b""
    assert process.returncode == 0
    return row


def run(lab: Any, namespace: Any) -> list[dict[str, Any]]:
    system = Hearsay(lab, namespace, NODES)
    asker, services = system.hosts[0], []
    if not (SSHD.exists() and CLUSH):
        print("run_all: clush is left out; it needs the packages clustershell and openssh-server", flush=True)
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
        ours, by_loop, by_rival = zip(*[(by_hearsay(asker), by_ssh(asker) if SSHD.exists() else 0,
                                         by_clush(asker) if SSHD.exists() and CLUSH else 0) for _ in range(ROUNDS)],
                                      strict=True)
        first_line_s = statistics.median(first_line(asker) for _ in range(ROUNDS))
        first_of_one_s = statistics.median(first_line(asker, "--to", "n1") for _ in range(ROUNDS))
        large = large_output(asker, system.hosts[1], services[1])
    finally:
        for service in services:
            service.terminate()
            service.wait(20)
        system.close()
    return [{"name": "run_all", "nodes": NODES, "dead": DEAD, "just_killed_s": just_killed,
             "known_dead_s": statistics.median(ours), "ssh_s": statistics.median(by_loop) or None,
             "clush_s": statistics.median(by_rival) or None, "first_line_s": first_line_s,
             "first_of_one_s": first_of_one_s, **large}]


def targets(rows: list[dict[str, Any]]) -> Iterator[tuple[str, bool]]:
    row, = rows
    for key in ("just_killed_s", "known_dead_s"):
        yield f"all accounted for within 2.5 s: {key} {row[key]:.2f}", row[key] < 2.5
    for rival in ("ssh", "clush"):
        if row[f"{rival}_s"]:
            factor = row[f"{rival}_s"] / row["known_dead_s"]
            yield f"{rival} slower: {factor:.1f} times", factor > 1
    for key in ("first_of_one_s", "first_line_s"):
        yield f"first line of live output within 0.2 s: {key} {row[key]:.3f}", row[key] < 0.2
    for key in ("command_mb", "handlers_mb"):
        yield f"50 MB of output in under 32 MB: {key} {row[key]:.1f}", row[key] < 32
