"""Hosts with hearsay-files on one switch, whose cables can be given a rate."""
import filecmp
import json
import os
import pathlib
import re
import subprocess

from support.host import BUILD, COMMAND, end_with_parent
from support.lab import run
from support.waiting import eventually


class FileHosts:
    """Use as `with FileHosts(lab, 16) as lan:`. Hosts are known by their numbers, from 0."""

    def __init__(self, lab, count, disk=None):
        self.lab = lab
        self.disk = pathlib.Path(disk or lab.folder)
        self.services = {}
        self.started = []
        lab.add_bridge("br-files")
        self.hosts = [lab.add_host(f"f{number}", lab.add_place(f"f{number}", "br-files", f"{self.address(number)}/24"),
                                   files={"senders": ["*"], "folder": str(self.folder(number))})
                      for number in range(count)]

    def __enter__(self):
        self.lab.start_all()
        for number in range(len(self.hosts)):
            self.start_service(number)
        eventually(lambda: all(len(host.ask(op="get", keys=["hearsay/files"])["values"]) == len(self.hosts)
                               for host in self.hosts), "all services known to all", 120)
        return self

    def __exit__(self, *_):
        for process in self.started:
            process.kill()
            process.wait()

    @staticmethod
    def address(number):
        return f"10.81.0.{number + 1}"

    def folder(self, number):
        return self.disk / f"files{number}"

    def spawn(self, number, *words, **options):
        with open(self.hosts[number].folder / "log", "ab") as log:
            self.started.append(subprocess.Popen(self.hosts[number].inside(words), preexec_fn=end_with_parent, **{
                "stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, **options}))
        return self.started[-1]

    def start_service(self, number):
        self.services[number] = self.spawn(number, BUILD / "files/hearsay-files",
                                           "--socket", self.hosts[number].socket)

    def set_cable(self, number, mbit):
        self.lab.set_cable(self.hosts[number].name, mbit)

    def original(self, name, size):
        with open(self.disk / name, "wb") as file:
            for done in range(0, size, 1 << 20):
                file.write(os.urandom(min(1 << 20, size - done)))
        return self.disk / name

    def share(self, original, *words):
        """The command on host 0, running."""
        return self.spawn(0, COMMAND, "--socket", self.hosts[0].socket, "share", original, *words)

    def bytes_here(self, number):
        files = json.loads(self.hosts[number].command("files", "--json", timeout=120).stdout)["files"]
        return files[0]["bytes_here"] if files else 0

    def has(self, number, original):
        return (self.folder(number) / original.name).exists()

    def check(self, numbers, original):
        for number in numbers:
            if not filecmp.cmp(self.folder(number) / original.name, original, shallow=False):
                raise RuntimeError(f"host {number} has wrong bytes")

    def bytes_on_cable(self, number):
        """That it has sent."""
        [link] = json.loads(run("ip", "-n", self.hosts[number].namespace, "-j", "-s", "link", "show", "eth0"))
        return link["stats64"]["tx"]["bytes"]

    def memory_mb(self):
        """The most that one of the running services has ever had."""
        return max(int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{service.pid}/status").read_text())[1])
                   for service in self.services.values() if service.poll() is None) / 1000
