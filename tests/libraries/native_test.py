"""The libraries with their languages' own tools: their tests, and programs outside this checkout that get them
from a git URL as the manual says."""
import json
import os
import pathlib
import socket
import subprocess
import tempfile
import unittest

from support import machine
from support.documents import ROOT, printed
from support.harness import HEARSAYD
from support.installed import GO_CACHE, commit_checkout

IN_GVISOR = "runsc --network=none --ignore-cgroups do"
GO = """package outside

import (
    "context"
    "testing"

    "hearsay.invalid/hearsay.git/client/go/hearsaytest"
)

func TestMembers(t *testing.T) {
    members, err := hearsaytest.StartNetwork(t, 2, nil)[1].Client().Members(context.Background())
    t.Log(members[1].Name, err)
}
"""
NODE = """
import { connect } from "hearsay";
import { startNetwork } from "hearsay/testing";

const network = await startNetwork({ hosts: 2 });
const client = await connect({ socket: network.hosts[1].socket });
console.log((await client.members())[1].name);
await client.close();
await network.close();
"""


class Native(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.repository = commit_checkout(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.closed_port = self.enterContext(socket.socket())
        self.closed_port.bind(("127.0.0.1", 0))

    def typed(self, lines, code=0):
        """What a shell prints in a clean home. Go, git and npm cannot leave this machine."""
        done = subprocess.run(
            ["sh", "-ec", lines.replace("/path/to/hearsay", str(self.repository))], cwd=self.home, text=True,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=900, errors="replace",
            env={"HOME": self.home, "PATH": os.environ["PATH"], "HEARSAYD": HEARSAYD, "GOPROXY": "off",
                 "GOFLAGS": "-modcacherw", "GOCACHE": GO_CACHE, "npm_config_offline": "true",
                 "https_proxy": f"http://127.0.0.1:{self.closed_port.getsockname()[1]}",
                 "GIT_CONFIG_PARAMETERS": "'protocol.allow=never' 'protocol.file.allow=always'"})
        self.assertEqual(done.returncode, code, f"{lines}\n{done.stdout}")
        return done.stdout

    def test_the_go_tests_pass_without_a_race(self):
        self.assertIn("--- PASS", self.typed(f"cd '{ROOT}/client/go' && go test -race -v ./..."))

    def test_the_go_tests_pass_with_and_without_raw_system_calls(self):
        for tags in ("", "hearsay_portable"):
            said = self.typed(f"cd '{ROOT}/client/go' && go test -tags '{tags}' -v ./...")
            self.assertIn("--- PASS: TestARequestAndItsAnswerAllocateLittle", said)

    @machine.needs(machine.Need("gVisor's runsc, and root", (*IN_GVISOR.split(), "true")))
    def test_the_sockets_of_go_work_in_gvisor(self):
        said = self.typed(f"cd '{ROOT}/client/go' && go test -c -o ~/tests ./hearsay && "
                          f"{IN_GVISOR} ~/tests -test.v -test.run RawSocket")
        self.assertIn("--- PASS: TestARawSocketWakesForEachInput", said)

    def test_the_go_module_and_its_tests_compile_for_other_platforms(self):
        for system, processor in (("darwin", "arm64"), ("windows", "amd64"), ("linux", "arm64")):
            self.typed(f"cd '{ROOT}/client/go' && GOOS={system} GOARCH={processor} go vet ./...")

    def test_the_node_tests_pass(self):
        self.assertIn("# fail 0", self.typed(f"node '{ROOT}/tests/libraries/node_test.js'").replace("ℹ", "#"))

    def test_go_gets_it_from_git(self):
        (self.home / "app").mkdir()
        (self.home / "app/outside_test.go").write_text(GO)
        said = self.typed(f"cd app; go mod init outside\n{printed('docs/use/GO.md', 'Go', 'sh')}go test -v")
        self.assertIn("host1 <nil>", said)

    def test_npm_gets_it_from_git(self):
        (self.home / "package.json").write_text("{}")
        (self.home / "app.mjs").write_text(NODE)
        self.typed(printed("docs/use/NODE.md", "Node.js", "sh"))
        self.assertEqual(self.typed("node app.mjs"), "host1\n")
        installed = self.home / "node_modules/hearsay"
        self.assertTrue((installed / "client/node/index.d.ts").exists())
        self.assertFalse((installed / "daemon").exists())
        self.assertEqual(json.loads((installed / "package.json").read_text())["version"],
                         (ROOT / "config/version.txt").read_text().strip())

    def test_mypy_sees_the_types_of_the_installed_module(self):
        (self.home / "app.py").write_text("import hearsay.testing\nhearsay.Client().publish('t', 7)\n")
        self.typed("/usr/bin/python3 -m venv --system-site-packages --without-pip env\n"
                   "env/bin/python -m pip install --no-build-isolation --no-index git+file:///path/to/hearsay")
        said = self.typed("mypy --python-executable env/bin/python app.py", code=1)
        self.assertRegex(said, r'^app.py:2: error: Argument 2 .*incompatible type "int".*\nFound 1 error')


if __name__ == "__main__":
    machine.main("go", "node", "npm", "mypy")
