"""Questions, messages to some hosts and values, by the Python module and the C library, with real daemons."""
import ctypes
import functools
import logging
import os
import threading
import time
import unittest

from support import sanitizer_runtime
from support.harness import Case
from support.python_client import hearsay
from support.waiting import eventually


class Asking(Case):
    def setUp(self):
        super().setUp()
        self.alpha, self.beta, self.gamma = self.network_of("alpha", "beta", "gamma")
        self.beta.call("tags.set", tags=["role=web"])
        eventually(lambda: self.alpha.members()["beta"]["tags"] == {"role": "web"}, "beta's tag")

    def path(self, daemon):
        return f"{daemon.folder}/api"

    def worker(self, daemon, function, topics="load"):
        """hearsay.answer() for as long as the daemon runs; returns when it has begun."""
        began = threading.Event()

        def work():
            began.set()
            try:
                hearsay.answer(topics, function, path=self.path(daemon))
            except hearsay.Error:
                pass  # the test is over
        threading.Thread(target=work, daemon=True).start()
        began.wait(5)
        eventually(lambda: self.ask(daemon, to=daemon.name)[daemon.name].status != "nobody", "it to answer")

    def ask(self, daemon, topic="load", payload=b"", **options):
        return {answer.name: answer
                for answer in hearsay.ask(topic, payload, path=self.path(daemon), **options)}

    # ---- Python

    def test_every_host_answers_and_what_fails_or_is_not_there_is_told(self):
        self.worker(self.alpha, lambda question: b"alpha: " + question.payload)
        self.worker(self.beta, lambda question: 1 // 0)
        with self.assertLogs("hearsay"):
            asked = hearsay.ask("load", b"/var", path=self.path(self.gamma))
            answers = {answer.name: answer for answer in asked}
        self.assertEqual((asked.hosts, asked.too_old, asked.missing), (3, [], ["beta"]))
        self.assertEqual((answers["alpha"].status, answers["alpha"].text()), ("ok", "alpha: /var"))
        self.assertEqual(answers["beta"].status, "error")
        self.assertIn("ZeroDivisionError", answers["beta"].text())
        self.assertEqual((answers["gamma"].status, answers["gamma"].payload), ("nobody", b""))
        self.assertEqual(answers["alpha"].host, self.alpha.call("key")["node"])

    def test_a_host_that_left_before_is_named_and_is_not_missing(self):
        self.gamma.call("leave")
        eventually(lambda: self.alpha.members()["gamma"]["state"] == "left", "the goodbye")
        asked = hearsay.ask("load", path=self.path(self.alpha))
        self.assertEqual(sorted(answer.name for answer in asked), ["alpha", "beta"])
        self.assertEqual((asked.missing, asked.left), ([], ["gamma"]))

    def test_who_is_silent_or_answers_late_twice_or_too_much(self):
        with hearsay.questions("load", path=self.path(self.alpha)) as questions:
            asked = hearsay.ask("load", to="alpha", timeout=0.5, path=self.path(self.beta))
            question = next(questions)
            self.assertLessEqual(question.timeout, 0.5)
            self.assertEqual([answer.status for answer in asked], ["silent"])
            self.assertEqual(asked.missing, ["alpha"])
            time.sleep(1)  # alpha counts the timeout from the arrival, so it expires after beta
            with self.assertLogs("hearsay") as log:
                questions.reply(question, "late")
                asked = hearsay.ask("load", to="alpha", path=self.path(self.beta))
                question = next(questions)
                with self.assertRaisesRegex(ValueError, "at most 1 MiB"):
                    questions.reply(question, bytes((1 << 20) + 1))
                questions.reply(question, bytes(range(256)) * 4096)
                questions.reply(question, "twice")
                self.assertEqual([answer.payload for answer in asked], [bytes(range(256)) * 4096])
                second = hearsay.ask("load", to="alpha", path=self.path(self.beta))
                questions.reply(next(questions), "well")
                self.assertEqual([answer.text() for answer in second], ["well"])
                eventually(lambda: questions.receive(timeout=0.1) or
                           sum("was refused" in line for line in log.output) == 2, "both to be refused")

    def test_a_worker_goes_on_when_the_daemon_is_back(self):
        self.worker(self.alpha, lambda question: "here")
        self.alpha.stop()
        self.alpha.start()
        eventually(lambda: self.ask(self.alpha, to="alpha")["alpha"].status == "ok", "it to answer again")

    def test_a_message_to_some_hosts_comes_there_alone(self):
        with hearsay.Client(self.path(self.alpha)) as client, \
                hearsay.subscribe("t", path=self.path(self.beta)) as at_beta, \
                hearsay.subscribe("t", path=self.path(self.gamma)) as at_gamma:
            for send in (client.publish, client.post, functools.partial(hearsay.ask, path=self.path(self.alpha))):
                self.assertRaisesRegex(ValueError, "`to` is empty", send, "t", "for nobody", to=[])
            for to in ("role=wbe", "!role=wbe"):
                self.assertRaisesRegex(hearsay.Refused, "no host matches", client.publish, "t", "a slip", to=to)
            sent = client.publish("t", "for web", to=["role=web"])
            client.publish("t", "for all")
            message = at_beta.receive(20)
            self.assertEqual((message.id, message.text(), message.to), (sent, "for web", ("role=web",)))
            self.assertEqual(at_gamma.receive(20).text(), "for all")
            with self.assertRaises(hearsay.Refused) as refused:
                client.publish("t", "x", to="nobody-knows-it")
            self.assertEqual(refused.exception.code, "no_such_member")

    def test_what_one_host_sets_another_gets_until_it_is_unset(self):
        with hearsay.Client(self.path(self.alpha)) as a, hearsay.Client(self.path(self.beta)) as b:
            self.assertIsNone(b.get("db/primary"))
            with hearsay.watch("db/*", path=self.path(self.gamma)) as watched:
                a.set("db/primary", "db3 \u00e4")
                value = watched.receive(20)
                self.assertEqual((value.key, value.value, value.label), ("db/primary", "db3 \u00e4", "alpha"))
                eventually(lambda: b.get("db/primary") == "db3 \u00e4", "beta to know it")
                b.set("db/primary", "db4")
                self.assertEqual(watched.receive(20).value, "db4")
                eventually(lambda: [one.label for one in a.values("db/*")] == ["beta", "alpha"], "both")
                b.unset("db/primary")
                gone = watched.receive(20)
                self.assertEqual((gone.value, gone.label), (None, "beta"))
                self.gamma.stop()
                a.unset("db/primary")
                a.set("db/other", "1")
                self.gamma.start()
                news = {(one.key, one.value) for one in (watched.receive(20), watched.receive(20))}
                self.assertEqual(news, {("db/primary", None), ("db/other", "1")})
            with self.assertRaises(hearsay.Refused) as refused:
                b.unset("db/primary")
            self.assertEqual(refused.exception.code, "no_such_value")
            with self.assertRaises(hearsay.Refused) as refused:
                b.set("db/primary", "x" * 900)
            self.assertEqual(refused.exception.code, "bad_value")

    def test_a_value_that_is_held_is_there_as_long_as_its_holder(self):
        with hearsay.Client(self.path(self.beta)) as b:
            with hearsay.hold("leader", "a", path=self.path(self.alpha)):
                before, = eventually(lambda: b.values("leader"), "beta to know it")
                self.assertEqual((before.value, before.label), ("a", "alpha"))
                self.alpha.stop()
                self.alpha.start()
                eventually(lambda: any(one.since > before.since for one in b.values("leader")),
                           "it to be set again")
            eventually(lambda: b.get("leader") is None, "it to be gone")

    # ---- C

    def test_a_c_program_asks_answers_and_sets(self):
        alpha, beta = Library(self.path(self.alpha)), Library(self.path(self.beta))
        self.addCleanup(alpha.close)
        self.addCleanup(beta.close)
        beta.call("answer", texts("load"), 1)
        alpha.call("ask", texts("role=web"), 1, b"load", b"/var", 4, 5000, None)
        self.assertEqual(alpha.reached(), (1, b""))
        question = beta.next()
        self.assertEqual((question.kind, question.topic, question.content()), (QUESTION, b"load", b"/var"))
        beta.call("reply", question.id, b"0.7", 3, 0)
        answer = alpha.next()
        self.assertEqual((answer.kind, answer.event, answer.label, answer.content()),
                         (ANSWER, b"ok", b"beta", b"0.7"))
        end = alpha.next()
        self.assertEqual((end.kind, end.event, end.missed), (ASKED, b"asked", 0))

        beta.call("subscribe", texts("t"), 1)
        alpha.call("publish_to", texts("role=web", "gamma"), 2, b"t", b"x", 1, None, None)
        self.assertEqual(alpha.reached(), (2, b""))
        self.assertEqual(beta.next().content(), b"x")

    def test_a_c_program_sets_gets_and_watches(self):
        alpha, beta = Library(self.path(self.alpha)), Library(self.path(self.beta))
        self.addCleanup(beta.close)
        beta.call("watch", texts("db/*"), 1)
        alpha.call("set", b"db/primary", b"db3", ctypes.byref(SetOptions(0, 1)))
        value = beta.next()
        self.assertEqual((value.kind, value.topic, value.content(), value.label),
                         (VALUE, b"db/primary", b"db3", b"alpha"))
        got = ctypes.c_char_p()
        beta.call("get", b"db/primary", ctypes.byref(got))
        self.assertEqual(got.value, b"db3")
        alpha.close()
        self.assertIsNone(beta.next().payload)
        beta.call("get", b"db/primary", ctypes.byref(got))
        self.assertIsNone(got.value)
        beta.call("set", b"db/primary", b"db4", None)
        self.assertEqual(beta.next().content(), b"db4")
        beta.call("unset", b"db/primary")
        self.assertIsNone(beta.next().payload)


class WithoutNetwork(Case):
    def test_the_run_of_a_c_program_is_refused(self):
        alpha = Library(f"{self.daemon('alpha').start().folder}/api")
        self.addCleanup(alpha.close)
        host = (ctypes.c_void_p * 8)()  # room for a hearsay_run_host
        with self.assertRaisesRegex(AssertionError, "in no network"):
            alpha.call("run", texts("true"), 1, None, None)
            for _ in range(3):  # the host may be listed first
                alpha.call("run_next", host, 20_000)


ANSWER, ASKED, QUESTION, VALUE = range(5, 9)


class SetOptions(ctypes.Structure):
    _fields_ = [("lifetime_ms", ctypes.c_uint32), ("while_connected", ctypes.c_int)]


class Item(ctypes.Structure):
    """hearsay_item."""
    _fields_ = [("kind", ctypes.c_int), *((name, ctypes.c_char_p) for name in (
        "line", "event", "id", "topic", "publisher", "name", "created")),
        ("epoch", ctypes.c_uint64), ("seq", ctypes.c_uint64), ("lifetime", ctypes.c_double),
        ("hops", ctypes.c_int), ("repeat", ctypes.c_int), ("payload", ctypes.c_void_p),
        ("payload_size", ctypes.c_size_t), ("missed", ctypes.c_uint64), ("label", ctypes.c_char_p)]

    def content(self):
        return ctypes.string_at(self.payload, self.payload_size)


def texts(*words):
    return (ctypes.c_char_p * len(words))(*(word.encode() for word in words))


class Library:
    """The shared library as a C program has it."""

    def __init__(self, path):
        self.library = ctypes.CDLL(os.environ["HEARSAY_LIBRARY"])
        self.library.hearsay_new.restype = ctypes.c_void_p
        self.library.hearsay_error_text.restype = ctypes.c_char_p
        self.library.hearsay_reached.restype = ctypes.c_size_t
        self.handle = ctypes.c_void_p(self.library.hearsay_new())
        self.call("connect", path.encode())

    def call(self, name, *values):
        code = getattr(self.library, f"hearsay_{name}")(self.handle, *values)
        assert code == 0, (name, code, self.library.hearsay_error_text(self.handle))

    def next(self):
        item = Item()
        self.call("next", ctypes.byref(item), 20_000)
        return item

    def reached(self):
        too_old = ctypes.c_char_p()
        return self.library.hearsay_reached(self.handle, ctypes.byref(too_old)), too_old.value

    def close(self):
        self.library.hearsay_free(self.handle)


if __name__ == "__main__":
    sanitizer_runtime.load_into_python()
    logging.basicConfig(level=logging.CRITICAL)
    unittest.main(verbosity=2)
