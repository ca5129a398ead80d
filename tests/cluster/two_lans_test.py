"""One host joins two LANs that have no route to each other."""
import os

from support.topologies import run_tests
from support.two_lans import require_that_restarts_fail_nobody, start_two_lans

RESTARTS = int(os.environ.get("HEARSAY_RESTARTS", 2))


def a_restart_of_the_host_between_them_fails_nobody_afterwards(lab):
    start_two_lans(lab, lab.add_host)
    require_that_restarts_fail_nobody(lab, RESTARTS)


if __name__ == "__main__":
    run_tests(a_restart_of_the_host_between_them_fails_nobody_afterwards)
