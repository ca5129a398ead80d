"""`hearsay clients` among 100 hosts, of which one has 1,000 programs, and a subscriber that is a minute behind.

It prints how long each list takes.
"""
import json
import resource
import time

from support import machine
from support.harness import Case
from support.jobs import publish
from support.waiting import SLACK, eventually

HOSTS, PROGRAMS = 100, 1000


class ManyPrograms(Case):
    def test_all_hosts_answer_in_time(self):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(most, 4 * PROGRAMS), most))
        hosts = [self.daemon(f"host{number:03}") for number in range(HOSTS)]
        first, busy, *_ = hosts
        busy.config_file.write_text(busy.config_file.read_text().replace("[api]", f"[api]\nclients = {2 * PROGRAMS}"))
        token = first.start().call("network.create", name="office")["token"]
        for number, host in enumerate(hosts[1:]):
            host.start().call("network.join", token=token, seeds=[hosts[number // 4].address()])
        for host in hosts:
            self.enterContext(host.api()).call("subscribe", topics=[f"news/{host.name}"])
        for number in range(1, PROGRAMS):
            api = self.enterContext(busy.api())
            api.call("client.name", name=f"program {number}")
            api.call("answer" if number % 2 else "subscribe", topics=[f"user/{number}"])

        # The first request of each host has to dial all others.
        for asker in (first, first, hosts[-1], hosts[HOSTS // 2], busy):
            eventually(lambda h=asker: list(h.states().values()).count("alive") == HOSTS, "all members", 120)
            began = time.monotonic()
            done = asker.command("clients", "--json", "--timeout", f"{2 * SLACK}s")
            print(f"{asker.name}: {time.monotonic() - began:.2f} s", flush=True)
            listed = json.loads(done.stdout)["hosts"]
            self.assertEqual({host["label"]: (host["status"], len(host["clients"])) for host in listed},
                             {host.name: ("ok", PROGRAMS if host is busy else 1) for host in hosts})


class Behind(Case):
    def test_a_subscriber_is_named_after_a_minute_and_until_it_has_read(self):
        a, _ = self.network_of("a", "b")
        (stopped := self.enterContext(a.api())).call("subscribe", topics=["news"])
        began = time.monotonic()
        publish(a, range(500), size=2000, topic="news")

        def codes():
            return [each["code"] for each in a.call("status")["findings"]]

        eventually(lambda: time.sleep(1) or "program_behind" in codes(), "the finding", 90)
        self.assertGreater(time.monotonic() - began, 60)
        checks = [a.command("check", *words) for words in ([], ["--programs"])]
        self.assertEqual([one.returncode for one in checks], [0, 1], checks)
        self.assertRegex(a.command("clients", "--problems").stdout, r"subscriber +news +500 +0 +0 .*behind, .* unread")
        for _ in range(500):
            stopped.next_event("message")
        self.assertNotIn("program_behind", codes())


if __name__ == "__main__":
    machine.main()
