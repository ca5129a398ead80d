"""ask: 16 nodes, a question to all, one after the other; until the last answer is read. Then some that are
asked right after one of the 16 was killed; until it is named.

On each node a program answers over a connection of its own, for serf as for hearsay: all of them are
this process, which answers one after the other, and whose time is in the figures.

Last, what a reply of 1 kB costs all of 13 nodes together, when all are asked and when eight are named."""
import json
import os
import select
import selectors
import signal
import time

from msgpack_lite import Incomplete, Unpacker, pack
from support.api import connect
from systems import Hearsay, Serf

NODES = 16
QUESTIONS = {"hearsay": 500, "serf": 100}
LIMIT_SECONDS = 5
KILLED = 5
COST_NODES = 13
COST_QUESTIONS = 50
NAMED = 8  # more would be flooded


class Lines:
    """The local API of hearsayd: events, each with its payload."""

    def __init__(self, sock):
        self.sock = sock
        self.buffer = b""

    def fileno(self):
        return self.sock.fileno()

    def say(self, payload=None, **request):
        if payload is not None:
            request["size"] = len(payload)
        self.sock.sendall(json.dumps(request).encode() + b"\n" + (payload or b""))

    def read(self):
        part = self.sock.recv(1 << 16)
        if not part:
            raise ConnectionError("the daemon has ended")
        self.buffer += part
        while b"\n" in self.buffer:
            line, _, rest = self.buffer.partition(b"\n")
            event = json.loads(line)
            if len(rest) < event.get("size", 0):
                return
            self.buffer = rest[event.get("size", 0):]
            yield event


class AskHearsay:
    def __init__(self, system, reply=b"0.5"):
        self.reply, self.keys = reply, {}
        self.programs = [Lines(connect(host.socket, 5)) for host in system.hosts]
        for program in self.programs:
            program.say(op="answer", topics=["load"])
            assert next(program.read())["ok"]
        self.asker = Lines(connect(system.hosts[0].socket, 5))

    def ask(self):
        self.asker.say(b"", op="ask", topic="load", timeout=LIMIT_SECONDS, **self.keys)

    def serve(self, connection):
        """Answers what is asked; the events."""
        try:
            for event in connection.read():
                if event.get("event") == "question":
                    connection.say(self.reply, op="reply", question=event["question"])
                yield event
        except ConnectionError:
            self.programs.remove(connection)

    def answers(self, connection):
        """Of which hosts they have come."""
        return {event["host"] for event in self.serve(connection) if event.get("status") == "ok"}


class Values:
    """The RPC of serf: MessagePack values, a header and what belongs to it."""

    def __init__(self, sock):
        self.sock = sock
        self.buffer = b""
        self.sequence = 100
        self.header = {}

    def fileno(self):
        return self.sock.fileno()

    def say(self, command, body):
        self.sequence += 1
        self.sock.sendall(pack({"Command": command, "Seq": self.sequence}) + pack(body))

    def read(self):
        self.buffer += self.sock.recv(1 << 16)
        while self.buffer:
            unpacker = Unpacker(self.buffer)
            try:
                value = unpacker.value()
            except Incomplete:
                return
            self.buffer = self.buffer[unpacker.at:]
            yield value


class AskSerf:
    def __init__(self, system):
        self.programs = [Values(system.session(number)) for number in range(system.nodes)]
        for program in self.programs:
            program.say("stream", {"Type": "query"})
        self.asker = Values(system.session(0))

    def ask(self):
        self.asker.say("query", {"Name": "load", "Payload": b"", "RequestAck": False,
                                 "Timeout": LIMIT_SECONDS * 10**9})

    def answers(self, connection):
        hosts = set()
        for value in connection.read():
            connection.header = value if b"Seq" in value else connection.header
            if value.get(b"Event") == b"query":
                connection.say("respond", {"ID": value[b"ID"], "Payload": b"0.5"})
            # An answer may come twice, also late.
            if value.get(b"Type") == b"response" and connection.header[b"Seq"] == connection.sequence:
                hosts.add(value[b"From"])
        return hosts


def measure(system, asking, questions, asked):
    """Milliseconds until all had answered; how many answers never came."""
    took, missing = [], 0
    with selectors.DefaultSelector() as selector:
        for connection in (*asking.programs, asking.asker):
            selector.register(connection, selectors.EVENT_READ)
        for _ in range(questions):
            begun, hosts = time.monotonic(), set()
            asking.ask()
            while len(hosts) < asked and time.monotonic() < begun + LIMIT_SECONDS:
                for key, _ in selector.select(LIMIT_SECONDS):
                    hosts |= asking.answers(key.fileobj)
            took.append(1000 * (time.monotonic() - begun))
            missing += asked - len(hosts)
            time.sleep(0.02)
    return sorted(took), missing


def measure_killed(system, asking):
    """Seconds until the killed node is named and all others have answered."""
    took = []
    for victim in range(1, KILLED + 1):
        os.kill(system.pids()[victim], signal.SIGKILL)
        begun = time.monotonic()
        asking.ask()
        is_over, missing = False, []
        while not is_over:
            ready = select.select([*asking.programs, asking.asker], [], [], 2 * LIMIT_SECONDS)[0]
            assert ready, "nothing within the time that was given"
            for connection in ready:
                for event in asking.serve(connection):
                    is_over |= event.get("event") == "asked"
                    missing += event.get("missing", [])
        took.append(time.monotonic() - begun)
        assert missing == [f"n{victim}"], missing
        system.revive(victim)
        time.sleep(3)
    return sorted(took)


def measure_cost(lab, namespace):
    """Rows with the bytes sent and the signatures checked for each reply of another node, its request included."""
    system = Hearsay(lab, namespace, COST_NODES)

    def totals():
        counters = [host.ask(op="status")["counters"] for host in system.hosts]
        return [sum(one[name] for one in counters) for name in ("bytes_sent", "batches_verified")]

    try:
        system.start()
        asking = AskHearsay(system, bytes(1000))
        for asked, count in (("all", COST_NODES), ("named", NAMED)):
            asking.keys = {"to": [host.name for host in system.hosts[:count]]} if asked == "named" else {}
            measure(system, asking, 5, count)  # for the links
            before = totals()
            _, missing = measure(system, asking, COST_QUESTIONS, count)
            sent, checks = ((after - former) / (COST_QUESTIONS * (count - 1))
                            for after, former in zip(totals(), before))
            yield {"name": "ask", "system": f"1 kB, {asked}", "nodes": COST_NODES, "questions": COST_QUESTIONS,
                   "missing": missing, "bytes_per_reply": sent, "checks_per_reply": checks}
    finally:
        system.close()


def run(lab, namespace):
    rows = []
    for make, ask in [(Hearsay, AskHearsay)] + ([(Serf, AskSerf)] if Serf.is_installed() else []):
        system = make(lab, namespace, NODES)
        try:
            system.start()
            questions = QUESTIONS[system.name]
            asking = ask(system)
            took, missing = measure(system, asking, questions, NODES)
            rows.append({"name": "ask", "system": system.name, "nodes": NODES,
                         "questions": questions, "missing": missing, "p50_ms": took[len(took) // 2],
                         "p99_ms": took[len(took) * 99 // 100], "max_ms": took[-1]})
            if system.name == "hearsay":
                rows[-1]["killed_s"] = measure_killed(system, asking)[-1]
        finally:
            system.close()
    return rows + list(measure_cost(lab, namespace))


def targets(rows):
    by_system = {row["system"]: row for row in rows}
    hearsay, serf = by_system["hearsay"], by_system.get("serf")
    yield f"all answers came: {hearsay['missing']} missing", hearsay["missing"] == 0
    yield f"a killed one named within 2.5 s: {hearsay['killed_s']:.2f} s", hearsay["killed_s"] < 2.5
    yield f"p99 below 50 ms: {hearsay['p99_ms']:.1f} ms", hearsay["p99_ms"] < 50
    to_all, named = by_system["1 kB, all"], by_system["1 kB, named"]
    # The flooded request itself costs each node a signature check, and about as many bytes as a lone broadcast.
    more = to_all["bytes_per_reply"] - named["bytes_per_reply"]
    yield f"asking all adds only the request: {more:.0f} bytes a node", more < 1200
    yield f"and one signature check: {to_all['checks_per_reply']:.2f}", to_all["checks_per_reply"] < 1.1
    if serf:
        factor = serf["p50_ms"] / hearsay["p50_ms"]
        yield f"serf slower: {factor:.1f} times, {serf['missing']} answers missing", factor > 1
