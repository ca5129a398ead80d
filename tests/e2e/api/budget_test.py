"""Careless programs under a memory limit of 512 MB, beside another user's service.

The daemon reads the limit from a cgroup directory in a mount namespace of its own. The kernel does not enforce it, so
the cases compare the daemon's peak memory with it. HEARSAY_SEED repeats the random mix.
"""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import random
import re
import select
import socket
import threading

from support import machine
from support.api import Refused
from support.harness import Daemon, alive
from support.jobs import JobsCase, publish
from support.uids import api_as, call_as
from support.waiting import PATIENCE, eventually

LIMIT = 512_000_000
SERVICE, CARELESS = 10001, (10002, 10003, 10004)


class Limited(Daemon):
    def daemon_arguments(self):
        return ["unshare", "--mount", "sh", "-c",
                "mount -t tmpfs tmpfs /sys/fs/cgroup || exit 99;"
                "folder=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup); mkdir -p $folder;"
                f"echo {LIMIT} >$folder/memory.max; exec \"$@\"", "sh", *super().daemon_arguments()]

    def peak(self):
        return int(re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{self.process.pid}/status").read_text())[1]) << 10


def send(api, payload=b"", **request):
    """Without reading the reply. It gives up once the daemon reads no more."""
    request.update({"size": len(payload)} if payload else {})
    rest = memoryview(json.dumps(request).encode() + b"\n" + payload)
    # A timeout on the socket would make a Loop that is blocked on it spin.
    writable = select.poll()
    writable.register(api.sock, select.POLLOUT)
    while rest and writable.poll(300):
        rest = rest[api.sock.send(rest, socket.MSG_DONTWAIT):]
    return not rest


class Loop(threading.Thread):
    """Passes each event of a connection to handle(head, payload)."""

    def __init__(self, api, handle):
        super().__init__(daemon=True)
        self.api, self.handle = api, handle
        api.sock.settimeout(None)
        self.start()

    def run(self):
        with contextlib.suppress(OSError, ValueError):
            while event := self.api.read_event():
                self.handle(*event)


class Budget(JobsCase):
    def setUp(self):
        super().setUp()
        self.other, = self.network_of("other")
        self.host = Limited(self.folder, "limited")
        self.daemons.append(self.host.start())
        if re.search("lib[at]san", pathlib.Path(f"/proc/{self.host.process.pid}/maps").read_text()):
            self.skipTest("a sanitizer has a heap of its own")
        self.host.call("network.join", token=self.other.call("network.token")["token"], seeds=[self.other.address()])
        eventually(lambda: len(alive(self.host)) == len(alive(self.other)) == 2, "both hosts")

    def connect(self, uid):
        return self.enterContext(api_as(uid, self.host))

    def assert_within(self, limit):
        use = self.host.call("status")["api"]
        print(f"peak {self.host.peak() >> 20} MiB; {use['memory'] >> 20} of {use['memory_limit'] >> 20} charged")
        self.assertLess(self.host.peak(), limit)

    def findings(self):
        return {finding["code"]: finding["text"] for finding in self.host.call("status")["findings"]}

    def test_leaked_subscriptions_share_their_messages(self):
        leaked = [self.connect(CARELESS[0]) for _ in range(200)]
        for number, api in enumerate(leaked):
            api.call("subscribe", topics=["t"], batch=number % 2 == 0)
        for size in (1000, 100_000):
            publish(self.host, range(3_000_000 // size), size=size, topic="t")
        self.assert_within(150_000_000)
        got = [int(leaked[1].next_event("message")[1]) for _ in range(3030)]
        self.assertEqual(got, [*range(3000), *range(30)])

    def test_the_largest_user_gets_its_gap_and_is_named(self):
        reader = self.connect(SERVICE)
        reader.call("subscribe", topics=["t/*"])
        leaked = [self.connect(CARELESS[0]) for _ in range(60)]
        for number, api in enumerate(leaked):
            api.call("subscribe", topics=[f"t/{number}"])
        for number in range(480):
            self.host.call("publish", os.urandom(1_000_000), topic=f"t/{number % 60}")
            self.assertEqual(reader.read()[0]["event"], "message")
        self.assert_within(LIMIT)
        self.assertIn(f"the user {CARELESS[0]} ", self.findings()["api_memory"])
        self.assertRegex(self.host.command("check").stdout, "^WARNING .* has lost")
        self.assertGreater(leaked[0].next_event("gap")[0]["messages"], 0)
        for api in leaked:
            api.close()
        eventually(lambda: self.host.call("status")["api"]["memory"] < 4 << 20, "the memory to be free")

    def test_a_worker_with_a_huge_prefetch_gets_all_jobs_within_the_budget(self):
        self.other.call("queue.create", queue="work", topics=["jobs/*"], holders=["other"])
        self.await_holders([self.other, self.host], 1)
        for begin in range(0, 1000, 10):
            publish(self.other, range(begin, begin + 10), size=600_000)
        worker, done = self.connect(CARELESS[0]), []
        worker.call("subscribe", queue="work", limit=1000, timeout=600)
        while len(done) < 1000:  # it confirms only when no more come
            jobs = [worker.next_event("message")]
            while not worker.is_silent(0.5):
                jobs.append(worker.next_event("message"))
            worker.call("confirm", messages=[head["id"] for head, _ in jobs])
            done += [int(payload) for _, payload in jobs]
        self.assertEqual(sorted(done), list(range(1000)))
        self.assert_within(LIMIT * 2 // 3)

    def test_root_can_make_queues_when_a_program_has_taken_all(self):
        def make(host, uid, number):
            try:
                return bool(call_as(uid, host, "queue.create", queue=f"q{number}", topics=[f"q/{number}"]))
            except Refused as error:
                return self.assertEqual(error.code, "too_many_queues")
        self.assertEqual(sum(bool(make(self.host, CARELESS[0], number)) for number in range(70)), 64)
        eventually(lambda: len(self.other.call("queues")["queues"]) == 64, "the queues on the other host")
        self.other.call("queue.create", queue="by-hand", topics=["h"])
        self.assertEqual(sum(bool(make(self.other, 0, number)) for number in range(100, 110)), 7)

    # Each of these starts a careless program on a new connection, and returns what feeds it once.

    def never_reads(self, api, name):
        api.call("subscribe", topics=[name], **self.bits.choice([{}, {"batch": True}, {"since": 0}, {"ordered": True}]))
        return lambda: publish(self.host, range(1_000_000 // (size := self.size())), size=size, topic=name)

    def leaks_channels(self, api, name):
        for number in range(200):
            if not (send(api, op="channel.open", channel=number) and
                    send(api, op="subscribe", channel=number, topics=[name], since=0)):
                break
        return lambda: publish(self.host, [0], size=self.size(), topic=name)

    def hoards_jobs(self, api, name):
        api.call("subscribe", queue="hoard", limit=8000, timeout=600)
        if self.bits.random() < 0.5:
            Loop(api, lambda *_: None)
        return lambda: publish(self.other, [0], size=1_000_000, topic="hoard")

    def ignores_answers(self, api, name):
        return lambda: [send(api, op="ask", topic="large", one=True, timeout=600) for _ in range(2)]

    def never_answers(self, api, name):
        api.call("answer", topics=[name], limit=self.bits.choice([1, 10_000]))
        Loop(api, lambda *_: None)
        return lambda: send(api, bytes(1_000_000), op="ask", topic=name, timeout=600, one=self.bits.random() < 0.5)

    def ignores_replies(self, api, name):
        return lambda: all(send(api, op="status") for _ in range(30))

    def stops_halfway(self, api, name):
        api.sock.settimeout(0.3)
        with contextlib.suppress(TimeoutError):
            api.sock.sendall(b'{"op":"publish","topic":"t","size":1000000}\n' + bytes(999_999))
        return lambda: None

    def size(self):
        return self.bits.choice([2000, 50_000, 1_000_000])

    def start_service(self):
        """A subscriber, a responder and a worker. Returns what gives each of them work, and sees it done."""
        subscriber, responder, worker = (self.connect(SERVICE) for _ in range(3))
        subscriber.call("subscribe", topics=["service"])
        responder.call("answer", topics=["service"])
        worker.call("subscribe", queue="work")
        asker = self.enterContext(self.other.api())

        def serve(number):
            payload = (b"%d" % number).ljust(self.size())
            self.other.call("publish", payload, topic="service")
            self.assertTrue(subscriber.read()[1] == payload)
            asker.call("ask", payload, topic="service", to=["limited"], timeout=PATIENCE)
            head, text = responder.next_event("question")
            responder.call("reply", text, question=head["question"])
            self.assertTrue(asker.next_event("answer")[1] == payload)
            self.other.call("publish", payload, topic="jobs/a")
            head, text = worker.next_event("message")
            self.assertTrue(text == payload)
            worker.call("confirm", message=head["id"])
        return serve

    def test_a_random_mix_of_careless_programs_costs_another_user_nothing(self):
        seed = int(os.environ.get("HEARSAY_SEED", 1))
        print(f"HEARSAY_SEED={seed}")
        self.bits = random.Random(seed)
        self.other.call("queue.create", queue="work", topics=["jobs/*"])
        self.other.call("queue.create", queue="hoard", topics=["hoard"])
        eventually(lambda: [len(queue["holders"]) for queue in self.host.call("queues")["queues"]] == [2, 2], "queues")
        large = self.enterContext(self.other.api())
        large.call("answer", topics=["large"], limit=4)
        Loop(large, lambda head, _: head.get("event") == "question" and large.sock.sendall(
            b'{"op":"reply","question":"%s","size":500000}\n' % head["question"].encode() + bytes(500_000)))
        serve = self.start_service()
        kinds = [self.never_reads, self.never_reads, self.leaks_channels, self.hoards_jobs, self.ignores_answers,
                 self.never_answers, self.ignores_replies, self.stops_halfway]
        feeds = []
        for step in range(1000):
            if len(feeds) < 240 and step % 2 == 0:
                with contextlib.suppress(Refused):
                    feeds.append(self.bits.choice(kinds)(self.connect(self.bits.choice(CARELESS)), f"t/{step}"))
            self.bits.choice(feeds)()
            if step % 10 == 0:
                serve(step)
        self.assertIn("api_memory", self.findings())
        self.assert_within(LIMIT)


class OneUser(JobsCase):
    """All programs have the same user, and the budget of a daemon that is limited to 32 MB."""

    def setUp(self):
        super().setUp()
        self.host, = self.network_of("a", config='memory = "12MiB"\n[discovery]\nbeacon = false\n')

    def connect(self, op, **keys):
        api = self.enterContext(self.host.api())
        api.call(op, **keys)
        return api

    def test_leaks_do_not_stop_its_programs_that_keep_up(self):
        self.host.call("queue.create", queue="work", topics=["jobs/*"])
        watcher, responder = self.connect("get", keys=["k"], watch=True), self.connect("answer", topics=["q"])
        readers = [self.connect("subscribe", topics=["jobs/*"], **keys)
                   for keys in ({}, {"name": "n"}, {"group": "g"}, {"queue": "work"})]
        for _ in range(60):
            self.connect("subscribe", topics=["t"])
        publish(self.host, range(6000), size=1000, topic="t")
        self.assertIn("api_memory", [finding["code"] for finding in self.host.call("status")["findings"]])
        self.host.call("set", key="k", value="v")
        self.assertEqual(watcher.next_event("value")[0]["value"], "v")
        publish(self.host, [1], size=100_000)
        self.assertEqual([int(reader.next_event("message")[1]) for reader in readers], [1] * 4)
        asker = self.connect("ping")
        for _ in range(4):
            asker.call("ask", b"", topic="q", timeout=PATIENCE)
        for _ in range(4):
            responder.call("reply", bytes(200_000), question=responder.next_event("question")[0]["question"])
        self.assertEqual([asker.next_event("answer")[0]["status"] for _ in range(4)], ["ok"] * 4)

    def test_publishers_of_large_payloads_take_turns(self):
        def run(_):
            with self.host.api() as api:
                return api.ask(bytes(1_500_000), op="publish", topic="t", sizes=[500_000, 1_000_000])["accepted"]
        with concurrent.futures.ThreadPoolExecutor(24) as pool:
            self.assertEqual(sum(pool.map(run, range(48))), 96)

    def test_the_end_of_a_program_that_waits_for_memory_is_noticed(self):
        stuck = [self.connect("set", key=f"k{number}", value="v", while_connected=True) for number in range(8)]
        for api in stuck:
            api.sock.sendall(b'{"op":"publish","topic":"t","size":1000000}\n' + bytes(100_000))
        eventually(lambda: "api_memory" in str(self.host.call("status")["findings"]), "the last to wait")
        stuck[-1].close()
        eventually(lambda: not self.host.call("get", keys=["k7"])["values"], "its value to go")

    def test_messages_do_not_keep_an_answer_out(self):
        responder, reader = self.connect("answer", topics=["q"]), self.connect("subscribe", topics=["t"])
        reader.call("ask", b"", topic="q", timeout=600)
        publish(self.host, range(70), size=50_000, topic="t")
        responder.call("reply", bytes(1000), question=responder.next_event("question")[0]["question"])
        for number in range(200):
            if reader.read()[0]["event"] == "answer":
                return
            publish(self.host, [number], size=50_000, topic="t")
        self.fail("no answer came")


if __name__ == "__main__":
    machine.main(machine.OTHER_USERS, machine.NAMESPACES)
