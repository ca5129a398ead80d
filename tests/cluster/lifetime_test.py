"""A message with an hour to live reaches a host that was offline, however much was published after it."""
from support import delivery
from support.topologies import run_tests


def more_batches_than_the_window_do_not_end_it(lab):
    found = delivery.order_behind_many_batches(lab, count=66_000, host_count=2)
    assert (found["accepted"], found["lost"], found["twice"]) == (1, 0, 0), found


def logs_do_not_evict_it(lab):
    found = delivery.order_behind_full_store(lab, megabytes=12, limits={"store": "8MiB"})
    assert (found["accepted"], found["lost"], found["twice"]) == (1, 0, 0), found


if __name__ == "__main__":
    run_tests(more_batches_than_the_window_do_not_end_it, logs_do_not_evict_it)
