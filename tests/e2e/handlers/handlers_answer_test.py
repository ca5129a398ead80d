"""Handlers that answer questions, with real daemons."""
import os
import shutil
import time
import unittest
import unittest.mock

from support.handlers import PROGRAM, HandlersCase, sleeping
from support.waiting import eventually


class HandlersThatAnswer(HandlersCase):
    def setUp(self):
        super().setUp()
        self.a, self.b = self.network_of("alpha", "beta")
        self.handlers = self.handlers_at(self.b)

    def ask(self, topic, payload=b"", timeout=10, host="beta"):
        """Status and text of beta's answer."""
        with self.a.api() as api:
            api.call("ask", payload, topic=topic, to=[host], timeout=timeout)
            head, said = api.next_event("answer")
            return head["status"], said

    def start(self):
        """The service; returns when it answers."""
        self.handlers.write("ready", "echo yes", "answer = true", topic="ready")
        self.handlers.start()
        eventually(lambda: self.ask("ready") == ("ok", b"yes\n"), "an answer")

    def test_its_output_is_the_answer_and_its_end_says_whether_it_is_good(self):
        self.handlers.write("silent", "echo silent >> $OUT", topic="load")
        self.handlers.write("load", 'echo warning >&2; echo "$HEARSAY_NAME $HEARSAY_TOPIC $(cat)"', "answer = true",
                            topic="lo*")
        self.handlers.write("bad", "echo password >&2; echo no disk; exit 3", "answer = true", topic="bad")
        self.handlers.write("mute", "yes | head -c 2000000 >&2; exit 3", "answer = true", topic="mute")
        self.handlers.write("beta", "echo wrong", "answer = true", topic="private", publisher="beta")
        self.start()
        self.assertEqual(self.ask("load", b"/var"), ("ok", b"alpha load /var\n"))
        self.assertEqual(self.ask("bad"), ("error", b"no disk\n"))
        self.assertEqual(self.ask("mute"), ("error", b"ended with 3"))
        self.assertRegex(self.handlers.log, r"(?s)load.toml: warning\n.*bad.toml: password\n")
        self.assertEqual(self.ask("private"), ("error", b"no handler of this host answers alpha"))
        self.assertEqual(self.ask("other"), ("nobody", b""))
        self.assertEqual(self.handlers.lines(), [])  # who does not answer sees no question
        self.a.call("publish", b"x", topic="load", to=["beta"])
        eventually(lambda: self.handlers.lines() == ["silent"], "the message, which is for both")

    def test_a_handler_gets_only_signed_requests_also_on_a_link_that_is_older(self):
        def counter(name):
            return self.b.call("status")["counters"][name]

        def signatures_for(topic, answer):
            before = counter("batches_verified")
            for _ in range(20):
                self.assertEqual(self.ask(topic), answer)
            return counter("batches_verified") - before

        eventually(lambda: signatures_for("ready", ("nobody", b"")) < 5, "requests without signatures")
        self.handlers.write("ready", "echo run >> $OUT; echo yes", "answer = true", topic="ready")
        self.handlers.start()
        eventually(lambda: self.a.call("get", keys=["hearsay/answers"])["values"], "its announcement")
        self.assertGreaterEqual(signatures_for("ready", ("ok", b"yes\n")), 20)
        self.assertEqual(counter("refused_unsigned"), 1)
        self.assertEqual(self.handlers.lines(), ["run"] * 20)

    def test_one_that_never_ends_ends_with_the_question_and_others_go_on(self):
        self.handlers.write("hangs", "trap '' TERM; setsid sleep 62 & sleep 62", "answer = true",
                            topic="hangs")
        self.handlers.write("late", "sleep 63", 'answer = true\ntimeout = "1s"', topic="late")
        self.start()
        self.assertEqual(self.ask("hangs", timeout=0.5), ("silent", b""))
        self.assertEqual(self.ask("ready"), ("ok", b"yes\n"))
        self.assertEqual(self.ask("late"), ("error", b"took too long and was killed"))
        eventually(lambda: not sleeping("63"), "it to end")
        eventually(lambda: "hangs.toml: took too long" in self.handlers.log, "its end")
        if os.getuid() == 0:
            eventually(lambda: not sleeping("62"), "what it left behind to end too")

    def test_an_answer_has_1_mib_and_what_prints_without_end_is_an_error(self):
        self.handlers.write("most", "head -c 1048576 /dev/zero", "answer = true", topic="most")
        self.handlers.write("yes", "yes", "answer = true", topic="yes")
        self.start()
        self.assertEqual(self.ask("most"), ("ok", bytes(1 << 20)))
        self.assertEqual(self.ask("yes"), ("error", b"the answer has more than 1 MiB"))
        self.assertLess(len(self.handlers.log), 10_000)

    def test_questions_wait_for_each_other_and_not_longer_than_who_asked(self):
        self.handlers.write("slow", "cat >> $OUT; sleep 1", "answer = true", topic="slow")
        self.start()
        with self.a.api() as api:
            for number, timeout in enumerate((10, 0.5, 10)):
                api.call("ask", b"%d\n" % number, topic="slow", to=["beta"], timeout=timeout)
                time.sleep(0.1)
            statuses = [api.next_event("answer")[0]["status"] for _ in range(3)]
        self.assertEqual(statuses.count("ok"), 2)
        self.assertEqual(self.handlers.lines(), ["0", "2"])

    def test_one_that_is_upgraded_leaves_questions_to_others_while_a_command_runs(self):
        program = self.b.folder / "hearsay-handlers"
        shutil.copy(shutil.which(PROGRAM), program)
        self.handlers.write("long", "echo began >> $OUT; sleep 64", topic="long")
        with unittest.mock.patch("support.handlers.PROGRAM", str(program)):
            self.start()
        self.a.call("publish", b"x", topic="long")
        eventually(lambda: self.handlers.lines() == ["began"], "the command to run")
        program.unlink()
        eventually(lambda: self.ask("ready") == ("nobody", b""), "nobody to answer")
        self.assertFalse(self.handlers.is_over())


if __name__ == "__main__":
    unittest.main(verbosity=2)
