"""Workers that hold jobs which they have not started, in each library. They are in tests/libraries/drivers."""
import os
import pathlib
import subprocess
import sys

from support.documents import ROOT
from support.drivers import DRIVERS
from support.host import BUILD
from support.installed import GO_CACHE

LIBRARY = pathlib.Path(os.environ.get("HEARSAY_LIBRARY", BUILD / "client/libhearsay.so"))


def command_of(language, folder, library=LIBRARY, driver="prefetch"):
    """Builds the worker in that folder if need be. The command takes one more word: `queue` or `group`."""
    program = f"{folder}/{driver}-{language}"
    if language == "c":
        subprocess.run(["gcc", "-o", program, f"-I{ROOT}/client", DRIVERS / f"{driver}.c", library,
                        f"-Wl,-rpath,{library.parent}"], check=True)
    elif language == "go":
        subprocess.run(["go", "build", "-buildvcs=false", "-o", program, f"./{driver}"], cwd=DRIVERS / "go", check=True,
                       env={**os.environ, "GOCACHE": GO_CACHE, "GOPATH": f"{folder}/go", "GOPROXY": "off"})
    elif language == "node":
        return ["node", DRIVERS / f"{driver}.js"]
    else:
        return [sys.executable, DRIVERS / f"{driver}.py", language]
    return [program]


def start_worker(command, socket, notes, python=ROOT / "client/python"):
    """The payloads of the jobs that it starts are appended to `notes`."""
    with open(notes, "a") as output:
        return subprocess.Popen(command, stdout=output, start_new_session=True, env={
            **os.environ, "HEARSAY_SOCKET": str(socket), "NOTES": str(notes), "C_FORCE_ROOT": "1",
            "PYTHONPATH": f"{python}:{ROOT}/tests"})
