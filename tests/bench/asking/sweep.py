"""sweep: the CPU time of a message for each feature, library and size, beside NATS, with the worst rows first.

Two hosts on loopback have a program each, which is a driver in ../sweep or the command. One sends, the other receives,
and each trial checks that every message has arrived. Times are microseconds for a message: of both daemons, of the
sender and of the receiver. `ratio` is their sum over that of NATS, and the median of the rounds.

  plain, addressed, sealed  Posts to a subscriber. NATS has only the first kind.
  headers                   Each message has a trace id of its own. With the command, all have the same.
  durable                   The subscriber has a name and confirms each message. JetStream has one replica in a file.
  group, queue, keyed       A worker takes 64 jobs at a time. JetStream has a work queue with two replicas, in memory
                            for the first and else in files, which it does not sync. `keyed` has 64 keys.
  request                   64 requests are in flight, and each reply is as large as its request.
  set                       One set after the other, and a watch. JetStream keeps the last message of each subject.

NATS's drivers use JetStream through plain subjects, which costs them less than its client libraries do. Debian has no
command and no Python client for NATS, so those rows stand beside the clients for C and Node.js. The command starts a
process for each job, request and set, so C's driver does its jobs, and it has no rows for the other two.

HEARSAY_BENCH_FEATURES, HEARSAY_BENCH_LIBRARIES and HEARSAY_BENCH_SIZES choose rows, as `plain,queue`. The systems take
turns within each of HEARSAY_BENCH_ROUNDS (1). HEARSAY_BENCH_SCALE=0.1 makes it a short test of function."""
import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import resource
import select
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

from calls import NATS_JS, Program, Row, System, await_calm, build_go, process_seconds
from groups import NatsClient
from load import times
from nats_mesh import NatsMesh
from support.documents import ROOT
from support.host import BUILD
from support.installed import npm_modules
from support.lab import Lab
from support.waiting import eventually
from systems import Hearsay

DRIVERS = ROOT / "tests/bench/sweep"
SCALE = times("SCALE", 1.0)
SIZES = (10, 1000, 16_000, 1023 << 10)  # the last leaves room for headers and recipients within 1 MiB
TRIAL_BYTES = 16 << 20  # NATS drops messages for a subscriber that is 64 MiB behind
ANSWER_SECONDS = 30
SETTLE_SECONDS = 0.1  # for the sender's host to hear of a new subscriber
RATIO_MAX = 2
SEALED_RATIO_MAX = 3
# For each library, the client of NATS that it stands beside. `json` is the command with `subscribe --json`.
PEERS = {"command": "c", "json": "c", "c": "c", "go": "go", "node": "node", "python": "node"}
COMMANDS = ("command", "json")


@dataclasses.dataclass(frozen=True)
class Feature:
    """The drivers know it by its name, which is also its topic."""

    count: int  # of messages in a trial
    publish: tuple[str, ...] | None = ()  # options of the command; None: it has no row
    subscribe: tuple[str, ...] | None = ()  # likewise; None: C's driver receives
    queue: dict[str, Any] | None = None  # settings of its durable queue
    stream: dict[str, Any] | None = None  # settings of JetStream's stream
    consumer: dict[str, Any] = dataclasses.field(default_factory=lambda: {"max_ack_pending": 64})
    size_max: int = SIZES[-1]


WORK_QUEUE = {"retention": "workqueue", "num_replicas": 2}
FEATURES = {
    "plain": Feature(50_000),
    "addressed": Feature(30_000, ("--to", "{key}")),
    "sealed": Feature(30_000, ("--sealed", "--to", "{key}")),
    "headers": Feature(10_000, ("--header", "traceparent=0")),
    "durable": Feature(20_000, subscribe=("--follow=durable",), stream={}, consumer={"max_ack_pending": 8192}),
    "group": Feature(4000, subscribe=None, stream={**WORK_QUEUE, "storage": "memory"}),
    "queue": Feature(4000, ("--queue", "queue"), None, {}, WORK_QUEUE),
    "keyed": Feature(1000, ("--queue", "keyed", "--job-key", "0"), None, {"keyed": True}, WORK_QUEUE),
    "request": Feature(4000, None),
    "set": Feature(100, None, stream={"max_msgs_per_subject": 1, "num_replicas": 2}, consumer={"ack_policy": "none"},
                   size_max=800),
}


@dataclasses.dataclass(frozen=True)
class Load:
    """Each payload begins with its number in eight digits. A receiver ignores those of earlier trials."""

    feature: str
    first: int
    count: int
    size: int
    key: str  # of the receiver's host

    def numbers(self) -> range:
        return range(self.first, self.first + self.count)


class Driver(Program):
    """It takes the line `send|receive FEATURE FIRST COUNT SIZE KEY`. A receiver says `ready`, and at the end the sum of
    the numbers of the messages with that size. A sender says 0."""

    def begin(self, role: str, load: Load) -> None:
        self.tell(" ".join(map(str, (role, *dataclasses.astuple(load)))))
        if role == "receive":
            self.read_line()

    def read_line(self) -> str:
        # Without a buffer, which would hide the next line from select().
        line = b""
        while not line.endswith(b"\n"):
            if not select.select([self.process.stdout], [], [], ANSWER_SECONDS)[0] or not (
                    byte := os.read(self.process.stdout.fileno(), 1)):
                raise RuntimeError(f"a driver says nothing: {(self.lab.folder / 'programs.log').read_text()[-500:]}")
            line += byte
        return line.decode()

    def finish(self) -> int:
        return int(self.read_line())

    def seconds(self) -> float:
        return process_seconds([self.process.pid])


class Command:
    """Does what a Driver does, with a process for each trial. It reads and writes files."""

    def __init__(self, host: Any, is_json: bool) -> None:
        self.host, self.is_json, self.file = host, is_json, host.folder / "lines"
        self.process: Any = None
        self.ended_seconds = 0.0

    def begin(self, role: str, load: Load) -> None:
        feature, self.role, self.size = FEATURES[load.feature], role, load.size
        if role == "send":
            self.file.write_text("".join(f"{number:08}".ljust(load.size, "x") + "\n" for number in load.numbers()))
            words = ["publish", "--lines", *(word.format(key=load.key) for word in feature.publish or ())]
        else:
            words = ["subscribe", "--json" if self.is_json else "--lines", f"--count={load.count}",
                     *(feature.subscribe or ())]
        with self.file.open("r" if role == "send" else "w") as file:
            streams = {"stdin": file} if role == "send" else {"stdin": subprocess.DEVNULL, "stdout": file}
            self.process = subprocess.Popen(self.host.command_line(*words, load.feature), **streams)
        if role == "receive":
            eventually(lambda: load.feature in json.dumps(self.host.call("clients")), "the command to subscribe")

    def finish(self) -> int:
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        code = self.process.wait(ANSWER_SECONDS)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        self.ended_seconds += after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
        self.process = None
        if code != 0:
            raise RuntimeError(f"the command has ended with {code}")
        lines = self.file.read_text().splitlines() if self.role == "receive" else []
        payloads = (json.loads(line)["payload"] for line in lines) if self.is_json else lines
        return sum(int(payload[:8]) for payload in payloads if len(payload) == self.size)

    def seconds(self) -> float:
        return self.ended_seconds + (process_seconds([self.process.pid]) if self.process else 0)

    def end(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()


class JetStream(NatsMesh):
    def more_settings(self, number: int) -> str:
        return f'jetstream {{ store_dir: "{self.lab.folder}/store{number}" }}\n'

    def create(self, what: str, **settings: Any) -> None:
        def is_created() -> bool:
            with contextlib.suppress(OSError), self.lab.inside(self.namespace):  # there may be no leader yet
                with socket.create_connection(self.endpoints()[1].split(":"), 5) as sock:
                    client = NatsClient(sock)
                    sock.settimeout(2)
                    reply, = client.request(f"$JS.API.{what}".encode(), json.dumps(settings).encode())
                    return b'"error"' not in reply
            return False

        eventually(is_created, f"JetStream's {what}", 60)


def holders_of(host: Any) -> list[str]:
    return [holder["state"] for queue in host.call("queues")["queues"] for holder in queue["holders"]]


def start_systems(stack: contextlib.ExitStack, namespace: str, name: str) -> list[System]:
    """New ones for each feature, whose queue, group or stream would otherwise cost the later ones."""
    def room(subnet: int) -> tuple[Lab, str, int, list[tuple[str, str, str]]]:
        addresses = [f"127.0.{subnet}.{number}" for number in (1, 2)]
        return stack.enter_context(Lab(has_namespaces=False)), namespace, 2, [(namespace, ip, ip) for ip in addresses]

    feature, ours = FEATURES[name], Hearsay(*room(1))
    mesh = stack.enter_context(contextlib.closing((NatsMesh if feature.stream is None else JetStream)(*room(2))))
    mesh.start()
    ours.start()
    if feature.queue is not None:
        ours.hosts[0].call("queue.create", queue=name, topics=[name], **feature.queue)
        eventually(lambda: all(holders_of(host) == ["ok"] * 2 for host in ours.hosts), "the holders", 60)
    time.sleep(2)  # NATS's servers dial each other every second, and then close duplicate routes
    if feature.stream is not None:
        mesh.create(f"STREAM.CREATE.{name}", name=name, subjects=[name, f"{name}.*"], **feature.stream)
        mesh.create(f"CONSUMER.DURABLE.CREATE.{name}.reader", stream_name=name, config={
            "durable_name": "reader", "deliver_subject": f"out.{name}", "ack_policy": "explicit", **feature.consumer})
    return [System("hearsay", ours, ROOT), System("nats", mesh, None)]


def driver_command(folder: pathlib.Path, system: System, library: str) -> list[Any]:
    """It lacks the server's address. What has to be compiled is kept in the folder."""
    if library == "go":
        return [build_go(folder / f"go-{system.name}", system.tree, DRIVERS)]
    if library == "python":
        return ["env", f"PYTHONPATH={ROOT}/client/python", sys.executable, DRIVERS / "driver.py"]
    if library == "node" and system.tree:
        return ["node", DRIVERS / "driver.js", ROOT / "client/node"]
    if library == "node":
        return ["env", f"NODE_PATH={npm_modules(NATS_JS)}", "node", DRIVERS / "driver.js", "nats"]
    program = folder / f"c-{system.name}"
    if not program.exists():
        subprocess.run(["gcc", "-O2", "-o", program, f"-I{ROOT}", DRIVERS / "driver.c", DRIVERS / f"{system.name}.c",
                        f"-L{BUILD}/client", f"-Wl,-rpath,{BUILD.resolve()}/client", f"-l{system.name}"], check=True)
    return [program]


@contextlib.contextmanager
def programs_of(lab: Lab, system: System, name: str, library: str) -> Iterator[list[Any]]:
    """The sender and the receiver."""
    def start(number: int) -> Driver | Command:
        servers, is_command = system.servers, library in COMMANDS
        if system.tree and is_command and (number == 0 or FEATURES[name].subscribe is not None):
            return Command(servers.hosts[number], library == "json")
        command = driver_command(lab.folder, system, library if system.tree and not is_command else PEERS[library])
        return Driver(servers.lab, servers.places[number][0], [*command, servers.endpoints()[number]])

    programs = [start(0), start(1)]
    try:
        yield programs
    finally:
        for program in programs:
            program.end()


def trial(system: System, programs: list[Any], load: Load) -> Row:
    def seconds() -> dict[str, float]:
        return {"daemons": process_seconds(system.servers.pids()), "sender": sender.seconds(),
                "receiver": receiver.seconds()}

    sender, receiver = programs
    receiver.begin("receive", load)
    time.sleep(SETTLE_SECONDS)
    before = seconds()
    sender.begin("send", load)
    sender.finish()
    if receiver.finish() != sum(load.numbers()):
        raise RuntimeError(f"with {system.name}, some messages have come twice or changed")
    await_calm(system)
    return {part: 1e6 * (after - before[part]) / load.count for part, after in seconds().items()}


def summary(ours: list[Row], theirs: list[Row]) -> Row:
    def medians(prefix: str, rounds: list[Row]) -> Row:
        return {prefix + part: statistics.median(each[part] for each in rounds) for part in rounds[0]}

    return {"ratio": statistics.median(sum(a.values()) / sum(b.values()) for a, b in zip(ours, theirs)),
            "daemons_share": statistics.median(each["daemons"] / sum(each.values()) for each in ours),
            **medians("", ours), **medians("nats_", theirs)}


def rows_of(lab: Lab, systems: list[System], name: str, library: str, firsts: Iterator[int]) -> Iterator[Row]:
    feature, key = FEATURES[name], systems[0].servers.hosts[1].call("status")["self"]["id"]

    def load_of(size: int, scale: float) -> Load:
        return Load(name, next(firsts), max(1, int(min(feature.count, TRIAL_BYTES / size) * scale)), size, key)

    with contextlib.ExitStack() as stack:
        turns = [(system, stack.enter_context(programs_of(lab, system, name, library))) for system in systems]
        for system, programs in turns:  # Node.js compiles, and a group or a name comes into being
            trial(system, programs, load_of(SIZES[0], SCALE / 2))
        for size in (size for size in chosen("SIZES", SIZES) if size <= feature.size_max):
            trials: dict[str, list[Row]] = {system.name: [] for system in systems}
            for number in range(times("ROUNDS", 1)):
                for system, programs in turns[::-1] if number % 2 else turns:
                    trials[system.name].append(trial(system, programs, load_of(size, SCALE)))
            yield {"size": size, **summary(trials["hearsay"], trials["nats"])}


def chosen(variable: str, known: Any) -> list[Any]:
    words = times(variable, "").replace(",", " ").split()
    if variable == "SIZES":
        return list(map(int, words or known))
    if unknown := set(words).difference(known):
        raise RuntimeError(f"HEARSAY_BENCH_{variable} has {', '.join(sorted(unknown))}; there are: {', '.join(known)}")
    return words or list(known)


def takes_part(name: str, library: str) -> bool:
    return name == "plain" if library == "json" else library != "command" or FEATURES[name].publish is not None


def run(lab: Lab, namespace: str) -> list[Row]:
    rows = []
    for name in chosen("FEATURES", FEATURES):
        with contextlib.ExitStack() as stack:
            systems = start_systems(stack, namespace, name)
            firsts = itertools.count(0, 2 * max(1, int(FEATURES[name].count * SCALE)))
            for library in (library for library in chosen("LIBRARIES", PEERS) if takes_part(name, library)):
                head = {"name": "sweep", "feature": name, "library": library}
                try:
                    for row in rows_of(lab, systems, name, library, firsts):
                        rows.append({**head, **row})
                except (RuntimeError, subprocess.TimeoutExpired) as error:
                    print(f"  {name} with {library} has failed: {error}", flush=True)
                    rows.append({**head, "error": "failed"})
    return sorted(rows, key=lambda row: -row.get("ratio", float("inf")))


def targets(rows: list[Row]) -> Iterator[tuple[str, bool]]:
    totals = {(row["feature"], row["library"], row["size"]): row["daemons"] / row["daemons_share"]
              for row in rows if "error" not in row}
    ratios = [row["ratio"] for row in rows if "error" not in row and row["feature"] != "sealed"]
    misses = sum(ratio > RATIO_MAX for ratio in ratios)
    yield f"no row takes over {RATIO_MAX} times the CPU time of NATS: {misses} of {len(ratios)} do", not misses
    if sealed := [total / totals["addressed", library, size] for (name, library, size), total in totals.items()
                  if name == "sealed" and ("addressed", library, size) in totals]:
        yield (f"a sealed stream takes at most {SEALED_RATIO_MAX} times an addressed one: up to {max(sealed):.1f}",
               max(sealed) <= SEALED_RATIO_MAX)
