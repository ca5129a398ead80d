"""Two sites with a narrow link between them."""
from support import delivery
from support.topologies import run_tests
from support.traffic import is_exactly_once


def a_publisher_waits_for_a_link_that_only_its_relays_see(lab):
    # With this lifetime a backlog at the relays expires within the test.
    found = delivery.overloaded_site_link(lab, seconds=15, size=4, is_relayed=True, lifetime=10)
    assert is_exactly_once(found) and found["told_why"], found


if __name__ == "__main__":
    run_tests(a_publisher_waits_for_a_link_that_only_its_relays_see)
