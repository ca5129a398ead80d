"""The slower scenarios of `hearsay run`, and its seeded test, against the Python module."""
import os
import unittest

import run_promise_test as promise
import run_rolling_test as rolling
from support.module_runs import ThroughModule
from support.run_story import RunStory
from support.runs import RunCase


class Promise(ThroughModule, RunCase):
    test_dead_host = (
        promise.Promise.test_a_dead_host_is_named_after_all_others_have_restarted_and_a_result_outlives_its_host)
    test_reinstalled_host = promise.Promise.test_a_reinstalled_host_answers_under_its_new_key_alone


class Rolling(ThroughModule, RunCase):
    reboot, await_states = rolling.Rolling.reboot, rolling.Rolling.await_states
    assert_one_at_a_time = rolling.Rolling.assert_one_at_a_time
    test_reboot = rolling.Rolling.test_a_program_called_reboot_is_waited_for_though_the_host_announces_nothing
    test_fleet = (
        rolling.Rolling.test_online_hosts_reboot_and_get_healthy_in_turn_and_an_offline_one_runs_it_on_return)


class Seeded(ThroughModule, RunStory):
    def test_each_promised_host_ends_in_one_true_state(self):
        self.tell(int(os.environ.get("HEARSAY_SEED", "1")), int(os.environ.get("HEARSAY_STEPS", "20")))


if __name__ == "__main__":
    unittest.main(verbosity=2)
