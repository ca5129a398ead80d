#!/usr/bin/env python3
"""`once` for events and handlers: one mail, not one of each host."""
import json

from support.host import BUILD
from support.serving import Served, lines_of, main, until


class OnceForAll(Served):
    def handle(self, machine):
        """Notes payload and host; "slow" does not end."""
        for name in ("handlers.d", "runs", "run"):
            (machine.folder / name).mkdir(exist_ok=True)
        run = ["/bin/sh", "-c", f'read m; echo "$m {machine.name}" >>{self.notes}; [ $m != slow ] || sleep 900']
        (machine.folder / "handlers.d/mail.toml").write_text(
            f'[[on]]\ntopic = "*"\nfrom = ["*"]\nuser = "root"\nonce = true\nrun = {json.dumps(run)}\n')
        machine.start(BUILD / "handlers/hearsay-handlers", "--handlers", machine.folder / "handlers.d",
                      "--state", machine.folder / "runs", "--run", machine.folder / "run",
                      "--socket", machine.host.socket)
        until(lambda: machine.host.ask(op="status")["api"]["subscribers"] >= 2, "it listens")

    def expect(self, payloads):
        def noted():
            return sorted(line.split()[0] for line in lines_of(self.notes))
        until(lambda: set(noted()) >= set(payloads), f"runs for {payloads}")
        self.assertEqual(noted(), sorted(payloads))

    def test_handlers_also_for_some_hosts_and_after_an_absence(self):
        a, b, c = self.lan(3)
        for machine in self.machines:
            self.handle(machine)
        sent = []

        def publish(machine, payload, *options):
            sent.append(payload)
            self.assertEqual(machine.host.command("publish", "mail", payload, *options).returncode, 0)

        for number in range(18):
            publish(self.machines[number % 3], f"m{number}")
        for machine in self.machines:
            publish(a, f"for-{machine.name}", "--to", machine.name)
        self.expect(sent)
        c.host.stop()
        c.kill()
        publish(a, "meanwhile")
        publish(a, "kept", "--lifetime", "7d")
        self.expect(sent)
        c.host.start()
        c.host.wait_ready()
        self.handle(c)
        publish(c, "last", "--to", "h3")
        self.expect(sent)

        publish(a, "slow")
        publish(a, "behind")
        until(lambda: any(line.startswith("slow") for line in lines_of(self.notes)), "one is busy")
        next(m for m in self.machines if f"slow {m.name}" in lines_of(self.notes)).kill()
        self.expect(sent)

    def test_events_also_when_they_happen_again(self):
        *watchers, d = self.lan(4)
        for machine in watchers:
            machine.hearsay("events", "--once", "--exec", f"sh -c 'echo $HEARSAY_EVENT $HEARSAY_NAME >>{self.notes}'")
        until(lambda: all(m.host.ask(op="status")["api"]["subscribers"] for m in watchers), "they listen")
        d.kill()
        until(lambda: "member_failed h4" in lines_of(self.notes), "a mail")
        d.host.start()
        until(lambda: "member_joined h4" in lines_of(self.notes), "it is back")
        self.assertEqual(lines_of(self.notes).count("member_failed h4"), 1)
        d.kill()
        until(lambda: lines_of(self.notes).count("member_failed h4") >= 2, "another mail")
        watchers[0].host.stop()
        until(lambda: "member_left h1" in lines_of(self.notes), "a last one")
        self.assertEqual([lines_of(self.notes).count(f"member_{how} h4") for how in ("failed", "joined")], [2, 1])


if __name__ == "__main__":
    main()
