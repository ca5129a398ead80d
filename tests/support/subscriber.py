"""`hearsay subscribe` in the background, until the test ends."""
import pathlib
import subprocess
import tempfile

from support.waiting import eventually


class Subscriber:
    def __init__(self, case, daemon, *words):
        def subscribers():
            return daemon.call("status")["api"]["subscribers"]

        self.folder = pathlib.Path(tempfile.mkdtemp(dir=daemon.folder))
        with (self.folder / "out").open("w") as out, (self.folder / "errors").open("w") as errors:
            before = subscribers()
            self.process = subprocess.Popen(daemon.command_line("subscribe", *words), stdout=out, stderr=errors)
        case.addCleanup(self.process.wait)
        case.addCleanup(self.process.kill)
        eventually(lambda: subscribers() > before, "the subscription")

    def lines(self):
        return (self.folder / "out").read_text().splitlines()

    def errors(self):
        return (self.folder / "errors").read_text()
