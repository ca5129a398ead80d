"""Headers on messages, questions and answers, through the local API of real daemons."""
import base64
import json
import time
import unittest

from support.api import Refused
from support.bad_days import come_back
from support.harness import Case, key_of
from support.waiting import eventually

TRACE = {"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "content-type": 'a"\\/ü', "size": ""}
MOST = {f"h{number:02}": "v" * 125 for number in range(16)}
DAY = 86400


def read(api, count):
    """So many (payload, headers), with runs taken apart."""
    got = []
    while len(got) < count:
        head, payload = api.read_event()
        assert head["event"] in ("message", "messages"), head
        payloads = iter([api.file.read(size) for size in head["sizes"]] if "sizes" in head else [payload])
        for entry in head.get("messages", [head]):
            got += [(next(payloads), entry.get("headers")) for _ in range(entry.get("count", 1))]
    return got


class Headers(Case):
    def connect(self, daemon, op="ping", **keys):
        api = daemon.api()
        self.addCleanup(api.close)
        api.call(op, **keys)
        return api

    def test_different_headers_share_a_signature_and_reach_every_kind_of_reader(self):
        alpha, beta = self.network_of("alpha", "beta")
        time.sleep(1)  # until then each such batch is copied, in case there are older hosts
        kinds = ({}, {"batch": True}, {"runs": True}, {"ordered": True, "runs": True}, {"name": "durable"})
        readers = [self.connect(beta, "subscribe", topics=["jobs"], **kind) for kind in kinds]
        readers.append(self.connect(alpha, "subscribe", topics=["jobs"]))
        sent = [(b"%3d" % number, None if number % 7 < 2 else {"traceparent": str(number // 2)})
                for number in range(300)]
        api = self.connect(alpha)
        api.sock.sendall(b"".join(json.dumps({"op": "publish", "topic": "jobs", "size": 3, "headers": headers}).encode()
                                  + b"\n" + payload for payload, headers in sent))
        self.assertTrue(all(api.read()[0]["ok"] for _ in sent))
        self.assertLess(alpha.call("status")["counters"]["batches_published"], 30)
        api.ask(b"ab", op="publish", topic="jobs", sizes=[1, 1], headers={"Content-Type": "x"})
        sent += [(b"a", {"content-type": "x"}), (b"b", {"content-type": "x"})]
        for reader in [*readers, self.connect(beta, "subscribe", topics=["jobs"], since=60, runs=True)]:
            self.assertEqual(read(reader, len(sent)), sent)
        come_back(beta, alpha)
        self.assertEqual(read(self.connect(beta, "subscribe", topics=["jobs"], name="durable"), len(sent)), sent)

    def test_every_kind_of_message_has_them_and_sealed_ones_hide_them(self):
        alpha, beta, gamma = self.network_of("alpha", "beta", "gamma")
        reader, to = self.connect(beta, "subscribe", topics=["t"]), [key_of(beta)]
        sent = []
        for op, options, size in (("publish", {}, 1 << 20), ("publish", {"to": to}, 0),
                                  ("publish", {"lifetime": DAY}, 65536 - 2096), ("publish.sealed", {"to": to}, 5),
                                  ("publish.sealed", {"to": to, "lifetime": DAY}, 5)):
            for headers in (TRACE, MOST, {"secret": op + "-marker"}, {}):
                sent.append((bytes([len(sent)]) * size, headers or None))
                alpha.call(op, sent[-1][0], topic="t", headers=headers, **options)
                self.assertEqual(read(reader, 1), sent[-1:], (op, options))
        self.assertCountEqual(read(self.connect(beta, "subscribe", topics=["t"], since=60), len(sent)), sent)

        def kept(daemon, **options):
            return daemon.call("kept", **options)["kept"]
        eventually(lambda: len(kept(gamma)) == 8, "gamma to hold them")
        self.assertCountEqual([(base64.b64decode(each["payload_base64"]), each.get("headers"))
                               for each in kept(beta, payloads=True)], sent[8:12] + sent[16:])
        self.assertFalse([each for each in kept(beta) if "headers" in each])
        self.assertFalse([each for each in kept(gamma, payloads=True) if each.get("sealed") and "headers" in each])
        gamma.stop()
        on_disk = (gamma.state / "kept").read_bytes()
        self.assertIn(b"publish-marker", on_disk)
        self.assertNotIn(b"publish.sealed-marker", on_disk)

    def test_questions_and_answers_have_their_own(self):
        alpha, beta = self.network_of("alpha", "beta")
        asker = self.connect(alpha)
        for host in (beta, alpha):
            responder, to = self.connect(host, "answer", topics=["price"]), [key_of(host)]
            for op, one in (("ask", False), ("ask.sealed", False), ("ask", True), ("ask.sealed", True)):
                for asked, answered in ((TRACE, MOST), (None, TRACE), (MOST, None)):
                    asker.call(op, b"?", topic="price", to=to, one=one, headers=asked)
                    head, payload = responder.next_event("question")
                    self.assertEqual((payload, head.get("headers")), (b"?", asked))
                    with self.assertRaisesRegex(Refused, "bad_headers"):  # and it can still be answered
                        responder.call("reply", b"!", question=head["question"], headers={"": ""})
                    responder.call("reply", b"!", question=head["question"], headers=answered)
                    head, payload = asker.next_event("answer")
                    self.assertEqual((payload, head.get("headers")), (b"!", answered))

    def test_an_answer_that_is_refused_does_not_give_its_sealed_headers_away(self):
        alpha, beta = self.network_of("alpha", "beta")
        asker, responder = self.connect(alpha), self.connect(beta, "answer", topics=["price"])
        asker.call("ask.sealed", b"?", topic="price", to=[key_of(beta)])
        question = responder.next_event("question")[0]["question"]
        with self.assertRaisesRegex(Refused, "payload_too_large"):
            responder.call("reply", bytes(1 << 20), question=question, headers=TRACE)
        head, _ = asker.next_event("answer")
        self.assertEqual((head["status"], head.get("headers")), ("error", None))

    def test_what_breaks_a_rule_is_refused_and_the_connection_goes_on(self):
        alpha, = self.network_of("alpha")
        api = self.connect(alpha)
        for headers in ({"": "x"}, {"a b": "x"}, {"ü": "x"}, {"n" * 65: "x"}, {"a": "x\n"}, {"a": "\0"}, {"a": "\x7f"},
                        {"a": "\x85"}, {"a": 1}, {"a": None}, {"a": ["x"]}, {"a": {"b": "x"}}, {"a": "x", "A": "y"},
                        {"a": "v" * 2048}, {str(number): "" for number in range(17)}, ["a"], "a=b", 1, True):
            with self.subTest(headers), self.assertRaisesRegex(Refused, "^bad_headers"):
                api.call("publish", b"payload", topic="t", headers=headers)
        with self.assertRaisesRegex(Refused, "payload_too_large.*headers"):
            api.call("publish", bytes(65536), topic="t", lifetime=DAY, headers=TRACE)
        api.call("publish", b"payload", topic="t", headers={"n" * 64: "v" * 1984})
        self.assertEqual(alpha.call("status")["counters"]["messages_published"], 1)


if __name__ == "__main__":
    unittest.main()
