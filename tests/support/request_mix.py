"""A seeded mix of every operation of the local API, from programs that read their replies and programs that do not."""
import collections
import contextlib
import json
import random
import re
import shutil
import socket
import subprocess

from support.bad_days import DAY
from support.cgroup import ConfinedCase
from support.host import ROOT
from support.jobs import publish
from support.waiting import PATIENCE, eventually

LIMIT = 128_000_000
SERVICE, CARELESS = 10001, (0, 10002, 10003)
QUEUES = 24
NO_ID = "0" * 32 + "/0"


class Program:
    """A connection that never blocks. If it reads, it notes the ids and the results that it is told."""

    def __init__(self, api, reads):
        self.api, self.reads = api, reads
        api.sock.setblocking(False)
        self.unsent, self.unparsed = bytearray(), bytearray()
        self.messages, self.questions = [NO_ID], [NO_ID]
        self.channels = 0

    def send(self, op, payload=None, **keys):
        size = {} if payload is None else {"size": len(payload)}
        self.unsent += json.dumps({"op": op, **size, **keys}).encode() + b"\n" + (payload or b"")

    def pump(self):
        with contextlib.suppress(OSError):
            while self.unsent:
                del self.unsent[:self.api.sock.send(self.unsent)]
        with contextlib.suppress(OSError):
            while self.reads and (part := self.api.sock.recv(1 << 20)):
                self.unparsed += part
        while (end := self.unparsed.find(b"\n")) >= 0:
            head = json.loads(self.unparsed[:end]) if end < 2000 or self.unparsed.startswith(b'{"event"') else {}
            end += 1 + head.get("size", 0) + sum(head.get("sizes", []))
            if len(self.unparsed) < end:
                break
            del self.unparsed[:end]
            if head.get("event") == "message":
                self.messages.append(head["id"])
            if head.get("event") == "question":
                self.questions.append(head["question"])
            assert head.get("error", {}).get("code") not in ("bad_json", "unknown_op"), head


class Requests:
    """For each operation, a function that returns its keys. They aim at what is large."""

    def __init__(self, bits, jobs, other_address):
        self.bits = bits
        pick, topic, queue, payload = bits.choice, self.topic, self.queue, self.payload
        plain = """ping version status members links key topics config.show rights doctor tags select groups queues
                   events short unsubscribe reload network.show network.rules network.token network.pin network.trust
                   network.invite network.apply backup.begin backup.end import.begin""".split()
        self.table = dict.fromkeys(plain, lambda _: {}) | {
            "publish": lambda _: pick([{"topic": topic(), "payload": payload()},
                                       {"topic": topic(), "sizes": [20] * 1000},
                                       {"topic": "kept", "payload": bytes(60_000), "lifetime": DAY}]),
            "publish.sealed": lambda _: {"topic": topic(), "payload": payload(), "to": ["other"]},
            "ask": lambda _: {"topic": pick(["echo", topic()]), "payload": payload(), "timeout": 60,
                              "one": pick([True, False])},
            "ask.sealed": lambda _: {"topic": "echo", "payload": payload(), "to": ["other"], "timeout": 60},
            "answer": lambda _: {"topics": ["t/*"], "limit": pick([1, 10_000])},
            "reply": lambda program: {"question": program.questions[-1], "payload": payload()},
            "cancel": lambda program: {"question": program.questions[-1]},
            "recipients": lambda _: {"to": ["other"]},
            "subscribe": self.subscription,
            "confirm": lambda program: {"message": program.messages[-1]},
            "extend": lambda program: {"message": program.messages[-1]},
            "release": lambda program: {"message": program.messages[-1], "failed": True, "error": "e" * 1000},
            "group.leave": lambda _: {"group": f"g{bits.randrange(40)}"},
            "queue.jobs": lambda _: pick([{"queue": "large", "message": pick(jobs)},
                                          {"queue": queue(), "limit": 1000}]),
            "queue.create": lambda _: {"queue": (name := queue()), "topics": [f"t/{name[1:]}"]},
            "queue.set": lambda _: {"queue": queue(), "attempts": 3},
            "queue.cancel": lambda _: {"queue": queue(), "messages": [f"{n:032x}/0" for n in range(1000)]},
            "queue.find": lambda _: {"queue": queue(), "job_id": "reminder"},
            "queue.keys": lambda _: {"queue": queue()},
            "queue.release": lambda _: {"queue": queue(), "member": "other"},
            "queue.retire": lambda _: {"on": False},
            "import.page": lambda _: {"queue": queue()},
            "channel.open": self.next_channel,
            "channel.credit": lambda program: {"channel": self.channel(program), "bytes": 1 << 30},
            "channel.close": lambda program: {"channel": self.channel(program)},
            "set": lambda _: {"key": f"k{bits.randrange(150)}", "value": bits.randbytes(480).hex(),
                              "while_connected": pick([True, False])},
            "unset": lambda _: {"key": f"k{bits.randrange(150)}"},
            "get": lambda program: {"keys": ["*"], "watch": True, **self.maybe_channel(program)},
            "kept": lambda _: {"payloads": True},
            "withdraw": lambda program: {"message": program.messages[-1]},
            "run.record": lambda _: {"run": f"{bits.randrange(20):016x}", "command": ["true"], "state": "failed",
                                     "hosts": ["a" * 52], "why": "w" * 256},
            "runs": lambda _: {"payloads": True},
            "clients": lambda _: {"local": pick([True, False])},
            "client.name": lambda _: {"name": "careless"},
            "console.link": lambda _: {},
            "console.view": lambda _: {"key": "unknown"},
            "tags.set": lambda _: {"tags": ["a=1"]},
            "tags.remove": lambda _: {"tags": ["a"]},
            "member.ping": lambda _: {"member": "other"},
            "connect": lambda _: {"address": other_address},
            "drain": lambda _: {"on": False},
            "health.report": lambda _: {"name": "files"},
            "network.plan": lambda _: {"topic": "unused", "roles": ["web"]},
            "network.allow": lambda _: {"topic": "unused", "roles": ["web"]},
            "network.role": lambda _: {"member": "other", "name": "web"},
            "network.keeper": lambda _: {"step": "show"},
        }
        for op in ("queue.pause", "queue.resume", "queue.delete", "queue.retry", "queue.purge"):
            self.table[op] = lambda _: {"queue": queue()}

    def topic(self):
        return f"t/{self.bits.randrange(2 * QUEUES)}"  # half of them belong to queues

    def queue(self):
        return f"q{self.bits.randrange(QUEUES)}"

    def payload(self):
        return bytes(self.bits.choice([10, 2000, 60_000, 1_000_000]))

    def channel(self, program):
        return self.bits.randint(0, program.channels)

    def maybe_channel(self, program):
        return {"channel": self.channel(program)} if program.channels else {}

    def next_channel(self, program):
        program.channels += 1
        return {"channel": program.channels, "window": 1 << 30}

    def subscription(self, program):
        many = [f"t/{'x' * 200}{number}" for number in range(250)]
        return self.maybe_channel(program) | self.bits.choice([
            {"topics": [self.topic()]}, {"topics": ["t/*"], "batch": True}, {"topics": ["*"], "since": 600},
            {"topics": many}, {"topics": ["t/*"], "name": f"n{self.bits.randrange(40)}"},
            {"topics": ["t/*"], "group": f"g{self.bits.randrange(40)}", "limit": 8000},
            {"queue": self.queue(), "limit": 8000, "timeout": 600}, {"queue": "large", "limit": 8000}])


# These would cut the mix short, so they come last, while the careless programs still hold their memory.
FINALE = [("network.rotate", {"step": "add"}), ("network.secret", {"step": "offer"}),
          ("disconnect", {"member": "other"}),
          ("network.ban", {"member": "other"}), ("network.accept", {"member": "other"}),
          ("member.forget", {"member": "other"}), ("network.leave", {"sure": True}),
          ("network.open", {"name": "fair"}), ("network.create", {"name": "second"}),
          ("network.join", {"token": "none"}), ("network.replace", {"token": "none"}), ("leave", {})]
# How often an operation is chosen, if not once, and how many of it a program may send in a row.
WEIGHTS = {"publish": 25, "subscribe": 15, "ask": 5, "queue.jobs": 4, "kept": 4, "get": 4, "channel.open": 3, "set": 3}
BURSTS = collections.defaultdict(lambda: 30, {"queue.jobs": 500, "channel.open": 2000, "get": 200, "subscribe": 200,
                                              "reload": 1, "network.invite": 1, "queue.delete": 1, "queue.purge": 1})


class RequestMix(ConfinedCase):
    def start_network(self):
        """Returns the ids of some large jobs. The other host has no limit, holds the queues too, and replies."""
        self.other = self.daemon("other").start()
        host = self.confine(LIMIT)
        self.other.call("network.join", token=host.call("network.token")["token"], seeds=[host.address()])
        eventually(lambda: list(host.states().values()) == ["alive"] * 2, "both hosts")
        echo = subprocess.Popen(self.other.command_line("answer", "echo", "--exec", "head -c 500000 /dev/zero"),
                                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(echo.wait)
        self.addCleanup(echo.kill)
        host.call("queue.create", queue="large", topics=["jobs/*"])
        for number in range(QUEUES):
            host.call("queue.create", queue=f"q{number}", topics=[f"t/{number}"])
        jobs = publish(host, range(10), size=600_000)["messages"]
        with host.api() as api:  # a backup begins by moving each log into its database
            api.call("backup.begin")
            shutil.copy(next(host.state.glob("jobs/*/large.db")), host.folder / "large.db")
            api.call("backup.end")
        return jobs

    def new_program(self):
        return Program(self.connect(self.bits.choice(CARELESS)), reads=self.bits.random() < 0.3)

    def act(self, programs, op):
        if len(programs) < 200:
            programs.append(self.new_program())
        program = self.bits.choice([each for each in programs if not each.unsent] or programs)
        for _ in range(self.bits.randint(1, BURSTS[op])):
            if len(program.unsent) > 3_000_000:
                break
            keys = self.requests.table[op](program)
            program.send(op, **keys)
            program.unsent += bytes(sum(keys.get("sizes", [])))
        if op == "import.begin":
            shutil.copy(self.host.folder / "large.db", self.host.state / "import.db")
            for _ in range(50):
                program.send("import.page", queue=self.requests.queue())
        fate = self.bits.random()
        if fate < 0.05:  # it stops in the middle of its request
            del program.unsent[len(program.unsent) // 2:]
        for each in programs:
            each.pump()
        if fate < 0.2:
            programs.remove(program)
        if fate < 0.1:
            self.abandoned.append(program)
        if len(self.abandoned) > 40:  # so that connections are left
            self.abandoned.pop(0).api.close()
        if 0.05 <= fate < 0.1:  # it has said all, and never reads the replies
            with contextlib.suppress(OSError):
                program.api.sock.shutdown(socket.SHUT_WR)
        if 0.1 <= fate < 0.2:
            program.api.close()

    def run_mix(self, seed, steps):
        print(f"HEARSAY_SEED={seed}")
        self.bits, self.abandoned = random.Random(seed), []
        self.requests = Requests(self.bits, self.start_network(), self.other.address())
        defined = re.findall(r'^ {8}\{"([a-z.]+)",', (ROOT / "daemon/api/operations.cc").read_text(), re.M)
        self.assertEqual({*self.requests.table, *dict(FINALE)}, set(defined), "the mix has to have every operation")

        ops = list(self.requests.table)
        ops += self.bits.choices(ops, [WEIGHTS.get(op, 1) for op in ops], k=steps - len(ops))
        self.bits.shuffle(ops)
        service, root, programs = self.connect(SERVICE), self.connect(), []
        service.call("subscribe", topics=["service"])
        for step, op in enumerate(ops):
            self.assertIsNone(self.host.process.poll(), f"the daemon has ended before step {step}")
            self.act(programs, op)
            if step % 10 == 0:
                self.other.call("publish", self.requests.payload(), topic=self.requests.topic(), wait=False)
            service.call("ping")
            if step % 20 == 0:
                service.call("publish", b"%d" % step, topic="service")
                self.assertEqual(int(service.next_event("message")[1]), step)
        self.assertIn("api_memory", str(service.call("status")["findings"]), "the mix has to use up the budget")
        self.assert_alive()
        for op, keys in FINALE:
            root.sock.sendall(json.dumps({"op": op, **keys}).encode() + b"\n")
            root.read()
        self.assertEqual(self.host.process.wait(PATIENCE), 0)
