"""Scripts and programs get the verdict that the release gave them, also when hosts have left or failed."""
import os
import pathlib
import signal
import subprocess
import sys
import tempfile

from full_host import network
from release import Build, run

HERE = pathlib.Path(__file__).resolve().parent
OF_ALL = ["status", "members", "links", "check", "check --members 3", "doctor", "network show", "publish t x",
          "wait --members 2 --timeout 5s", "wait --members 3 --timeout 200ms", "ping beta --count 1",
          "ping gamma --count 1", "ping nobody --count 1"]
ASKING_GAMMA_TOO = ["ask load", "ask load --json", "ask load --to beta --to gamma", "ask in C", "ask in Python"]
WITH_KEEPERS = [*ASKING_GAMMA_TOO, "ask load --to beta", "ask load --to gamma", "ask load --to nobody", "ask unheard",
                "publish t x --to gamma", "set k v", "get k", "get nothing", "network rules",
                "network role ops gamma", "metrics"]
WITH_KEPT_MESSAGES = ["publish t x --lifetime 7d", "kept", "run -- true", "run --to beta -- true",
                      "run --to beta -- false", "run --later 7d -- true", "share FILE", "files", "services", "duties",
                      "once job -- true"]
WITH_SEALING = ["publish t x --sealed --to alpha", "publish t x --sealed --to role=db", "publish t x --except beta",
                "ask load --except gamma", "ask load --to g*", "run --dry-run -- true", "run --except gamma -- true",
                "run --list", "tags set --persist role=db", "network trust"]
WITH_HEADERS = ["publish t x --header a=b", "ask load --one", "ask load --one --to gamma", "ask unheard --one",
                "groups", "groups --leave nothing", "network export"]
# Wrong results of a release: (release, state of gamma) -> the right exit codes.
CORRECTED = {
    ("25bfaef", "failed"): dict.fromkeys(ASKING_GAMMA_TOO, 1),  # it left a failed host out without a word
    ("fa1f5ea", "left"): dict.fromkeys(ASKING_GAMMA_TOO, 0),    # it took a clean leave for a failure
}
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


def start_programs(host, old, asker):
    if old.knows_keepers:
        host.spawn(host.build.command, "answer", "load", "--exec", "echo", "0.7")
        host.wait_until_it_answers("load")
    if old.keeps_messages:
        host.start_runs(asker.call("key")["node"])
        host.start_files()


def codes_when(state, old, daemons, clients):
    """For each client: line -> exit code, for all that `old` offers, while gamma is in that state."""
    lines = (OF_ALL + WITH_KEEPERS * old.knows_keepers + WITH_KEPT_MESSAGES * old.keeps_messages
             + WITH_SEALING * old.seals + WITH_HEADERS * old.has_headers)
    with tempfile.TemporaryDirectory() as place, network(place, alpha=daemons, beta=daemons, gamma=daemons) as hosts:
        alpha, _, gamma = hosts
        for host in hosts:
            start_programs(host, old, alpha)
        if state == "left":
            gamma.run("leave")
            alpha.wait_for_links(1)  # a leaving host answers pings until its link is closed
        elif state == "failed":
            gamma.stop(signal.SIGKILL)
        alpha.wait_for(gamma, state)
        return [{line: exit_code(line, alpha, client) for line in lines} for client in clients]


def exit_codes(old: Build, new: Build) -> str:
    broken = []
    for state in ("alive", "left", "failed"):
        released, = codes_when(state, old, old, [old])
        corrected = CORRECTED.get((old.commit, state), {})
        assert all(released[line] != code for line, code in corrected.items()), f"nothing to correct in {released}"
        # 2 is a usage error, which would compare equal and show nothing; of `check` it means "critical".
        assert all(code != 2 or line.startswith("check") for line, code in released.items()), released
        for client, codes in zip(("new", "old"), codes_when(state, old, new, [new, old])):
            broken += [f"gamma {state}, {client} client: `{line}` exits {codes[line]}, not {code}"
                       for line, code in {**released, **corrected}.items() if codes[line] != code]
    assert not broken, "\n".join(broken)
    return (f"{len(released)} commands and programs, old and new, exit as promised with all hosts alive, "
            "after a clean leave and after a failure")
