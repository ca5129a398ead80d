"""The record of runs in the initiating daemon, and `hearsay run --list`."""
import base64
import json
import os
import signal
import unittest

from support.api import Refused
from support.bad_days import DAY
from support.sealing import SharedNetwork, files_below, new_marker, places_with
from support.waiting import eventually


def order_of(*words, body=b"", **head):
    return json.dumps({"step": "start", "run": "", **head}).encode() + b"\n" + "\0".join([*words, ""]).encode() + body


def report_of(status, output="", **head):
    return json.dumps({"status": status, "why": "", "exit": 0, **head}).encode() + b"\n" + output.encode()


class Records(SharedNetwork):
    NAMES = ("alpha", "web1")

    def recorded(self, run):
        return self.keeper.call("runs", run=run, payloads=True)["runs"][0]

    def states(self, run):
        return {host["label"]: host["state"] for host in self.recorded(run)["hosts"]}

    def promise(self, api, state, run=None, command=("uptime",), **keys):
        run = run or os.urandom(8).hex()
        api.call("run.record", run=run, command=command, hosts=list(self.keys.values()), labels=list(self.keys),
                 state=state, **keys)
        return run

    def restart(self, change=None):
        self.keeper.stop(signal.SIGKILL)
        if change:
            change(self.keeper.state / "runs")
        self.keeper.start().call("connect", address=self.hosts["web1"].address())
        eventually(lambda: self.keeper.members().get("web1", {}).get("state") == "alive", "web1 to be met")

    def test_a_dead_client_leaves_no_host_running(self):
        with self.keeper.api() as api:
            run = self.promise(api, "waiting", command=["sh", "-c", "echo \x1b[2J hi"], to=["*", "!db1"])
            api.call("run.record", run=run, hosts=[self.keys["web1"]], state="running")
            self.assertEqual(self.states(run), {"alpha": "waiting", "web1": "running"})
        eventually(lambda: self.states(run) == {"alpha": "skipped", "web1": "lost"}, "the client to be missed")
        self.keeper.call("run.record", run=run, hosts=[self.keys["web1"]], state="failed", exit=3, why="exit 3")
        listed = json.loads(self.typed("run", "--list", "--json").stdout)["runs"][0]
        self.assertEqual((listed["id"], listed["to"], listed["active"], listed["states"]),
                         (run, ["*", "!db1"], False, {"failed": 1, "skipped": 1}))
        line = self.typed("run", "--list").stdout.splitlines()[-1]
        self.assertRegex(line, rf"^{run} +{listed['user']} +[-0-9]+ [:0-9]+ +1 failed, 1 skipped +sh -c .*hi")
        self.assertNotIn("\x1b", line)

    def test_records_survive_a_crash_and_damage(self):
        with self.keeper.api() as api:
            damaged = self.promise(api, "ok")
            run = self.promise(api, "running")
            api.call("run.record", run=run, hosts=[self.keys["web1"]], state="ok", exit=0)

            def damage(path):
                data = bytearray(path.read_bytes())
                data[data.rindex(damaged.encode()) + 20] ^= 1
                path.write_bytes(data + b"\x40\0\0\0torn")
            self.restart(damage)
        self.assertEqual(self.states(run[:6]), {"alpha": "lost", "web1": "ok"})
        self.assertIn("runs is damaged", self.keeper.log)
        with self.assertRaises(Refused) as caught:  # with one host missing it could pass for a success
            self.recorded(damaged)
        self.assertEqual(caught.exception.code, "no_such_run")

    def test_reports_are_taken_in_without_a_client_and_outlive_their_message(self):
        web = self.hosts["web1"]
        order = order_of("tee", "file", step="exec", stdin=8, body=b"private\0")
        run = self.keeper.call("publish", order, topic="hearsay/run", lifetime=DAY)["message"]
        self.assertRegex(self.keeper.log, f"op=run .*run={run}")
        self.assertEqual(self.recorded(run)["command"], ["tee", "file"])
        with self.keeper.api() as api:
            self.promise(api, "later", run)
        full = report_of("failed", "disk full", exit=100)
        sent = {"topic": f"hearsay/ran/{run}", "to": [self.keys["alpha"]], "lifetime": DAY}
        first = web.call("publish", full, **sent)["message"]
        eventually(lambda: not web.call("kept", message=first)["kept"][0]["waiting"], "the report's receipt")
        web.call("withdraw", message=first)
        second = web.call("publish", report_of("failed", exit=100, receipt=True), **sent)["message"]
        eventually(lambda: self.keeper.call("kept", message=second)["kept"], "the short report")
        self.restart()
        host, = (host for host in self.recorded(run)["hosts"] if host["label"] == "web1")
        self.assertEqual((host["exit"], base64.b64decode(host["report_base64"])), (100, full))
        self.assertEqual(self.states(run), {"alpha": "later", "web1": "failed"})
        self.keeper.call("withdraw", message=run)
        self.assertEqual(self.states(run), {"alpha": "lost", "web1": "failed"})

    def test_nothing_of_a_sealed_run_is_on_disk_in_plain_text(self):
        secret = new_marker()
        run = self.keeper.call("publish.sealed", order_of("passwd", secret), topic="hearsay/run",
                               to=[self.keys["web1"]], lifetime=DAY)["message"]
        with self.keeper.api() as api:
            self.promise(api, "later", run, ["passwd", secret], why=secret)
        report = report_of("ok", secret, why=secret)
        self.hosts["web1"].call("publish.sealed", report, topic=f"hearsay/ran/{run}", to=[self.keys["alpha"]],
                                lifetime=DAY)
        eventually(lambda: self.states(run)["web1"] == "ok", "the report")
        recorded = self.recorded(run)
        self.assertEqual((recorded["sealed"], recorded["command"]), (True, ["passwd"]))
        self.assertIn(base64.b64encode(report).decode(), [host["report_base64"] for host in recorded["hosts"]])
        files = files_below(self.keeper.state)
        self.assertIn(run.encode(), files["runs"])
        self.assertEqual(places_with(secret, files), set())

    def test_bad_requests_change_nothing(self):
        count = self.keeper.call("runs")["count"]
        good = {"run": "abcdef01", "command": ["id"], "hosts": [self.keys["web1"]], "state": "ok"}
        for code, change in (("bad_request", {"run": "../x"}), ("bad_request", {"hosts": ["web1"]}),
                             ("bad_request", {"state": "OK!"}), ("bad_request", {"labels": []}),
                             ("bad_request", {"exit": 256}), ("no_such_run", {"command": None})):
            with self.subTest(change), self.assertRaises(Refused) as caught:
                self.keeper.call("run.record", **{**good, **change})
            self.assertEqual(caught.exception.code, code)
        self.assertEqual(self.keeper.call("runs")["count"], count)


if __name__ == "__main__":
    unittest.main()
