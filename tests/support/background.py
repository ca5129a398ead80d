"""Programs that run beside a test, each with its output in a file."""
import json
import pathlib
import subprocess
import tempfile

from support.host import BUILD
from support.waiting import eventually


class Background:
    """In a process group of its own, as a job of a shell. It is killed when the test ends."""

    def __init__(self, case, *words):
        with tempfile.NamedTemporaryFile("a", dir=case.folder, delete=False) as log:
            self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0)
        self.log = pathlib.Path(log.name)
        case.addCleanup(self.process.wait)
        case.addCleanup(self.process.kill)

    def output(self):
        return self.log.read_text(errors="replace")

    def has_ended(self):
        return self.process.poll() is not None

    def wait(self):
        eventually(self.has_ended, f"the end of {self.process.args}")
        return self.process.returncode

    def wait_for(self, text):
        eventually(lambda: text in self.output() or self.has_ended(), f"{text!r} from {self.process.args}")
        assert text in self.output(), self.output()

    def stop(self):
        self.process.terminate()
        return self.wait()


def service_words(daemon, kind, state=None):
    """The command line of hearsay-handlers or hearsay-services but for --socket, with all paths below the daemon's."""
    folder = daemon.folder
    for name in (f"{kind}.d", f"{kind}-state", "run"):
        (folder / name).mkdir(0o700, exist_ok=True)
    return [BUILD / f"{kind}/hearsay-{kind}", f"--{kind}", folder / f"{kind}.d",
            "--state", state or folder / f"{kind}-state",
            *(["--run", folder / "run"] if kind == "handlers" else ["--names", folder / "run/names"])]


def start_service(case, daemon, kind, *options, state=None, wrapper=()):
    return Background(case, *wrapper, *service_words(daemon, kind, state), "--socket", daemon.folder / "api", *options)


def write_toml(file, header="", **keys):
    """Atomically. `from_` is the key `from`; a key that is None is left out."""
    lines = [f"{key.rstrip('_')} = {json.dumps(value)}\n" for key, value in keys.items() if value is not None]
    draft = file.parent.with_name("draft")
    draft.write_text(f"{header}\n" + "".join(lines))
    file.parent.mkdir(exist_ok=True)
    return draft.replace(file)
