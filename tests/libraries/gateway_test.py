"""The gateway of examples/orders under load from wrk, with the example's own responder."""
import collections
import os
import pathlib
import re
import select
import signal
import subprocess
import tempfile
import threading
import time
import unittest

from support import machine
from support.api import Api
from support.documents import ROOT
from support.harness import HEARSAYD
from support.installed import GO_CACHE
from support.python_client import hearsay
from support.waiting import PATIENCE, SLACK, becomes_true, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

EXAMPLE = ROOT / "examples/orders"


class Gateway(unittest.TestCase):
    def setUp(self):
        """The compiler would hardly get a processor beside 100 hosts."""
        self.service = self.enterContext(tempfile.TemporaryDirectory()) + "/service"
        subprocess.run(["go", "build", "-buildvcs=false", "-o", self.service], cwd=EXAMPLE, check=True,
                       env={**os.environ, "GOCACHE": GO_CACHE, "GOPROXY": "off"})

    def start(self, host, *command, **options):
        """A program of the example, and the line with which it says that it is ready."""
        program = self.enterContext(subprocess.Popen(
            command, cwd=EXAMPLE, text=True, stdout=subprocess.PIPE, env={**os.environ, "HEARSAY_SOCKET": host.path},
            **options))
        self.addCleanup(program.kill)
        self.assertTrue(select.select([program.stdout], [], [], PATIENCE * SLACK)[0], command)
        return program, program.stdout.readline()

    def begin_load(self, host, responders):
        """Starts the gateway, and wrk once `host` knows of so many responder hosts."""
        url = self.start(host, self.service)[1].split()[-1].replace("/orders", "/prices?item=tea")
        self.await_responders(host, responders)
        self.wrk = self.enterContext(subprocess.Popen(
            ["wrk", "-t", "1", "-c", "500", "-d", "5m", "--timeout", "1m", url], text=True, stdout=subprocess.PIPE))
        self.addCleanup(self.wrk.kill)

    def await_responders(self, host, count):
        with hearsay.Client(host.path) as client:
            eventually(lambda: sum("price" in value.value for value in client.values("hearsay/answers")) == count,
                       f"{count} hosts that answer")

    def end_load(self):
        """Checks that no request has failed, and returns their number."""
        self.wrk.send_signal(signal.SIGINT)  # which makes it report
        report = self.wrk.communicate(timeout=PATIENCE)[0]
        print(report)
        self.assertNotRegex(report, "Non-2xx|Socket errors")
        return int(re.search(r"(\d+) requests in", report)[1])


class Deployment(Gateway):
    def test_no_request_fails_while_every_responder_is_replaced(self):
        gateway, *hosts = self.enterContext(testing.Network(4)).hosts
        responders = [self.start(host, "node", "worker.js")[0] for host in hosts[:2]]
        self.begin_load(gateway, responders=2)
        # The successor of the first runs beside it. That of the second runs on another host, and comes after it.
        time.sleep(1)
        responders.append(self.start(hosts[0], "node", "worker.js")[0])
        for responder in responders[:2]:
            responder.terminate()
            self.assertEqual(responder.wait(PATIENCE * SLACK), 0)
            time.sleep(0.5)
        self.start(hosts[2], "node", "worker.js")
        with hearsay.Client(gateway.path) as client:  # a count could still include the host that has just left
            eventually(lambda: hosts[2].name in [value.name for value in client.values("hearsay/answers")], "its host")
        responders[2].terminate()
        self.assertEqual(responders[2].wait(PATIENCE * SLACK), 0)
        time.sleep(1)
        self.assertGreater(self.end_load(), 500)


class HundredHosts(Gateway):
    def join(self, gateway, name, address):
        """Another host. testing.Network would wait after each until all see it, which takes minutes for 100. It needs
        an address of its own, as a daemon takes only 20 datagrams of handshakes a second from one."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        pathlib.Path(folder, "conf.d").mkdir(0o700)
        pathlib.Path(folder, "conf.d/address.toml").write_text(f'[listen]\naddresses = ["{address}"]\n')
        log = pathlib.Path(folder, "log")
        with log.open("w") as errors:
            path = self.start(gateway, HEARSAYD, "--dev", "--name", name, "--dir", folder, "--join", gateway.path,
                              "--watch-stdin", stdin=subprocess.PIPE, stderr=errors)[1].strip()
        self.assertTrue(path, log.read_text())
        return path

    def await_network(self, paths):
        """Until all know of all hosts and their topics. Here that work of 101 hosts falls on one machine, which has
        no time for requests meanwhile."""
        def knows_all(api):
            return api.call("status")["members"]["alive"] == len(paths) + 1 and \
                len(api.call("get", keys=["hearsay/answers"])["values"]) == len(paths)

        for path in paths:
            with Api(path, timeout=PATIENCE * SLACK) as api:
                eventually(lambda api=api: knows_all(api), f"{path} to know all hosts", seconds=60)

    def test_one_gateway_host_reaches_100_responder_hosts(self):
        """The responders are threads, since 100 processes of Node.js would need 4 GB."""
        def respond(name, api):
            while event := api.read_event():
                if event[0].get("event") == "question":
                    api.sock.sendall(b'{"op":"reply","question":"%s","size":4}\n3.50' % event[0]["question"].encode())
                    answered[name] += 1

        answered = collections.Counter()
        gateway = self.enterContext(testing.Network(1)).hosts[0]
        names = [f"responder{number}" for number in range(100)]
        paths = [self.join(gateway, name, f"127.0.0.{number}") for number, name in enumerate(names, 2)]
        for name, path in zip(names, paths, strict=True):
            api = Api(path, timeout=600)
            self.addCleanup(api.sock.close)
            api.call("answer", topics=["price"], limit=64)
            threading.Thread(target=respond, args=(name, api), daemon=True).start()
        self.await_network(paths)
        self.begin_load(gateway, responders=len(names))
        # Ten times its share of the first 500, so each host is chosen again and again. How soon is up to the machine,
        # and a host that answers sooner rightly gets more. The simulator checks that equal hosts get equal shares.
        is_spread = becomes_true(lambda: all(answered[name] >= 50 for name in names), seconds=240)
        print("requests of each host:", sorted(answered[name] for name in names))
        with Api(gateway.path, timeout=PATIENCE * SLACK) as api:  # to tell why, if requests have failed
            status = api.call("status")
        print("the gateway's host:", status["health"], {name: n for name, n in status["counters"].items() if n})
        self.end_load()
        self.assertTrue(is_spread, "each host answers 50 requests")


if __name__ == "__main__":
    machine.main("go", "node", "wrk")
