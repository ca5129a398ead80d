"""Scripts and programs get the verdict that the release gave them, also when hosts have left or failed."""
import os
import pathlib
import signal
import subprocess
import sys
import tempfile

from breaks import CHANGED_EXIT_CODES
from full_host import network
from release import Build, run

HERE = pathlib.Path(__file__).resolve().parent
LINES = [
    "status", "members", "links", "check", "check --members 3", "doctor", "metrics", "tags set --persist role=db",
    "wait --members 2 --timeout 5s", "wait --members 3 --timeout 200ms",
    "ping beta --count 1", "ping gamma --count 1", "ping nobody --count 1",
    "publish t x", "publish t x --to gamma", "publish t x --except beta", "publish t x --header a=b",
    "publish t x --sealed --to alpha", "publish t x --sealed --to role=db", "publish t x --lifetime 7d", "kept",
    "ask load", "ask load --json", "ask in C", "ask in Python", "ask unheard", "ask load --to beta --to gamma",
    "ask load --to beta", "ask load --to gamma", "ask load --to nobody", "ask load --to g*", "ask load --except gamma",
    "ask load --one", "ask load --one --to gamma", "ask unheard --one",
    "set k v", "get k", "get nothing", "groups", "groups --leave nothing",
    "network show", "network rules", "network role ops gamma", "network trust", "network export",
    "run -- true", "run --to beta -- true", "run --to beta -- false", "run --later 7d -- true",
    "run --dry-run -- true", "run --except gamma -- true", "run --list",
    "share FILE", "files", "services", "duties", "once job -- true"]
ASK_IN_PYTHON = """import hearsay, sys
answers = hearsay.ask("load", path=sys.argv[1])
sys.exit({answer.status for answer in answers} != {"ok"} or answers.missing != [])
"""


def exit_code(line, host, client):
    if line == "ask in Python":
        return subprocess.call([sys.executable, "-c", ASK_IN_PYTHON, host.socket], timeout=60,
                               env={**os.environ, "PYTHONPATH": str(client.python)})
    if line == "ask in C":
        run("cc", "-I", client.headers, HERE / "ask_all.c", client.library, "-o", host.folder / "ask_all")
        return subprocess.call([host.folder / "ask_all", host.socket], timeout=60,
                               env={**os.environ, "LD_LIBRARY_PATH": str(client.library.parent)})
    words = [HERE / "ask_all.c" if word == "FILE" else word for word in line.split()]
    return host.command(*words, build=client).returncode


def start_programs(host, asker):
    host.spawn(host.build.command, "answer", "load", "--exec", "echo", "0.7")
    host.wait_until_it_answers("load")
    host.start_runs(asker.call("key")["node"])
    host.start_files()


def codes_when(state, daemons, clients):
    """For each client: line -> exit code, while gamma is in that state."""
    with tempfile.TemporaryDirectory() as place, network(place, alpha=daemons, beta=daemons, gamma=daemons) as hosts:
        alpha, _, gamma = hosts
        for host in hosts:
            start_programs(host, alpha)
        if state == "left":
            gamma.run("leave")
            alpha.wait_for_links(1)  # a leaving host answers pings until its link is closed
        elif state == "failed":
            gamma.stop(signal.SIGKILL)
        alpha.wait_for(gamma, state)
        return [{line: exit_code(line, alpha, client) for line in LINES} for client in clients]


def exit_codes(old: Build, new: Build) -> str:
    """Commands and programs of both versions end with the same code while a host is alive, has left or has failed."""
    broken = []
    for state in ("alive", "left", "failed"):
        released, = codes_when(state, old, [old])
        # 2 is a usage error, which would compare equal and show nothing; of `check` it means "critical".
        assert all(code != 2 or line.startswith("check") for line, code in released.items()), released
        for client, codes in zip(("new", "old"), codes_when(state, new, [new, old])):
            broken += [f"gamma {state}, {client} client: `{line}` exits {codes[line]}, not {code}"
                       for line, code in released.items()
                       if codes[line] != CHANGED_EXIT_CODES.get((state, client, line), code)]
    assert not broken, "\n".join(broken)
    return (f"{len(released)} commands and programs, old and new, exit as promised with all hosts alive, "
            "after a clean leave and after a failure")
