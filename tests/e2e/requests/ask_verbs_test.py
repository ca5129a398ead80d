"""Asking, answering and values with the command, as an operator does, on real hosts in one network."""
import json
import signal
import subprocess
import threading
import time
import unittest

from support.harness import Case
from support.waiting import eventually


class Verbs(Case):
    def begin(self, daemon, *words):
        """A command that goes on; ended with the test."""
        process = subprocess.Popen(daemon.command_line(*words), stdin=subprocess.DEVNULL,
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def answer(self, daemon, topic, *command):
        """Lets it answer, and waits until it does."""
        process = self.begin(daemon, "answer", topic, "--exec", *command)
        eventually(lambda: daemon.command("ask", topic, "--to", daemon.name, "--timeout", "5s").stderr
                   .find("nobody answers") < 0, f"{daemon.name} to answer")
        return process


class Asking(Verbs):
    def test_all_answer_and_it_ends_at_once(self):
        alpha, beta, gamma = self.network_of("alpha", "beta", "gamma")
        for daemon in (alpha, beta, gamma):
            self.answer(daemon, "load", "sh", "-c", 'echo "$HEARSAY_NAME asks $HEARSAY_TOPIC $(cat)"; echo done')
        began = time.monotonic()
        result = alpha.command("ask", "load", "/var", "--timeout", "15s")
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        self.assertLess(time.monotonic() - began, 10, "it waited for the timeout")
        self.assertEqual(sorted(result.stdout.splitlines()), sorted(
            f"{name}: {line}" for name in ("alpha", "beta", "gamma")
            for line in ("alpha asks load /var", "done")))

    def test_who_is_missing_is_named(self):
        alpha, beta, gamma, delta = self.network_of("alpha", "beta", "gamma", "delta")
        self.answer(alpha, "load", "echo", "0.7")
        self.answer(beta, "load", "sh", "-c", "echo no such disk; echo password >&2; exit 3")
        self.answer(gamma, "load", "sh", "-c", 'test -s /dev/stdin && sleep 60; echo quick')
        result = alpha.command("ask", "load", "slow", "--timeout", "4s")
        self.assertEqual(result.returncode, 1)
        self.assertEqual(result.stdout, "alpha: 0.7\n")
        self.assertEqual(result.stderr.splitlines(), [
            "hearsay: beta says error: no such disk",
            "hearsay: silent for 4s: gamma",
            "hearsay: nobody answers load on delta"])
        objects = [json.loads(line) for line in
                   alpha.command("ask", "load", "--json").stdout.splitlines()]
        self.assertEqual({o["label"]: o["status"] for o in objects[:-1]},
                         {"alpha": "ok", "beta": "error", "gamma": "ok", "delta": "nobody"})
        self.assertEqual((objects[-1]["event"], objects[-1]["missing"]), ("asked", ["beta"]))

    def test_a_host_that_dies_while_it_is_asked_is_not_waited_for(self):
        alpha, beta = self.network_of("alpha", "beta")
        self.answer(alpha, "load", "echo", "0.7")
        self.answer(beta, "load", "sh", "-c", 'test -s /dev/stdin && sleep 60; echo quick')
        threading.Timer(0.5, lambda: beta.process.send_signal(signal.SIGKILL)).start()
        began = time.monotonic()
        result = alpha.command("ask", "load", "slow", "--timeout", "1min")
        self.assertEqual(result.returncode, 1)
        self.assertLess(time.monotonic() - began, 15)
        self.assertEqual(result.stderr, "hearsay: failed or left before replying: beta\n")

    def test_who_was_away_before_is_named_for_as_long_as_it_is_listed(self):
        alpha, beta, gamma = self.network_of("alpha", "beta", "gamma")
        self.answer(alpha, "load", "echo", "0.7")
        gamma.stop()
        beta.stop(signal.SIGKILL)
        eventually(lambda: [m["state"] for m in alpha.members().values()] == ["alive", "failed", "left"], "both")
        result = alpha.command("ask", "load", "--timeout", "1h")
        self.assertEqual((result.returncode, result.stdout), (1, "alpha: 0.7\n"))
        self.assertIn("offline, so not asked: beta (failed), gamma (left);", result.stderr)
        *answers, end = map(json.loads, alpha.command("ask", "load", "--json").stdout.splitlines())
        self.assertEqual([(one["status"], one.get("state")) for one in answers],
                         [("ok", None), ("gone", "failed")])
        self.assertEqual((end["hosts"], end["missing"], end["left"]), (1, ["beta"], ["gamma"]))
        self.assertIn("asked: beta (failed);", alpha.command("ask", "load", "--to", "beta").stderr)
        self.assertEqual(alpha.command("ask", "load", "--to", "alpha").returncode, 0)
        for name in ("beta", "gamma"):
            alpha.command("forget", name)
        self.assertEqual(alpha.command("ask", "load").returncode, 0)

    def test_a_clean_leave_is_named_and_is_no_failure(self):
        alpha, beta = self.network_of("alpha", "beta")
        self.answer(alpha, "load", "echo", "0.7")
        beta.command("leave")
        eventually(lambda: alpha.members()["beta"]["state"] == "left", "the goodbye")
        result = alpha.command("ask", "load")
        self.assertEqual((result.returncode, result.stdout), (0, "alpha: 0.7\n"))
        self.assertIn("offline, so not asked: beta (left);", result.stderr)
        self.assertEqual(alpha.command("ask", "load", "--json").returncode, 0)
        self.assertEqual(alpha.command("ask", "load", "--to", "beta").returncode, 1)
        self.assertIn("off: beta\n", alpha.command("run", "--to", "beta", "true").stdout)

    def test_nobody_answers(self):
        alpha, _ = self.network_of("alpha", "beta")
        result = alpha.command("ask", "load")
        self.assertEqual(result.returncode, 1)
        self.assertIn("nobody answers load; to start a responder, run on any host: hearsay answer load --exec",
                      result.stderr)

    def test_only_some_are_meant(self):
        alpha, beta, gamma = self.network_of("alpha", "beta", "gamma")
        beta.command("tags", "set", "role=web")
        eventually(lambda: alpha.members()["beta"]["tags"] == {"role": "web"}, "the tag to be seen")
        for daemon in (alpha, beta, gamma):
            self.answer(daemon, "load", "echo", "yes")
        result = alpha.command("ask", "load", "--to", "role=web", "--to", "gamma")
        self.assertEqual(sorted(result.stdout.splitlines()), ["beta: yes", "gamma: yes"])
        nobody = alpha.command("ask", "load", "--to", "role=db")
        self.assertEqual((nobody.returncode, nobody.stderr),
                         (1, "hearsay: no host matches role=db; `hearsay members` shows names and tags\n"))
        wrong = alpha.command("ask", "load", "--to", "delta")
        self.assertEqual((wrong.returncode, len(wrong.stderr.splitlines())), (1, 1))
        with beta.api() as at_beta, gamma.api() as at_gamma:
            for api in (at_beta, at_gamma):
                api.call("subscribe", topics=["deploy"])
            sent = alpha.command("publish", "deploy", "v2", "--to", "role=web", "--json")
            self.assertEqual((json.loads(sent.stdout)["hosts"], sent.stderr), (1, ""))
            alpha.call("publish", b"v3", topic="deploy")
            self.assertEqual(at_beta.next_event("message")[1], b"v2")
            self.assertEqual(at_gamma.next_event("message")[1], b"v3")

    def test_whoever_answers_goes_on_when_the_daemon_is_restarted(self):
        alpha, beta = self.network_of("alpha", "beta")
        self.answer(beta, "load", "echo", "0.7")
        beta.stop()
        beta.start()
        eventually(lambda: alpha.command("ask", "load").stdout == "beta: 0.7\n", "beta to answer again")

    def test_a_large_answer_arrives_whole(self):
        alpha, beta = self.network_of("alpha", "beta")
        self.answer(beta, "bytes", "head", "-c", "1048576", "/dev/zero")
        line = alpha.command("ask", "bytes", "--json", "--to", "beta").stdout.splitlines()[0]
        self.assertEqual(json.loads(line)["payload"], "\0" * 1048576)


class Values(Verbs):
    def test_a_value_is_seen_by_all_until_it_is_unset(self):
        alpha, beta = self.network_of("alpha", "beta")
        self.assertEqual(alpha.command("set", "db/primary", "db3").returncode, 0)
        eventually(lambda: beta.command("get", "db/primary", "--raw").stdout == "db3\n", "the value")
        late = self.daemon("gamma").start()
        late.call("network.join", token=alpha.call("network.token")["token"], seeds=[alpha.address()])
        eventually(lambda: late.command("get", "db/*", "--raw").stdout == "db3\n", "it on a host that is late")
        self.assertRegex(beta.command("get").stdout,
                         r"^HOST +KEY +VALUE +SINCE\nalpha +db/primary +db3 +20\d\d-\d\d-\d\d ..:..:..\n$")
        wrong = beta.command("unset", "db/primary")
        self.assertEqual((wrong.returncode, len(wrong.stderr.splitlines())), (1, 1))
        self.assertEqual(alpha.command("unset", "db/primary").returncode, 0)
        eventually(lambda: beta.command("get", "db/primary").returncode == 1, "it to be gone")

    def test_changes_are_watched(self):
        alpha, beta = self.network_of("alpha", "beta")
        alpha.command("set", "motd", "one")
        eventually(lambda: beta.command("get", "motd").returncode == 0, "the value")
        watcher = self.begin(beta, "get", "motd", "--watch")
        self.assertEqual(watcher.stdout.readline(), "alpha motd one\n")
        alpha.command("set", "motd", "two words")
        self.assertEqual(watcher.stdout.readline(), "alpha motd two words\n")
        alpha.command("unset", "motd")
        self.assertEqual(watcher.stdout.readline(), "alpha motd (unset)\n")

    def test_watches_go_on_over_a_restart_and_show_what_has_changed(self):
        alpha, beta = self.network_of("alpha", "beta")
        for key in ("changes", "goes", "stays"):
            alpha.command("set", key, "1")
        eventually(lambda: len(beta.call("get")["values"]) == 3, "the values")
        values, members, top = watchers = [self.begin(beta, *words, "--reconnect") for words in (
            ["get", "--watch"], ["members", "--watch"], ["top", "--count=100", "--json"])]
        patience = threading.Timer(60, lambda: [watcher.kill() for watcher in watchers])
        patience.start()
        self.addCleanup(patience.cancel)
        self.assertEqual([values.stdout.readline() for _ in range(3)],
                         ["alpha changes 1\n", "alpha goes 1\n", "alpha stays 1\n"])
        beta.stop()
        alpha.command("set", "changes", "2")
        alpha.command("unset", "goes")
        alpha.command("tags", "set", "after=restart")
        beta.start()
        self.assertEqual({values.stdout.readline() for _ in range(2)}, {"alpha changes 2\n", "alpha goes (unset)\n"})
        alpha.command("set", "later", "3")
        self.assertEqual(values.stdout.readline(), "alpha later 3\n")
        self.assertTrue(any("after=restart" in line for line in members.stdout))
        self.assertTrue(any(beta.call("publish", b"", topic="after") and '"after"' in line for line in top.stdout))

    def test_a_value_lives_as_long_as_its_command_over_a_restart_of_the_daemon(self):
        alpha, beta = self.network_of("alpha", "beta")
        holder = self.begin(alpha, "set", "leader", "alpha", "--while-running", "sleep", "60")
        eventually(lambda: beta.command("get", "leader", "--raw").stdout == "alpha\n", "the value")
        alpha.stop()
        alpha.start()
        eventually(lambda: alpha.command("get", "leader", "--raw").stdout == "alpha\n", "it to be back")
        holder.send_signal(signal.SIGTERM)
        self.assertEqual(holder.wait(10), 128 + signal.SIGTERM)
        self.assertEqual(alpha.command("get", "leader").returncode, 1, "gone before the command ends")
        eventually(lambda: beta.command("get", "leader").returncode == 1, "it to be gone everywhere")

    def test_a_value_ends_with_its_time(self):
        alpha, = self.network_of("alpha")
        alpha.command("set", "soon", "gone", "--for", "4s")
        self.assertEqual(alpha.command("get", "soon", "--raw").stdout, "gone\n")
        eventually(lambda: alpha.command("get", "soon").returncode == 1, "it to end")

    def test_what_is_no_value_is_refused_in_one_line(self):
        alpha, = self.network_of("alpha")
        for words in (("a\nb", "x"), ("key", "x" * 901), ("", "x")):
            result = alpha.command("set", *words)
            self.assertEqual((result.returncode, len(result.stderr.splitlines())), (1, 1), result.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
