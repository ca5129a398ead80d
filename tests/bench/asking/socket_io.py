"""socket_io: Socket.IO on hearsay, beside its Redis adapter on one Redis.

Three servers have one WebSocket client each, all on loopback. hearsay has a daemon for each server.
The rounds alternate.

  broadcasts    One server sends packets of 100 bytes to a room, until all clients have all of them.
  fetchSockets  One client has its server list the room, one call after the other.

HEARSAY_BENCH_SCALE=0.05 makes it a short test of function."""
import json
import os
import socket
import statistics
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

from support.documents import ROOT
from support.harness import HEARSAYD
from support.installed import SOCKET_IO, npm_modules
from support.ports import reserve_port
from support.waiting import eventually

sys.path.insert(0, str(ROOT / "client/python"))
import hearsay.testing  # noqa: E402

SCALE = os.environ.get("HEARSAY_BENCH_SCALE", "1")
NODES = 3
ROUNDS = 5 if float(SCALE) >= 1 else 1
REDIS_ADAPTER = ("@socket.io/redis-adapter@8.3.0", "redis@4.7.0")

Row = dict[str, Any]


def rates(environments: list[dict[str, str]]) -> dict[str, float]:
    return json.loads(subprocess.run(
        ["node", ROOT / "tests/libraries/socket_io/rates.js", SCALE, json.dumps(environments)], check=True, timeout=120,
        stdout=subprocess.PIPE, env={**os.environ, "NODE_PATH": npm_modules(*SOCKET_IO, *REDIS_ADAPTER)}).stdout)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def run(_lab: Any, _namespace: Any) -> list[Row]:
    os.environ["HEARSAYD"] = HEARSAYD
    port = reserve_port()
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with hearsay.testing.Network(NODES) as network, subprocess.Popen(command, stdout=subprocess.DEVNULL) as redis:
        try:
            eventually(lambda: is_listening(port), "Redis")
            systems = {"hearsay": [{"HEARSAY_SOCKET": host.path} for host in network.hosts],
                       "redis": [{"REDIS_URL": f"redis://127.0.0.1:{port}"}] * NODES}
            rounds = [{name: rates(each) for name, each in systems.items()} for _ in range(ROUNDS)]
        finally:
            redis.kill()
    return [{"name": "socket_io", "case": case, "system": name, "unit": "a second", "median": statistics.median(values),
             "min": min(values), "max": max(values)}
            for case in rounds[0]["hearsay"] for name in systems for values in [[each[name][case] for each in rounds]]]


def targets(rows: list[Row]) -> Iterator[tuple[str, bool]]:
    for ours, theirs in zip(rows[::2], rows[1::2]):
        ratio = ours["median"] / theirs["median"]
        yield f"at least Redis's {ours['case']} a second: {ratio:.2f} times", ratio >= 1
