#!/usr/bin/env python3
"""A deploy, as people do it: 8 hosts, 6 of them for the web. A version is set, said to those hosts, put in
place by their handlers and asked for; one host dies in the middle, is named, comes back and catches up."""
import getpass
import json
import os
import pathlib
import subprocess
import sys
import threading

from support.host import BUILD, end_with_parent
from support.lab import Lab, main_of
from support.waiting import eventually

HOSTS = 8
WEB = 6
HANDLERS = pathlib.Path(os.environ.get("HEARSAY_HANDLERS", BUILD / "handlers/hearsay-handlers"))


class Web:
    """What runs beside the daemon of a host: its handlers."""

    def __init__(self, host):
        self.host = host
        self.version = host.folder / "installed"
        self.ran = host.folder / "ran"
        for name in ("handlers.d", "runs", "run"):
            (host.folder / name).mkdir(exist_ok=True)
        self.write("deploy", f"cat > {self.version}; cat {self.version} >> {self.ran}; echo >> {self.ran}")
        self.write("version", f"cat {self.version}", "answer = true")
        self.process = None

    def write(self, topic, script, more=""):
        program = self.host.folder / topic
        program.write_text(f"#!/bin/sh\n{script}\n")
        program.chmod(0o755)
        (self.host.folder / f"handlers.d/{topic}.toml").write_text(
            f'[[on]]\ntopic = "{topic}"\nfrom = ["h1"]\nrun = ["{program}"]\n'
            f'user = "{getpass.getuser()}"\n{more}\n')

    def start(self):
        folder = self.host.folder
        with open(folder / "handlers.log", "ab") as log:
            self.process = subprocess.Popen(
                self.host.inside([HANDLERS, "--handlers", folder / "handlers.d", "--state",
                                  folder / "runs", "--run", folder / "run", "--socket",
                                  self.host.socket]),
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=end_with_parent)
        eventually(lambda: self.host.ask(op="status")["api"]["subscribers"] > 0,
                   f"the handlers of {self.host.name} listen", 10)

    def kill(self):
        self.host.kill()
        self.process.kill()
        self.process.wait(10)

    def runs(self):
        return self.ran.read_text().split() if self.ran.exists() else []


def ask(host, *words):
    """(answers by host, exit code, what was said of the others)"""
    done = host.command("ask", *words, "--json", timeout=30)
    answers = {}
    for line in done.stdout.splitlines():
        event = json.loads(line)
        if event.get("status") == "ok":
            answers[event["label"]] = event.get("payload", event.get("answer"))
    return answers, done.returncode, done.stderr


def deploy(first, version):
    for words in (("set", "release", version), ("publish", "deploy", version, "--to", "role=web")):
        done = first.command(*words)
        assert done.returncode == 0, done.stderr


def test():
    with Lab() as lab:
        lab.add_bridge("br")
        for number in range(1, HOSTS + 1):
            place = lab.add_place(f"h{number}", "br", f"10.81.0.{number}/24")
            tags = {"role": "web"} if number > HOSTS - WEB else {"role": "ops"}
            lab.add_host(f"h{number}", place, **{"node.tags": tags})
        try:
            lab.start_all()
            hosts = list(lab.hosts.values())
            webs = [Web(host) for host in hosts[-WEB:]]
            eventually(lambda: all(len(host.states()) == HOSTS for host in hosts), "all know all", 20)
            for web in webs:
                web.start()
            run(hosts, webs)
        except BaseException:
            print(lab.logs())
            for host in lab.hosts.values():
                log = host.folder / "handlers.log"
                print(log.read_text()[-2000:] if log.exists() else "", file=sys.stderr)
            raise


def run(hosts, webs):
    first = hosts[0]
    names = [web.host.name for web in webs]
    deploy(first, "v1")
    eventually(lambda: all(web.runs() == ["v1"] for web in webs), "v1 is in place", 10)
    answers, code, said = ask(first, "version", "--to", "role=web")
    assert answers == dict.fromkeys(names, "v1") and code == 0, (answers, code, said)
    assert not (hosts[1].folder / "installed").exists(), "it was not for this host"

    lost = webs[-1]
    # It hangs when it is asked, and dies.
    lost.write("version", "sleep 20", "answer = true")
    deploy(first, "v2")
    eventually(lambda: all(web.runs() == ["v1", "v2"] for web in webs), "v2 is in place", 10)
    killer = threading.Timer(0.3, lost.kill)
    killer.start()
    answers, code, said = ask(first, "version", "--to", "role=web", "--timeout", "15s")
    killer.join()
    assert answers == dict.fromkeys(names[:-1], "v2"), (answers, said)
    assert code == 1 and names[-1] in said, (code, said)

    deploy(first, "v3")
    eventually(lambda: all(web.runs()[-1:] == ["v3"] for web in webs[:-1]), "v3 is in place", 10)
    lost.write("version", f"cat {lost.version}", "answer = true")
    lost.host.start()
    lost.host.wait_ready()
    lost.start()
    eventually(lambda: lost.runs()[-1:] == ["v3"], "who comes back catches up", 20)
    assert lost.runs() == ["v1", "v2", "v3"], lost.runs()
    # A message may be there before the value that was set before it: they come on ways of their own.
    eventually(lambda: '"value":"v3"' in lost.host.command("get", "release", "--json").stdout,
               "who comes back knows the value", 5)
    answers, code, said = ask(first, "version", "--to", "role=web")
    assert answers == dict.fromkeys(names, "v3") and code == 0, (answers, code, said)


if __name__ == "__main__":
    main_of(test)
