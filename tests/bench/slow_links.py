"""slow_links: delivery over slow links, to leaves, between sites and to hosts that return.

The scenarios are those of tests/support/delivery.py, bystanders.py and beside_tcp.py.
A requirement is reached when it holds in every run.
The variables that choose cases and runs are described in cases.py."""
from cases import ONCE, Case, Requirement, Table, at_most
from nats_pair import nats_pair_beside_slow_host
from support import beside_tcp, bystanders, delivery

DELAY_MS = 20  # in each direction
OFFERED_KB_PER_S = 1000
# Runs side by side in each phase, for two cores. One that waits for its link takes a tenth of a core, one that
# measures a leaf's latency beside 1 MB/s half of one, and the rest all that they get.
JOBS = {"link": 10, "latency": 2, "processor": 2, "pair": 5, "alone": 1}

# Gaps are right here: the rest has expired or was evicted.
ORDER = Requirement("the one-hour message is delivered, once",
                    lambda found: (found["accepted"], found["lost"], found["twice"]) == (1, 0, 0))
FULL_RATE = Requirement("95% of the offered rate", lambda found: found["kB_per_s"] >= 0.95 * OFFERED_KB_PER_S)
SLOWED = Requirement("the publisher is slowed and told why",
                     lambda found: found["told_why"] and not FULL_RATE.holds(found))
NAMED = Requirement("a finding names the slow host and flood.leaf", lambda found: found["named"])
ALARMS = [ONCE, at_most("alarms_refused", 0), at_most("max_ms", 1000)]
LEAF_ALARMS = [*ALARMS, at_most("p99_ms", 50)]
QUARTER = Requirement("a quarter of the link", lambda found: found["share"] >= 0.25)
FULL, LEAF, DELAYED = {"is_leaf": False}, {"is_leaf": True}, {"delay_ms": DELAY_MS}


def alarms_case(options, requirements, phase="link"):
    return Case(delivery.alarms_beside_logs, options, requirements, phase,
                options_of_turn=lambda turn: {"fast_count": 5 + turn % 4})


CASES = {
    "1-sites": Case(delivery.overloaded_site_link, {}, [ONCE, SLOWED]),
    "1-sites-delay": Case(delivery.overloaded_site_link, DELAYED, [ONCE, SLOWED]),
    "1-relayed": Case(delivery.overloaded_site_link, {"is_relayed": True}, [ONCE, SLOWED]),
    "1-large": Case(delivery.overloaded_site_link, {"payload_size": 100_000}, [ONCE, SLOWED]),
    "1-short-lived": Case(delivery.overloaded_site_link, {"is_relayed": True, "lifetime": 10, "seconds": 30},
                          [at_most("untold", 0), at_most("twice", 0), SLOWED]),
    "2-full": alarms_case(FULL, ALARMS),
    "2-full-delay": alarms_case(FULL | DELAYED, ALARMS),
    "2-leaf": alarms_case(LEAF, LEAF_ALARMS, phase="latency"),
    "2-leaf-delay": alarms_case(LEAF | DELAYED, LEAF_ALARMS, phase="latency"),
    "3-window": Case(delivery.order_behind_many_batches, {}, [ORDER], phase="processor"),
    "4-store": Case(delivery.order_behind_full_store, {}, [ORDER], phase="processor"),
    "5-full": Case(delivery.pair_beside_slow_host, FULL, [ONCE, NAMED]),
    "5-leaf": Case(delivery.pair_beside_slow_host, LEAF, [ONCE, FULL_RATE]),
    "5-nats": Case(nats_pair_beside_slow_host, {}, []),
    "6-full": Case(delivery.bytes_to_bystander, FULL, []),
    "6-leaf": Case(delivery.bytes_to_bystander, LEAF, [at_most(key, 0.02) for key in ("logs", "letter", "answers")]),
    "7-default": Case(delivery.copies_between_sites, {"has_site_tag": False}, [ONCE]),
    "7-site-tag": Case(delivery.copies_between_sites, {"has_site_tag": True},
                       [ONCE, at_most("copies", 3), at_most("copies_by_bytes", 3)]),
    "8-pair": Case(bystanders.beside_bystanders, {}, [
        ONCE, FULL_RATE, at_most("recovery_s", 15), at_most("p99_ms", 50), at_most("bytes_per_byte", 0.02)], "pair"),
    "9-twelve": Case(bystanders.beside_bystanders, {"fast_count": 9, "slow_count": 3, "seconds": 30},
                     [ONCE, FULL_RATE], "latency"),
    "9-link": Case(bystanders.changing_link, {}, [ONCE]),
    "9-readers": Case(bystanders.changing_readers, {}, [ONCE]),
    "10-uniform": Case(bystanders.flood_on_uniform_lan, {}, [ONCE, at_most("switches", 0)], "alone"),
    "10-uniform-100": Case(bystanders.flood_on_uniform_lan, {"mbit": 100}, [ONCE, at_most("switches", 0)], "alone"),
    "11-alone": Case(beside_tcp.flood_beside_tcp, {"algorithm": None}, [ONCE], "latency"),
    "11-bbr": Case(beside_tcp.flood_beside_tcp, {"algorithm": "bbr"}, [ONCE, QUARTER], "latency"),
    "11-cubic": Case(beside_tcp.flood_beside_tcp, {"algorithm": "cubic", "queue_ms": 50}, [ONCE, QUARTER], "latency"),
    "11-cubic-deep": Case(beside_tcp.flood_beside_tcp, {"algorithm": "cubic"}, [ONCE, QUARTER], "latency"),
    "11-bbr-100": Case(beside_tcp.flood_beside_tcp, {"algorithm": "bbr", "mbit": 100}, [ONCE, QUARTER], "alone"),
    "11-bbr-100-short": Case(beside_tcp.flood_beside_tcp, {"algorithm": "bbr", "mbit": 100, "queue_ms": 20},
                             [ONCE, QUARTER], "alone"),
}

TABLE = Table("slow_links", CASES, JOBS)
run, print_table, targets = TABLE.run, TABLE.print_ranges, TABLE.targets
