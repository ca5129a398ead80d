"""Networks that have run for long. tests/sim/years has the same at full length."""
import signal
import time
import unittest

from support.harness import Case, alive
from support.waiting import PATIENCE, eventually
from support.years import Balancer, Calendar, Events, add_seen_hosts, let_hosts_pass


class Years(Case):
    def setUp(self):
        super().setUp()
        self.calendar = Calendar(self.folder)

    def daemon(self, name, config=""):
        return self.calendar.follow(super().daemon(name, config))

    def restart(self, daemon, seed):
        daemon.stop()
        daemon.start().call("connect", address=seed.address())

    def test_the_dead_are_listed_for_a_day_and_stay_dead(self):
        first, second, dead, left = self.network_of("first", "second", "dead", "left")
        dead.stop(signal.SIGKILL)
        left.stop()
        for daemon in (first, second):
            eventually(lambda d=daemon: d.members()["dead"]["state"] == "failed", "the failure")
        events = Events(first)
        self.calendar.skip(hours=12)
        self.restart(second, first)
        eventually(lambda: {name: member["state"] for name, member in second.members().items()} ==
                   {"first": "alive", "second": "alive", "dead": "failed", "left": "left"}, "the gone, by name")
        self.calendar.skip(hours=13)
        eventually(lambda: set(first.members()) == set(second.members()) == {"first", "second"}, "both to expire")
        self.restart(second, first)
        eventually(lambda: alive(first) == set(second.members()) == {"first", "second"}, "the restart")
        self.assertEqual(set(events.close()), {("member_joined", "second")})

    def test_a_starting_host_takes_no_short_lived_one_for_alive(self):
        (server,) = self.network_of("server")
        let_hosts_pass(self.daemon, server, 10)
        fresh = self.daemon("fresh").start()
        events = Events(fresh)
        fresh.call("network.join", token=server.call("network.token")["token"], seeds=[server.address()])
        eventually(lambda: len(fresh.members()) == 12, "all rows, by name")
        self.assertEqual(events.close(), [("member_joined", "server")])

    def test_a_watch_is_told_of_values_whose_offline_hosts_are_listed_late(self):
        (server,) = self.network_of("server")
        join = {"token": server.call("network.token")["token"], "seeds": [server.address()]}
        names = [f"pod{number}" for number in range(80)]  # their records take more than one round
        for first in range(0, len(names), 8):
            pods = [self.daemon(name).start(wait=False) for name in names[first:first + 8]]
            for pod in pods:
                eventually(pod.answers, f"{pod.name} to answer")
                pod.call("network.join", **join)
                pod.call("set", key="k", value="v")
            eventually(lambda count=first + 8: len(server.call("get")["values"]) == count, "the values")
            for pod in pods:
                pod.process.terminate()
            for pod in pods:
                pod.process.wait(PATIENCE)
        # A pod whose goodbye is lost is a suspect first, and a new host is told of suspects.
        eventually(lambda: {name for name, member in server.members().items()
                            if member["state"] not in ("left", "failed")} == {"server"}, "the last pods to be gone")
        fresh = self.daemon("fresh").start()
        with fresh.api() as api:
            api.call("events")
            api.call("get", watch=True)
            fresh.call("network.join", **join)

            def told(kind):
                api.call("ping")
                return {event["name"] for event, _ in api.events if event["event"].startswith(kind)}

            eventually(lambda: told("value") == set(names), "the watch to tell of all")
            self.assertEqual(told("member_"), {"server"})

    def test_the_first_ban_after_4096_hosts_shuts_out_no_server(self):
        (keeper,) = self.network_of("keeper")
        token = keeper.call("network.token")["token"]
        keeper.stop()
        add_seen_hosts(keeper, 4096, int(time.time() - 86400) * 1000)
        keeper.start()
        server, laptop = (self.daemon(name).start() for name in ("server", "laptop"))
        for daemon in (server, laptop):
            daemon.call("network.join", token=token, seeds=[keeper.address()])
        eventually(lambda: len(alive(keeper)) == 3, "all three")
        keeper.call("network.ban", member="laptop")

        def has_the_list():
            server.call("publish", b"", topic="t")  # raises if it is refused
            return len(server.call("network.rules")["hosts"]) > 3000

        eventually(has_the_list, "the list")
        with keeper.api() as api:
            api.call("subscribe", topics=["after"])
            server.call("publish", b"heard", topic="after")
            self.assertEqual(api.next_event("message")[1], b"heard")
        keeper.call("network.invite")  # raises if the list is full

    def test_a_seed_that_once_leads_back_is_asked_again(self):
        (server,) = self.network_of("server")
        self.keeps_ports = True
        caller = self.daemon("caller").start()
        token = server.call("network.token")["token"]
        caller.call("network.join", token=token)
        balancer = Balancer(caller.port(), server.port())
        self.addCleanup(balancer.close)
        caller.stop()
        caller.write_config(f'[discovery]\nbeacon = false\nseeds = ["{balancer.address}"]\n')
        caller.start()
        eventually(lambda: alive(caller) == {"server", "caller"}, "the second try")
        self.assertGreater(caller.call("status")["counters"]["refused_self"], 0)


if __name__ == "__main__":
    unittest.main()
