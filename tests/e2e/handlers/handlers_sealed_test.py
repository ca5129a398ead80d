"""What hearsay-handlers shows of sealed runs and messages, and to whom."""
import json
import re
import unittest

from support.bad_days import come_back, switch_off
from support.handlers import set_role
from support.runs import RunCase
from support.waiting import eventually

MARKER = "MARKER-7f3a"


def question(daemon, operation, step, run, to):
    """The report that `to` gives for one step."""
    text = json.dumps({"step": step, "run": run, "timeout": 0}).encode() + b"\n"
    with daemon.api() as api:
        api.call(operation, text, topic="hearsay/run", to=[to.call("key")["node"]])
        _, payload = api.next_event("answer")
    head, _, output = payload.partition(b"\n")
    return json.loads(head)["status"], output.decode()


class Sealed(RunCase):
    def setUp(self):
        super().setUp()
        self.b, self.c = self.hosts("beta", "gamma")
        self.service = self.services["beta"]
        self.to_beta = ("--to", self.b.call("key")["node"])

    def assert_nothing_shown(self):
        for text in (self.service.log, (self.b.folder / "run/status").read_text()):
            self.assertNotIn(MARKER, text)

    def test_the_report_is_for_sealed_questions_of_its_asker_alone_also_after_a_restart(self):
        set_role(self.a, "gamma", "ops", self.b)
        done = self.a.command("run", "--sealed", "--later", "7d", *self.to_beta, "--", "echo", MARKER)
        self.assertEqual(done.stdout, f"beta: exit 0\n  {MARKER}\n")
        run = re.search(r"--results (\S+)", done.stderr)[1]
        eventually(lambda: self.c.call("kept", topics=[f"hearsay/ran/{run}"])["kept"], "a bystander to hold the report")
        report, = self.c.call("kept", topics=[f"hearsay/ran/{run}"])["kept"]
        self.assertEqual((report["sealed"], report["to"]), (True, [self.a.call("key")["node"]]))
        self.assertRegex(self.service.log, rf"audit: run.toml: run {run} of alpha .*: echo \(sealed\)\n")
        self.service.stop()
        self.service.start()
        eventually(lambda: self.a.command("run", *self.to_beta, "true").returncode == 0, "the service to answer")
        self.assertEqual(question(self.a, "ask.sealed", "look", run, self.b), ("ok", f"{MARKER}\n"))
        for asker, operation in ((self.a, "ask"), (self.c, "ask"), (self.c, "ask.sealed")):
            for step in ("look", "wait"):
                self.assertEqual(question(asker, operation, step, run, self.b), ("refused", ""))
        self.assert_nothing_shown()

    def test_a_sealed_report_waits_until_the_daemon_knows_its_asker_and_holds_up_no_other_order(self):
        key = self.c.call("key")["node"]
        self.service.write_file("run", (self.service.files / "run.toml").read_text().replace('@ops', f'@ops", "{key}'))
        eventually(lambda: self.service.has_count("run", "from", ["@ops", key]), "the file to be read")
        order = '{"step":"start","run":"","timeout":0}\n' + "".join(
            f"{word}\0" for word in self.script("echo sealed >> $OUT; gate"))
        run = self.c.call("publish.sealed", order.encode(), topic="hearsay/run", to=[self.to_beta[1]],
                          lifetime=86400)["message"]
        eventually(self.written, "it to start")
        switch_off(self.c, self.b)
        self.b.call("member.forget", member="gamma")
        self.open_gate()
        eventually(lambda: f"the sealed report of run {run} waits" in self.service.log, "the report to wait")
        self.assertEqual(self.a.command("run", "--later", "1h", *self.to_beta, "true").stdout, "beta: exit 0\n")
        self.assertEqual(self.b.call("kept", topics=[f"hearsay/ran/{run}"])["kept"], [])
        come_back(self.c, self.b)
        eventually(lambda: self.c.call("kept", topics=[f"hearsay/ran/{run}"])["kept"], "the report")
        self.assertEqual([one["sealed"] for one in self.c.call("kept", topics=[f"hearsay/ran/{run}"])["kept"]], [True])

    def test_a_table_that_wants_sealed_refuses_plain_text_and_logs_no_output(self):
        self.service.write_file("run", (self.service.files / "run.toml").read_text() + "sealed = true\n")
        self.service.write("job", "tee -a $OUT; echo $HEARSAY_SEALED >> $OUT; exit 1",
                           "sealed = true\nanswer = true\nretry = false", publisher="@ops")
        eventually(lambda: self.service.has_count("job", "sealed", True), "the files to be read")
        refused = self.a.command("ask", *self.to_beta, "t")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("only sealed requests are accepted", refused.stdout + refused.stderr)
        self.assertEqual(question(self.a, "ask", "look", "abcdef", self.b), ("refused", ""))
        self.assertEqual(self.a.command("run", "--sealed", *self.to_beta, "true").returncode, 0)
        self.a.call("publish", b"plain\n", topic="t")
        self.a.call("publish.sealed", f"{MARKER}\n".encode(), topic="t", to=[self.to_beta[1]])
        eventually(lambda: self.service.has_count("job", "runs", 1), "the sealed message to run")
        self.assert_nothing_shown()
        asked = self.a.command("ask", "--sealed", *self.to_beta, "t", f"{MARKER}\n")
        self.assertIn(MARKER, asked.stdout + asked.stderr)
        eventually(lambda: self.service.has_count("job", "runs", 2), "the sealed question to run")
        self.assertEqual(self.service.lines(), [MARKER, "1"] * 2)
        self.assert_nothing_shown()


if __name__ == "__main__":
    unittest.main(verbosity=2)
