"""Hosts that die, and what the member lists of the others say then.

Each scenario takes an empty Lab and returns figures, without judging them. The defaults are those of
`./dev bench churn`; the tests run smaller versions. `add_host` lets the benchmark put Serf in hearsay's place."""
import random
import time

from support.api import Listener
from support.lab import start_hosts
from support.topologies import BRIDGE, SEED, neighbours
from support.waiting import eventually

POLL_SECONDS = 0.1
# A list counts as right once it has stayed so for longer than a failure takes to be detected (2.2 s).
STABLE_SECONDS = 3


class Witness:
    """A program on a hearsay host that publishes, and notes messages and failures."""

    def __init__(self, host):
        self.api = host.api()
        self.listener = Listener(host.name, host.socket, ["probe"], events=True)

    def publish(self, payload):
        self.api.publish("probe", payload)

    def heard(self):
        """All payloads so far, and the names of all members that were said to have failed."""
        self.listener.receive()
        return ([payload for _, payload in self.listener.messages],
                [event["name"] for event in self.listener.events if event["event"] == "member_failed"])


def add_hearsay(lab, name, place, address):
    return lab.add_host(name, place, discovery={"seeds": [] if address == SEED else [SEED]})


def is_list_right(host, living):
    return {name for name, state in host.states().items() if state not in ("failed", "left")} == living


def form_lan(lab, count, add_host):
    """The running hosts, each with its address."""
    lab.add_bridge(BRIDGE)
    addresses = {}
    for number in range(1, count + 1):
        name, address = f"n{number}", f"10.83.0.{number}"
        addresses[add_host(lab, name, lab.add_place(name, BRIDGE, f"{address}/24"), address)] = address
    start_hosts(addresses)
    names = {host.name for host in addresses}
    eventually(lambda: all(is_list_right(host, names) for host in addresses), "all hosts know each other", 90)
    return addresses


def seconds_until_lists_stay_right(hosts, since, limit, meanwhile=lambda: None):
    """Until each of the hosts lists exactly these as living. None if one is still wrong `limit` seconds after
    `since`."""
    names, right_since = {host.name for host in hosts}, None
    while right_since is None or time.monotonic() - right_since < STABLE_SECONDS:
        meanwhile()
        if all(is_list_right(host, names) for host in hosts):
            right_since = right_since or time.monotonic()
        elif time.monotonic() - since > limit:
            return None
        else:
            right_since = None
        time.sleep(POLL_SECONDS)
    return right_since - since


def dead_listed(hosts):
    """The most dead hosts that one of these lists as living."""
    names = {host.name for host in hosts}
    return max(sum(name not in names and state not in ("failed", "left") for name, state in host.states().items())
               for host in hosts)


def addresses_reused(lab, is_at_once, limit=15, add_host=add_hearsay):
    """Three of five hosts are killed, and hosts with new names and keys get their addresses: at once, or when the
    survivors have noticed. Then a survivor restarts. The times count from the start of the new or restarted hosts."""
    addresses = form_lan(lab, 5, add_host)
    survivors, dead = list(addresses)[:2], list(addresses)[2:]
    time.sleep(2)  # the overlay closes surplus links after a second
    for host in dead:
        host.kill()
    if not is_at_once:
        eventually(lambda: not dead_listed(survivors), "the survivors notice", 60)
    successors = [add_host(lab, f"new-{host.name}", host.namespace, addresses[host]) for host in dead]
    living, since = survivors + successors, time.monotonic()
    start_hosts(successors)
    found = {"lists_right_s": seconds_until_lists_stay_right(living, since, limit), "dead_listed": dead_listed(living)}
    survivors[1].stop()
    since = time.monotonic()
    start_hosts(survivors[1:])
    return found | {"after_restart_s": seconds_until_lists_stay_right(living, since, limit),
                    "dead_listed_after_restart": dead_listed(living)}


class Probes:
    """Each host publishes four messages a second, and reads those of the others."""

    PAUSE = 0.25

    def __init__(self, witnesses):
        self.witnesses = witnesses
        self.sent_at = {}
        self.delays = {}  # by reader and payload
        self.next_at = 0

    def publish_and_read(self):
        if time.monotonic() >= self.next_at:
            self.next_at = time.monotonic() + self.PAUSE
            for witness in self.witnesses:
                payload = b"%d" % len(self.sent_at)
                self.sent_at[payload] = time.monotonic()
                witness.publish(payload)
        self.read()

    def read(self):
        for witness in self.witnesses:
            for payload in witness.heard()[0]:
                self.delays.setdefault((witness, payload), time.monotonic() - self.sent_at[payload])

    def missing(self):
        return len(self.sent_at) * len(self.witnesses) - len(self.delays)


def strangers(hosts, order):
    """Three hosts with as few links among them as can be found: they have to find each other again."""
    linked = {host: neighbours(host) for host in hosts}
    trios = (order.sample(hosts, 3) for _ in range(1000))
    return min(trios, key=lambda trio: sum(one.name in linked[other] for one in trio for other in trio))


def any_three(hosts, order):
    return order.sample(hosts, 3)


def mass_departure(lab, seed=1, count=48, limit=25, add_host=add_hearsay, witness=Witness, choose=strangers):
    """All but three hosts go at once, the seed among them: a third by SIGTERM, the rest by SIGKILL. Delays are known
    to POLL_SECONDS."""
    hosts, order = list(form_lan(lab, count, add_host)), random.Random(seed)
    time.sleep(3)  # the overlay closes surplus links
    survivors = choose(hosts[1:], order)
    going = order.sample([host for host in hosts if host not in survivors], count - 3)
    probes = Probes([witness(host) for host in survivors])
    since = time.monotonic()
    for host in going[:len(going) // 3]:
        host.process.terminate()
    for host in going[len(going) // 3:]:
        host.process.kill()
    lists_right = seconds_until_lists_stay_right(survivors, since, limit, probes.publish_and_read)
    end = time.monotonic() + limit / 2
    while probes.missing() and time.monotonic() < end:
        time.sleep(POLL_SECONDS)
        probes.read()
    names = {host.name for host in survivors}
    return {"survivors_failed": sum(name in names for each in probes.witnesses for name in each.heard()[1]),
            "messages": len(probes.sent_at), "missing": probes.missing(), "latest_s": max(probes.delays.values()),
            "lists_right_s": lists_right, "dead_listed": dead_listed(survivors)}
