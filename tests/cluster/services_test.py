#!/usr/bin/env python3
"""A name leads to the hosts that are well, whatever befalls hosts and daemons."""
import json
import signal
import threading
import time

from support.serving import Served, lines_of, main, until


class Services(Served):
    def offer_web(self, *machines):
        for machine in machines:
            machine.offer("web")
        return [machine.serve() for machine in machines]

    def test_all_start_at_once_and_go_each_in_its_way(self):
        a, b, c, d, e = self.lan(5, starts=False)
        checkers = self.offer_web(a, b, c, d, e)
        self.lab.start_all()
        a.wait_for("web", a, b, c, d, e)
        with self.notes.open("w") as notes:
            a.hearsay("services", "--watch", "--json", stdout=notes)
        until(lambda: lines_of(self.notes), "a first line")
        self.assertRegex(a.host.command("services").stdout, r"web +h2 +10.81.0.2:8080 +20\S+ \S+ +well")
        b.kill()
        c.host.stop()
        checkers[3].kill()
        # It hears everybody, and nobody hears it.
        e.run("nft", "add table inet t; add chain inet t c { type filter hook output priority 0; policy drop; }")
        a.wait_for("web", a)
        self.assertEqual(a.resolve("web"), {a.address})
        wanted = ["", "its host has failed", "its host has left", "hearsay-services does not run there",
                  "its host has failed"]
        until(lambda: [o["why"] for o in json.loads(lines_of(self.notes)[-1])["services"]] == wanted, "the reasons")
        c.host.start()
        (d.folder / "services.d/web.toml").unlink()
        d.serve()
        a.wait_for("web", a, c)
        until(lambda: "h4" not in a.values("service/web"), "what is offered no more is not listed")

    def test_names_stay_while_the_daemon_hangs_or_is_restarted(self):
        a, b = self.lan(2)
        self.offer_web(b)
        a.serve()
        a.wait_for("web", b)
        a.host.process.send_signal(signal.SIGSTOP)
        until(lambda: b.host.states()["h1"] != "alive", "it is missed")
        self.assertEqual(a.resolve("web"), {b.address})
        a.host.kill()
        a.host.start()
        b.offer("later")
        until(lambda: self.assertEqual(a.leads("web"), {b.address}) or a.leads("later"), "news come again")

    def test_the_only_instance_keeps_its_name_while_any_program_restarts(self):
        machines = a, b = self.lan(2)
        gate = self.lab.folder / "gate"
        gate.touch()
        b.offer("web", check=["sh", "-c", f"until [ -e {gate} ]; do sleep 0.1; done"])
        checkers = {machine: machine.serve() for machine in machines}
        for machine in machines:
            machine.wait_for("web", b)
        gaps, is_over = set(), threading.Event()

        def look_for_gaps():
            while not is_over.wait(0.01):
                gaps.update(machine.name for machine in machines if machine.leads("web") != {b.address})

        def wait_for_reason(why):
            until(lambda: [offer["why"] for offer in a.listed("services") if offer["service"] == "web"] == [why], why)
        threading.Thread(target=look_for_gaps).start()
        self.addCleanup(is_over.set)
        b.host.stop()
        wait_for_reason("its host has left")
        b.host.start()
        wait_for_reason("")
        gate.unlink()
        checkers[b].kill()
        wait_for_reason("hearsay-services does not run there")
        checkers[a].kill()
        for machine in machines:
            checkers[machine].wait(30)
            machine.serve()
        wait_for_reason("not checked yet")
        b.offer("later")
        for machine in machines:
            machine.wait_for("later", b)
        gate.touch()
        wait_for_reason("")
        self.assertEqual(gaps, set())

    def test_a_rule_ends_a_false_claim_and_refuses_the_next(self):
        a, b = self.lan(2)
        self.offer_web(a)
        # Without hearsay-services, as any program can.
        with b.host.api() as program:
            program.ask(op="set", key="service/web", value='{"port": 80}', while_connected=True)
            for number, odd in enumerate(["db3", "{", '{"port":70000}', '{"port":"80"}', "[80]"]):
                program.ask(op="set", key=f"service/odd{number}", value=odd, while_connected=True)
            program.ask(op="set", key="service/web x 10.81.0.9", value='{"port":80}', while_connected=True)
            program.ask(op="set", key="service/own", value='{"port":80}')
            a.wait_for("web", a, b)
            self.assertEqual({offer["service"] for offer in b.listed("services")}, {"web"})
            self.keep_for("service/web", a)
            a.wait_for("web", a)
            until(lambda: b.host.ask(op="network.rules")["topics"], "the rule is everywhere")
        self.offer_web(b)
        until(lambda: "h2: cannot offer web: " in a.host.command("services").stdout, "the refusal is shown")
        self.assertEqual(a.resolve("web"), {a.address})

    def test_a_hundred_services(self):
        a, b = self.lan(2)
        for number in range(100):
            a.offer(f"s{number}", port=9000 + number)
        a.serve()
        b.serve()
        until(lambda: len(lines_of(b.names)) == 101, "all have names")
        self.assertEqual(b.resolve("s99"), {a.address})
        said = a.host.ask(op="get")["values"]
        time.sleep(1.2)  # the folder is read again
        self.assertEqual(a.host.ask(op="get")["values"], said)


if __name__ == "__main__":
    main()
