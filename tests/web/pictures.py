#!/usr/bin/env python3
"""Makes the pictures of hearsay-web in docs/: 24 real hosts, one of which has just failed, and a failing service.

As root, in a network of its own, with python3-pil: unshare --net tests/web/pictures.py"""
import io
import json
import os
import pathlib
import signal
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = ROOT / "build/dev"
os.environ.update(HEARSAYD=str(BUILD / "daemon/hearsayd"), HEARSAY=str(BUILD / "client/hearsay"),
                  HEARSAY_WEB=str(BUILD / "web/hearsay-web"))
from PIL import Image

from support.browser import Browser
from support.sharing import FileHost
from support.viewed import Viewed
from support.waiting import eventually

HOSTS = [f"{role}-{number}" for role, count in (("web", 8), ("db", 4), ("cache", 4), ("build", 8))
         for number in range(1, count + 1)]


class Pictures(Viewed):
    def runTest(self):
        daemons = []
        for number, name in enumerate(HOSTS, 1):
            address = f"10.20.0.{number}"
            subprocess.run(["ip", "address", "add", f"{address}/24", "dev", "lo"], check=True)
            daemon = self.daemon(name)
            daemon.write_config(f'[node.tags]\napp = "{name.split("-")[0]}"\n',
                                listen=f'addresses = ["{address}"]\nport = 4327\n')
            daemons.append(daemon.start())
        first = daemons[0]
        token = first.call("network.create", name="office")["token"]
        for daemon in daemons[1:]:
            daemon.call("network.join", token=token, seeds=["10.20.0.1:4327"])
        eventually(lambda: first.call("status")["members"]["alive"] == len(HOSTS), "all hosts")
        self.put_to_work(daemons)
        site = self.web(first)
        browser = Browser()
        self.addCleanup(browser.close)
        browser.open(site.url, 1280, 1000)
        self.talk(daemons, 12)
        daemons[13].stop(signal.SIGKILL)
        self.talk(daemons[:12], 6)
        self.save(browser, "hearsay-web")
        browser.open(site.url + "#services", 390, 775, dark=True)
        self.talk(daemons[:12], 2)
        self.save(browser, "hearsay-web-phone")

    def put_to_work(self, daemons):
        for daemon in daemons[:3] + daemons[8:10]:
            name, port = ("shop", 8080) if daemon.name.startswith("web") else ("postgres", 5432)
            record = {"port": port, "why": "nothing is listening on port 8080" if daemon.name == "web-3" else ""}
            self.enterContext(daemon.api()).call("set", key=f"service/{name}", value=json.dumps(record),
                                                 while_connected=True)
        self.enterContext(daemons[0].api()).call("subscribe", topics=["resize/*"], group="resize")
        files = FileHost(daemons[0])
        self.addCleanup(files.kill)
        files.configure()
        files.start()
        files.do("share", ROOT / "LICENSE", "--to", daemons[0].name)

    def save(self, browser, name):
        with Image.open(io.BytesIO(browser.driver.get_screenshot_as_png())) as shot:
            shot.convert("RGB").quantize(256, Image.Quantize.MAXCOVERAGE).save(ROOT / f"docs/{name}.png", optimize=True)

    def talk(self, daemons, seconds):
        end = time.monotonic() + seconds
        turn = 0
        while time.monotonic() < end:
            turn += 1
            topic = ("logs", "deploy", "logs", "jobs/17", "logs", "cache/forget")[turn % 6]
            daemons[turn % len(daemons)].call("publish", b"x" * (40 + turn % 200), topic=topic)
            time.sleep(0.03)


if __name__ == "__main__":
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    result = Pictures().run()
    for _, text in result.errors + result.failures:
        print(text)
    sys.exit(not result.wasSuccessful())
