"""Commands typed in a shell, at a daemon of their own."""
import os
import pathlib
import signal
import subprocess

from support.harness import HEARSAY, Case


class Typed(Case):
    def setUp(self):
        super().setUp()
        tools = pathlib.Path(self.folder) / "bin"
        tools.mkdir()
        (tools / "hearsay").symlink_to(pathlib.Path(HEARSAY).resolve())
        (tools / "sudo").write_text('#!/bin/sh\nexec "$@"\n')
        (tools / "sudo").chmod(0o755)
        self.path = f"{tools}:{os.environ['PATH']}"

    def type(self, daemon, line, given=None):
        """Starts it in the folder of the daemon; the output goes to a file there."""
        with (daemon.folder / "said").open("wb") as said:
            process = subprocess.Popen(
                ["sh", "-c", line], cwd=daemon.folder, stdout=said, stderr=subprocess.STDOUT,
                stdin=subprocess.DEVNULL if given is None else subprocess.PIPE,
                start_new_session=True,
                env={**os.environ, "PATH": self.path, "HEARSAY_SOCKET": f"{daemon.folder}/api"})
        self.addCleanup(self.end, process)
        if given is not None:
            process.stdin.write(given.encode())
            process.stdin.close()
        return process

    @staticmethod
    def end(process):
        try:
            os.killpg(process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass  # all have ended
        process.wait()

    @staticmethod
    def said(daemon):
        return (daemon.folder / "said").read_text()

    def finish(self, daemon, process, line):
        self.assertEqual(process.wait(40), 0, f"{line}\n{self.said(daemon)}")
        return self.said(daemon)
