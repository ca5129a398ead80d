"""Hosts on loopback that accept `hearsay run`."""
import getpass
import re
import subprocess

from support.handlers import HandlersCase
from support.waiting import eventually


class RunCase(HandlersCase):
    """alpha, which has the role ops, asks."""

    def hosts(self, *names):
        self.a, *others = self.network_of("alpha", *names)
        self.a.call("network.role", member="alpha", name="ops")
        self.services = {}
        for host in others:
            eventually(lambda h=host: any(one["roles"] for one in h.call("network.rules")["hosts"]), "the role")
            host.call("tags.set", tags=["kind=web"])
            self.allow(host)
        eventually(lambda: all(self.a.members()[name]["tags"] for name in names), "the tags")
        return others

    def allow(self, host, whom="@ops", more=""):
        service = self.services[host.name] = self.handlers_at(host)
        service.write_file("run", f'[[run]]\nfrom = ["{whom}"]\nuser = "{getpass.getuser()}"\n{more}')
        return service.start()

    def script(self, text):
        """Words for it, with $HOST, a file $OUT that all hosts share, and `gate`, which waits for open_gate()."""
        return ["sh", "-c", r"HOST=$(tr '\0' ' ' < /proc/$PPID/cmdline | sed 's|.*/\(.*\)/api.*|\1|'); "
                f"OUT={self.folder}/out; gate() {{ until [ -e $OUT.gate ]; do sleep 0.1; done; }}; {text}"]

    def open_gate(self):
        (self.a.folder.parent / "out.gate").touch()

    def written(self):
        out = self.a.folder.parent / "out"
        return out.read_text().split() if out.exists() else []

    def begin(self, *words, **streams):
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **streams}
        process = subprocess.Popen(self.a.command_line("run", "--to", "kind=web", *words), text=True, **streams)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def on_web(self, *words):
        return self.a.command("run", "--to", "kind=web", *words)

    def hinted(self, errors, option):
        """Types what it has advised."""
        return self.a.command(*re.search(f"run {option} .*", errors)[0].split())
