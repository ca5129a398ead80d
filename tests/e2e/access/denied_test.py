"""What the command and Python tell a local user who may not read, answer or run something."""
import os
import pathlib
import shutil
import subprocess
import sys
import unittest

from support import machine
from support.background import Background
from support.documents import ROOT
from support.harness import HEARSAY
from support.sealing import SharedNetwork
from support.waiting import PATIENCE, eventually

# An account without a name, in the socket's group.
AS_USER = ["setpriv", "--reuid=54321", "--regid=0", "--clear-groups"]
ROOT_ONLY = '[[api.topic]]\nmatch = "db/*"\nread = ["root"]\nwrite = ["root"]\n'


@machine.needs(machine.OTHER_USERS)
class Denied(SharedNetwork):
    NAMES = ("alpha",)

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        os.chmod(cls.folder, 0o750)
        # The build may lie in a home directory that is closed to others.
        cls.program = shutil.copy(HEARSAY, cls.folder)
        shutil.copytree(ROOT / "client/python/hearsay", f"{cls.folder}/python/hearsay")
        cls.restart_with("")
        cls.allow_runs("alpha")

    @classmethod
    def write_config(cls, more):
        """`more` continues the table [api]."""
        cls.keeper.write_config(more + "[discovery]\nbeacon = false\n")
        file = cls.keeper.config_file
        file.write_text(file.read_text().replace('group = ""', 'group = "root"'))

    @classmethod
    def restart_with(cls, more):
        cls.keeper.stop()
        cls.write_config(more)
        cls.keeper.start()

    def setUp(self):
        self.configure("")

    def configure(self, more):
        self.write_config(more)
        self.keeper.call("reload")

    def command(self, *words):
        return Background(self, *AS_USER, self.program, "--socket", self.path, *words)

    def python(self, text):
        script = pathlib.Path(self.folder) / f"{self._testMethodName}.py"
        script.write_text(f"import sys\nsys.path.insert(0, '{self.folder}/python')\n"
                          f"import hearsay\npath = {self.path!r}\n{text}\n")
        python = "/usr/bin/python3" if os.path.exists("/usr/bin/python3") else sys.executable
        return Background(self, *AS_USER, python, "-B", script)

    def test_a_subscriber_is_told_how_to_get_sealed_messages(self):
        self.typed("publish", "news", "secret", "--sealed", "--to", "alpha")
        self.typed("publish", "news", "public")
        for reader in (self.command("subscribe", "news", "--since", "1min", "--count", "1"),
                       self.python("print(hearsay.subscribe('news', since=60, path=path).receive().text())")):
            self.assertEqual(reader.wait(), 0)
            self.assertRegex(reader.output(), r"(?s)a sealed message is left out here: .*\[\[api.topic\]\].*public")
            self.assertNotIn("secret", reader.output())

    def test_warnings_are_shown(self):
        self.configure(ROOT_ONLY)
        for words in (["answer", "*", "--exec", "true"], ["subscribe", "*"], ["get"]):
            self.command(*words).wait_for("hearsay: warning: db/* is left out")
        self.python("hearsay.subscribe('*', path=path)").wait_for("db/* is left out")

    def test_a_command_that_reconnects_ends_when_it_is_denied(self):
        responder = self.command("answer", "db/load", "--exec", "true")
        watcher = self.command("get", "db/*", "--watch", "--reconnect")
        follower = self.command("subscribe", "db/*", "--follow")
        self.typed("set", "db/primary", "db3")
        watcher.wait_for("db3")
        eventually(lambda: self.keeper.command("ask", "db/load").returncode == 0, "the responder")
        eventually(lambda: self.typed("publish", "db/news", "first") and "first" in follower.output(), "the follower")
        self.restart_with(ROOT_ONLY)
        for program in (responder, watcher, follower):
            self.assertEqual(program.wait(), 1, program.output())
            self.assertIn("api.topic", program.output())

    def test_a_stream_of_lines_ends_when_it_is_denied(self):
        self.configure(ROOT_ONLY)
        with subprocess.Popen([*AS_USER, self.program, "--socket", self.path, "publish", "db/log", "--lines"],
                              stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as stream:
            print("line", file=stream.stdin, flush=True)
            self.assertEqual(stream.wait(PATIENCE), 1)
            self.assertIn("api.topic", stream.stderr.read())

    def test_a_run_ends_when_its_user_loses_the_right(self):
        self.configure("runners = [54321]\n")
        begun = self.keeper.folder / "begun"
        words = ["sh", "-c", f"echo >> {begun}; exec sleep 20"]
        command = self.command("run", "--", *words)
        python = self.python(f"list(hearsay.run({words!r}, path=path))")
        eventually(lambda: begun.exists() and begun.read_text() == "\n\n", "both to begin")
        self.configure("")
        for program in (command, python, self.command("run", "--sealed", "--to", "alpha", "--", "true")):
            self.assertEqual(program.wait(), 1)
            self.assertIn("api.runners", program.output())
            self.assertNotIn("went away", program.output())
        self.assertRegex(command.output(), r"goes on: alpha\n.*hearsay run --results")


if __name__ == "__main__":
    unittest.main(verbosity=2)
