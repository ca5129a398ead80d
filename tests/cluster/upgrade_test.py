#!/usr/bin/env python3
"""Three hosts, 200 messages a second, and an upgrade on one of them: all its programs are replaced,
and the daemon is restarted. Its handler runs once for each message, and `subscribe --follow` shows
each once."""
import collections
import getpass
import os
import pathlib
import shutil
import subprocess
import threading
import time

from support.host import BUILD, DAEMON, end_with_parent
from support.lab import Lab, main_of
from support.waiting import WaitTimeout, eventually

HANDLERS = pathlib.Path(os.environ.get("HEARSAY_HANDLERS", BUILD / "handlers/hearsay-handlers"))
RATE = 200
UPGRADES = 2


class Publisher(threading.Thread):
    """Publishes 0, 1, 2, ... a line each, until it is stopped."""

    def __init__(self, host):
        super().__init__(daemon=True)
        self.host, self.count, self.is_over = host, 0, False
        self.start()

    def run(self):
        due = time.monotonic()
        with self.host.api(30) as api:
            while not self.is_over:
                api.publish("t", b"%d\n" % self.count, lifetime=600)
                self.count += 1
                due += 1 / RATE
                time.sleep(max(0, due - time.monotonic()))

    def stop(self):
        self.is_over = True
        self.join()
        return self.count


class Service(threading.Thread):
    """Starts the program again whenever it ends, as systemd does."""

    def __init__(self, arguments, log):
        super().__init__(daemon=True)
        self.arguments, self.log = arguments, log
        self.codes, self.is_over, self.process = [], False, None
        self.start()

    def run(self):
        while not self.is_over:
            with open(self.log, "ab") as log:
                self.process = subprocess.Popen(self.arguments, stdin=subprocess.DEVNULL, stdout=log,
                                                stderr=log, preexec_fn=end_with_parent)
            self.codes.append(self.process.wait())

    def stop(self):
        self.is_over = True
        self.process.terminate()
        self.join(20)


def install(host):
    """As a package does it: whole, in the place of the old ones."""
    for program in (DAEMON, HANDLERS):
        new = host.folder / (program.name + ".new")
        shutil.copy(program, new)
        new.rename(host.folder / program.name)


def start_handlers(host):
    for name in ("handlers.d", "runs", "run"):
        (host.folder / name).mkdir()
    (host.folder / "handlers.d/note.toml").write_text(
        f'[[on]]\ntopic = "t"\nfrom = ["a"]\nuser = "{getpass.getuser()}"\n'
        f'run = ["/usr/bin/tee", "-a", "{host.folder}/handled"]\n')
    return Service(host.inside([host.folder / HANDLERS.name, "--handlers", host.folder / "handlers.d",
                                "--state", host.folder / "runs", "--run", host.folder / "run",
                                "--socket", host.socket]), host.folder / "handlers.log")


def numbers(path):
    return [int(line) for line in path.read_text().splitlines()] if path.exists() else []


def check_once(path, count, what):
    try:
        eventually(lambda: set(range(count)) <= set(numbers(path)), f"{what}: all {count}", 90)
    except WaitTimeout:
        print("missing:", sorted(set(range(count)) - set(numbers(path))))
        raise
    time.sleep(1)  # for what comes twice
    twice = [number for number, times in collections.Counter(numbers(path)).items() if times > 1]
    assert not twice, f"{what} twice: {twice[:20]}"


def upgrade(lab):
    publishing, upgraded, _ = lab.hosts.values()
    shown = upgraded.folder / "shown"
    with open(shown, "wb") as out:
        follower = subprocess.Popen(
            upgraded.inside([BUILD / "client/hearsay", "--socket", upgraded.socket, "subscribe", "t",
                             "--raw", "--follow"]), stdout=out, preexec_fn=end_with_parent)
    # One after the other, since hearsay-handlers has two subscriptions for a moment.
    eventually(lambda: upgraded.ask(op="status")["api"]["subscribers"] == 1, "the command to subscribe", 10)
    handlers = start_handlers(upgraded)
    eventually(lambda: upgraded.ask(op="status")["api"]["subscribers"] == 2, "both subscribe", 10)
    publisher = Publisher(publishing)
    for number in range(UPGRADES):
        eventually(lambda least=(number + 1) * RATE: publisher.count > least, "messages", 30)
        install(upgraded)
        assert upgraded.stop() == 0
        upgraded.start()
        upgraded.wait_ready()
        eventually(lambda runs=number + 1: len(handlers.codes) >= runs,
                   "hearsay-handlers to be started anew", 30)
    count = publisher.stop()
    check_once(shown, count, "shown")
    check_once(upgraded.folder / "handled", count, "handled")
    handlers.stop()
    follower.terminate()
    assert set(handlers.codes) == {0}, f"hearsay-handlers ended with {handlers.codes}"
    print(f"{count} messages over {UPGRADES} upgrades: each shown and handled once", flush=True)


def test():
    with Lab() as lab:
        lab.add_bridge("br")
        for number, name in enumerate("abc", 1):
            lab.add_host(name, lab.add_place(name, "br", f"10.78.1.{number}/24"))
        host = lab.hosts["b"]
        install(host)
        host.daemon_arguments = lambda: host.inside(
            [host.folder / DAEMON.name, "--config", host.folder / "hearsay.toml"])
        lab.start_all()
        eventually(lambda: all(set(each.states().values()) == {"alive"} and len(each.states()) == 3
                               for each in lab.hosts.values()), "all know all", 20)
        try:
            upgrade(lab)
        except BaseException:
            print(lab.logs())
            raise


if __name__ == "__main__":
    main_of(test)
