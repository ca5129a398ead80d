"""Serf in the scenarios of tests/support/turnover.py."""
from support import turnover
from support.topologies import SEED
from systems import Serf, SerfAgent, Subscriber


class Witness:
    """As turnover.Witness, with user events."""

    def __init__(self, agent):
        self.publish = agent.publisher()
        self.stream = Subscriber(0, agent.stream("user,member-failed"))

    def heard(self):
        self.stream.read()
        events = [event for _, event in self.stream.parsed(Serf.take_event)]
        return ([event[b"Payload"] for event in events if b"Payload" in event],
                [member[b"Name"].decode() for event in events for member in event.get(b"Members", [])])


def add_agent(lab, name, place, address):
    return SerfAgent(lab, name, place, address, None if address == SEED else SEED)


def addresses_reused(lab, **options):
    return turnover.addresses_reused(lab, add_host=add_agent, limit=60, **options)


def mass_departure(lab, **options):
    """Serf has no links, so any three survivors are strangers."""
    return turnover.mass_departure(lab, add_host=add_agent, witness=Witness, choose=turnover.any_three, limit=60,
                                   **options)
