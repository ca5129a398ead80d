"""Topics whose readers interleave use up a publisher's routes, and are still not flooded."""
import random
import unittest

from support.harness import Case
from support.routes import await_route
from support.waiting import eventually

USERS = 180
GATEWAYS = 6
IDLE = 3


def deliveries_on(hosts):
    return sum(host.call("status")["counters"]["messages_delivered"] for host in hosts)


class ManyRoutes(Case):
    def test_a_topic_for_each_of_180_users_spares_the_idle_hosts_and_brings_advice(self):
        source, *others = self.network_of("source", *(f"host{i}" for i in range(GATEWAYS + IDLE)))
        gateways = [self.enterContext(host.api()) for host in others[:GATEWAYS]]
        names = random.Random(1)
        topics = [f"user/{names.getrandbits(40):010x}" for _ in range(USERS)]
        for index, gateway in enumerate(gateways):
            gateway.call("subscribe", topics=["hello", *topics[index::GATEWAYS]])
        source.write_config('[flood]\nrouted = ["user/*", "hello"]\n')
        source.call("reload")
        api = self.enterContext(source.api())
        await_route(api, "hello")
        before = api.call("status")["counters"]["batches_routed"]
        delivered = deliveries_on(others)
        for index, topic in enumerate(topics):
            api.call("publish", topic.encode(), topic=topic)
            eventually(lambda i=index: gateways[i % GATEWAYS].next_event("message")[1] == topics[i].encode(), topic)
        reach = (deliveries_on(others) - delivered) / USERS
        self.assertLess(reach, GATEWAYS, "the hosts that a message reaches, on average")
        self.assertEqual(api.call("status")["counters"]["batches_routed"] - before, USERS)
        self.assertIn("routes_used_up", source.command("doctor", "--json").stdout)


if __name__ == "__main__":
    unittest.main()
