"""`ask` with "one", on the socket of real daemons: who is chosen, and when another is tried."""
import collections
import fnmatch
import itertools
import select
import signal
import time
import unittest

from support.api import Refused
from support.harness import Case, alive, key_of
from support.waiting import eventually

KEY = "hearsay/answers"


def is_announced(topic, announcement):
    return any(fnmatch.fnmatchcase(topic, pattern) for pattern in announcement.splitlines())


class OneReply(Case):
    def connection(self, daemon):
        api = daemon.api()
        self.addCleanup(api.close)
        return api

    def responder(self, daemon, seen_by, topics=("price",)):
        api = self.connection(daemon)
        api.call("answer", topics=list(topics))
        api.name = daemon.name
        eventually(lambda: any(value["name"] == daemon.name and is_announced(topics[0], value["value"])
                               for value in seen_by.call("get", keys=[KEY])["values"]), "the announcement")
        return api

    def announcers(self, daemon):
        return {value["name"] for value in daemon.call("get", keys=[KEY])["values"]}

    def taker(self, responders):
        """The responder that gets the next question, and that question."""
        ready = select.select([api.sock for api in responders], [], [], 10)[0]
        api = next(api for api in responders if api.sock in ready)
        return api, api.next_event("question")[0]

    def outcome(self, asker, reply):
        """The one answer, which `asked` must follow."""
        (answer, payload), (end, _) = asker.read_event(), asker.read_event()
        self.assertEqual([(event["event"], event["question"]) for event in (answer, end)],
                         [("answer", reply["question"]), ("asked", reply["question"])])
        return answer["status"], answer["label"], payload

    def refusal(self, asker, op="ask", **keys):
        with self.assertRaises(Refused) as refused:
            asker.call(op, b"", **{"topic": "price", "one": True, **keys})
        return refused.exception.code

    def test_questions_are_spread_and_avoid_a_busy_host(self):
        a, b, c = self.network_of("a", "b", "c")
        asker, responders = self.connection(a), [self.responder(b, a), self.responder(c, a, ["pri*"])]

        def ask(**keys):
            reply = asker.call("ask", b"", topic="price", one=True, **keys)
            self.assertEqual(reply["hosts"], 1)
            api, question = self.taker(responders)
            api.call("reply", b"7", question=question["question"])
            self.assertEqual(self.outcome(asker, reply), ("ok", api.name, b"7"))
            return api.name
        counts = collections.Counter(ask() for _ in range(20))
        self.assertTrue(8 <= counts["b"] <= 12, counts)
        self.assertEqual({ask(**{"except": ["b"]}) for _ in range(4)}, {"c"})
        asker.call("ask", b"", topic="price", one=True, timeout=60)
        busy, _ = self.taker(responders)
        self.assertNotIn(busy.name, {ask() for _ in range(6)})

    def test_no_responder_is_an_error_and_announcements_stay_out_of_sight(self):
        a, b = self.network_of("a", "b")
        asker = self.connection(a)
        self.assertEqual(self.refusal(asker), "no_responders")
        responder = self.responder(b, a)
        self.assertEqual(self.refusal(asker, to=["a"]), "no_responders")
        self.assertEqual(self.refusal(asker, to=["nosuch"]), "no_such_member")
        self.assertEqual(self.refusal(asker, one=False, retry=True), "bad_request")
        self.assertEqual(self.refusal(asker, topic="hearsay/run"), "bad_request")
        self.assertEqual(a.call("get")["values"] + b.call("get", keys=["*"])["values"], [])
        with self.assertRaisesRegex(Refused, "reserved"):
            b.call("set", key=KEY, value="*")
        with b.api() as user:
            for n in range(256):
                user.call("set", key=f"k{n}", value="", while_connected=True)
        responder.close()
        eventually(lambda: not self.announcers(a), "the announcement to end")
        began = time.monotonic()
        self.assertEqual(self.refusal(asker, timeout=60), "no_responders")
        self.assertLess(time.monotonic() - began, 2)

    def test_a_question_that_may_have_been_started_is_repeated_only_with_retry(self):
        a, b, c = self.network_of("a", "b", "c")
        asker = self.connection(a)
        responders = [self.responder(host, a) for host in (b, b, b, c, c, c)]
        key = key_of(b)
        for op, keys in (("ask", {}), ("ask.sealed", {"to": [key]})):
            reply = asker.call(op, b"", topic="price", one=True, **keys)
            first, _ = self.taker(responders)
            responders.remove(first)
            first.close()
            self.assertEqual(self.outcome(asker, reply),
                             ("error", first.name, b"the program that answers has ended"))
            self.assertTrue(all(api.is_silent(0.02) for api in responders))
        responders += [self.responder(b, a)]
        for ends in (True, False):  # else it stays silent
            reply = asker.call("ask", b"", topic="price", one=True, retry=True, timeout=10 if ends else 2)
            first, _ = self.taker(responders)
            responders.remove(first)
            if ends:
                first.close()
            second, question = self.taker(responders)
            self.assertNotEqual(second.name, first.name)
            second.call("reply", b"no", question=question["question"], failed=True)
            self.assertEqual(self.outcome(asker, reply), ("error", second.name, b"no"))

    def test_retry_reaches_a_second_responder_of_the_same_host(self):
        a, b = self.network_of("a", "b")
        asker = self.connection(a)
        for (host, op), ends in itertools.product(((a, "ask"), (b, "ask.sealed")), (True, False)):
            with self.subTest(host=host.name, op=op, ends=ends):
                keys = {"topic": f"{host.name}/{op}/{ends}", "one": True, "retry": True, "to": [key_of(host)]}
                responders = [self.responder(host, a, [keys["topic"]]) for _ in range(2)]
                reply = asker.call(op, b"?", timeout=10 if ends else 2, **keys)
                first, _ = self.taker(responders)
                responders.remove(first)
                if ends:
                    first.close()
                second, question = self.taker(responders)
                second.call("reply", b"7", question=question["question"])
                self.assertEqual(self.outcome(asker, reply), ("ok", host.name, b"7"))

    def test_retry_reaches_a_responder_that_holds_an_equal_request(self):
        a, = self.network_of("a")
        askers, responders = [self.connection(a) for _ in range(2)], [self.responder(a, a) for _ in range(2)]
        replies = [asker.call("ask", b"A-17", topic="price", one=True, retry=True) for asker in askers]
        ending, staying = responders
        self.taker([ending])
        questions = [self.taker([staying])[1]]
        ending.close()
        questions.append(self.taker([staying])[1])
        for question in questions:
            staying.call("reply", b"7", question=question["question"])
        for asker, reply in zip(askers, replies):
            self.assertEqual(self.outcome(asker, reply), ("ok", "a", b"7"))

    def test_retry_never_gives_a_lone_responder_a_second_copy(self):
        a, b = self.network_of("a", "b")
        asker, lone = self.connection(a), self.responder(b, a)
        reply = asker.call("ask", b"", topic="price", one=True, retry=True, timeout=0.6)
        self.taker([lone])
        self.assertEqual(self.outcome(asker, reply), ("silent", "b", b""))
        self.assertTrue(lone.is_silent(0.02))
        reply = asker.call("ask", b"", topic="price", one=True, retry=True)
        self.taker([lone])
        lone.close()
        self.assertEqual(self.outcome(asker, reply), ("error", "b", b"the program that answers has ended"))

    def test_a_responder_that_hangs_gets_no_more_while_another_is_idle(self):
        a, b, c = self.network_of("a", "b", "c")
        for hosts, ending in (((b, c), "timeout"), ((b, c), "retry"), ((b, c), "hang-up"), ((b, b), "timeout")):
            with self.subTest(hosts=[host.name for host in hosts], ending=ending):
                topic = f"{hosts[1].name}/{ending}"
                keys = {"topic": topic, "one": True}
                responders = [self.responder(host, a, [topic]) for host in hosts]
                asker = self.connection(a)
                asker.call("ask", b"", timeout=0.5 if ending == "timeout" else 2, retry=ending == "retry", **keys)
                hung, _ = self.taker(responders)
                (good,) = (api for api in responders if api is not hung)
                if ending == "retry":
                    good.call("reply", b"7", question=good.next_event("question")[0]["question"])
                if ending != "hang-up":
                    asker.next_event("asked")
                asker.close()
                self.assertTrue(hung.is_silent(0.1))  # its own daemon has given the question up by then
                asker = self.connection(a)
                for _ in range(6):
                    reply = asker.call("ask", b"", **keys)
                    taker, question = self.taker(responders)
                    self.assertIs(taker, good)
                    good.call("reply", b"7", question=question["question"])
                    self.assertEqual(self.outcome(asker, reply)[0], "ok")

    def test_a_host_that_cannot_take_it_is_passed_over(self):
        a, b, c = self.network_of("a", "b", "c")
        asker, good = self.connection(a), self.responder(c, a)
        # Too many to announce, so b seems to answer "price/*".
        self.responder(b, a, [f"price/{n:03}/{'x' * 40}" for n in range(256)])
        topic = "price/000"
        good.call("answer", topics=[topic])
        eventually(lambda: any(v["value"] == topic for v in a.call("get", keys=[KEY])["values"]), "c's topic")
        for _ in range(4):
            reply = asker.call("ask.sealed", b"?", topic=topic, one=True, to=[key_of(b), key_of(c)])
            question, payload = good.next_event("question")
            self.assertEqual((question["sealed"], payload), (True, b"?"))
            good.call("reply", b"7", question=question["question"])
            self.assertEqual(self.outcome(asker, reply), ("ok", "c", b"7"))
        reply = asker.call("ask", b"", topic=topic, one=True, to=["b"])
        self.assertEqual(self.outcome(asker, reply), ("nobody", "b", b""))

    def test_a_host_that_may_not_announce_is_found_and_an_acl_holds_for_the_asker(self):
        a, b, c = self.network_of("a", "b", "c")
        for topic in ("hearsay/*", "secret"):
            a.call("network.allow", topic=topic, roles=["ops"])
        for host in (b, c):
            eventually(lambda h=host: len(h.call("network.rules")["topics"]) >= 2, "the rules")
        asker, responder = self.connection(b), self.connection(c)
        responder.call("answer", topics=["price", "secret"])
        for _ in range(3):
            reply = asker.call("ask", b"", topic="price", one=True)
            responder.call("reply", b"7", question=responder.next_event("question")[0]["question"])
            self.assertEqual(self.outcome(asker, reply), ("ok", "c", b"7"))
        self.assertEqual(self.announcers(b), set())
        self.assertEqual(self.refusal(asker, topic="secret"), "no_role")

    def test_a_leaf_answers_and_asks_right_after_its_start(self):
        (a,) = self.network_of("a")
        leaf = self.daemon("pi", '[flood]\nleaf = true\ntopics = ["alarm/*"]\n').start()
        leaf.call("network.join", token=a.call("network.token")["token"], seeds=[a.address()])
        eventually(lambda: alive(a) == {"a", "pi"}, "the leaf")
        hub = self.responder(a, leaf, ["stock"])
        on_leaf = self.responder(leaf, a)
        reply = hub.call("ask", b"", topic="price", one=True)
        on_leaf.call("reply", b"7", question=on_leaf.next_event("question")[0]["question"])
        self.assertEqual(self.outcome(hub, reply), ("ok", "pi", b"7"))
        leaf.stop()
        a.process.send_signal(signal.SIGSTOP)
        self.addCleanup(a.process.send_signal, signal.SIGCONT)
        asker = self.connection(leaf.start())
        asker.sock.sendall(b'{"op":"ask","topic":"stock","one":true,"size":0}\n')
        self.assertTrue(asker.is_silent(0.2), "it cannot know yet")
        a.process.send_signal(signal.SIGCONT)
        reply, _ = asker.read()
        hub.call("reply", b"3", question=hub.next_event("question")[0]["question"])
        self.assertEqual(self.outcome(asker, reply), ("ok", "a", b"3"))


if __name__ == "__main__":
    unittest.main()
