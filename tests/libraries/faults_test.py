"""A worker and a durable reader under seeded faults: nothing is lost or repeated unflagged, and neither ends.

Usage: faults_test.py LANGUAGE, as for scenarios_test.py. HEARSAY_SEED repeats a run, and HEARSAY_ROUNDS lengthens it.
Each round has every fault once: the program is killed, the daemon is stopped or killed, and each step of the program
is refused with each retryable error. Between them the program does a random number of steps.
"""
import collections
import contextlib
import itertools
import json
import os
import random
import socket
import socketserver
import sys
import threading
import unittest

from support import machine
from support.api import Api, Refused
from support.drivers import Program, build_driver
from support.harness import HEARSAYD
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

LANGUAGE = sys.argv.pop(1)
SEED = int(os.environ.get("HEARSAY_SEED", random.randrange(1 << 32)))
ROUNDS = int(os.environ.get("HEARSAY_ROUNDS", 1))
RETRYABLE = ("busy", "leaving", "too_many_clients", "no_network", "clock_skewed")  # and no_responders, of requests
# Seconds for which a job stays parked if its worker is killed while the daemon restarts (docs/use/LEASES.md#restarts).
# The daemon cannot free it sooner, since the process that it sees is the proxy.
PARKING = 30


def frames(sock):
    with sock.makefile("rb") as file:
        for text in file:
            line = json.loads(text) if text.endswith(b"\n") else {}
            yield line, text + file.read(line.get("size", sum(line.get("sizes", []))))


class Proxy(socketserver.ThreadingUnixStreamServer):
    """Stands before a daemon. It refuses the next request of each operation in `refusals`, with that code."""
    daemon_threads = True
    confirmations = 0  # that it has passed on

    def __init__(self, host):
        self.target, self.path, self.refusals, self.listeners = host.path, host.path + ".proxy", {}, set()
        super().__init__(self.path, None)
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def cut_listeners(self):
        while self.listeners:
            self.cut(self.listeners.pop())

    @staticmethod
    def cut(sock):
        with contextlib.suppress(OSError):
            sock.shutdown(socket.SHUT_RDWR)

    def pass_back(self, daemon, program, writing):
        with contextlib.suppress(OSError):
            for _, data in frames(daemon):
                with writing:
                    program.sendall(data)
        self.cut(program)

    def finish_request(self, program, _):
        writing = threading.Lock()
        with socket.socket(socket.AF_UNIX) as daemon, contextlib.suppress(OSError):
            daemon.connect(self.target)
            threading.Thread(target=self.pass_back, args=(daemon, program, writing), daemon=True).start()
            try:
                for line, data in frames(program):
                    if line.get("op") == "subscribe":
                        self.listeners.add(program)
                    if not (code := self.refusals.pop(line.get("op"), None)):
                        self.confirmations += line.get("op") == "confirm"
                        daemon.sendall(data)
                        continue
                    reply = {"id": line["id"]} if "id" in line and code != "too_many_clients" else {}
                    reply.update(ok=False, error={"code": code, "message": "no", "retryable": True})
                    with writing:
                        program.sendall(json.dumps(reply).encode() + b"\n")
                    if code == "too_many_clients" or line["op"] == "confirm":  # a daemon says so only as it closes
                        break
            finally:
                self.cut(daemon)


def setUpModule():
    print(f"HEARSAY_SEED={SEED}", flush=True)
    build_driver(LANGUAGE)


class Faults:
    """A subclass has `host_count`, `joining` and `steps`, and prepare(), produce(), take(), settle() and finish()."""

    def test_nothing_is_lost_or_repeated_unflagged(self):
        self.random = random.Random(SEED)
        self.hosts = self.enterContext(testing.Network(self.host_count)).hosts
        self.proxy = self.enterContext(Proxy(self.hosts[0]))
        self.addCleanup(self.proxy.shutdown)
        self.numbers, self.runs, self.unseen = itertools.count(), collections.Counter(), set()
        self.prepare()
        self.start_program()
        faults = [("kill", "program"), ("kill", "program"), ("stop", "daemon"), ("kill", "daemon"),
                  *itertools.product(self.steps, RETRYABLE)] * ROUNDS
        for fault in self.random.sample(faults, len(faults)):
            print(*fault, file=sys.stderr, end=", ", flush=True)
            for _ in range(self.random.randrange(4)):
                self.step()
            self.cause(*fault)
            while self.proxy.refusals:
                self.step()
        while self.unseen or self.at_hand:
            self.step(may_produce=False)
        self.finish()

    def start_program(self):
        def has_joined():
            said = self.program(self.joining)
            self.assertIn(said, ("ok", "refused name_taken"))  # the proxy may not have closed its predecessor's yet
            return said == "ok"

        self.program, self.at_hand = Program(self, self.proxy), None
        eventually(has_joined, "the program to join")

    def cause(self, what, which):
        if which == "program":
            if self.runs[self.at_hand] == 1:  # it cannot have been confirmed
                self.unseen.add(self.at_hand)
            self.program.kill()
            self.start_program()
        elif which == "daemon":
            getattr(self.hosts[0], what)()
            self.hosts[0].start()
        else:
            self.proxy.refusals[what] = which
            if what == "subscribe":
                self.proxy.cut_listeners()

    def step(self, may_produce=True):
        if may_produce and (self.random.random() < 0.3 or not (self.at_hand or self.unseen)):
            topic = f"t/{next(self.numbers)}"
            self.produce(topic)
            self.unseen.add(topic)
        elif self.at_hand:
            self.settle()
            self.at_hand = None
        else:
            self.at_hand = self.take()
            self.unseen.discard(self.at_hand)


class Worker(Faults, unittest.TestCase):
    host_count, joining, steps = 1, "queue t/* q", ("publish", "subscribe", "confirm")

    def prepare(self):
        with hearsay.Client(self.hosts[0].path) as client:
            client.create_queue("q", "t/*")

    def produce(self, topic):
        """The job id makes it harmless to publish again, whatever the failure was."""
        eventually(lambda: self.program(f"enqueue {topic} 0 {topic} 0") == "ok", "the job to be accepted")

    def take(self, is_told=False):
        if not is_told:
            self.program.tell("job")
            self.program.has_answer(PARKING)
        said = self.program.answer()
        self.assertRegex(said, r"^t/\d+ \d+ [01] -$", self.program.log)
        topic, _, repeat, _ = said.split()
        self.runs[topic] += 1
        self.assertTrue(self.runs[topic] == 1 or repeat == "1", f"{topic} is repeated without the flag")
        return topic

    def settle(self):
        self.program("done")  # if that fails, the job comes again

    def is_empty(self):
        with Api(self.hosts[0].path, timeout=PATIENCE) as api, contextlib.suppress(Refused):
            return not api.call("queue.jobs", queue="q")["jobs"]

    def finish(self):
        while True:
            self.program.tell("job")
            eventually(lambda: self.program.has_answer() or self.is_empty(), "a job, or an empty queue",
                       PARKING + PATIENCE)
            if not self.program.has_answer():
                return self.assertIsNone(self.program.process.poll())
            self.take(is_told=True)
            self.settle()


class Reader(Faults, unittest.TestCase):
    """Another host publishes, since a daemon that is killed keeps no messages itself."""
    host_count, joining, steps = 2, "subscribe t/* durable", ("subscribe", "confirm")

    def prepare(self):
        self.confirmed = set()

    def produce(self, topic):
        with hearsay.Client(self.hosts[1].path) as client:
            client.publish(topic, "", lifetime=3600)

    def take(self):
        said = self.program("next")
        self.assertRegex(said, r"^t/\d+ 0$", self.program.log)
        topic = said.split()[0]
        self.assertNotIn(topic, self.confirmed, "it came again after its confirmation was saved")
        self.runs[topic] += 1
        return topic

    def settle(self):
        # hearsay_confirm() promises nothing on a connection that has ended before the call.
        before = self.proxy.confirmations
        if self.program("confirm") == "ok" and (LANGUAGE != "c" or self.proxy.confirmations > before):
            self.confirmed.add(self.at_hand)

    def finish(self):
        self.produce("t/999999")
        while self.take() != "t/999999":
            pass


if __name__ == "__main__":
    machine.main(*{LANGUAGE} & {"go", "node"})
