"""Too few hubs for the leaves. A hub serves 48, so this takes too many daemons to run at every change."""
from support import changes
from support.topologies import run_tests
from support.traffic import is_exactly_once


def every_leaf_keeps_a_hub_and_the_shortage_is_reported(lab):
    found = changes.many_leaves(lab)
    assert is_exactly_once(found) and not found["without_hub"] and found["few_hubs_findings"], found


if __name__ == "__main__":
    run_tests(every_leaf_keeps_a_hub_and_the_shortage_is_reported)
