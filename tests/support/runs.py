"""Hosts on loopback that accept `hearsay run`."""
import getpass
import json
import re
import signal
import subprocess

from support.bad_days import link
from support.handlers import HandlersCase
from support.harness import alive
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

    def switch_off(self, host, number=signal.SIGKILL):
        self.services[host.name].stop()
        host.stop(number)
        eventually(lambda: host.name not in alive(self.a), f"{host.name} to be missed")

    def switch_on(self, host):
        """As after a boot: with a new boot id."""
        self.services[host.name].new_boot()
        link(host.start(), self.a)
        self.services[host.name].start()
        eventually(lambda: host.name in alive(self.a), f"{host.name} to be met")

    def states(self, *words):
        """The exit code of `hearsay run --json WORDS`, and the status of each host, of which it printed one."""
        done = self.a.command("run", "--json", *words)
        results = [line for line in map(json.loads, done.stdout.splitlines()) if line["event"] == "result"]
        self.assertEqual(len({line["host"] for line in results}), len(results), done.stdout)
        return done.returncode, {line["label"]: line["status"] for line in results}

    def last_run(self):
        return self.a.call("runs")["runs"][0]["id"]

    def recorded(self):
        """The state of each host in the record of the last run."""
        runs = self.a.call("runs")["runs"]
        hosts = self.a.call("runs", run=runs[0]["id"])["runs"][0]["hosts"] if runs else []
        return {host["label"]: host["state"] for host in hosts}
