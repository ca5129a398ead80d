"""`hearsay clients` among 100 hosts, of which one has 1,000 programs. It prints how long each list takes."""
import json
import resource
import time

from support import machine
from support.harness import Case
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


if __name__ == "__main__":
    machine.main()
