"""How many requests and entries a thousand messages take. The programs are the drivers of the benchmark `sweep`."""
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest

from support import machine
from support.api import Api, Refused
from support.documents import ROOT
from support.harness import HEARSAYD
from support.host import BUILD, COMMAND
from support.installed import GO_CACHE
from support.proxy import CountingDaemon
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

DRIVERS = ROOT / "tests/bench/sweep"
COUNT = 1000
PAYLOADS = [b"%08dxx" % number for number in range(COUNT)]
COMMANDS = {"python": [sys.executable, DRIVERS / "driver.py"],
            "node": ["node", DRIVERS / "driver.js", ROOT / "client/node"]}


def setUpModule():
    folder = unittest.enterModuleContext(tempfile.TemporaryDirectory())
    COMMANDS.update(c=[f"{folder}/c"], go=[f"{folder}/go"])
    library = BUILD.resolve() / "client/libhearsay.so"
    subprocess.run(["gcc", "-o", *COMMANDS["c"], f"-I{ROOT}", DRIVERS / "driver.c", DRIVERS / "hearsay.c", library,
                    f"-Wl,-rpath,{library.parent}"], check=True)
    subprocess.run(["go", "build", "-buildvcs=false", "-o", *COMMANDS["go"]], cwd=DRIVERS / "go", check=True,
                   env={**os.environ, "GOCACHE": GO_CACHE, "GOPATH": f"{folder}/path", "GOPROXY": "off"})


class DaemonWithoutLists(CountingDaemon):
    """Like a daemon of 0.6.0, it refuses to confirm several messages of a durable subscription."""

    def request(self, data):
        return super().request(data).replace(b'"messages"', b'"refused"')


class Counts(unittest.TestCase):
    def start_host(self, kind=CountingDaemon):
        self.host, = self.enterContext(testing.Network(1)).hosts
        self.client = self.enterContext(hearsay.Client(self.host.path))
        self.proxy = self.enterContext(kind(self.host))
        self.addCleanup(self.proxy.shutdown)
        self.key = self.client.status()["self"]["id"]

    def start(self, library, role, feature, path=None):
        process = self.enterContext(subprocess.Popen(
            [*COMMANDS[library], path or self.proxy.path], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env={**os.environ, "PYTHONPATH": str(ROOT / "client/python")}))
        self.addCleanup(process.kill)
        print(role, feature, 0, COUNT, len(PAYLOADS[0]), self.key, file=process.stdin, flush=True)
        if role == "receive":
            self.assertEqual(process.stdout.readline(), "ready\n")
        return process

    def finish(self, process):
        return int(process.communicate(timeout=3 * PATIENCE)[0])

    def receive(self, library, feature):
        receiver = self.start(library, "receive", feature)
        self.client.publish_many(feature, PAYLOADS)
        self.assertEqual(self.finish(receiver), sum(range(COUNT)))

    def requests(self, op):
        return self.proxy.requests.count(f'"op":"{op}"'.encode())

    def first_unconfirmed(self):
        self.client.publish("durable", "end")

        def resume():
            try:
                with self.client.subscribe("durable", name="durable") as messages:
                    return messages.receive(PATIENCE).payload
            except hearsay.Refused as refusal:  # the proxy may not have closed the last connection yet
                self.assertEqual(refusal.code, "name_taken")
        return eventually(resume, "the name to be free")

    def test_durable_reader_gets_runs_and_confirms_many_at_once(self):
        for library in COMMANDS:
            with self.subTest(library):
                self.start_host()
                self.receive(library, "durable")
                self.assertLess(self.proxy.replies.count(b'"publisher"'), COUNT / 10)
                self.assertLess(self.requests("confirm"), COUNT / 5)
                self.assertEqual(self.first_unconfirmed(), b"end")

    def test_durable_reader_confirms_each_alone_where_the_daemon_takes_no_list(self):
        for library in "go", "node":
            with self.subTest(library):
                self.start_host(DaemonWithoutLists)
                self.receive(library, "durable")
                self.assertIn(b"bad_request", self.proxy.replies)
                self.assertEqual(self.first_unconfirmed(), b"end")

    def test_list_confirms_only_what_it_names(self):
        self.start_host()
        with Api(self.host.path, timeout=PATIENCE) as api:
            api.call("subscribe", topics=["durable"], name="durable")
            ids = self.client.publish_many("durable", PAYLOADS[:4])
            self.assertEqual([api.next_event("message")[0]["id"] for _ in ids], ids)
            stranger = f"{'0' * 32}/0"
            self.assertEqual(api.call("confirm", messages=[ids[0], stranger, ids[1], ids[3]])["unknown"], [stranger])
            with self.assertRaisesRegex(Refused, "at most 1024"):
                api.call("confirm", messages=[ids[2]] * 1025)
        self.assertEqual(self.first_unconfirmed(), PAYLOADS[2])

    def test_worker_confirms_jobs_together(self):
        for library in "go", "node":
            with self.subTest(library):
                self.start_host()
                self.client.create_queue("queue", "queue")
                self.receive(library, "queue")
                self.assertLess(self.requests("confirm"), COUNT / 2)
                eventually(lambda: not self.client.queue_jobs("queue"), "all jobs to be done")

    def test_addressed_posts_share_requests(self):
        self.start_host()
        receiver = self.start("c", "receive", "addressed", self.host.path)
        self.finish(self.start("c", "send", "addressed"))
        self.assertEqual((self.finish(receiver), self.requests("publish")), (sum(range(COUNT)), 1))

    def test_addressed_and_sealed_lines_share_requests(self):
        for words, op, requests in ((), "publish", 1), (("--sealed",), "publish.sealed", 4):
            with self.subTest(op), tempfile.TemporaryFile() as lines:
                self.start_host()
                lines.write(b"\n".join(PAYLOADS) + b"\n")
                lines.seek(0)
                messages = self.client.subscribe("t")
                said = subprocess.check_output([COMMAND, "--socket", self.proxy.path, "publish", "t", "--lines",
                                                "--json", "--to", self.key, *words], stdin=lines, timeout=3 * PATIENCE)
                self.assertEqual((json.loads(said)["hosts"], self.requests(op)), (1, requests))
                got = [messages.receive(PATIENCE) for _ in PAYLOADS]
                self.assertEqual([(each.payload, each.sealed) for each in got],
                                 [(each, bool(words)) for each in PAYLOADS])

    def test_c_asks_without_waiting_for_the_daemon(self):
        self.start_host()
        responder = self.start("c", "receive", "request", self.host.path)
        self.finish(self.start("c", "send", "request"))
        self.assertEqual(self.finish(responder), sum(range(COUNT)))
        self.proxy.requests, self.proxy.reply = b"", lambda _: b""
        self.start("c", "send", "request")
        eventually(lambda: self.requests("ask") == 64, "64 requests without a reply")

    def test_c_confirms_and_replies_without_waiting_for_the_daemon(self):
        for feature, op in ("group", "confirm"), ("request", "reply"):
            with self.subTest(op):
                self.start_host()
                self.start("c", "receive", feature)
                self.proxy.reply = lambda data: re.sub(rb'{"id":\d+,"ok":true[^\n]*}\n', b"", data)
                sender = self.start("c", "send", feature, self.host.path)
                eventually(lambda: self.requests(op) == COUNT, f"each {op}")
                self.finish(sender)


if __name__ == "__main__":
    machine.main("go", "node")
