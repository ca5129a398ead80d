"""follow: 60,000 lines of a log at once; how fast a reader has them with `--follow`, and without.

The command and Python, each both ways in turn, from its first line to its last; medians."""
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

from support.host import COMMAND, ROOT

LINES = 60_000
TURNS = 5
PYTHON = """
import itertools, sys, hearsay
with getattr(hearsay, sys.argv[1])("log", since=3600) as messages:
    for message in itertools.islice(messages, int(sys.argv[2])):
        print(message.text())
    sys.stdout.flush()
"""


def rate_of(reader: list[str], environment: dict[str, str]) -> float:
    with subprocess.Popen(["timeout", "120", *reader], env=environment, stdout=subprocess.PIPE) as process:
        assert process.stdout
        moments = []
        while os.read(process.stdout.fileno(), 1 << 20):
            moments.append(time.monotonic())
    assert process.returncode == 0, f"{reader} ended with {process.returncode}"
    return LINES / (moments[-1] - moments[0])


def run(lab: Any, namespace: str | None) -> list[dict[str, Any]]:
    host = lab.add_host("follow", namespace, discovery={"beacon": False})
    host.start()
    host.wait_ready()
    environment = {"PATH": os.environ["PATH"], "HEARSAY_SOCKET": str(host.socket),
                   "PYTHONPATH": str(ROOT / "client/python")}
    subprocess.run([COMMAND, "publish", "log", "--lines", "--lifetime", "1h"], env=environment, check=True,
                   input=b"".join(b"%100d\n" % number for number in range(LINES)), capture_output=True, timeout=60)
    command = [str(COMMAND), "subscribe", "log", "--lines", "--since=1h", f"--count={LINES}"]
    readers = {"command": [command, [*command, "--follow"]],
               "python": [[sys.executable, "-Bc", PYTHON, way, str(LINES)] for way in ("subscribe", "follow")]}
    rows = []
    for name, both in readers.items():
        turns = [[rate_of(reader, environment) for reader in both] for _ in range(TURNS)]
        plain, followed = map(statistics.median, zip(*turns))
        rows.append({"name": "follow", "reader": name, "subscribe_per_s": plain, "follow_per_s": followed})
    lab.remove_host(host)
    return rows


def targets(rows: list[dict[str, Any]]) -> Iterator[tuple[str, bool]]:
    for row in rows:
        ratio = row["follow_per_s"] / row["subscribe_per_s"]
        yield f"{row['reader']} follows at half the speed of subscribing or more: {ratio:.2f}", ratio >= 0.5
