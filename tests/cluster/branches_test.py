"""Branch offices whose hosts start early, or reach only the head office."""
from support import changes
from support.topologies import run_tests
from support.traffic import is_exactly_once


def what_expired_before_a_host_started_is_no_gap(lab):
    found = changes.late_router(lab)
    assert is_exactly_once(found) and found["batches_missed"] == found["warnings"] == 0, found


def messages_pass_between_branches_through_the_head_office(lab):
    found = changes.branches_behind_head_office(lab, size=2, seconds=1)
    assert is_exactly_once(found), found


if __name__ == "__main__":
    run_tests(what_expired_before_a_host_started_is_no_gap, messages_pass_between_branches_through_the_head_office)
