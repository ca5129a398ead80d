"""A full host behind 2 Mbit/s."""
from support import delivery
from support.topologies import has_finding, lan_with_slow_host, run_tests
from support.traffic import Publisher, Reader, account, is_exactly_once
from support.waiting import eventually


def it_gets_all_logs_and_alarms_and_is_named_as_the_limit(lab):
    (source, sink, *_), slow = lan_with_slow_host(lab, 4, delivery.SLOW_MBIT)
    log_readers, alarm_reader = [Reader(sink, "logs"), Reader(slow, "logs")], Reader(slow, "alarm/*")
    with Publisher(source, "logs", delivery.LOG_RATE) as logs, \
            Publisher(source, "alarm/fire", delivery.ALARM_RATE, burst=1) as alarms:
        eventually(lambda: has_finding(source, "slow_host", slow.name, "flood.leaf"), "a finding names it", 30)
    found = account((logs, log_readers), (alarms, [alarm_reader]))
    assert is_exactly_once(found) and not alarms.refused(), found


if __name__ == "__main__":
    run_tests(it_gets_all_logs_and_alarms_and_is_named_as_the_limit)
