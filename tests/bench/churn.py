"""churn: hosts come, go, crash and change; the member list is to stay true and messages quick.

All daemons have default settings. The variables that choose cases and runs are described in cases.py."""
import bystanders
from cases import Case, Requirement, Table, at_most

# Runs side by side in each phase, for two cores. Latencies are measured alone.
JOBS = {"alone": 1}

WHOLE = Requirement("none refused, none lost, none twice, no gap", lambda found: (
    found["least_ratio"] == 1 and found["refused"] == found["repeated"] == found["gaps"] == 0))
NO_BLAME = Requirement("no finding blames the bandwidth", lambda found: not found["blames_bandwidth"])

CASES = {
    "7-relays": Case(bystanders.relays_in_trouble, {}, [WHOLE, at_most("p99_ms", 100)], "alone",
                     options_of_turn=lambda turn: {"seed": turn + 1}),
    "8-killed": Case(bystanders.pair_beside_fault, {"is_killed": True}, [WHOLE, at_most("max_ms", 150)], "alone"),
    "8-paused": Case(bystanders.pair_beside_fault, {"is_killed": False}, [WHOLE, at_most("max_ms", 150)], "alone"),
    "9-busy": Case(bystanders.busy_receiver, {}, [WHOLE, at_most("p99_ms", 150), NO_BLAME], "alone"),
}

TABLE = Table("churn", CASES, JOBS)
run, print_table, targets = TABLE.run, TABLE.print_ranges, TABLE.targets
