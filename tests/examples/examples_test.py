#!/usr/bin/env python3
"""Runs one of the programs in the manual, exactly as printed, against a real daemon
that is restarted meanwhile.

Usage: examples_test.py HEADING.
"""
import dataclasses
import os
import pathlib
import shlex
import signal
import subprocess
import sys

from support import machine
from support.documents import ROOT, blocks, printed
from support.harness import Case
from support.installed import GO_CACHE, install
from support.typed import Typed
from support.waiting import eventually


@dataclasses.dataclass
class Program:
    """The first block of its language below its heading, and how it is run."""

    language: str
    file: str
    run: list
    needs: list = dataclasses.field(default_factory=list)
    document: str = ""  # by default the page of its language
    build: str = ""  # begins the line of "C and C++" that builds it
    topic: str = "ci.build"  # it listens there
    publishes: bool = True   # "v2 is out", on deploy
    ends_on_signal: bool = False  # with 0, on SIGTERM
    answers: bool = False  # "3.50", on price
    survives: bool = True  # a restart; else it ends with an error that says so


PAGES = {"python": "docs/use/PYTHON.md", "go": "docs/use/GO.md", "js": "docs/use/NODE.md", "c": "docs/use/C.md",
         "cpp": "docs/use/C.md"}
PROGRAMS = {
    "Python": Program("python", "example.py", ["python3"]),
    "A service": Program("python", "jobs.py", ["python3"], topic="jobs/17", publishes=False,
                         ends_on_signal=True),
    "Jobs": Program("python", "worker.py", ["python3"], topic="hearsay-jobs/workers", publishes=False,
                    ends_on_signal=True),
    "asyncio": Program("python", "tasks.py", ["python3"]),
    "C": Program("c", "listen.c", [], ["gcc", "pkg-config"], build="gcc ", ends_on_signal=True),
    "C++": Program("cpp", "listen.cc", [], ["g++", "pkg-config"], build="g++ ",
                   ends_on_signal=True),
    "Plain Python": Program("python", "plain.py", ["python3"], document="docs/reference/API.md"),
    "Shell": Program("sh", "example.sh", ["sh"], ["socat"], document="docs/reference/API.md", survives=False),
    "Node.js": Program("js", "example.mjs", ["node"]),
    "Go": Program("go", "example.go", ["go", "run"]),
    "A service in Go": Program("go", "example.go", ["sh", "-c", 'go build -o example "$0" && exec ./example'], ["go"],
                               topic="hearsay-jobs/resize", publishes=False, ends_on_signal=True, answers=True),
    "A service in Node.js": Program("js", "example.mjs", ["node"], topic="hearsay-jobs/resize", publishes=False,
                                    ends_on_signal=True, answers=True),
    "A worker in C": Program("c", "listen.c", [], ["gcc", "pkg-config"], build="gcc ", topic="hearsay-jobs/resize",
                             publishes=False, ends_on_signal=True),
    "A first exchange": Program("python", "first.py", ["python3"], document="docs/reference/WRITING-A-CLIENT.md",
                                survives=False),
}
# The first exchange has the socket's path in it: it sees the daemon's in that place.
WITH_A_RUN_OF_ITS_OWN = ["sh", "-c", 'mount -t tmpfs run /run && mkdir /run/hearsay && '
                         'ln -s "$HEARSAY_SOCKET" /run/hearsay/hearsay.sock && exec "$@"', "sh"]
HEADING = sys.argv.pop(1) if len(sys.argv) > 1 else "Plain Python"
PROGRAM = PROGRAMS[HEADING]
DOCUMENT = PROGRAM.document or PAGES[PROGRAM.language]


def environment(folder, socket):
    """Go wants a home for what it builds; the module lies where the package would not put it."""
    return {"HEARSAY_SOCKET": str(socket), "PYTHONPATH": str(ROOT / "client/python"),
            "GOCACHE": GO_CACHE, "GOPATH": f"{folder}/go", "GOFLAGS": "-mod=mod",
            "GOPROXY": "off", "PYTHONUNBUFFERED": "1", "STATE_DIRECTORY": str(folder)}


class Example(Case):
    def setUp(self):
        super().setUp()
        self.output = pathlib.Path(self.folder) / "output"
        self.alpha = self.daemon("alpha").start()
        self.alpha.call("network.create", name="office")
        for _, text in blocks(DOCUMENT, HEADING):
            if text.startswith("hearsay queue create"):
                self.assertEqual(self.alpha.command(*shlex.split(text)[1:]).returncode, 0)

    def test_it_prints_what_comes_also_after_a_restart(self):
        with self.alpha.api() as api:
            api.call("subscribe", topics=["deploy"])
            process = self.begin()
            try:
                if PROGRAM.publishes:
                    api.sock.settimeout(90)  # go builds its library first
                    head, payload = api.next_event("message")
                    self.assertEqual((head["topic"], payload), ("deploy", b"v2 is out"))
                eventually(lambda: self.prints("green"), "the message to be printed", 90)  # go builds first
                if PROGRAM.answers:
                    api.call("ask", b"", topic="price")
                    self.assertEqual(api.next_event("answer")[1], b"3.50")
                self.alpha.stop()
                if PROGRAM.survives:
                    os.killpg(process.pid, signal.SIGSTOP)  # so that it cannot be back in time
                    self.alpha.start()
                    self.alpha.call("publish", b"blue", topic=PROGRAM.topic)
                    os.killpg(process.pid, signal.SIGCONT)
                    eventually(lambda: "blue" in self.output.read_text(), "what it was away for to be printed")
                    self.assertIsNone(process.poll(), "it ended by itself")
                else:
                    self.assertGreater(process.wait(20), 0, "it ended without an error")
                    self.assertIn("the daemon has closed the connection", self.output.read_text())
                if PROGRAM.ends_on_signal:
                    process.terminate()
                    self.assertEqual(process.wait(20), 0)
            except (AssertionError, TimeoutError):
                print(f"---- its output\n{self.output.read_text(errors='replace')}", flush=True)
                raise

    def begin(self):
        source = pathlib.Path(self.folder) / PROGRAM.file
        source.write_text(printed(DOCUMENT, HEADING, PROGRAM.language), encoding="utf-8")
        command, surroundings = [*PROGRAM.run, str(source)], dict(os.environ)
        self.link_libraries()
        if PROGRAM.build:
            command, surroundings = self.build()
        if HEADING == "A first exchange":
            command = [*machine.unshare("--mount"), *WITH_A_RUN_OF_ITS_OWN, *command]
        with self.output.open("wb") as out:
            process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.STDOUT,
                start_new_session=True, cwd=self.folder,
                env={**surroundings, **environment(self.folder, self.alpha.folder / "api")})
        self.addCleanup(Typed.end, process)
        return process

    def link_libraries(self):
        """As `npm install` and `go get` would; tests/libraries/native_test.py runs those."""
        folder, module = pathlib.Path(self.folder), "hearsay.invalid/hearsay.git/client/go"
        (folder / "node_modules").mkdir()
        (folder / "node_modules/hearsay").symlink_to(ROOT)
        (folder / "go.mod").write_text(
            f'module example\ngo 1.19\nrequire {module} v0.0.0\nreplace {module} => "{ROOT}/client/go"\n')

    def build(self):
        surroundings = install(self.folder, "client", "packaging")
        lines = printed(PAGES["c"], "C and C++", "sh").splitlines()
        line, = [line for line in lines if line.startswith(PROGRAM.build)]
        subprocess.run(line, shell=True, cwd=self.folder, env=surroundings, check=True)
        return [f"{self.folder}/listen"], surroundings

    def prints(self, word):
        """Says it again each time: the program may not have subscribed yet."""
        self.alpha.call("publish", word.encode(), topic=PROGRAM.topic)
        said = self.output.read_text(errors="replace")
        return PROGRAM.topic in said and word in said


if __name__ == "__main__":
    machine.main(*PROGRAM.run[:1], *PROGRAM.needs)
