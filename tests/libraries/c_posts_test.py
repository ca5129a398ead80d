"""C's calls that do not wait for the daemon. drivers/posts.c has the scenes."""
import os
import subprocess
import tempfile
import unittest

from support import machine
from support.api import Api
from support.documents import ROOT
from support.harness import HEARSAYD
from support.host import BUILD
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing


class Posts(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.program = cls.enterClassContext(tempfile.TemporaryDirectory()) + "/posts"
        library = BUILD.resolve() / "client/libhearsay.so"
        subprocess.run(["gcc", "-o", cls.program, f"-I{ROOT}/client", ROOT / "tests/libraries/drivers/posts.c", library,
                        f"-Wl,-rpath,{library.parent}"], check=True)

    def setUp(self):
        self.host, = self.enterContext(testing.Network(1)).hosts
        self.client = self.enterContext(hearsay.Client(self.host.path))

    def start(self, scene):
        process = self.enterContext(subprocess.Popen([self.program, scene], stdin=subprocess.PIPE,
                                                     stdout=subprocess.PIPE, text=True,
                                                     env={**os.environ, "HEARSAY_SOCKET": self.host.path}))
        self.addCleanup(process.kill)
        return process

    def said_by(self, process):
        lines = process.communicate(timeout=PATIENCE)[0].splitlines()
        self.assertEqual(process.returncode, 0, lines)
        return lines

    def test_waiting_message_keeps_its_headers_and_order_and_leaves_once_despite_fork_and_exit(self):
        messages = self.client.subscribe("t")
        self.said_by(self.start("order"))
        self.client.publish("t", "end")
        got = [messages.receive(PATIENCE) for _ in range(7)]
        self.assertEqual([each.text() for each in got], ["1", "2", "3", "5", "4", "6", "end"])
        self.assertEqual([each.headers for each in got[:3]], [{}, {"a": "b"}, {}])

    def test_jobs_have_their_options_and_each_refused_one_is_counted(self):
        self.client.create_queue("q", keyed=True)
        self.assertEqual(self.said_by(self.start("jobs")), ["3 no_queue", "0 ok"])
        self.assertEqual(len(self.client.queue_jobs("q")), 6)

    def test_posted_confirmation_reaches_the_daemon_that_was_restarted_meanwhile(self):
        self.client.create_queue("q")
        self.client.enqueue("q", "job")
        worker = self.start("confirmation")
        self.assertEqual(worker.stdout.readline(), "started\n")
        self.host.stop()
        self.host.start()
        self.said_by(worker)
        eventually(lambda: not self.client.queue_jobs("q"), "the job to be done")

    def test_posted_question_ends_under_its_id_if_answered_refused_cancelled_or_lost(self):
        self.client.answer("echo", lambda _: "")
        with Api(self.host.path, timeout=PATIENCE) as silent:
            silent.call("answer", topics=["silent"])
            asker = self.start("questions")
            for _ in range(2):
                silent.next_event("question")
            self.host.kill()
        self.assertEqual(self.said_by(asker),
                         ["ok OK 0 asked 0", "error UNAVAILABLE 1 asked 1", "abandoned 0", "lost 0"])


if __name__ == "__main__":
    machine.main()
