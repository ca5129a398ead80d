"""Hosts in namespaces with programs beside their daemons: for services and duties."""
import json
import os
import signal
import subprocess
import unittest

from support.host import BUILD, COMMAND, end_with_parent
from support.lab import Lab
from support.machine import gain_namespaces
from support.waiting import eventually

PROGRAMS = BUILD / "services"
ZONE = "service.hearsay.internal"
# In a mount namespace: this host's names, and the module in nsswitch.conf as its package puts it there.
AS_INSTALLED = """set -e; mount -t tmpfs none /run; ln -s "$0/run" /run/hearsay-services
mount --bind "$0/nsswitch.conf" /etc/nsswitch.conf; exec "$@" """
# Notes its begin and its end, which takes a moment.
HOLDER = """trap 'sleep 0.2; echo "-$0" >>"$1"; exit' TERM; echo "+$0" >>"$1"; sleep 900 & wait"""


def until(claim, what):
    return eventually(claim, what, 30)


def lines_of(path):
    return path.read_text().splitlines() if path.exists() else []


class Machine:
    """A Host, and all that is started on it."""

    def __init__(self, host, address):
        self.host, self.address, self.name, self.folder = host, address, host.name, host.folder
        self.programs = []
        self.names = self.folder / "run/names"
        (self.folder / "services.d").mkdir()
        (self.folder / "nsswitch.conf").write_text("hosts: files hearsay [NOTFOUND=return]\n")

    def start(self, *words, **options):
        with (self.folder / "said").open("a") as said:
            self.programs.append(subprocess.Popen(
                self.host.inside(words), preexec_fn=end_with_parent,
                **{"stdin": subprocess.DEVNULL, "stdout": said, "stderr": said, **options}))
        return self.programs[-1]

    def hearsay(self, *words, **options):
        return self.start(COMMAND, "--socket", self.host.socket, *words, **options)

    def run(self, *words):
        return subprocess.run(self.host.inside(words), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=60)

    def said(self):
        return "\n".join(lines_of(self.folder / "said"))

    def signal(self, number):
        for process in filter(None, [self.host.process, *self.programs]):
            process.send_signal(number)

    def kill(self):
        self.signal(signal.SIGKILL)
        for process in filter(None, [self.host.process, *self.programs]):
            process.wait(30)
        self.programs = []

    def offer(self, file, **keys):
        keys = {"port": 8080, "check": ["true"], "interval": "1h", "timeout": "20s", "user": "root", **keys}
        draft = self.folder / "draft"
        draft.write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items() if value))
        draft.replace(self.folder / f"services.d/{file}.toml")

    def serve(self):
        return self.start(PROGRAMS / "hearsay-services", "--services", self.folder / "services.d",
                          "--names", self.names, "--socket", self.host.socket)

    def answer_dns(self, *addresses):
        process = self.start(PROGRAMS / "hearsay-dns", "--names", self.names, *[f"--listen={a}" for a in addresses])
        until(lambda: self.said().count("answers on") == max(1, len(addresses)), "hearsay-dns listens")
        return process

    def with_module(self, *words):
        return ["unshare", "--mount", "sh", "-c", AS_INSTALLED, self.folder,
                "env", f"LD_LIBRARY_PATH={PROGRAMS}", *words]

    def resolve(self, service, database="ahosts"):
        found = self.run(*self.with_module("getent", database, f"{service}.{ZONE}")).stdout
        return {line.split()[0] for line in found.splitlines()}

    def leads(self, service):
        """As its table of names has it."""
        return {line.split()[2] for line in lines_of(self.names) if line.startswith(service + " ")}

    def wait_for(self, service, *machines):
        wanted = {machine.address for machine in machines}
        until(lambda: self.leads(service) == wanted, f"{service} leads to {wanted} on {self.name}")

    def listed(self, what):
        return json.loads(self.host.command(what, "--json").stdout)[what]

    def values(self, key):
        return {v["label"]: json.loads(v["value"]) for v in self.host.ask(op="get", keys=[key])["values"]}

    def hold(self, notes, *options):
        return self.hearsay("hold", "job", *options, "--", "sh", "-c", HOLDER, self.name, notes)

    def once(self, notes, name, *options, **more):
        return self.hearsay("once", name, *options, "--", "sh", "-c", 'echo "$HEARSAY_DUTY $0" >>"$1"', self.name,
                            notes, **more)


def machines_on_a_lan(lab, count, form="10.81.0.{}/24", **sections):
    lab.add_bridge("br0")
    machines = []
    for number in range(1, count + 1):
        address = form.format(number)
        namespace = lab.add_place(f"h{number}", "br0", address)
        machines.append(Machine(lab.add_host(f"h{number}", namespace, **sections), address.split("/")[0]))
    return machines


def wait_for_each_other(machines):
    until(lambda: all(m.host.ask(op="status")["members"]["alive"] == len(machines) for m in machines), "all alive")


class Served(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(Lab())
        self.notes = self.lab.folder / "notes"
        self.machines = []

    def tearDown(self):
        result = self._outcome.result
        for machine in self.machines:
            machine.kill()
            if any(test is self for test, _ in result.errors + result.failures):
                print(f"---- {machine.name}\n{machine.said()[-2000:]}\n{machine.host.log_tail(5)}")

    def lan(self, count, starts=True, **more):
        self.machines = machines_on_a_lan(self.lab, count, **more)
        if starts:
            self.lab.start_all()
            wait_for_each_other(self.machines)
        return self.machines

    def keep_for(self, pattern, keeper):
        """A rule by which this host alone may say something there."""
        key = keeper.host.ask(op="network.keeper", step="create")["keeper"]
        for machine in set(self.machines) - {keeper}:
            machine.host.ask(op="network.keeper", step="follow", keeper=key)
        for words in (["role", "chosen", keeper.name], ["allow", pattern, "chosen"]):
            done = keeper.host.command("network", *words)
            self.assertEqual(done.returncode, 0, done.stderr)


def is_running(pid):
    return os.path.exists(f"/proc/{pid}/exe")


def main():
    gain_namespaces()
    unittest.main(verbosity=2)
