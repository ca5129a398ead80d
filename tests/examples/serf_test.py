#!/usr/bin/env python3
"""What docs/start/SERF.md shows for handlers that were written for Serf; with Serf itself where it is installed."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import tomllib
import unittest

from support.documents import ROOT, printed
from support.ports import reserve_port
from support.typed import Typed
from support.waiting import eventually


# Says what Serf gave it.
HANDLER = '#!/bin/sh\necho "$SERF_EVENT $SERF_USER_EVENT: $(cat)"\n'


class Serf(Typed):
    def setUp(self):
        super().setUp()
        self.alpha, self.beta = self.network_of("alpha", "beta")
        self.handler = self.program("handler.sh", HANDLER)

    def program(self, name, text):
        path = pathlib.Path(self.folder) / "bin" / name
        path.write_text(text)
        path.chmod(0o755)
        return str(path)

    def test_a_handler_for_events_gets_its_variables(self):
        handler, = tomllib.loads(printed("docs/start/SERF.md", "Reusing Serf handlers", "toml"))["on"]
        words = [self.handler if word == "/usr/local/bin/deploy.sh" else word for word in handler["run"]]
        said = subprocess.run(words, input="v2", text=True, capture_output=True, check=True)
        self.assertEqual(said.stdout, "user deploy: v2\n")

    def test_a_handler_for_all_events_gets_their_names(self):
        line = re.search(r"^run = .*/bin/sh.*$", (ROOT / "docs/start/SERF.md").read_text(encoding="utf-8"),
                         re.M)[0]
        words = tomllib.loads(line)["run"][:-1] + [self.handler]
        said = subprocess.run(words, input="v2", text=True, capture_output=True, check=True,
                              env={**os.environ, "HEARSAY_TOPIC": "two words"})
        self.assertEqual(said.stdout, "user two words: v2\n")

    def as_serf(self):
        if shutil.which("jq") is None:
            self.skipTest("there is no jq")
        return str(ROOT / "docs/examples/as-serf")

    def line_of_unit(self, key):
        unit = printed("docs/start/SERF.md", "Reusing Serf handlers", "ini")
        line = re.search(f"^{key}=-?/usr/bin/(.*)$", unit, re.M)[1]
        return line.replace("/usr/local/bin/as-serf", self.as_serf()).replace("HANDLER", self.handler)

    def test_a_handler_for_members_first_gets_those_that_are_there(self):
        self.handler = self.program(
            "all.sh", '#!/bin/sh\necho "$SERF_EVENT on $SERF_SELF_NAME, $SERF_SELF_ROLE"\ncat\n')
        self.alpha.call("tags.set", tags=["role=it's a \"db\""])
        line = self.line_of_unit("ExecStartPost")
        said = self.finish(self.alpha, self.type(self.alpha, line), line)
        self.assertIn("member-join on alpha, it's a \"db\"\n", said)
        self.assertIn("\nbeta\t127.0.0.1\t\t\n", said)

    def test_a_handler_for_members_gets_addresses_that_others_can_use(self):
        as_serf = self.as_serf()
        member = {"id": "b", "name": "beta", "self": True, "state": "alive", "tags": {},
                  "addresses": ["[fe80::1%eth0]:4327", "[2001:db8::2]:4327"]}
        folder = pathlib.Path(self.folder) / "other"
        folder.mkdir()
        (folder / "hearsay").write_text(f"#!/bin/sh\necho '{json.dumps({'members': [member]})}'\n")
        (folder / "hearsay").chmod(0o755)
        said = subprocess.run([as_serf, "cat"], text=True, capture_output=True, check=True,
                              env={"PATH": f"{folder}:{os.environ['PATH']}",
                                   "HEARSAY_EVENT": "member_joined", "HEARSAY_MEMBER": "b"})
        self.assertEqual(said.stdout, "beta\t2001:db8::2\t\t\n")

    def test_a_handler_for_members_gets_their_lines(self):
        self.type(self.alpha, self.line_of_unit("ExecStart"))
        eventually(lambda: self.alpha.call("status")["api"]["subscribers"], "its subscription")
        self.beta.call("tags.set", tags=["role=web", "zone=b"])
        eventually(lambda: "member-update : beta\t127.0.0.1\tweb\trole=web,zone=b\n"
                   in self.said(self.alpha), "the update")
        self.beta.stop()
        eventually(lambda: "member-leave : beta\t" in self.said(self.alpha), "the goodbye")


class Both(Typed):
    """Serf and hearsay on one host."""

    def setUp(self):
        super().setUp()
        if shutil.which("serf") is None:
            self.skipTest("there is no serf")
        self.alpha, self.beta = self.network_of("alpha", "beta")
        gossip, rpc = reserve_port(), reserve_port()
        self.rpc = f"-rpc-addr=127.0.0.1:{rpc}"
        self.agent = f"serf agent -node=a -bind=127.0.0.1:{gossip} {self.rpc}"

    def serf(self, *words):
        return subprocess.run(["serf", words[0], self.rpc, *words[1:]], capture_output=True, text=True,
                              timeout=20, check=False)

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
