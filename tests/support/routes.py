"""Routed topics on real daemons."""
import time

from support.waiting import eventually

DIAL_PATIENCE = 0.25  # a little more than RouteCarrier::kDialPatience


def routed_count(api):
    """How many batches that host has sent on routes, less those that it had to flood after all."""
    counters = api.call("status")["counters"]
    return counters["batches_routed"] - counters["routed_flooded"]


def repeat_until_routed(api, publish):
    """A host floods until all have said what they read. Afterwards the links of the route are up."""
    def is_routed():
        before = routed_count(api)
        publish()
        return routed_count(api) > before

    def stays_routed():
        if not is_routed():
            return False
        time.sleep(DIAL_PATIENCE)
        return is_routed()

    eventually(stays_routed, "a message to be routed")


def await_route(api, topic, **options):
    """Its messages are empty."""
    repeat_until_routed(api, lambda: api.call("publish", b"", topic=topic, **options))
