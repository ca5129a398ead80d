#!/usr/bin/env python3
"""Types the commands of README.md, as they stand there, on hosts in one network."""
import getpass
import re
import time
import unittest

from support.documents import printed
from support.handlers import Handlers
from support.sharing import FileHost
from support.typed import Typed
from support.waiting import eventually


# What each command of "Common commands" prints, and which go on until they are stopped.
EVERYDAY = {
    "hearsay status": "office",
    "hearsay members --watch": "gamma",
    "hearsay links": "beta",
    "echo done | hearsay publish jobs/17": "",
    "tail -f app.log | hearsay publish logs --lines": "",
    "hearsay subscribe 'jobs/*' --json": '"payload":"done"',
    "hearsay subscribe deploy --since 10min": "v2 is out",
    "hearsay subscribe deploy --follow=jobs": "",
    "hearsay publish deploy v3 --lifetime 7d": "",
    "hearsay kept": "deploy",
    "hearsay publish deploy v3 --to app=web": "",
    "hearsay answer load --exec uptime": "",
    "hearsay ask load": "beta: ",
    "hearsay run --to app=web -- uptime": "load average",
    "hearsay tags set app=web": "",
    "hearsay set db/primary db3": "",
    "hearsay get 'db/*'": "db3",
    "hearsay share lab.img": "3 hosts have it",
    "hearsay files": "lab.img",
    "hearsay handlers": "",
    "hearsay events": "member_updated gamma",
    "hearsay services": "No host offers",
    "hearsay once backup -- echo my turn": "my turn",
    "hearsay wait --members 3 --timeout 30s": "",
    "hearsay check --members 3": "3",
    "hearsay config check": "",
}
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
        lines = [line.split("  #")[0].rstrip()
                 for line in printed("README.md", "Common commands").splitlines()]
        self.assertEqual(sorted(lines), sorted(EVERYDAY), "say what it prints, in this file")
        (a.folder / "app.log").write_text("one line\n")
        (a.folder / "lab.img").write_text("an image")
        for host in map(FileHost, (a, b, c)):
            self.addCleanup(host.kill)
            host.configure()
            host.start()
        b.call("tags.set", tags=["app=web"])
        a.call("network.role", member="alpha", name="ops")
        allowing = printed("docs/REMOTE-EXECUTION.md", "Example", "toml").replace("root", getpass.getuser())
        for service in map(Handlers, (a, b)):
            self.addCleanup(service.stop)
            service.write_file("run", allowing)
            service.start()
        self.type(b, "hearsay answer load --exec uptime")
        eventually(lambda: a.command("ask", "load").returncode == 0, "beta to answer")
        with b.api() as listener:
            listener.call("subscribe", topics=["jobs/17", "logs", "deploy"])
            for line in lines:
                with self.subTest(line):
                    process = self.type(a, line)
                    if ENDLESS.search(line):
                        eventually(lambda: self.is_said(a, c, EVERYDAY[line]), "its output")
                        self.assertIsNone(process.poll(), self.said(a))
                    else:
                        self.assertIn(EVERYDAY[line], self.finish(a, process, line))
                    if "publish" in line:
                        self.assertIn(listener.next_event("message")[1],
                                      (b"done\n", b"one line", b"v3"))
                    self.end(process)

    def test_everyday_over_a_restart_of_the_daemon(self):
        """What publishes goes on, what shows things says why it ends, so that it can be started again."""
        a, b = self.network_of("alpha", "beta")
        log = a.folder / "app.log"
        log.write_text("one line\n")
        with b.api() as listener:
            listener.call("subscribe", topics=["logs"])
            for line in filter(ENDLESS.search, EVERYDAY):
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
