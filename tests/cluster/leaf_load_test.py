"""A leaf in a busy network."""
from support import delivery
from support.topologies import counter, run_tests
from support.traffic import is_exactly_once


def a_slow_leaf_gets_its_alarms_and_no_logs(lab):
    found = delivery.alarms_beside_logs(lab, is_leaf=True, seconds=3, fast_count=3)
    assert is_exactly_once(found) and not found["alarms_refused"], found
    assert counter(lab.hosts["kiosk"], "messages_delivered") == found["alarms"], "it got more than the alarms"


if __name__ == "__main__":
    run_tests(a_slow_leaf_gets_its_alarms_and_no_logs)
