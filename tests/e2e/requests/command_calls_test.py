"""Status codes, raw replies, waiting and the caller's identity, with the command and with handlers."""
import getpass
import json
import subprocess
import threading
import unittest

from support.handlers import HandlersCase, set_role
from support.waiting import PATIENCE, eventually

EXITS = 'echo no; exit "$(cat)"'
WHO = 'printf "%s/%s" "$HEARSAY_USER" "$HEARSAY_ROLES"'


class Calls(HandlersCase):
    def begin(self, daemon, *words):
        process = self.enterContext(subprocess.Popen(daemon.command_line(*words), stdin=subprocess.DEVNULL,
                                                     stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def await_responder(self, daemon, topic):
        eventually(lambda: any(client["kind"] == "responder" for host in daemon.call("clients", topic=topic)["hosts"]
                               for client in host["clients"]), f"a responder for {topic}")

    def serve_both_ways(self, daemon, script, more=""):
        """Returns the topics on which `answer --exec` and a handler run the script."""
        self.begin(daemon, "answer", "exec", "--header", "why=told", "--exec", "sh", "-c", script)
        handlers = self.handlers_at(daemon)
        handlers.write("service", script, f"answer = true\n{more}", topic="handler")
        handlers.start()
        for topic in "exec", "handler":
            self.await_responder(daemon, topic)
        return "exec", "handler"

    def answer_of(self, daemon, *words):
        return json.loads(daemon.command("ask", "--one", "--json", *words).stdout.splitlines()[0])

    def test_exit_code_that_blames_the_caller_becomes_a_status_code(self):
        (a,) = self.network_of("a")
        for topic in self.serve_both_ways(a, EXITS):
            codes = {code: self.answer_of(a, topic, code).get("status_code") for code in "0 1 64 65 66 77".split()}
            self.assertEqual(codes, {"0": None, "1": 2, "64": 3, "65": 3, "66": 5, "77": 7}, topic)
            result = a.command("ask", "--raw", topic, "66")
            self.assertEqual((result.returncode, result.stdout, result.stderr),
                             (1, "", "hearsay: a says error NOT_FOUND: no\n"))
        self.assertEqual(self.answer_of(a, "exec", "66")["headers"], {"why": "told"})

    def test_a_responder_that_an_acl_shuts_out_does_not_run_on_unheard(self):
        (a,) = self.network_of("a")
        responder = self.begin(a, "answer", "pay", "--exec", "true")
        self.await_responder(a, "pay")
        self.assertEqual(a.command("network", "allow", "--answer", "pay", "payments").returncode, 0)
        self.assertIn("may not answer pay", responder.communicate(timeout=PATIENCE)[1])
        self.assertEqual(responder.returncode, 1)

    def test_error_is_sent_although_the_headers_leave_no_room_for_its_code(self):
        (a,) = self.network_of("a")
        self.begin(a, "answer", "full", *(f"--header=h{number}=1" for number in range(16)), "--exec", "sh", "-c", EXITS)
        self.await_responder(a, "full")
        answer = self.answer_of(a, "full", "66")
        self.assertEqual((answer["status"], answer["status_code"], len(answer["headers"])), ("error", 2, 16))

    def test_handler_that_times_out_or_denies_says_so_in_its_code(self):
        a, handlers = self.alone()
        handlers.write("slow", "exec sleep 60", 'answer = true\ntimeout = "1s"', topic="slow")
        handlers.write("closed", "true", "answer = true", topic="closed", publisher="@nobody")
        handlers.start()
        for topic, code in ("slow", 4), ("closed", 7):
            self.await_responder(a, topic)
            self.assertEqual(self.answer_of(a, topic, "--timeout", "15s")["status_code"], code, topic)

    def test_raw_reply_is_unchanged(self):
        (a,) = self.network_of("a")
        self.begin(a, "answer", "echo", "--exec", "cat")
        self.await_responder(a, "echo")
        payload = bytes(range(256)) + b"\r\n\x1b[0m"
        self.assertEqual(subprocess.check_output(a.command_line("ask", "--one", "--raw", "echo", "-"), input=payload),
                         payload)
        self.assertEqual(a.command("ask", "--raw", "--json", "echo").returncode, 2)

    def test_command_learns_the_user_and_the_roles_of_its_caller(self):
        a, b = self.network_of("a", "b")
        topics = self.serve_both_ways(a, WHO)
        for role in "db", "web":
            set_role(a, "b", role, a, b)
        for topic in topics:
            self.assertEqual(b.command("ask", "--one", "--wait-for-responder", "--raw", topic).stdout,
                             f"{getpass.getuser()}/db web")

    def test_ask_waits_for_its_daemon_and_a_responder_until_its_timeout(self):
        (a,) = self.network_of("a")
        words = ("ask", "--one", "--wait-for-responder", "--raw", "late", "--timeout")
        result = a.command(*words, "300ms")
        self.assertEqual(result.returncode, 1)
        self.assertIn("nobody answers late", result.stderr)
        before = self.begin(a, *words, "2min")
        with self.assertRaises(subprocess.TimeoutExpired):
            before.wait(1)
        a.stop()
        self.assertEqual(a.command(*words, "300ms").returncode, 3)
        during = self.begin(a, *words, "2min")
        a.start()
        self.begin(a, "answer", "late", "--exec", "echo", "here")
        for asker in before, during:
            self.assertEqual(asker.communicate(timeout=PATIENCE), ("here\n", ""))

    def test_command_of_a_request_publishes_enqueues_and_asks_while_its_daemon_stops(self):
        a, b = self.network_of("a", "b")
        b.call("queue.create", queue="mail")
        eventually(lambda: a.call("queues")["queues"], "the queue")
        self.begin(b, "answer", "backend", "--exec", "echo", "done")
        hearsay, gate = " ".join(a.command_line()), a.folder / "gate"
        topics = self.serve_both_ways(a, f"""touch {gate}.$HEARSAY_TOPIC; until [ -e {gate} ]; do sleep 0.05; done
            {hearsay} publish t x >&2 && {hearsay} enqueue mail x >&2 && {hearsay} ask --one --raw backend""")
        eventually(lambda: a.command("ask", "--one", "backend").returncode == 0, "the backend")
        askers = [self.begin(b, "ask", "--one", "--wait-for-responder", "--raw", topic, "--timeout", "1min")
                  for topic in topics]
        eventually(lambda: all(gate.with_suffix(f".{topic}").exists() for topic in topics), "both commands")
        (stopping := threading.Thread(target=a.stop)).start()
        self.addCleanup(stopping.join)
        eventually(lambda: a.call("status").get("stopping"), "the daemon to stop")
        gate.touch()
        self.assertEqual([asker.communicate(timeout=PATIENCE) for asker in askers], [("done\n", "")] * 2)
        stopping.join()


if __name__ == "__main__":
    unittest.main()
