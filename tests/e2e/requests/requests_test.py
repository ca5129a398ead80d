"""Requests that carry a gateway, on the socket of real daemons: direct, many at once, and at most once."""
import contextlib
import json
import pathlib
import signal
import socket
import time
import unittest

from support.api import Refused
from support.bad_days import link, set_clock
from support.harness import Case, alive, key_of
from support.waiting import eventually


def send(api, payload=b"", **request):
    api.sock.sendall(json.dumps({**request, "size": len(payload)}).encode() + b"\n" + payload)


def counter(daemon, name):
    return daemon.call("status")["counters"][name]


def spooled_mib(daemon):
    """The size of the file of unread answers, which has no name."""
    for descriptor in pathlib.Path(f"/proc/{daemon.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if descriptor.readlink().name.startswith("answers."):
                return descriptor.stat().st_size >> 20
    return 0


class Requests(Case):
    def connection(self, daemon):
        api = daemon.api()
        self.addCleanup(api.close)
        return api

    def responder(self, daemon, seen_by, topic="price", **keys):
        api = self.connection(daemon)
        api.call("answer", topics=[topic], **keys)
        eventually(lambda: any(value["name"] == daemon.name and topic in value["value"].split()
                               for value in seen_by.call("get", keys=["hearsay/answers"])["values"]), "its topics")
        return api

    def round_trip(self, asker, responder, payload=b"", topic="price", op="ask", **keys):
        asker.call(op, payload, topic=topic, **keys)
        question, got = responder.next_event("question")
        self.assertEqual(got, payload)
        responder.call("reply", payload[::-1], question=question["question"])
        answer, got = asker.next_event("answer")
        self.assertEqual((answer["status"], got), ("ok", payload[::-1]))

    def test_a_host_without_a_part_in_them_stores_nothing(self):
        a, b, c = self.network_of("a", "b", "c")
        asker, responder = self.connection(a), self.responder(b, a)
        for number in range(12):
            keys = ({"one": True}, {"to": ["b"]}, {"op": "ask.sealed", "to": [key_of(b)]})[number % 3]
            self.round_trip(asker, responder, bytes(range(256)) * 1024, timeout=60, **keys)
            if number == 0:  # on a busy machine the first may not wait long enough for its link
                eventually(lambda: counter(b, "direct_links_opened"), "the link")
                time.sleep(0.2)
                before = counter(c, "bytes_received")
        self.assertLess(counter(c, "bytes_received") - before, 256 << 10)

    def test_ten_thousand_are_open_at_one_service_and_another_is_unaffected(self):
        a, b = self.network_of("a", "b")
        asker, slow, quick = self.connection(a), self.responder(b, a, "slow", limit=100), self.responder(b, a)
        for _ in range(10):
            for _ in range(1000):
                send(asker, op="ask", topic="slow", one=True, timeout=600)
            self.assertTrue(all(asker.read()[0]["ok"] for _ in range(1000)))
        self.round_trip(asker, quick, one=True)
        statuses = []
        for _ in range(100):
            for question in [slow.next_event("question")[0] for _ in range(100)]:
                send(slow, op="reply", question=question["question"])
            statuses += [asker.next_event("answer")[0]["status"] for _ in range(100)]
        self.assertEqual(statuses, ["ok"] * 10_000)

    def test_large_answers_wait_for_an_asker_that_reads_late(self):
        """More than the daemon keeps in memory. It reads some in between, and has ended its input."""
        a, = self.network_of("a")
        asker, responder = self.connection(a), self.responder(a, a, limit=500)
        asked = [asker.call("ask", b"", topic="price", one=True, timeout=600)["question"] for _ in range(500)]
        asker.sock.shutdown(socket.SHUT_WR)
        self.assertCountEqual([responder.next_event("question")[0]["question"] for _ in asked], asked)

        def payload_of(question):
            return question.encode().ljust(1 << 20, b".")

        for answered, read in ((asked[:400], asked[:100]), (asked[400:], asked[100:])):
            for question in answered:
                responder.call("reply", payload_of(question), question=question)
                # Answers end as `error` once the disk is too far behind (API.md), so wait for a slow one.
                eventually(lambda: spooled_mib(a) >= asked.index(question) - 200, "the disk to keep up")
            for question in read:
                (answer, payload), (end, _) = asker.read(), asker.read()
                self.assertEqual((answer["question"], answer["status"]), (question, "ok"))
                self.assertTrue(payload == payload_of(question))
                self.assertEqual((end["event"], end["question"], end["ok"]), ("asked", question, 1))
        self.assertIsNone(asker.read_event())

    def test_the_responder_hears_of_a_cancellation_only_if_the_asker_means_it(self):
        a, b = self.network_of("a", "b")
        responder = self.responder(b, a, limit=8)
        for keys in ({"one": True}, {"to": ["b"]}, {}):
            for how in ("cancel", "while_connected", "close"):
                with self.subTest(how=how, **keys):
                    asker = self.connection(a)
                    asked = asker.call("ask", b"", topic="price", timeout=600,
                                       while_connected=how == "while_connected", **keys)["question"]
                    question = responder.next_event("question")[0]["question"]
                    self.connection(a).call("cancel", question=asked)  # it is not that connection's
                    self.assertTrue(responder.is_silent(0.05))
                    asker.call("cancel", question=asked) if how == "cancel" else asker.close()
                    if how == "close":
                        self.assertTrue(responder.is_silent(0.1))
                        responder.call("reply", b"", question=question)
                        continue
                    self.assertEqual(responder.next_event("cancelled")[0]["question"], question)
                    with self.assertRaisesRegex(Refused, "no_such_question"):
                        responder.call("reply", b"", question=question)

    def test_thousands_of_cancellations_share_a_few_letters(self):
        a, b = self.network_of("a", "b")
        asker, responder = self.connection(a), self.responder(b, a, limit=2000)
        for _ in range(2000):
            send(asker, op="ask", topic="price", timeout=600, while_connected=True)
        asked = {responder.next_event("question")[0]["question"] for _ in range(2000)}
        for _ in asked:
            asker.next_event("answer")  # of this host, which has no responder
        before = counter(a, "batches_published")
        asker.close()
        self.assertEqual({responder.next_event("cancelled")[0]["question"] for _ in asked}, asked)
        self.assertLess(counter(a, "batches_published") - before, 200)

    def test_what_waits_for_a_draining_responder_goes_to_another(self):
        a, b, c = self.network_of("a", "b", "c")
        asker, leaving = self.connection(a), self.responder(b, a, limit=1)
        for _ in range(5):
            asker.call("ask", b"", topic="price", one=True, timeout=60)
        first = leaving.next_event("question")[0]
        staying = self.responder(c, a)
        leaving.call("answer", topics=[])
        leaving.call("reply", b"", question=first["question"])
        for _ in range(4):
            staying.call("reply", b"", question=staying.next_event("question")[0]["question"])
        self.assertEqual([asker.next_event("answer")[0]["status"] for _ in range(5)], ["ok"] * 5)

    def test_a_request_that_never_got_its_turn_is_retryable(self):
        a, b = self.network_of("a", "b")
        asker, responder = self.connection(a), self.responder(b, a, limit=1)
        asker.call("ask", b"", topic="price", one=True, timeout=60)
        responder.next_event("question")

        def outcome(**keys):
            asker.call("ask", b"", topic="price", timeout=1, **keys)
            answer, text = asker.next_event("answer")
            return answer["status"], answer.get("retryable"), text[:4]
        eventually(lambda: outcome(one=True) == ("error", True, b"busy"), "a refusal that comes in time")
        self.assertEqual(outcome(to=["b"]), ("silent", None, b""))
        self.assertTrue(responder.is_silent(0.05))

    def test_one_slow_reply_gets_no_later_request_refused(self):
        a, = self.network_of("a")
        asker, responder = self.connection(a), self.responder(a, a, limit=1)

        def statuses(count, pause=0):
            for _ in range(count):
                asker.call("ask", b"", topic="price", one=True, timeout=20)
            self.assertEqual([event for event, _ in asker.events if event["event"] == "answer"][:1], [])
            time.sleep(pause)
            for _ in range(count):
                responder.call("reply", b"", question=responder.next_event("question")[0]["question"])
            return {asker.next_event("answer")[0]["status"] for _ in range(count)}
        self.assertEqual([statuses(10), statuses(1, pause=1), statuses(200)], [{"ok"}] * 3)

    def test_a_crash_of_the_responders_daemon_runs_nothing_twice(self):
        self.keeps_ports = True
        a, b, c = self.network_of("a", "b", "c")
        asker, responder = self.connection(a), self.responder(b, a)
        asked = {asker.call("ask", b"", topic="price", timeout=4, **keys)["question"]
                 for keys in [{"one": True}, {"to": ["b"]}, {"except": ["a", "c"]}, {}] * 3}
        self.assertEqual({responder.next_event("question")[0]["question"] for _ in asked}, asked)
        b.stop(signal.SIGKILL)
        time.sleep(0.01)  # the requests are older than the start by the clock too
        responder = self.connection(b.start())
        responder.call("answer", topics=["price"])
        own = self.connection(b)
        own.call("ask", b"", topic="nothing", timeout=1)  # a new one is not taken for a repeat
        while (answer := own.next_event("answer")[0])["name"] != "b":
            pass
        self.assertEqual(answer["status"], "nobody")
        while asked:
            event, _ = asker.read_event()
            if event["event"] == "asked":
                asked.remove(event["question"])
            elif event["name"] == "b":
                self.assertIn(event["status"], ("error", "silent", "gone"))
                self.assertNotIn("retryable", event)
        self.assertTrue(responder.is_silent(0.05))
        eventually(lambda: alive(a) == alive(c) == {"a", "b", "c"}, "all to be back")
        self.round_trip(asker, responder, to=["b"])

    def test_a_request_to_all_that_is_asked_during_a_crash_is_not_refused(self):
        self.keeps_ports = True
        # A start that takes longer than the failure detection would rightly give the answer `gone`.
        a, b = self.network_of("a", "b", config='[link]\ndead_after = "10s"\n')
        self.assertEqual(len(b.memory_files()), 1)
        b.stop()  # after a clean restart the record counts once a neighbour has confirmed the last run
        b.start()
        eventually(lambda: alive(a) == alive(b) == {"a", "b"}, "b to be back")
        asker = self.connection(a)
        for _ in range(2):  # the second crash needs the record that the first restart has written
            b.stop(signal.SIGKILL)
            asked = asker.call("ask", b"", topic="nothing", timeout=20)["question"]
            time.sleep(0.01)  # it is older than the start by the clock
            b.start()
            answer = {}
            while (answer.get("question"), answer.get("name")) != (asked, "b"):
                answer, _ = asker.next_event("answer")
            self.assertEqual(answer["status"], "nobody")
        a.stop()
        self.assertEqual(a.memory_files(), [])

    def test_after_a_power_cut_only_new_requests_run_whatever_the_clock_says(self):
        b, a = self.network_of("b", "a", config="[discovery]\nbeacon = false\nremember = false\n")
        asker, responder = self.connection(a), self.responder(b, a)
        asker.call("ask", b"", topic="price", timeout=120)
        responder.next_event("question")
        for seconds_ahead in (-60, 60):
            b.stop(signal.SIGKILL)
            b.remove_memory_files()
            set_clock(b, seconds_ahead)
            responder = self.connection(b.start())
            responder.call("answer", topics=["price"])
            link(b, a)
            eventually(lambda: alive(a) == {"a", "b"}, "b to be back")
            asked = asker.call("ask", b"", topic="price", timeout=120)["question"]
            self.assertEqual(responder.next_event("question")[0]["question"], asked)
            self.assertTrue(responder.is_silent(0.2))


if __name__ == "__main__":
    unittest.main()
