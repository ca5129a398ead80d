#!/usr/bin/env python3
"""Types the commands of README.md as they stand there, and other everyday commands, on hosts in one network."""
import getpass
import re
import time
import unittest

from support.documents import blocks, printed
from support.handlers import Handlers
from support.sharing import FileHost
from support.typed import Typed
from support.waiting import eventually


# What everyday commands print, in the order in which they are typed. Those of README.md are among them.
EVERYDAY = {
    "hearsay status": "office",
    "hearsay doctor": "",
    "hearsay console": "#overview?key=",
    "hearsay members": "gamma",
    "hearsay members --watch": "gamma",
    "hearsay links": "beta",
    "hearsay events": "member_updated gamma",
    "hearsay events --exec ./notify": "member_updated gamma",
    "hearsay tags set app=web": "",
    "echo done | hearsay publish jobs/17": "",
    "tail -f app.log | hearsay publish logs --lines": "",
    "hearsay subscribe 'jobs/*' --json": '"payload":"done"',
    "hearsay queue create resize": "",
    "hearsay enqueue resize cat.jpg": "",
    "hearsay subscribe --queue resize --exec ./resize": "resized cat.jpg",
    "hearsay queues": "resize",
    "hearsay subscribe deploy --since 10min": "v2 is out",
    "hearsay subscribe deploy --follow=jobs": "",
    "hearsay subscribe deploy": "",
    "hearsay publish deploy 'v2 is out'": "",
    "hearsay publish deploy v3 --to app=web": "",
    "hearsay publish deploy v3 --lifetime 7d": "",
    "hearsay kept": "deploy",
    "hearsay answer load --exec uptime": "",
    "hearsay ask load": "beta: ",
    "hearsay ask load --one": "beta: ",
    "hearsay set db/primary db3": "",
    "hearsay get 'db/*'": "db3",
    "hearsay once backup -- echo my turn": "my turn",
    "hearsay wait --members 3 --timeout 30s": "",
    "hearsay check --members 3": "3",
    "hearsay config check": "",
    "hearsay handlers": "",
    "hearsay run --to app=web -- uptime": "load average",
    "hearsay share lab.img": "3 hosts have it",
    "hearsay files": "lab.img",
    "hearsay services": "No host offers",
}
SCRIPTS = {"notify": 'echo "$HEARSAY_EVENT $HEARSAY_NAME"', "resize": 'echo "resized $(cat)"'}
ENDLESS = re.compile(r"--watch|tail -f|hearsay subscribe|hearsay events|hearsay answer")


class Readme(Typed):
    def test_the_first_five_minutes(self):
        """All but the package, which has a test of its own (tests/package)."""
        a, b = self.daemon("alpha").start(), self.daemon("beta").start()
        block = printed("README.md", "Quick start")
        create, join, members, subscribe, publish = re.findall(r"^(sudo hearsay .*?)  +#", block,
                                                               flags=re.M)
        token = re.search(r"hearsay1-\w+", self.finish(a, self.type(a, create), create))[0]
        # No beacons here, so an address.
        self.finish(b, self.type(b, f"{join} --seed {a.address()}", token + "\n"), join)
        eventually(lambda: len(b.call("members")["members"]) == 2, "two members")
        self.assertRegex(self.finish(a, self.type(a, members), members), r"(?s)alpha.*beta")
        self.type(b, subscribe)
        eventually(lambda: b.call("status")["api"]["subscribers"] == 1, "the subscription")
        self.finish(a, self.type(a, publish), publish)
        eventually(lambda: "v2 is out" in self.said(b), "the message to be printed")

    def test_everyday(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        a.call("publish", b"v2 is out", topic="deploy")
        shown = [block for _, block in blocks("README.md", "Three ways to send")]
        lines = {line.split("  #")[0].rstrip() for line in "".join(shown).splitlines()}
        self.assertEqual(lines - set(EVERYDAY), set(), "say what it prints, in this file")
        for name, line in SCRIPTS.items():
            (a.folder / name).write_text(f"#!/bin/sh\n{line}\n")
            (a.folder / name).chmod(0o755)
        (a.folder / "app.log").write_text("one line\n")
        (a.folder / "lab.img").write_text("an image")
        for host in map(FileHost, (a, b, c)):
            self.addCleanup(host.kill)
            host.configure()
            host.start()
        b.call("tags.set", tags=["app=web"])
        a.call("network.role", member="alpha", name="ops")
        allowing = printed("docs/add-ons/REMOTE-EXECUTION.md", "Example", "toml").replace("root", getpass.getuser())
        for service in map(Handlers, (a, b)):
            self.addCleanup(service.stop)
            service.write_file("run", allowing)
            service.start()
        self.type(b, "hearsay answer load --exec uptime")
        eventually(lambda: a.command("ask", "load").returncode == 0, "beta to answer")
        with b.api() as listener:
            listener.call("subscribe", topics=["jobs/17", "logs", "deploy"])
            for line in EVERYDAY:
                with self.subTest(line):
                    process = self.type(a, line)
                    if ENDLESS.search(line):
                        eventually(lambda: self.is_said(a, c, EVERYDAY[line]), "its output")
                        self.assertIsNone(process.poll(), self.said(a))
                    elif line == "hearsay doctor":  # it also judges this machine's firewall and buffers
                        self.assertIn(process.wait(40), (0, 1), self.said(a))
                    else:
                        self.assertIn(EVERYDAY[line], self.finish(a, process, line))
                    if "publish" in line:
                        self.assertIn(listener.next_event("message")[1],
                                      (b"done\n", b"one line", b"v2 is out", b"v3"))
                    self.end(process)

    def test_everyday_over_a_restart_of_the_daemon(self):
        """What publishes goes on, what shows things says why it ends, so that it can be started again."""
        a, b = self.network_of("alpha", "beta")
        log = a.folder / "app.log"
        log.write_text("one line\n")
        with b.api() as listener:
            listener.call("subscribe", topics=["logs"])
            for line in filter(ENDLESS.search, EVERYDAY):
                if "--exec ./" in line:
                    continue  # they need the scripts of the test above
                with self.subTest(line):
                    process = self.type(a, line)
                    eventually(lambda: self.is_working(a, b, line, listener), "it to work")
                    a.stop()
                    a.start()
                    if "--follow" in line:
                        eventually(lambda: a.call("status")["api"]["subscribers"] == 1, "it to be back")
                        self.end(process)
                        continue
                    if "answer" in line:
                        eventually(lambda: "load average" in b.command("ask", "load").stdout,
                                   "it to answer again")
                        self.end(process)
                        continue
                    if "publish" not in line:
                        self.assertEqual(process.wait(20), 3)
                        self.assertIn("hearsayd", self.said(a))
                        continue
                    with log.open("a") as more:
                        more.write("another\n")
                    while listener.next_event("message")[1] != b"another":
                        pass
                    self.end(process)

    def is_working(self, daemon, other, line, listener):
        """By its effect: a count of connections may still include the command before it."""
        if "answer" in line:
            return "load average" in other.command("ask", "load").stdout
        if "publish" in line:
            return listener.next_event("message")[1] == b"one line"
        if "deploy" in line:
            daemon.call("publish", b"done", topic="deploy")
        return self.is_said(daemon, other, "done" if "subscribe" in line else "beta")

    def is_said(self, daemon, other, word):
        """Lets something happen that may be waited for."""
        daemon.call("publish", b"done", topic="jobs/18")
        other.call("tags.set", tags=[f"now={time.time()}"])
        return word in self.said(daemon)


if __name__ == "__main__":
    unittest.main()
