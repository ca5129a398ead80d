"""The Go module for gRPC, with Debian's grpc-go, and docs/use/GRPC.md as it is printed."""
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import unittest

from support import machine
from support.debian_go import GRPC, go_path, with_generated_code
from support.documents import ROOT, printed
from support.harness import HEARSAYD
from support.installed import GO_CACHE, install
from support.python_client import hearsay  # noqa: F401

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

PAGE = "docs/use/GRPC.md"
MODULE = "hearsay.invalid/hearsay.git/client/go"
# No server is asked for the dependencies, so empty modules with these packages stand in for them.
STAND_INS = {"google.golang.org/grpc": [".", "codes", "metadata", "peer", "status"],
             "google.golang.org/protobuf": ["proto"], "github.com/golang/protobuf": ["proto"]}


class Grpc(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def typed(self, lines, folder, environment):
        """What a shell prints. Nothing that it has started outlasts it."""
        with tempfile.TemporaryFile("w+") as output:
            shell = subprocess.Popen(["sh", "-ec", lines], cwd=folder, env=environment, stdout=output, stderr=output,
                                     start_new_session=True)
            try:
                shell.wait(500)
            finally:
                if shell.returncode != 0:
                    subprocess.run(["kill", f"-{signal.SIGKILL:d}", "--", f"-{shell.pid}"], capture_output=True)
            output.seek(0)
            said = output.read()
        self.assertEqual(shell.returncode, 0, said)
        return said

    def test_generated_code_behaves_as_over_grpc(self):
        environment = {**os.environ, **go_path(self.folder)}
        tests = with_generated_code(ROOT / "tests/libraries/grpc", self.folder)
        said = self.typed("go test -v -timeout 200s", tests, environment)
        self.assertIn("--- PASS: TestInterceptorsRunInOrder/hearsay", said)

    @machine.needs("g++", "pkg-config", "node", machine.module("google.protobuf"))
    def test_the_example_builds_and_says_what_the_page_shows(self):
        host = self.enterContext(testing.Network()).hosts[0]
        environment = {**install(self.folder, "client"), **go_path(self.folder), "HEARSAY_SOCKET": host.path,
                       "PYTHONPATH": str(ROOT / "client/python"), "NODE_PATH": str(self.folder)}
        (self.folder / "hearsay").symlink_to(ROOT)
        example = shutil.copytree(ROOT / "examples/prices", self.folder / "src/prices")
        self.typed(printed(PAGE, "An example", "sh"), example, environment)
        self.typed("go vet ./go", example, environment)
        session = re.findall(r"^(\$ )?(.*\n)", printed(PAGE, "An example", "console"), flags=re.M)
        self.assertEqual(self.typed("".join(line for prompt, line in session if prompt), example, environment),
                         "".join(line for prompt, line in session if not prompt))

    def test_go_gets_both_modules_from_git(self):
        repository, app = self.folder / "repository", self.folder / "app"
        shutil.copytree(ROOT / "client/go", repository / "client/go")
        self.typed("git init -b main; git add .; git -c user.name=test -c user.email=test@localhost commit -m all",
                   repository, os.environ)
        app.mkdir()
        (app / "go.mod").write_text("module app\ngo 1.19\n" + "".join(
            f"replace {module} => ../{module}\n" for module in STAND_INS))
        for module, packages in STAND_INS.items():
            for package in packages:
                (self.folder / module / package).mkdir(parents=True)
                (self.folder / module / package / "empty.go").write_text("package empty\n")
            (self.folder / module / "go.mod").write_text(f"module {module}\n")
        where = printed("docs/use/GO.md", "Go", "sh").splitlines()[0].replace("/path/to/hearsay", str(repository))
        said = self.typed(
            f"{where}\n{printed(PAGE, 'Go', 'sh')}go list -deps -f '{{{{.Module}}}}' {MODULE}/hearsaygrpc", app,
            {"HOME": self.folder, "PATH": os.environ["PATH"], "GOPROXY": "off", "GOFLAGS": "-modcacherw",
             "GOCACHE": GO_CACHE, "GIT_CONFIG_PARAMETERS": "'protocol.allow=never' 'protocol.file.allow=always'"})
        self.assertRegex(said, rf"(?m)^{MODULE} (v\S+)\n(.*\n)*{MODULE}/hearsaygrpc \1$")


if __name__ == "__main__":
    machine.main(*GRPC)
