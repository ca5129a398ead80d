"""What a target does with the orders of docs/internals/RUN-PROTOCOL.md while their initiator is there."""
import os
import re
import shutil
import signal
import unittest

from support import machine
from support.orders import OrdersCase, new_id, order_text, state_of
from support.waiting import eventually


class Orders(OrdersCase):
    def setUp(self):
        super().setUp()
        self.b, = self.hosts("beta")
        self.service = self.services["beta"]

    def test_input_a_script_a_directory_and_variables_arrive_or_nothing_runs(self):
        self.assertLessEqual({"exec", "read", "cancel", "reboot"}, set(self.ask("look", new_id())["features"]))
        data = bytes(range(256)) * 500
        self.assertEqual(self.finish("exec", "cat", stdin=data)["body"], data)
        script = b'#!/bin/sh -e\nread -r line\necho "$line|$1|$PWD|$GREETING"\nfalse\necho not reached\n'
        for saved in (script, b"\xef\xbb\xbf" + script.replace(b"\n", b"\r\n")):
            report = self.finish("exec", "job.sh", "a b", script=saved, stdin=b"in\n", chdir="/usr",
                                 env={"GREETING": "gr\u00fc\u00df $x"})
            self.assertEqual((report["exit"], report["body"].decode()), (1, "in|a b|/usr|gr\u00fc\u00df $x\n"))
        self.assertNotIn("$x", self.service.log)
        self.assertEqual(self.finish("exec", "job", script=b"echo no first line")["body"], b"no first line\n")

        noting = self.script("echo ran >> $OUT")
        report = self.finish("exec", *noting, chdir="/nowhere")
        self.assertEqual((report["exit"], report["body"]), (126, b"cannot enter /nowhere: No such file or directory\n"))
        report = self.finish("exec", "job", script="true".encode("utf-16"))
        self.assertEqual((state_of(report), "UTF-16" in report["why"]), (("failed", "cannot_start"), True))
        for step, more in (("exec", {"env": {"HEARSAY_PUBLISHER": "x"}}), ("start", {"chdir": "/"})):
            self.assertEqual(state_of(self.finish(step, *noting, **more)), ("failed", "bad_order"))
        self.assertEqual(self.written(), [])

    @machine.needs(machine.OTHER_USERS)
    def test_a_script_and_a_directory_have_only_the_rights_of_the_tables_user(self):
        self.service.write_file("run", '[[run]]\nfrom = ["@ops"]\nuser = "nobody"\n')
        eventually(lambda: self.finish("start", "true")["user"] == "nobody", "the new table")
        for mode, name in ((0o700, b"63"), (0o711, b"job")):  # as /root is, and as /run is
            for folder in (self.folder, self.b.folder):
                os.chmod(folder, mode)
            report = self.finish("exec", "job", script=b'id -un; cat /dev/stdin; basename "$0"', stdin=b"input ")
            self.assertEqual(report["body"], b"nobody\ninput " + name + b"\n")
        self.assertIn(b"Permission denied", self.finish("exec", "pwd", chdir=str(self.b.state))["body"])

    def test_live_output_comes_at_once_and_whole_in_bounded_memory(self):
        run, key, size = new_id(), self.b.call("key")["node"], 6_000_000
        words = self.script(f"echo first; gate; echo oops >&2; head -c {size} /dev/zero; echo done >> $OUT; exit 3")
        report = eventually(lambda: (one := self.ask("start", run, *words, live=True))["body"] and one, "a line")
        self.assertEqual((report["status"], report["at"], report["body"]), ("running", [0, 0], b"first\n"))
        self.open_gate()
        self.assertEqual(self.ask("wait", run)["status"], "running")  # two seconds in which nobody reads
        self.assertEqual(self.written(), [])
        out, err = b"first\n", b""
        while report["status"] == "running":
            report = self.ask("read", run, offsets={key[:16]: [len(out), len(err)]})
            self.assertEqual(report["at"], [len(out), len(err)])
            border = len(report["body"]) - report.get("stderr", 0)
            out, err = out + report["body"][:border], err + report["body"][border:]
        self.assertTrue(out == b"first\n" + bytes(size), len(out))
        self.assertEqual((err, report["exit"], report["size"]), (b"oops\n", 3, size + 11))

    def test_limits_and_refusals_have_their_true_values(self):
        self.service.write_file("run", (self.service.files / "run.toml").read_text() + 'timeout = "1s"\n')
        eventually(lambda: self.ask("look", new_id(), timeout=60).get("capped_timeout") == 1, "the limit")
        report = self.finish("start", "sleep", "60", timeout=60)
        self.assertEqual((state_of(report), report["capped_timeout"]), (("failed", "timeout"), 1))
        self.service.write_file("run", (self.service.files / "run.toml").read_text().replace("1s", "1h"))
        eventually(lambda: "capped_timeout" not in self.ask("look", new_id(), timeout=60), "the new limit")

        run = self.queue("head -c 1000000 /dev/zero")
        for report in (self.kept_report(run), self.ask("look", run)):
            missing = int(re.search(rb"\[(\d+) bytes left out\]", report["body"])[1])
            self.assertEqual((report["size"], missing + report["body"].count(0)), (1000000, 1000000))

        self.service.write_file("run", (self.service.files / "run.toml").read_text() + "sealed = true\n")
        eventually(lambda: state_of(self.ask("look", new_id())) == ("refused", "needs_sealed"), "a refusal")
        self.a.call("network.role", member="alpha", name="ops", on=False)
        eventually(lambda: state_of(self.ask("look", new_id())) == ("refused", "not_in_from"), "another refusal")

    def test_a_stop_and_a_result_outlast_many_other_runs(self):
        done, stopped = new_id(), new_id()
        noting = self.script("echo ran >> $OUT; exit 7")
        self.finish("start", *noting, run=done)
        self.assertEqual(state_of(self.ask("stop", stopped)), ("skipped", "cancelled"))
        for _ in range(130):
            self.ask("stop", new_id())
        self.assertFalse((self.b.folder / "runs/reports" / done).exists())
        self.service.stop(signal.SIGKILL)
        self.service.begin()
        again = self.finish("start", *noting, run=done)
        self.assertEqual((again["status"], again["exit"], again["why"]), ("failed", 7, "ended with 7"))
        self.assertEqual(state_of(self.finish("start", *noting, run=stopped)), ("skipped", "cancelled"))
        self.assertEqual(self.written(), ["ran"])

    def test_a_start_that_is_older_than_the_hosts_state_is_not_obeyed(self):
        self.service.stop()
        shutil.rmtree(self.b.folder / "runs")
        (self.b.folder / "runs").mkdir()
        old = order_text("start", new_id(), self.script("echo old >> $OUT"))
        with self.a.api() as asker:
            with self.b.api() as holder:  # the daemon passes its question on when it disconnects
                holder.call("answer", topics=["hearsay/run"])
                asker.call("ask", old, topic="hearsay/run", to=["beta"], timeout=60)
                holder.next_event("question")
                self.service.begin()
                eventually(lambda: (self.b.folder / "runs/good/run.toml").exists(), "the service to answer")
            self.finish("start", *self.script("sleep 0.2; echo new >> $OUT"))
        self.assertEqual(self.written(), ["new"])

    def test_after_a_run_has_asked_for_a_reboot_nothing_starts_until_the_next_boot(self):
        self.assertEqual(self.finish("start", "false", reboots=True)["exit"], 1)
        self.assertEqual(state_of(self.ask("look", new_id())), ("new", ""))
        reboot = self.queue("echo reboot >> $OUT", reboots=True)
        after = self.queue("echo after >> $OUT")
        before = self.kept_report(reboot)
        for _ in range(2):  # an upgrade restarts the service just then
            self.waits_because(self.service, "about to shut down")
            self.assertEqual(state_of(self.ask("wait", after)), ("new", "shutting_down"))
            self.assertEqual(state_of(self.finish("start", *self.script("echo direct >> $OUT"))),
                             ("failed", "shutting_down"))
            self.assertEqual(self.written(), ["reboot"])
            self.service.stop()
            (self.b.folder / "run/status").unlink()
            self.service.begin()
        self.waits_because(self.service, "about to shut down")
        self.service.stop()
        self.service.new_boot()
        self.service.begin()
        self.assertEqual((self.kept_report(after)["status"], self.written()), ("ok", ["reboot", "after"]))
        now = self.ask("look", reboot)
        self.assertEqual(now["began_boot"], before["boot"])
        self.assertNotEqual(now["boot"], before["boot"])

    def test_a_scheduled_reboot_holds_the_queue_and_can_be_cancelled(self):
        file = self.service.write_system_file("run/systemd/shutdown/scheduled", "")
        self.finish("start", "sh", "-c", f"echo USEC=$(($(date +%s) + 3600))000000 > {file}")
        self.assertEqual(state_of(self.ask("look", new_id())), ("new", "shutdown_scheduled"))
        queued = self.queue("true")
        self.waits_because(self.service, "about to shut down")
        self.assertEqual(self.finish("start", "rm", str(file))["status"], "ok")
        self.assertEqual(self.kept_report(queued)["status"], "ok")

    def test_a_shutdown_starts_nothing_and_what_it_cuts_off_is_reported_as_that(self):
        # It exits with 0 when it is terminated, which must not pass for success.
        cut = self.queue("trap 'exit 0' TERM; echo half; echo cut >> $OUT; sleep 60 & wait")
        behind = self.queue("echo behind >> $OUT")
        quick = new_id()
        eventually(self.written, "it to begin")
        self.ask("start", quick, *self.script("echo; gate"), live=True)
        self.service.begin_shutdown()
        eventually(lambda: state_of(self.ask("look", new_id())) == ("new", "shutting_down"), "the shutdown to be seen")
        self.service.process.terminate()
        self.open_gate()
        self.service.process.wait(20)
        report = self.kept_report(cut)
        self.assertEqual((state_of(report), report["exit"], report["body"]), (("failed", "shutdown"), None, b"half\n"))
        self.assertEqual(self.written(), ["cut"])
        self.service.new_boot()
        self.service.begin()
        self.assertEqual((self.kept_report(behind)["status"], self.written()), ("ok", ["cut", "behind"]))
        self.assertEqual(self.ask("look", quick)["status"], "ok")

    def test_a_broken_file_reaches_the_health(self):
        def findings():
            return " ".join(one["text"] for one in self.b.call("status")["findings"])
        self.service.write_file("broken", '[[on]]\ntopic = "s3cret')
        eventually(lambda: "broken.toml has an error" in findings(), "a finding")
        self.assertNotIn("s3cret", findings())
        (self.service.files / "broken.toml").unlink()
        eventually(lambda: "broken.toml" not in findings(), "the finding to go")


if __name__ == "__main__":
    unittest.main(verbosity=2)
