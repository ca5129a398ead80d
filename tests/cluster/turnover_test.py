"""Member lists stay true when hosts die."""
from support import turnover
from support.topologies import run_tests
from support.waiting import SLACK


def the_dead_are_failed_although_others_answer_at_their_addresses(lab):
    found = turnover.addresses_reused(lab, is_at_once=False, limit=20 * SLACK)
    assert found["lists_right_s"] is not None and found["after_restart_s"] is not None, found


def survivors_of_a_mass_departure_never_fail_each_other(lab):
    found = turnover.mass_departure(lab, count=28, limit=30 * SLACK)
    assert found["lists_right_s"] is not None and found["survivors_failed"] == found["missing"] == 0, found


if __name__ == "__main__":
    run_tests(the_dead_are_failed_although_others_answer_at_their_addresses,
              survivors_of_a_mass_departure_never_fail_each_other)
