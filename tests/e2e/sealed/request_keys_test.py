"""A key of a request is honoured or refused, and "sealed" never sends plain text."""
import unittest

from support.api import Refused
from support.sealing import Bystander, SharedNetwork, new_marker, places_with

DAY = 86400


class Keys(SharedNetwork):
    NAMES = ("alpha", "db1", "web1")

    def connect(self, name, op, **keys):
        api = self.enterContext(self.hosts[name].api())
        api.call(op, **keys)
        return api

    def test_a_message_is_sealed_and_no_bystander_has_it(self):
        bystander = Bystander(self.hosts["web1"], self.keeper)
        self.addCleanup(bystander.close)
        reader, to = self.connect("db1", "subscribe", topics=["secret"]), [self.keys["db1"]]
        for lifetime in (None, DAY):
            secret = new_marker()
            reply = self.keeper.call("publish", secret.encode(), topic="secret", to=to, lifetime=lifetime, sealed=True)
            self.assertEqual((reply["recipients"], reply.get("warnings")), (to, None))
            head, payload = reader.next_event("message")
            self.assertEqual((payload.decode(), head.get("sealed")), (secret, True))
            self.assertFalse(places_with(secret, bystander.contents()))

    def test_a_question_and_an_answer_are_sealed(self):
        responder, asker = self.connect("db1", "answer", topics=["price"]), self.connect("alpha", "ping")
        for one in (False, True):
            asker.call("ask", b"?", topic="price", to=[self.keys["db1"]], one=one, sealed=True)
            self.assertIs(responder.next_event("question")[0].get("sealed"), True)
        plain = asker.call("ask", b"?", topic="price", to=[self.keys["db1"]], timeout=60)["question"]
        self.assertNotIn("sealed", responder.next_event("question")[0])
        responder.call("reply", b"42", question=plain, sealed=True)
        head, payload = asker.next_event("answer")
        self.assertEqual((head["question"], payload), (plain, b"42"))

    def test_what_cannot_be_sealed_is_not_sent(self):
        for op, payload, keys in (("publish", b"x", {"topic": "t"}), ("ask", b"x", {"topic": "t"}),
                                  ("set", None, {"key": "k", "value": "x"})):
            with self.subTest(op), self.assertRaisesRegex(Refused, '^bad_request.*("to"|cannot be sealed)'):
                self.keeper.call(op, payload, sealed=True, **keys)
        self.assertEqual(self.keeper.call("get", keys=["k"])["values"], [])

    def test_a_key_of_another_operation_is_refused_and_nothing_is_done(self):
        self.connect("db1", "answer", topics=["echo"])
        to = [self.keys["db1"]]
        kept = self.keeper.call("publish", b"", topic="t", lifetime=DAY)["message"]
        for op, payload, keys in (("publish", b"", {"topic": "t"}),
                                  ("publish", b"", {"topic": "t", "lifetime": DAY, "to": [*to, "a=b"]}),
                                  ("ask", b"", {"topic": "echo", "to": to}),
                                  ("ask", b"", {"topic": "echo", "to": to, "one": True}),
                                  ("status", None, {}),
                                  ("get", None, {"keys": ["a/#"]}),
                                  ("set", None, {"key": "other", "value": "v"}),
                                  ("withdraw", None, {"message": kept}),
                                  ("member.ping", None, {"member": "db1"}),
                                  ("subscribe", None, {"topics": ["t"], "name": "durable"}),
                                  ("subscribe", None, {"topics": ["t"], "group": "workers"})):
            with self.subTest(op, **keys), self.keeper.api() as api:
                with self.assertRaisesRegex(Refused, f'^bad_request: {op} does not take "failed"'):
                    api.call(op, payload, failed=False, **keys)
                self.assertNotIn("warnings", api.call("ping"))
        self.assertEqual([one["id"] for one in self.keeper.call("kept", topics=["t"])["kept"]], [kept])
        self.assertEqual(self.keeper.call("get", keys=["other"])["values"], [])
        with self.assertRaisesRegex(Refused, '^bad_request: publish does not take "queue".*"to_queue"'):
            self.keeper.call("publish", b"job", topic="t", queue="mail")


if __name__ == "__main__":
    unittest.main()
