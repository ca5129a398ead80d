"""A full host behind 256 kbit/s, which is below the rate that publishers wait for."""
from delivery import LOG_RATE
from lab import wait_until
from topologies import counter, has_finding, lan_with_slow_host, run_tests
from traffic import Publisher, Reader, account, is_exactly_once


def it_is_outrun_named_and_told_of_its_gaps(lab):
    (source, sink), slow = lan_with_slow_host(lab, 2, 0.256)
    fast_reader, slow_reader = Reader(sink, "logs"), Reader(slow, "logs")
    with Publisher(source, "logs", LOG_RATE, lifetime=20) as logs:
        wait_until(lambda: counter(source, "hosts_outrun"), 60, "the publisher stops waiting")
        wait_until(lambda: has_finding(source, "host_outrun", slow.name), 10, "a finding names the slow host")
        # The slow link would need more than five minutes for these 10 MB.
        wait_until(lambda: fast_reader.count() > slow_reader.count() + 50_000, 30, "the fast host runs ahead")
    found = account((logs, [fast_reader]))
    assert is_exactly_once(found), found
    wait_until(lambda: any(gap["reason"] == "never_came" for gap in slow_reader.gaps), 90, "its reader gets a gap")
    assert counter(slow, "batches_missed"), "the loss is not counted"
    wait_until(lambda: has_finding(slow, "messages_missed", source.name), 10, "a finding names the publisher")
    assert account((logs, [slow_reader]), seconds=0)["twice"] == 0, "a message came twice"

    later, reader = Publisher(source, "later", rate=0), Reader(slow, "later")
    later.offer(10)
    found = account((later, [reader]))
    assert (found["accepted"], found["lost"]) == (10, 0), f"after the overload: {found}"


if __name__ == "__main__":
    run_tests(it_is_outrun_named_and_told_of_its_gaps)
