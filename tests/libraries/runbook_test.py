"""Faults in examples/orders, one at a time. Each is traced from another host, with the commands of RUNBOOK.md."""
import contextlib
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

from support import machine
from support.documents import ROOT, printed
from support.harness import Case
from support.installed import GO_CACHE
from support.waiting import eventually

EXAMPLE = ROOT / "examples/orders"
CUSTOMERS = 8
SECONDS = {"us": 1e-6, "ms": 1e-3, "s": 1, "m": 60}


def rows_of(output):
    """Of the table of `hearsay clients`: each by the heads of its columns, and whole as "line"."""
    head, *lines = output.splitlines() or [""]
    rows = [dict(zip(head.split(), re.split(r" {2,}", line.strip())), line=line) for line in lines]
    return [row for row in rows if "PID" in row and row.get("ROLE") != "caller"]  # a caller only suffers


def saying(*words):
    return lambda rows: [row for row in rows if all(word in row["line"] for word in words)]


def highest(column, at_least):
    def seconds(row):
        return sum(float(number) * SECONDS[unit] for number, unit in re.findall(r"([\d.]+) ?([um]?s|m)", row[column]))
    return lambda rows: [row for row in sorted(rows, key=seconds)[-1:] if seconds(row) >= at_least]


class Runbook(Case):
    """The gateway is on alpha, and both workers are on beta and on gamma. The fault is on gamma."""

    @classmethod
    def setUpClass(cls):
        cls.service = cls.enterClassContext(tempfile.TemporaryDirectory()) + "/service"
        subprocess.run(["go", "build", "-buildvcs=false", "-o", cls.service], cwd=EXAMPLE, check=True,
                       env={**os.environ, "GOCACHE": GO_CACHE, "GOPROXY": "off"})

    def setUp(self):
        super().setUp()
        self.alpha, self.beta, self.gamma = self.network_of("alpha", "beta", "gamma")
        self.ending = threading.Event()
        self.start_worker(self.beta, "worker.js")
        for host in (self.alpha, self.gamma):
            eventually(lambda: host.call("queues")["queues"], "the queue")
        self.start_worker(self.beta, "worker.py")
        self.url = self.start(self.alpha, self.service)[1].split()[-1]

    def start(self, host, *command):
        """The process, and the first line of its output."""
        log = self.enterContext(tempfile.NamedTemporaryFile("a"))
        process = self.enterContext(subprocess.Popen(command, stdout=log, stderr=log, env={
            **os.environ, "HEARSAY_SOCKET": str(host.socket), "PYTHONPATH": str(ROOT / "client/python")}))
        self.addCleanup(process.kill)
        first = eventually(lambda: re.match(".*\n", pathlib.Path(log.name).read_text()), f"{command} to start")[0]
        self.assertRegex(first, "ready|takes orders")
        return process, first

    def start_worker(self, host, name, good="", bad=""):
        source = (EXAMPLE / name).read_text().replace('require("hearsay")', f'require("{ROOT}/client/node")')
        self.assertIn(good, source)
        path = host.folder / name
        path.write_text(source.replace(good, bad, 1))
        return self.start(host, "node" if name.endswith(".js") else sys.executable, path)[0]

    def plant(self, name, good, bad):
        """In one of gamma's workers. Then the customers come."""
        self.start_worker(self.gamma, "worker.py" if name == "worker.js" else "worker.js")
        culprit = self.start_worker(self.gamma, name, good, bad)
        self.open_shop()
        return culprit

    def open_shop(self):
        def order():
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            while not self.ending.wait(0.3):
                with contextlib.suppress(OSError):
                    direct.open(self.url, b"item=tea", 15).close()
        self.addCleanup(self.ending.set)
        for _ in range(CUSTOMERS):
            threading.Thread(target=order, daemon=True).start()

    def trace(self, question, choose, pids):
        """Types what the runbook has under that heading, until `choose` finds the culprit alone in the last output."""
        lines = printed("docs/operate/RUNBOOK.md", question, "sh").splitlines()
        commands = [shlex.split(line, comments=True) for line in lines]
        self.assertLessEqual(len(commands), 3)
        self.assertEqual({words[0] for words in commands}, {"hearsay"})
        outputs = []

        def suspects():
            time.sleep(0.3)
            outputs[:] = [self.alpha.command(*words[1:]).stdout for words in commands]
            return choose(rows_of(outputs[-1]))
        try:
            found = eventually(suspects, question, seconds=60)
        finally:
            print(*outputs, sep="\n")
        self.assertEqual([row["HOST"] for row in found], ["gamma"])
        self.assertIn(int(found[0]["PID"]), pids)
        return "\n".join(outputs)

    def test_a_responder_fails_every_request(self):
        culprit = self.plant("worker.js", "return PRICES", 'throw new Error("no database");\n  return PRICES')
        said = self.trace("Why do requests fail?", saying("responder", "failing", "error"), [culprit.pid])
        self.assertIn("orders-node", said)
        self.assertNotIn("no database", said)
        self.assertIn("no database", self.gamma.command("clients", "--local").stdout)

    def test_a_responder_hangs(self):
        culprit = self.plant("worker.js", "return PRICES", "return new Promise(() => {});\n  return PRICES")
        self.trace("Why do requests fail?", saying("responder", "failing", "timeout"), [culprit.pid])

    def test_a_responder_is_slow(self):
        culprit = self.plant("worker.js", "return PRICES", 'return sleep(2000, "3.50");\n  return PRICES')
        self.trace("Why are requests slow?", highest("LATENCY", 1.5), [culprit.pid])

    def test_a_worker_fails_every_job(self):
        culprit = self.plant("worker.py", "time.sleep(0.2)", 'raise OSError("no printer")')
        self.assertIn("orders-python", self.trace("Why do jobs fail?", saying("failing"), [culprit.pid]))

    def test_a_worker_crashes_again_and_again(self):
        fault = ("worker.py", "time.sleep(0.2)", '__import__("os")._exit(1)')
        culprits = [self.plant(*fault)]
        for _ in range(6):
            eventually(lambda: culprits[-1].poll() is not None, "the crash")
            culprits.append(self.start_worker(self.gamma, *fault))
        eventually(lambda: culprits[-1].poll() is not None, "the crash")
        self.trace("Why do jobs fail?", saying("failing", "ended"), [each.pid for each in culprits])

    def test_a_worker_is_stuck_in_a_job(self):
        culprit = self.plant("worker.py", "time.sleep(0.2)", "time.sleep(3600)")
        said = self.trace("Why is a job not done?", highest("LAG", 5), [culprit.pid])
        self.assertIn(f"on gamma (pid {culprit.pid},", said)

    def test_a_stopped_subscriber_loses_messages(self):
        self.open_shop()
        culprit, _ = self.start(self.gamma, sys.executable, "-c", """if True:
            import hearsay
            messages = hearsay.subscribe("catalogue")
            print("ready", flush=True)
            for _ in messages: pass""")
        culprit.send_signal(signal.SIGSTOP)
        with self.beta.api() as publisher:
            for _ in range(200):  # more than the 8 MiB that a daemon queues for one reader
                publisher.call("publish", os.urandom(60000), topic="catalogue", lifetime=3)
        self.trace("Who loses messages?", saying("dropping"), [culprit.pid])


if __name__ == "__main__":
    machine.main("go", "node")
