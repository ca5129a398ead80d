"""The order service of examples/orders, as its README says."""
import os
import re
import subprocess
import sys
import unittest
import urllib.error
import urllib.request

from support import machine
from support.documents import ROOT
from support.harness import HEARSAYD
from support.installed import GO_CACHE
from support.waiting import PATIENCE

TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"


class Orders(unittest.TestCase):
    def test_each_order_is_priced_and_shipped_once_with_its_trace(self):
        example = self.enterContext(subprocess.Popen(
            [sys.executable, ROOT / "examples/orders/run.py", "--stay", "60"], text=True, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, env={**os.environ, "HEARSAYD": HEARSAYD, "GOCACHE": GO_CACHE, "GOPROXY": "off"}))
        self.addCleanup(example.terminate)
        said = "".join(example.stdout.readline() for _ in range(11))
        shipped = re.findall(r"^(\w+) ships (.*), trace (00-\w{32}-\w{16}-01)$", said, flags=re.M)
        self.assertEqual(sorted(order for _, order, _ in shipped),
                         sorted(["tea for 3.50", "coffee for 4.20", "cocoa for 3.90"] * 2), said)
        self.assertEqual({worker for worker, _, _ in shipped}, {"python", "node"}, said)
        self.assertEqual(len({trace for _, _, trace in shipped}), 6)

        url = re.search(r"curl -d item=tea (\S+)", said)[1]
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with self.assertRaises(urllib.error.HTTPError) as refused:
            direct.open(url, b"item=cake", PATIENCE)
        self.assertEqual((refused.exception.code, refused.exception.read()), (400, b"there is no cake\n"))
        direct.open(urllib.request.Request(url, b"item=tea", {"traceparent": TRACE}), timeout=PATIENCE).close()
        self.assertRegex(example.stdout.readline(), f"ships tea for 3.50, trace {TRACE}")

        example.terminate()
        self.assertEqual(example.communicate(timeout=PATIENCE)[0], "")  # all have ended, without a warning


if __name__ == "__main__":
    machine.main("go", "node")
