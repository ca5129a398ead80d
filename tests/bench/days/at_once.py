"""at_once: 150 hosts on one LAN, all started within ten seconds, and then left at rest.

How long until all know all, and how many links are lost once it is quiet: a link that is lost counts
at both of its ends."""
import time

from lan import Lan, row, seconds_until
from support.lab import require_neighbour_entries

HOSTS = 150
START_SECONDS = 10
LIMIT = 60
SETTLE_SECONDS = 20
SECONDS = 30
NEIGHBOURS_MIN = 8192


def lost(lan):
    return sum(host.ask(op="status")["counters"]["links_lost"] for host in lan.hosts)


def start(lan):
    """One after the other, spread over the time; how long it took."""
    started = time.monotonic()
    for number, host in enumerate(lan.hosts):
        time.sleep(max(0, started + 0.9 * START_SECONDS * number / HOSTS - time.monotonic()))
        host.start()
    return time.monotonic() - started


def run(lab, _):
    require_neighbour_entries(NEIGHBOURS_MIN)
    lan = Lan(lab, "m", HOSTS)
    start_seconds = start(lan)
    known = seconds_until(lan.hosts, HOSTS, LIMIT)
    time.sleep(SETTLE_SECONDS)
    before, started = lost(lan), time.monotonic()
    time.sleep(SECONDS)
    rate = (lost(lan) - before) / (time.monotonic() - started)
    return [row("at_once", HOSTS, start_seconds=start_seconds, known_after=known, links_lost=rate)]


def targets(rows):
    (found,) = rows
    yield (f"all {HOSTS} started within {START_SECONDS} s: {found['start_seconds']:.1f} s",
           found["start_seconds"] <= START_SECONDS)
    yield (f"all know all within 30 s more: {found['known_after']}",
           found["known_after"] is not None and found["known_after"] <= 30)
    yield (f"at rest at most 5 links lost a second, of all hosts together: {found['links_lost']:.1f}",
           found["links_lost"] <= 5)
