"""churn: hosts come, go, crash and change; the member list is to stay true and messages quick.

All daemons have default settings. The variables that choose cases and runs are described in cases.py."""
import bystanders
import serf_churn
from cases import ONCE, Case, Requirement, Table, at_most
from support import changes, turnover
from support.lab import require_neighbour_entries
from systems import Serf

# Runs side by side in each phase, for two cores. Most small networks only wait, as does Serf for its timeouts.
# Large networks and latencies are measured alone.
JOBS = {"waiting": 10, "serf": 5, "alone": 1}
NEIGHBOURS_MIN = 16384  # five networks of 48 Serf agents, each of which probes every other

WHOLE = Requirement("none refused, none lost, none twice, no gap", lambda found: (
    found["least_ratio"] == 1 and found["refused"] == found["repeated"] == found["gaps"] == 0))
NO_BLAME = Requirement("the bandwidth is never blamed", lambda found: not found["blames_bandwidth"])
REPLACED = [at_most("lists_right_s", 10), at_most("after_restart_s", 10)]
SURVIVED = [at_most("survivors_failed", 0), at_most("missing", 0), at_most("latest_s", 2), at_most("lists_right_s", 15)]
STOPPED = [at_most("bad_exits", 0), at_most("stop_s", 5)]
TOLD = Requirement("one warning says how many were not sent",
                   lambda found: found["warnings"] == 1 and found["names_count"])
FEW_HUBS = Requirement("a host has the finding few_hubs", lambda found: found["few_hubs_findings"] > 0)
# One host's share of heartbeats, handshakes and listings is far below this; a fetch from afar is far above.
OWN_SITE = at_most("wan_share", 0.1)
AT_ONCE, LATER = {"is_at_once": True}, {"is_at_once": False}


def seed_of(turn):
    return {"seed": turn + 1}


CASES = {
    "1-at-once": Case(turnover.addresses_reused, AT_ONCE, REPLACED, "waiting"),
    "1-later": Case(turnover.addresses_reused, LATER, REPLACED, "waiting"),
    "1-at-once-serf": Case(serf_churn.addresses_reused, AT_ONCE, [], "waiting"),
    "1-later-serf": Case(serf_churn.addresses_reused, LATER, [], "waiting"),
    "2-departure": Case(turnover.mass_departure, {}, SURVIVED, "alone", seed_of),
    "2-departure-serf": Case(serf_churn.mass_departure, {}, [], "serf", seed_of),
    "3-delay": Case(changes.tag_then_message, {"delay_ms": 50}, [ONCE], "waiting"),
    "3-dropout": Case(changes.tag_then_message, {"dropout_seconds": 0.7}, [ONCE], "waiting"),
    "4-reachable": Case(changes.short_jobs, {}, [at_most("lost", 0), at_most("warnings", 0), *STOPPED], "waiting"),
    "4-alone": Case(changes.short_job_alone, {}, [TOLD, *STOPPED], "waiting"),
    "5-router": Case(changes.late_router, {}, [ONCE, at_most("batches_missed", 0), at_most("warnings", 0)], "waiting"),
    "6-leaves": Case(changes.many_leaves, {}, [ONCE, at_most("without_hub", 0), at_most("links_lost", 0), FEW_HUBS],
                     "alone"),
    "7-relays": Case(bystanders.relays_in_trouble, {}, [WHOLE, at_most("p99_ms", 100)], "alone", seed_of),
    "8-killed": Case(bystanders.pair_beside_fault, {"is_killed": True}, [WHOLE, at_most("max_ms", 150)], "alone"),
    "8-paused": Case(bystanders.pair_beside_fault, {"is_killed": False}, [WHOLE, at_most("max_ms", 150)], "alone"),
    "9-busy": Case(bystanders.busy_receiver, {}, [WHOLE, at_most("p99_ms", 150), NO_BLAME], "alone"),
    "10-restart": Case(changes.restart_in_branch, {}, [OWN_SITE], "waiting"),
    "10-branches": Case(changes.branches_behind_head_office, {}, [ONCE, at_most("p50_ms", 50)], "waiting"),
}
if not Serf.is_installed():
    CASES = {name: case for name, case in CASES.items() if not name.endswith("-serf")}

TABLE = Table("churn", CASES, JOBS)
print_table, targets = TABLE.print_ranges, TABLE.targets


def run(lab, namespace):
    require_neighbour_entries(NEIGHBOURS_MIN)
    return TABLE.run(lab, namespace)
