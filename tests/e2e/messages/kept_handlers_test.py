"""20 hosts, 5 of them off: each runs its handler once for a message whose publisher is destroyed."""
import shutil
import signal
import unittest

from support.bad_days import come_back
from support.handlers import Handlers
from support.harness import Case
from support.kept import holds, keep
from support.waiting import eventually


def runs(handlers):
    return handlers.ran.read_text().split() if handlers.ran.exists() else []


class Relay(Case):
    def test_five_come_back_one_by_one_and_hand_it_on(self):
        hosts = self.network_of(*(f"host{number}" for number in range(20)))
        publisher, *witnesses = hosts[:15]
        services = [Handlers(host) for host in hosts[15:]]
        for service in services:
            self.addCleanup(service.stop)
            service.write("deploy", 'echo "$(cat)" >> $OUT', publisher=publisher.call("key")["node"])
            service.start().stop()
            service.daemon.stop()
        message = keep(publisher, b"v3")
        for host in witnesses:
            holds(host, message)
        for host in (publisher, *witnesses[1:]):
            host.stop(signal.SIGKILL)
        shutil.rmtree(publisher.state)
        before = witnesses[0]
        for service in services:  # each meets only the one before it
            come_back(service.daemon, before)
            service.start()
            eventually(lambda: runs(service) == ["v3"], f"the handler of {service.daemon.name}")
            service.stop()
            before.stop(signal.SIGKILL)
            before = service.daemon
        for service in services:
            come_back(service.daemon, *([] if service is services[0] else [services[0].daemon]))
            service.write("deploy", 'echo "$(cat)" >> $OUT')
            service.start()
        keep(services[0].daemon, b"v4")
        for service in services:
            eventually(lambda: "v4" in runs(service), f"the next message on {service.daemon.name}")
            self.assertEqual(runs(service), ["v3", "v4"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
