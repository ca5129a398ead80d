#!/usr/bin/env python3
"""What docs/start/SERF.md shows for handlers that were written for Serf; with Serf itself where it is installed."""
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tomllib
import unittest

from support.documents import ROOT, printed
from support.harness import alive
from support.ports import reserve_port
from support.typed import Typed
from support.waiting import eventually


PAGE, SECTION = "docs/start/SERF.md", "Reusing Serf handlers"
AS_SERF = str(ROOT / "docs/examples/as-serf")
# Records its arguments, Serf's variables and its input as a line of JSON in the file `seen`, and replies.
RECORDER = """#!/usr/bin/python3
import json, os, sys
variables = {name: value.isdigit() if name.endswith("_LTIME") else value
             for name, value in os.environ.items() if name.startswith("SERF_")}
with open("seen", "a") as seen:
    print(json.dumps([*sys.argv[1:], variables, sys.stdin.read()]), file=seen)
print("the reply")
"""


class WithScripts(Typed):
    def setUp(self):
        super().setUp()
        if shutil.which("jq") is None:
            self.skipTest("there is no jq")
        self.alpha, self.beta = self.network_of("alpha", "beta")

    def program(self, name, text):
        path = pathlib.Path(self.folder) / "bin" / name
        path.write_text(text)
        path.chmod(0o755)
        return str(path)

    def await_programs(self, count):
        eventually(lambda: len(self.alpha.call("clients", local=True)["hosts"][0]["clients"]) == count, "the programs")


class Page(WithScripts):
    def setUp(self):
        super().setUp()
        for name in ("deploy", "load", "add", "remove"):
            self.program(f"{name}.sh", f'#!/bin/sh\nwhile read -r line; do echo "{name} $SERF_EVENT: $line"; done\n')

    def placed(self, text):
        return text.replace("/usr/local/bin/as-serf", AS_SERF).replace("/usr/local/bin/", f"{self.folder}/bin/")

    def line_of_unit(self, key):
        return self.placed(re.search(f"^{key}=-?/usr/bin/(.*)$", printed(PAGE, SECTION, "ini"), re.M)[1])

    def test_the_handlers_get_their_payload_as_a_line(self):
        handlers = tomllib.loads(self.placed(printed(PAGE, SECTION, "toml")))["on"]
        deploy, load = (shlex.quote(shlex.join(handler["run"])) for handler in handlers)
        self.type(self.alpha, f"hearsay subscribe deploy --exec {deploy} & hearsay answer load --exec {load}")
        self.await_programs(2)
        self.beta.call("publish", b"v2", topic="deploy")
        eventually(lambda: "deploy user: v2\n" in self.said(self.alpha), "the event")
        line = "hearsay ask --to alpha load cpu"
        self.assertIn("load query: cpu", self.finish(self.beta, self.type(self.beta, line), line))

    def test_the_unit_first_adds_the_members_that_are_there(self):
        line = self.line_of_unit("ExecStartPost")
        said = self.finish(self.alpha, self.type(self.alpha, line), line)
        self.assertEqual([line.split("\t")[0] for line in said.splitlines()],
                         ["add member-join: alpha", "add member-join: beta"])

    def test_the_unit_runs_only_the_script_for_each_event(self):
        self.type(self.alpha, self.line_of_unit("ExecStart"))
        eventually(lambda: self.alpha.call("status")["api"]["subscribers"], "its subscription")
        self.beta.stop()
        eventually(lambda: "remove" in self.said(self.alpha), "the goodbye")
        self.beta.start()
        eventually(lambda: "add" in self.said(self.alpha), "the return")
        self.assertEqual([line.split("\t")[0] for line in self.said(self.alpha).splitlines()],
                         ["remove member-leave: beta", "add member-join: beta"])

    def test_the_unit_reports_who_came_and_went_while_the_daemon_was_stopped(self):
        gamma, delta = self.daemon("gamma").start(), self.daemon("delta").start()
        token = self.alpha.call("network.token")["token"]
        gamma.call("network.join", token=token, seeds=[self.alpha.address(), self.beta.address()])
        eventually(lambda: "gamma" in alive(self.alpha) & alive(self.beta), "gamma")
        self.type(self.alpha, "hearsay events --reconnect --json > events & " + self.line_of_unit("ExecStart"))
        eventually(lambda: self.alpha.call("status")["api"]["subscribers"] == 2, "the subscriptions")
        self.alpha.stop()
        self.beta.call("tags.set", tags=["role=db"])
        gamma.stop()
        delta.call("network.join", token=token, seeds=[self.beta.address()])
        self.alpha.start().call("connect", address=self.beta.address())

        def runs():
            return sorted(re.findall(r"^((?:add|remove) .*)\t127.0.0.1$", self.said(self.alpha), re.M))
        eventually(lambda: "remove member-leave: gamma" in runs() and "add member-join: delta" in runs(), "both")
        self.assertEqual(runs(), ["add member-join: delta", "remove member-leave: gamma"])

        def events():
            lines = map(json.loads, (self.alpha.folder / "events").read_text().split("\n")[:-1])
            return sorted((line["event"], line["name"]) for line in lines if line["event"].startswith("member_"))
        eventually(lambda: events() == [("member_joined", "delta"), ("member_left", "gamma"),
                                        ("member_updated", "beta")], "the same, and the new tag")

    def test_a_member_that_only_the_event_knows_gets_its_line(self):
        last = {"id": "gone", "name": "web7", "addresses": ["192.0.2.7:4327"], "tags": {"role": "web"}}
        line = f"HEARSAY_EVENT=member_failed HEARSAY_MEMBER=gone {AS_SERF} cat"
        said = self.finish(self.alpha, self.type(self.alpha, line, json.dumps({"last": last})), line)
        self.assertEqual(said, "web7\t192.0.2.7\tweb\trole=web\n")

    def test_a_script_that_fails_fails_the_run_and_the_next_script_still_runs(self):
        line = f"HEARSAY_EVENT=member_joined {AS_SERF} 'exit 7' 'echo second'"
        self.assertEqual(self.type(self.alpha, line).wait(40), 7)
        self.assertEqual(self.said(self.alpha), "second\n")

    def test_a_handler_for_members_gets_addresses_that_others_can_use(self):
        member = {"id": "b", "name": "beta", "self": True, "state": "alive", "tags": {},
                  "addresses": ["[fe80::1%eth0]:4327", "[2001:db8::2]:4327"]}
        folder = pathlib.Path(self.folder) / "other"
        folder.mkdir()
        (folder / "hearsay").write_text(f"#!/bin/sh\necho '{json.dumps({'members': [member]})}'\n")
        (folder / "hearsay").chmod(0o755)
        said = subprocess.run([AS_SERF, "cat"], text=True, capture_output=True, check=True,
                              env={"PATH": f"{folder}:{os.environ['PATH']}",
                                   "HEARSAY_EVENT": "member_joined", "HEARSAY_MEMBER": "b"})
        self.assertEqual(said.stdout, "beta\t2001:db8::2\t\t\n")


class Both(WithScripts):
    """Serf and hearsay on one host."""

    def setUp(self):
        if shutil.which("serf") is None:
            self.skipTest("there is no serf")
        super().setUp()
        gossip, rpc = reserve_port(), reserve_port()
        self.address = f"127.0.0.1:{gossip}"
        self.rpc = f"-rpc-addr=127.0.0.1:{rpc}"
        self.agent = f"serf agent -node=alpha -bind={self.address} {self.rpc}"

    def serf(self, *words):
        return subprocess.run(["serf", words[0], self.rpc, *words[1:]], capture_output=True, text=True,
                              timeout=20, check=False)

    def test_scripts_see_the_same_under_both(self):
        recorder = self.program("record", RECORDER)
        handlers = [f"{events}={recorder} {name}" for name, events in (
            ("updates", "member-update"), ("named", "user:deploy,query:load"), ("any", "user,member-leave"))]
        tags = ["role=it's-a-db", "my-zone=b"]
        other_rpc = f"-rpc-addr=127.0.0.1:{reserve_port()}"

        def seen_after(folder, steps):
            seen = folder / "seen"
            seen.touch()
            for step, count in zip(steps, (1, 3, 4, 5, 6), strict=True):
                step()
                eventually(lambda: seen.read_text().count("\n") == count, f"run {count} of the script")
            return [json.loads(line) for line in seen.read_text().splitlines()]

        def serf_of_beta(verb, *words):
            return subprocess.run(["serf", verb, other_rpc, *words], capture_output=True, check=False, timeout=60)

        options = [*(f"-tag={tag}" for tag in tags), *(f"-event-handler={handler}" for handler in handlers)]
        self.type(self.beta, f"{self.agent} {shlex.join(options)} & serf agent -node=beta {other_rpc} "
                             f"-bind=127.0.0.1:{reserve_port()} -retry-join={self.address} -retry-interval=1s")
        eventually(lambda: "beta" in self.serf("members").stdout and serf_of_beta("members").returncode == 0, "Serf")
        under_serf = seen_after(self.beta.folder, [
            lambda: serf_of_beta("tags", "-set", "role=web"),
            lambda: serf_of_beta("event", "-coalesce=false", "deploy", "v2"),
            lambda: serf_of_beta("event", "-coalesce=false", "two words"),
            lambda: serf_of_beta("query", "-timeout=2s", "load", "cpu\n"),
            lambda: serf_of_beta("leave")])

        self.alpha.call("tags.set", tags=tags)
        command = shlex.quote(shlex.join([AS_SERF, *handlers]))
        self.type(self.alpha, f"hearsay events --exec {command} & hearsay answer load --exec {command} & "
                              f"hearsay subscribe deploy 'two words' --exec {command}")
        eventually(lambda: self.alpha.call("status")["api"]["subscribers"] == 2, "the subscriptions")
        self.await_programs(2)
        under_hearsay = seen_after(self.alpha.folder, [
            lambda: self.beta.call("tags.set", tags=["role=web"]),
            lambda: self.beta.call("publish", b"v2", topic="deploy"),
            lambda: self.beta.call("publish", b"", topic="two words"),
            lambda: self.beta.call("ask", b"cpu\n", topic="load"),
            self.beta.stop])
        self.assertEqual(under_hearsay, under_serf)

    def test_events_of_serf_become_messages(self):
        option = re.search("-event-handler '.*'",
                           (ROOT / "docs/start/SERF.md").read_text(encoding="utf-8"))[0]
        self.type(self.alpha, f"{self.agent} {option}")
        eventually(lambda: self.serf("members").returncode == 0, "the agent")
        with self.beta.api() as reader:
            reader.call("subscribe", topics=["*"])
            self.serf("event", "deploy", "v2")
            event, payload = reader.next_event("message")
        self.assertEqual((event["topic"], payload), ("deploy", b"v2\n"))

    def test_messages_become_events_of_serf(self):
        self.type(self.beta, f"{self.agent} -event-handler 'user=echo \"$SERF_USER_EVENT $(cat)\" >>seen'")
        eventually(lambda: self.serf("members").returncode == 0, "the agent")
        line = printed("docs/start/SERF.md", "Migration steps").strip()
        self.type(self.alpha, line.replace("serf event", f"serf event {self.rpc}"))
        eventually(lambda: self.alpha.call("status")["api"]["subscribers"], "the subscription")
        self.beta.call("publish", b"v2 is out", topic="deploy")
        seen = self.beta.folder / "seen"
        eventually(lambda: seen.exists() and seen.read_text() == "deploy v2 is out\n", "the event")


if __name__ == "__main__":
    unittest.main(verbosity=2)
