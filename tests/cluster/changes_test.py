"""Messages are delivered, or their loss is told, while hosts arrive, stop and change their tags."""
from support import changes
from support.topologies import run_tests
from support.traffic import is_exactly_once
from support.waiting import SLACK

PATIENCE = 15 * SLACK


def a_distant_leaf_gets_what_is_sent_to_its_new_tag(lab):
    found = changes.tag_then_message(lab, delay_ms=50, trials=3, patience=PATIENCE)
    assert is_exactly_once(found), found


def a_leaf_gets_what_is_sent_to_a_tag_that_it_set_in_a_dropout(lab):
    found = changes.tag_then_message(lab, dropout_seconds=0.7, trials=2, patience=PATIENCE)
    assert is_exactly_once(found), found


def a_host_that_stops_just_after_joining_delivers_first(lab):
    found = changes.short_jobs(lab, delays_ms=[20], trials=3, patience=PATIENCE)
    assert found["lost"] == found["warnings"] == found["bad_exits"] == 0, found


def a_host_that_reached_nobody_says_what_was_not_sent(lab):
    found = changes.short_job_alone(lab)
    assert found["warnings"] == 1 and found["names_count"] and not found["bad_exits"], found


if __name__ == "__main__":
    run_tests(a_distant_leaf_gets_what_is_sent_to_its_new_tag,
              a_leaf_gets_what_is_sent_to_a_tag_that_it_set_in_a_dropout,
              a_host_that_stops_just_after_joining_delivers_first, a_host_that_reached_nobody_says_what_was_not_sent)
