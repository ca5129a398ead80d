"""The programs in tests/libraries/drivers, one for each library. scenarios_test.py lists their commands."""
import os
import pathlib
import select
import subprocess
import sys
import tempfile
import unittest

from support.documents import ROOT
from support.host import BUILD
from support.installed import GO_CACHE
from support.waiting import PATIENCE, SLACK

DRIVERS = ROOT / "tests/libraries/drivers"


def build_driver(language):
    """Call it in setUpModule(). Each Program is then of this language, which can also be the path of a driver."""
    folder = unittest.enterModuleContext(tempfile.TemporaryDirectory())
    program = language if "/" in language else f"{folder}/driver"
    if language == "c":
        library = pathlib.Path(os.environ.get("HEARSAY_LIBRARY", BUILD / "client/libhearsay.so"))
        subprocess.run(["gcc", "-o", program, f"-I{ROOT}/client", DRIVERS / "driver.c", library,
                        f"-Wl,-rpath,{library.parent}"], check=True)
    if language == "go":
        subprocess.run(["go", "build", "-buildvcs=false", "-o", program], cwd=DRIVERS / "go", check=True,
                       env={**os.environ, "GOCACHE": GO_CACHE, "GOPATH": f"{folder}/go", "GOPROXY": "off"})
    Program.command = {"python": [sys.executable, DRIVERS / "driver.py"],
                       "asyncio": [sys.executable, DRIVERS / "driver_asyncio.py"],
                       "page": [sys.executable, DRIVERS / "driver_page.py"],
                       "node": ["node", DRIVERS / "driver.js"]}.get(language, [program])
    return Program.command


class Program:
    def __init__(self, case, host, command=None):
        self.errors = case.enterContext(tempfile.TemporaryFile("a+"))
        self.process = case.enterContext(subprocess.Popen(
            command or self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.errors, text=True,
            env={**os.environ, "HEARSAY_SOCKET": host.path, "PYTHONPATH": str(ROOT / "client/python")}))
        case.addCleanup(self.process.kill)

    def __call__(self, line):
        self.tell(line)
        return self.answer()

    def tell(self, line):
        self.line = line
        print(line, file=self.process.stdin, flush=True)

    def has_answer(self, seconds=0):
        return bool(select.select([self.process.stdout], [], [], seconds)[0])

    def answer(self):
        assert self.has_answer(PATIENCE * SLACK), f"no answer to `{self.line}`: {self.log}"
        return self.process.stdout.readline().strip() or f"it has ended: {self.log}"

    def kill(self):
        self.process.kill()
        self.process.wait()

    def topics(self, count):
        return [self("next").split()[0] for _ in range(count)]

    @property
    def log(self):
        self.errors.seek(0)
        return self.errors.read()

    def has_reported_loss(self):
        return "may be missing" in self.log
