"""Three tiers of services on four hosts take a steady load, while everything is restarted as the manual says."""
import json
import pathlib
import sys
import time

from support import machine
from support.background import Background
from support.harness import Case
from support.host import ROOT
from support.prometheus import Prometheus
from support.viewed import Web
from support.waiting import PATIENCE, SLACK, eventually

PROGRAM = f"""
import itertools, signal, sys, threading, time
sys.path.insert(0, {str(ROOT / "client/python")!r})
import hearsay

path, role = sys.argv[1:]


def call(topic, payload, timeout):
    return hearsay.ask_one(topic, payload, path=path, timeout=timeout, wait_for_responder=True).payload


def front(question):
    return call("cart", question.payload, question.time_left()) + b" front"


def cart(question):
    time.sleep(0.05)
    paid = call("pay", question.payload, question.time_left())
    with hearsay.Client(path) as client:
        client.publish("receipts", paid)
    return paid + b" cart"


def pay(question):
    return question.payload + b" pay"


def load():
    for number in itertools.count():
        try:
            reply = call("front", str(number), 600)
            sys.stdout.write("ok\\n" if reply == b"%d pay cart front" % number else f"wrong: {{reply}}\\n")
        except hearsay.Error as error:
            sys.stdout.write(f"failed: {{error!r}}\\n")
        sys.stdout.flush()
        time.sleep(0.05)


if role == "load":
    for _ in range(3):
        threading.Thread(target=load).start()
else:
    hearsay.answer(role, globals()[role], path=path, limit=8, drain_on=signal.SIGTERM)
"""


class ThreeTiers(Case):
    keeps_ports = True

    def program(self, host, role):
        return Background(self, sys.executable, "-c", PROGRAM, str(host.socket), role)

    def service(self, host, role):
        started = self.program(host, role)
        eventually(lambda: self.is_listed(host, started), f"{role} on {host.name}")
        return started

    @staticmethod
    def is_listed(host, program):
        return any(client["pid"] == program.process.pid and not client.get("ended")
                   for client in host.call("clients", local=True)["hosts"][0]["clients"])

    def let_calls_pass(self, load):
        before = load.output().count("\n")
        eventually(lambda: load.output().count("\n") >= before + 10, "further calls")
        self.assertEqual(set(load.output().splitlines()[:before + 10]), {"ok"})

    def test_no_call_fails_and_a_stopped_service_is_named(self):
        hosts = a, b, c, d = self.network_of("a", "b", "c", "d")
        a.call("queue.create", queue="receipts", topics=["receipts"])
        # The payment service has only one instance.
        places = [(a, "front"), (b, "front"), (b, "cart"), (c, "cart"), (d, "pay")]
        services = {place: self.service(*place) for place in places}
        for host in hosts:
            host.command("wait", "--copies", timeout=PATIENCE * SLACK, check=True)
        load = self.program(a, "load")
        self.let_calls_pass(load)
        for host in hosts:
            self.assertEqual(host.stop(), 0)
            host.start().command("wait", "--copies", timeout=PATIENCE * SLACK, check=True)
            self.let_calls_pass(load)
        for place in places:
            old = services[place]
            if place[1] != "pay":
                services[place] = self.service(*place)
            self.assertEqual(old.stop(), 0, old.output())
            if place[1] == "pay":
                services[place] = self.service(*place)
            self.let_calls_pass(load)

        webs = [Web(host.socket, host.folder / "web.log") for host in hosts]
        for web in webs:
            self.addCleanup(web.stop)
        prometheus = Prometheus(pathlib.Path(self.folder), [f"127.0.0.1:{web.port}" for web in webs])
        self.addCleanup(prometheus.stop)
        eventually(lambda: prometheus.query("hearsay_calls_total"), "Prometheus")

        def named():
            firing = prometheus.query('ALERTS{alertname="HearsayServiceAbsent",alertstate="firing",topic="pay"}')
            return [any("call pay, which has no responder" in host.command("check").stdout for host in (b, c)),
                    bool(firing), '"no_responder"' in json.dumps(webs[3].state()["programs"])]
        self.assertEqual(named(), [False] * 3)
        services[d, "pay"].stop()
        stopped = time.monotonic()
        eventually(lambda: time.sleep(0.5) or all(named()), "check, the alert and the console to name it", 30)
        print(f"check, the alert and the console have named it after {time.monotonic() - stopped:.0f} s")
        self.service(d, "pay")
        eventually(lambda: time.sleep(0.5) or not any(named()), "all three to end")
        self.let_calls_pass(load)


if __name__ == "__main__":
    machine.main("prometheus")
