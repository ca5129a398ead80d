"""The short lines of the local API, on the socket of real daemons."""
import collections
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import threading
import time
import unittest

from support import sanitizer_runtime
from support.harness import Case, key_of
from support.syscalls import is_traced
from support.waiting import eventually


def send(api, payload=None, **request):
    if payload is not None:
        request["size"] = len(payload)
    api.sock.sendall(json.dumps(request).encode() + b"\n" + (payload or b""))


class ShortLines(Case):
    def setUp(self):
        super().setUp()
        self.a, self.b = self.network_of("a", "b1")
        self.asker, self.responder = self.connect(self.a), self.connect(self.b)
        self.responder.call("answer", topics=["price"], limit=8)
        eventually(lambda: self.a.call("get", keys=["hearsay/answers"])["values"], "the announcement")

    def connect(self, daemon):
        api = self.enterContext(daemon.api())
        api.call("short")
        return api

    def ask(self, number, op="ask", **keys):
        send(self.asker, b"?", op=op, id=number, topic="price", one=True, **{"timeout": 60, **keys})

    def question(self):
        return self.responder.next_event("question")[0]["question"]

    def assert_no_more(self, api):
        send(api, op="ping", id="last")
        self.assertEqual(api.read()[0].get("id"), "last")

    def test_a_request_is_one_line_in_each_direction_and_hosts_are_named_once(self):
        for number in range(3):
            self.ask(number, headers={"n": str(number)})
            if number == 0:
                asker = self.responder.read()[0]
                self.assertEqual(asker, {"event": "peer", "peer": asker["peer"], "host": key_of(self.a),
                                         "short": key_of(self.a)[:16], "name": "a", "label": "a"})
            question, payload = self.responder.read()
            self.assertEqual(list(question),
                             ["event", "question", "topic", "peer", "created", "timeout", "user", "headers", "size"])
            self.assertEqual((question["peer"], question["headers"], payload),
                             (asker["peer"], {"n": str(number)}, b"?"))
            send(self.responder, b"42", op="reply", id=number, question=question["question"], headers={"k": "v"})
            if number == 0:
                responder = self.asker.read()[0]
                self.assertEqual((responder["event"], responder["host"], responder["name"]),
                                 ("peer", key_of(self.b), "b1"))
            reply, payload = self.asker.read()
            self.assertGreater(reply.pop("took"), 0)
            self.assertEqual((reply, payload), ({"id": number, "ok": True, "status": "ok", "peer": responder["peer"],
                                                 "headers": {"k": "v"}, "size": 2}, b"42"))
        self.assert_no_more(self.asker)
        self.assert_no_more(self.responder)

    def reply(self):
        while "event" in (line := self.asker.read())[0]:
            self.assertEqual(line[0]["event"], "peer")
        return line

    def test_every_end_of_a_request_is_its_one_reply(self):
        self.ask(1, "ask.sealed", to=[key_of(self.b)])
        send(self.responder, b"no", op="reply", question=self.question(), failed=True)
        reply, payload = self.reply()
        self.assertEqual((reply["id"], reply["status"], payload), (1, "error", b"no"))
        self.ask(2, timeout=0.3, to=["b[1-2]"])
        reply = self.reply()[0]
        self.assertEqual((reply["id"], reply["status"]), (2, "silent"))
        self.assertIn("no host matches b2", reply["warnings"][0])
        send(self.asker, b"", op="ask", id=3, topic="other", one=True)
        self.assertEqual(self.reply()[0]["error"]["code"], "no_responders")
        self.assert_no_more(self.asker)

    def test_a_request_is_cancelled_by_its_id_and_only_by_its_asker(self):
        self.ask(7)
        question = self.question()
        self.connect(self.a).call("cancel", ask=7)
        self.assert_no_more(self.asker)
        for ends in (True, False):
            send(self.asker, op="cancel", id=8, ask=7)
            if ends:
                reply = self.reply()[0]
                self.assertEqual((reply["id"], reply["error"]["code"]), (7, "cancelled"))
            self.assertEqual(self.reply()[0], {"id": 8, "ok": True})
        self.assertEqual(self.responder.next_event("cancelled")[0]["question"], question)
        send(self.responder, b"late", op="reply", id="late", question=question)
        failure = self.responder.read()[0]
        self.assertEqual((failure["id"], failure["error"]["code"]), ("late", "no_such_question"))

    def test_any_id_cancels_its_own_request_and_no_other(self):
        ids = [2**63 + 1, 0, 2**64 - 1, 2**53, 2**63, 2**63 - 1]
        self.ask("no number")
        self.question()
        questions = [self.ask(number) or self.question() for number in ids]
        for number, question in zip(ids, questions):
            send(self.asker, op="cancel", id="cancel", ask=number)
            reply = self.reply()[0]
            self.assertEqual((reply["id"], reply.get("error", {}).get("code")), (number, "cancelled"))
            self.assertEqual(self.reply()[0], {"id": "cancel", "ok": True})
            self.assertEqual(self.responder.next_event("cancelled")[0]["question"], question)
            self.asker.call("cancel", ask=number)
            self.assert_no_more(self.asker)

    def test_the_end_of_the_input_cancels_only_what_asked_for_that(self):
        self.ask(1, while_connected=True)
        self.question()
        self.ask(2)
        stays = self.question()
        self.asker.sock.shutdown(socket.SHUT_WR)
        reply = self.reply()[0]
        self.assertEqual((reply["id"], reply["error"]["code"]), (1, "cancelled"))
        send(self.responder, b"42", op="reply", question=stays)
        self.responder.sock.shutdown(socket.SHUT_WR)
        self.assertEqual(self.reply()[1], b"42")
        for api in (self.asker, self.responder):
            self.assertEqual([event for event in iter(api.read_event, None) if "ok" in event[0]], [])

    def test_a_stopping_daemon_waits_for_the_payload_of_a_reply(self):
        self.ask(1)
        send(self.responder, op="reply", question=self.question(), size=2)
        self.b.process.terminate()
        eventually(lambda: not os.path.exists(self.b.socket), "the stop to begin")
        time.sleep(0.1)  # it looks for open requests every 5 ms
        self.responder.sock.sendall(b"42")
        self.assertEqual(self.reply()[1], b"42")

    def test_a_stopping_daemon_cancels_no_request_that_it_has_taken(self):
        def answer():
            with contextlib.suppress(OSError, ValueError):
                while True:
                    question = self.question()
                    time.sleep(0.002)
                    send(self.responder, b"42", op="reply", question=question)

        def ask(api):
            with contextlib.suppress(BrokenPipeError):
                while True:
                    send(api, b"?", op="ask", topic="price", one=True, while_connected=True)
                    while "ok" not in (line := api.read()[0]):
                        pass
                    outcomes.append(line.get("status", line))

        outcomes = []
        threading.Thread(target=answer, daemon=True).start()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            askers = [pool.submit(ask, self.connect(self.a)) for _ in range(8)]
            eventually(lambda: len(outcomes) > 100, "requests")
            self.a.stop()
            for asker in askers:
                asker.result()
        self.assertEqual([outcome for outcome in outcomes if outcome != "ok"], [])

    def test_no_request_crosses_the_goodbye_of_a_host_that_stops(self):
        def answer(api):
            with contextlib.suppress(OSError, ValueError):
                while True:
                    send(api, b"42", op="reply", question=api.next_event("question")[0]["question"])

        own = self.connect(self.a)
        own.call("answer", topics=["price"], limit=8)
        for api in own, self.responder:
            threading.Thread(target=answer, args=(api,), daemon=True).start()
        outcomes = collections.Counter()
        while self.b.process.poll() is None:
            for number in range(8):
                self.ask(number)
            if outcomes.total() == 80:
                self.b.process.terminate()
            outcomes.update(self.reply()[0].get("status") for _ in range(8))
        self.assertEqual(outcomes.keys(), {"ok"})

    @unittest.skipUnless(shutil.which("strace"), "strace is not installed")
    @unittest.skipIf(sanitizer_runtime.preload(), "a sanitizer makes system calls of its own")
    def test_a_lone_request_costs_each_daemon_one_read_and_one_write_beside_its_datagrams(self):
        def round_trips(count):
            for number in range(count):
                self.ask(number)
                send(self.responder, b"42", op="reply", question=self.question())
                self.assertEqual(self.reply()[1], b"42")

        round_trips(20)
        log, pids = pathlib.Path(self.folder, "calls"), [self.a.process.pid, self.b.process.pid]
        with subprocess.Popen(["strace", "-fqq", "-s0", "-o", log, *(f"-p{pid}" for pid in pids)]) as strace:
            try:
                eventually(lambda: strace.poll() is not None or all(map(is_traced, pids)), "strace to attach")
                if strace.poll() is not None:
                    self.skipTest("strace may not attach")
                round_trips(200)
            finally:
                strace.terminate()
        calls = collections.Counter(re.findall(r"^\d+ +(\w+)\(", log.read_text(), re.MULTILINE))
        # On a busy machine timers run out, and acknowledgements leave alone.
        for waiting in ("epoll_wait", "epoll_pwait", "timerfd_settime", "read", "clock_gettime"):
            del calls[waiting]
        datagrams = calls.pop("sendmmsg") + calls.pop("recvmmsg")
        self.assertLess(datagrams, 3 * 4 * 200)
        self.assertIn(sum(calls.values()), range(4 * 200 - 4, 5 * 200), calls)

    def test_a_request_to_many_keeps_its_events(self):
        asked = self.asker.call("ask", b"", topic="price", to=["b1"], timeout=60)
        send(self.responder, b"42", op="reply", question=self.question())
        answer = self.asker.read()[0]
        self.assertEqual((answer["event"], answer["question"], answer["name"]), ("answer", asked["question"], "b1"))
        self.assertEqual(self.asker.read()[0]["event"], "asked")


if __name__ == "__main__":
    unittest.main()
