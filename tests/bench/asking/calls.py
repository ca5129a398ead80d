"""calls: one call at a time through the shipped libraries, beside NATS through its own.

Two hosts on loopback have a program each, which is a driver in ../calls. Payloads have 100 bytes.

  five  Five publishes in a row, each waiting for its server; with NATS, each is followed by a flush.
  loop  The same without a pause. The budget for such batches is full at first, and sets the rate after some seconds.
  post  A loop of publishes that do not wait, until its flush returns. The other host has a subscriber.
  lone  One request after the other, to a responder on the other host.
  many  256 requests in flight. Python's blocking calls take no part.

The library `grpc` is gRPC's generated Go code, in the cases lone and many: over hearsay, and over one TCP connection
without TLS or a proxy.

The network is in use. Before each case a loop of posts fills the stores, and then the other host publishes. The trials
begin when that is no longer recent, so they do not include the slow start of a burst. A trial that ends with an error
is printed and repeated, twice at most.

All servers run throughout, and take turns within each of HEARSAY_BENCH_ROUNDS (5). A ratio is the median of those of
the rounds. `cpu_us` is the time of both servers for a message or request, and `programs_us` that of both programs.

HEARSAY_BENCH_NATS names a second nats-server. HEARSAY_BENCH_BEFORE names another hearsayd, which takes part with the
libraries of the source tree that it lies in. NATS's client for Python takes part if `import nats` works, and also
stands beside the blocking calls. HEARSAY_BENCH_LIBRARIES (go,grpc,node,asyncio,python) and HEARSAY_BENCH_CASES choose
rows. HEARSAY_BENCH_SCALE=0.1 makes it a short test of function."""
import contextlib
import dataclasses
import importlib.util
import json
import os
import pathlib
import select
import socket
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from typing import Any

from load import times
from nats_mesh import NatsMesh
from settings import daemons_in_turn
from support import host, machine
from support.api import connect
from support.debian_go import GRPC, go_path, with_generated_code
from support.documents import ROOT
from support.installed import npm_modules
from support.lab import Lab
from support.waiting import eventually
from systems import Hearsay

DRIVERS = ROOT / "tests/bench/calls"
NATS_GO = ROOT / "build/nats-go/usr/share/gocode"  # ./dev unpacks it
NATS_JS = "nats@2.29.3"
GRPC_ADDRESS = "127.0.99.1:50051"
SCALE = times("SCALE", 1.0)
ROUNDS = times("ROUNDS", 5 if SCALE >= 1 else 1)
TRIAL_SECONDS = 0.5 * SCALE
FILL_MESSAGES = 700_000 * SCALE  # more than the default store of 64 MiB holds
RECENT_SECONDS = 2.5 * min(SCALE, 1)  # a publisher starts slowly for two seconds after a message of another host
ANSWER_SECONDS = 60
TRIES = 3
CALLS_IN_A_STEP = {"five": 5, "loop": 5, "post": 1000, "lone": 1, "many": 1}
# The targets, as multiples of the rate of NATS.
RATES_MIN = {"loop": 0.5, "post": 0.5, "many": 0.5}
GO_RATES_MIN = {"loop": 0.5, "post": 1.1, "many": 1.3, "lone": 1.0}

Row = dict[str, Any]


@dataclasses.dataclass
class System:
    name: str
    servers: Any
    tree: pathlib.Path | None  # which has its libraries; None for NATS and for gRPC over TCP

    def takes_part(self, library: str, case: str) -> bool:
        if library == "grpc":
            return case in ("lone", "many")
        if library == "python" and case == "many":
            return False
        return case != "post" or self.tree is None or (self.tree / "client/go/hearsay/post.go").exists()


@dataclasses.dataclass
class Direct:
    """Stands for the servers where there are none: one program listens, and the other connects to it."""

    lab: Lab

    def endpoints(self) -> list[str]:
        return [GRPC_ADDRESS] * 2

    def pids(self) -> list[int]:
        return []


class Program:
    """A driver takes the line `answer`, or `CASE SECONDS`, and says `steps`, `seconds` and `p50`, or `error`."""

    def __init__(self, lab: Lab, namespace: str, command: list[Any]) -> None:
        self.lab = lab
        self.process = lab.start_program(namespace, *command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def tell(self, line: str) -> None:
        print(line, file=self.process.stdin, flush=True)

    def measure(self, case: str, seconds: float) -> Row:
        self.tell(f"{case} {seconds}")
        if not select.select([self.process.stdout], [], [], ANSWER_SECONDS)[0] or not (
                line := self.process.stdout.readline()):
            raise RuntimeError(f"{self.process.args} says nothing: {(self.lab.folder / 'programs.log').read_text()}")
        return json.loads(line)

    def end(self) -> None:
        self.process.kill()
        self.process.wait()


def start_systems(stack: contextlib.ExitStack, namespace: str) -> list[System]:
    systems: list[System] = []

    def room() -> tuple[Lab, str, int, list[tuple[str, str, str]]]:
        addresses = [f"127.0.{len(systems) + 1}.{number}" for number in (1, 2)]
        return stack.enter_context(Lab(has_namespaces=False)), namespace, 2, [(namespace, ip, ip) for ip in addresses]

    for name in daemons_in_turn(0):
        trees = [ROOT] if name == "hearsay" else [up for up in host.DAEMON.parents if (up / "client/go").exists()]
        if not trees:
            raise RuntimeError(f"{host.DAEMON} lies in no source tree with libraries")
        systems.append(System(name, Hearsay(*room()), trees[0]))
        systems[-1].servers.start()
    for program in filter(None, ["nats-server" * NatsMesh.is_installed(), times("NATS", "")]):
        version = subprocess.check_output([program, "--version"], text=True).split()[-1].lstrip("v")
        mesh = stack.enter_context(contextlib.closing(NatsMesh(*room(), program=program)))
        systems.append(System(f"nats {version}", mesh, None))
        mesh.start()
    time.sleep(2)  # NATS's servers dial each other every second, and then close duplicate routes
    return systems


def build_go(folder: pathlib.Path, tree: pathlib.Path | None, drivers: pathlib.Path = DRIVERS) -> pathlib.Path:
    """Without modules, as Debian packages NATS's client for."""
    if not (folder / "driver").exists():
        paths = go_path(folder, tree or ROOT)
        paths["GOPATH"] += f":{NATS_GO}"
        subprocess.run(["go", "build", "-o", folder / "driver", "driver.go", "hearsay.go" if tree else "nats.go"],
                       cwd=drivers / "go", check=True, env={**os.environ, **paths})
    return folder / "driver"


def build_grpc(folder: pathlib.Path, tree: pathlib.Path) -> pathlib.Path:
    subprocess.run(["go", "build", "-tags", "grpc", "-o", folder / "driver"], check=True,
                   env={**os.environ, **go_path(folder, tree)}, cwd=with_generated_code(DRIVERS / "go", folder))
    return folder / "driver"


def command_of(system: System, library: str) -> list[Any] | None:
    """It lacks the server's address. None: that client is not installed."""
    if library == "go":
        is_there = system.tree or NATS_GO.exists()
        return [build_go(system.servers.lab.folder / "go", system.tree)] if is_there else None
    if library == "grpc":
        tree = system.tree or ROOT
        has_module = (tree / "client/go/hearsaygrpc").exists() and not machine.lacking(*GRPC)
        return [build_grpc(system.servers.lab.folder / "grpc", tree)] if has_module else None
    if library == "node" and system.tree:
        return ["node", DRIVERS / "driver.js", system.tree / "client/node"]
    if library == "node":
        return ["env", f"NODE_PATH={npm_modules(NATS_JS)}", "node", DRIVERS / "driver.js", "nats"]
    if system.tree:
        return ["env", f"PYTHONPATH={system.tree}/client/python", sys.executable, DRIVERS / "driver.py", library]
    return [sys.executable, DRIVERS / "driver.py", "nats"] if importlib.util.find_spec("nats") else None


def subscribe(lab: Lab, namespace: str, system: System) -> None:
    """NATS sends nothing to a host without a subscriber. This one only reads, so that it is never the limit."""
    def read(sock: socket.socket) -> None:
        room = bytearray(1 << 20)
        with sock, contextlib.suppress(OSError):
            while size := sock.recv_into(room):
                if system.tree is None and room.find(b"PING\r\n", 0, size) >= 0:
                    sock.sendall(b"PONG\r\n")

    address = system.servers.endpoints()[1]
    with lab.inside(namespace):
        sock = connect(address, 5) if system.tree else socket.create_connection(address.split(":"))
    sock.settimeout(None)
    sock.sendall(b'{"op":"subscribe","topics":["bench"],"runs":true}\n' if system.tree else
                 b'CONNECT {"verbose":false}\r\nSUB bench 1\r\n')
    threading.Thread(target=read, args=(sock,), daemon=True).start()


def use_network(running: list[tuple[System, list[Program]]], library: str) -> None:
    for system, programs in running:
        posted = 0.0
        while system.tree and system.takes_part(library, "post") and posted < FILL_MESSAGES:
            posted += trial(system, programs, "post")["rate"] * TRIAL_SECONDS
        if system.takes_part(library, "five"):
            trial(system, programs[::-1], "five", 0.01)
    time.sleep(RECENT_SECONDS)


def trial(system: System, programs: list[Program], case: str, seconds: float = TRIAL_SECONDS) -> Row:
    meters = system.servers.pids(), [program.process.pid for program in programs]
    for _ in range(TRIES):
        before = list(map(process_seconds, meters))
        found = programs[0].measure(case, seconds)
        await_calm(system)
        if "error" not in found:
            break
        print(f"  a trial of {case} with {system.name} has failed: {found['error']}", flush=True)
    else:
        raise RuntimeError(f"{case} with {system.name} has failed {TRIES} times")
    calls = found["steps"] * CALLS_IN_A_STEP[case]
    servers, drivers = (1e6 * (process_seconds(pids) - earlier) / calls for pids, earlier in zip(meters, before))
    return {"p50_us": 1e6 * found["p50"] if case in ("five", "lone") else None,
            "rate": calls / found["seconds"] if case != "five" else None, "cpu_us": servers if meters[0] else None,
            "programs_us": drivers}


def process_seconds(pids: list[int]) -> float:
    """Also of threads that have ended. The id of a process's clock is that of clock_getcpuclockid(3)."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def await_calm(system: System) -> None:
    """The other host may still be working on what a flush has confirmed."""
    for _ in range(100):
        before = process_seconds(system.servers.pids())
        time.sleep(0.02)
        if process_seconds(system.servers.pids()) - before < 0.002:
            return


def rows_of(lab: Lab, namespace: str, systems: list[System], library: str) -> Iterator[Row]:
    running = []
    if library == "grpc":
        systems = [*(system for system in systems if system.tree), System("tcp", Direct(lab), None)]
    for system in systems:
        if not (command := command_of(system, library)):
            print(f"  {system.name} has no client for {library} here")
            continue
        programs = [Program(lab, namespace, [*command, address]) for address in system.servers.endpoints()]
        programs[1].tell("answer")
        running.append((system, programs))
    for system, programs in running:
        eventually(lambda: "error" not in programs[0].measure("lone", 0.01), f"the responder of {system.name}")
    for case in times("CASES", ",".join(CALLS_IN_A_STEP)).split(","):
        turns = [(system, programs) for system, programs in running if system.takes_part(library, case)]
        trials: dict[str, list[Row]] = {system.name: [] for system, _ in turns}
        use_network(turns, library)
        for number in range(ROUNDS + 1):
            for system, programs in turns[::-1] if number % 2 else turns:
                trials[system.name].append(trial(system, programs, case))
        for name, own in trials.items():  # the first round has warmed them up
            yield {"name": "calls", "library": library, "case": case, "system": name,
                   **summary(own[1:], trials["hearsay"][1:] if name != "hearsay" else [])}
    for _, programs in running:
        for program in programs:
            program.end()


def summary(own: list[Row], ours: list[Row]) -> Row:
    """A column `x_KEY` has hearsay's figure divided by that of the row."""
    keys = [key for key, value in own[0].items() if value is not None]
    return {**dict.fromkeys(own[0]), **{key: statistics.median(each[key] for each in own) for key in keys},
            **{f"x_{key.removesuffix('_us')}": statistics.median(a[key] / b[key] for a, b in zip(ours, own))
               for key in keys if ours and key != "programs_us"}}


def run(lab: Lab, namespace: str) -> list[Row]:
    with contextlib.ExitStack() as stack:
        systems = start_systems(stack, namespace)
        for system in systems:
            subscribe(lab, namespace, system)
        return [row for library in times("LIBRARIES", "go,grpc,node,asyncio,python").split(",")
                for row in rows_of(lab, namespace, systems, library)]


def targets(rows: list[Row]) -> Iterator[tuple[str, bool]]:
    for row in rows:
        library, case, system = row["library"], row["case"], row["system"]
        rates_min = GO_RATES_MIN if library == "go" else RATES_MIN
        if system == "hearsay" and case == "five":
            yield f"{library}: five publishes in 3 ms: {row['p50_us'] / 1000:.1f}", row["p50_us"] <= 3000
        elif system.startswith("nats") and case in rates_min:
            least = rates_min[case]
            yield f"{library}, {case}: {least} times the rate of {system}: {row['x_rate']:.2f}", row["x_rate"] >= least
        if system.startswith("nats") and case == "lone":
            yield f"{library}, lone: the p50 of {system}: {row['x_p50']:.2f} times", row["x_p50"] <= 1
            yield f"{library}, lone: 0.9 of the CPU time of {system}: {row['x_cpu']:.2f}", row["x_cpu"] <= 0.9
