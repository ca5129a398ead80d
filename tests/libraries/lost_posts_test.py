"""A refused message reaches the caller, or else the program's exit code, in Python and Node.js."""
import asyncio
import os
import pathlib
import pickle
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

from support import machine
from support.documents import ROOT
from support.harness import HEARSAYD
from support.python_client import hearsay
from support.waiting import PATIENCE, SLACK

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

REPORT = "exiting before flush(): {} posted messages"


class Case(unittest.TestCase):
    def setUp(self):
        self.host, = self.enterContext(testing.Network()).hosts
        self.client = self.enterContext(hearsay.Client(self.host.path))
        self.client.create_queue("q", "job", max_jobs=20)
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def check(self, command, code, lost):
        ended = subprocess.run(command, text=True, capture_output=True, timeout=PATIENCE * SLACK, cwd=self.folder, env={
            **os.environ, "PYTHONPATH": ROOT / "client/python", "HEARSAY_SOCKET": self.host.path})
        self.assertEqual((ended.returncode, REPORT.format(lost) in ended.stderr), (code, lost > 0), ended.stderr)


class PublishMany(Case):
    def refusal(self, publish):
        with self.assertRaises(hearsay.Refused) as refused:
            publish("job", [""] * 3000)
        return pickle.loads(pickle.dumps(refused.exception))

    def check_full_queue(self, publish):
        refusal = self.refusal(publish)
        self.assertCountEqual(refusal.ids[:20], [job["id"] for job in self.client.queue_jobs("q")])
        self.assertEqual((refusal.code, refusal.ids[20:]), ("queue_full", [None] * 2980))
        self.assertIn("20 of 3000 messages were published", str(refusal))
        self.assertEqual(self.refusal(publish).ids, [None] * 3000)

    def test_an_error_is_retryable_only_if_nothing_was_published(self):
        published = {"messages": ["id"] * 1024}
        for before in ([], [published]):
            for error in (hearsay.Refused("busy", ""), hearsay.NotRunning()):
                with mock.patch.object(self.client, "call", side_effect=[*before, error]):
                    self.assertRaises(type(error), self.client.publish_many, "t", [""] * 2000)
                self.assertEqual(error.retryable, not before)

    def test_a_refusal_of_some_is_raised(self):
        self.check_full_queue(self.client.publish_many)

    def test_a_refusal_of_some_is_raised_in_asyncio(self):
        async def publish(*arguments):
            async with hearsay.AsyncClient(self.host.path) as client:
                await client.publish_many(*arguments)

        self.check_full_queue(lambda *arguments: asyncio.run(publish(*arguments)))


class Python(Case):
    def check_program(self, text, code=120, lost=1):
        self.check([sys.executable, "-c", f"import asyncio, atexit, contextlib, sys\n{text}"], code, lost)

    def test_a_full_queue_fails_a_program_that_does_not_flush(self):
        self.check_program("import hearsay\nclient = hearsay.Client()\nfor _ in range(30): client.post('job', '')",
                           lost=10)

    def test_the_failure_outlasts_its_client_and_an_exit_with_0(self):
        for text in ("hearsay.Client().post('', '')",
                     "with hearsay.Client() as client: client.post('', ''), sys.exit(0)",
                     "asyncio.run(hearsay.AsyncClient().post('', ''))",
                     "async def main():\n"
                     "    async with hearsay.AsyncClient() as client: await client.post('', ''), sys.exit(0)\n"
                     "asyncio.run(main())"):
            with self.subTest(text):
                self.check_program(f"import hearsay\n{text}")

    def test_the_last_exit_handler_can_post_and_open_files_are_saved(self):
        self.check_program("file = open('notes', 'w')\n"
                           "atexit.register(lambda: (client.post('', ''), file.write('last')))\n"
                           "import hearsay\nclient = hearsay.Client()")
        self.assertEqual((self.folder / "notes").read_text(), "last")

    def test_a_failure_that_the_last_exit_handler_has_caught_leaves_the_exit_code_alone(self):
        self.check_program("@atexit.register\n"
                           "def close():\n"
                           "    with contextlib.suppress(hearsay.PostFailed): client.close()\n"
                           "import hearsay\nclient = hearsay.Client()\nclient.post('', '')", 0, 0)


@machine.needs("node")
class Node(Case):
    def check_program(self, text, code, lost):
        self.check(["node", "-e", f"require('{ROOT}/client/node').connect().then(async (client) => {{ {text} }})"],
                   code, lost)

    def test_a_full_queue_fails_a_program_that_does_not_flush(self):
        self.check_program("process.once('warning', () => setImmediate(() => process.exit(0)));"
                           "for (let i = 0; i < 30; i++) await client.post('job', '')", 1, 10)

    def test_an_exit_before_the_answer_fails_and_keeps_a_code_of_its_own(self):
        for given, code in ((0, 1), (3, 3)):
            self.check_program(f"await client.post('t', ''); process.exit({given})", code, 1)

    def test_a_close_within_a_drained_handler_does_not_swallow_the_failure(self):
        self.client.publish("job", "")
        self.check_program("const worker = await client.queues.work('q', async () => {"
                           " await client.post('', ''); await worker.drain(); await client.close(); })", 1, 1)

    def test_a_failure_that_was_caught_leaves_the_exit_code_alone(self):
        self.check_program("await client.post('', ''); await client.close().catch(() => {})", 0, 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
