#!/usr/bin/env python3
"""Starts three hosts with the order service and its two workers, places six orders, and stops."""
import argparse
import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request

HERE = pathlib.Path(__file__).resolve().parent
MODULE = str(HERE.parents[1] / "client/python")
sys.path.insert(0, MODULE)
import hearsay.testing  # noqa: E402

ITEMS = ["tea", "coffee", "cocoa"] * 2


def place(url: str, item: str) -> None:
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    while True:
        try:
            direct.open(url, f"item={item}".encode()).close()
            return
        except urllib.error.HTTPError as error:
            if error.code != 503:  # that one is safe to retry: the host has not heard of a responder yet
                raise
        time.sleep(0.1)


def main(stack: contextlib.ExitStack, seconds: float) -> None:
    service = stack.enter_context(tempfile.TemporaryDirectory()) + "/service"
    subprocess.run(["go", "build", "-buildvcs=false", "-o", service], cwd=HERE, check=True)
    hosts = stack.enter_context(hearsay.testing.Network(3)).hosts
    reading, writing = os.pipe()
    output = stack.enter_context(open(reading))

    def show() -> str:
        print(line := output.readline().rstrip(), flush=True)
        return line

    signal.signal(signal.SIGALRM, lambda *_: sys.exit("the example has not finished within a minute"))
    signal.alarm(60)
    for host, command in zip(hosts, (["node", "worker.js"], [sys.executable, "worker.py"], [service])):
        with hearsay.Client(host.path) as client:
            while host is not hosts[0] and not client.queues():  # until it has heard of the queue of worker.js
                time.sleep(0.01)
        environment = {**os.environ, "HEARSAY_SOCKET": host.path, "PYTHONPATH": MODULE}
        program = stack.enter_context(subprocess.Popen(command, cwd=HERE, env=environment, stdout=writing))
        stack.callback(program.terminate)
        ready = show()
    url = ready.split()[-1]
    with hearsay.Client(hosts[1].path) as client:  # only so that both get some of these few orders
        while [queue["workers"] for queue in client.queues()] != [2]:
            time.sleep(0.05)
    for item in ITEMS:
        place(url, item)
    for _ in ITEMS:
        show()
    if seconds:
        print(f"try: curl -d item=tea {url}\n     hearsay --socket {hosts[0].path} queue list", flush=True)
        signal.signal(signal.SIGALRM, lambda *_: sys.exit())
        signal.setitimer(signal.ITIMER_REAL, seconds)
        while True:
            show()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--stay", type=float, default=0, metavar="SECONDS", help="then run on, to try it by hand")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with contextlib.suppress(KeyboardInterrupt), contextlib.ExitStack() as cleanup:
        main(cleanup, max(0, parser.parse_args().stay))
