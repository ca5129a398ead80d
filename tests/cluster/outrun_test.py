"""A full host behind 256 kbit/s, which is below the rate that publishers wait for."""
from support.delivery import LOG_RATE
from support.topologies import counter, has_finding, lan_with_slow_host, run_tests
from support.traffic import Publisher, Reader, account, is_exactly_once
from support.waiting import eventually


def it_is_outrun_named_and_told_of_its_gaps(lab):
    (source, sink), slow = lan_with_slow_host(lab, 2, 0.256)
    fast_reader, slow_reader = Reader(sink, "logs"), Reader(slow, "logs")
    with Publisher(source, "logs", LOG_RATE, lifetime=20) as logs:
        eventually(lambda: counter(source, "hosts_outrun"), "the publisher stops waiting", 60)
        eventually(lambda: has_finding(source, "host_outrun", slow.name), "a finding names the slow host", 10)
        # The slow link would need more than five minutes for these 10 MB.
        eventually(lambda: fast_reader.count() > slow_reader.count() + 50_000, "the fast host runs ahead", 30)
    found = account((logs, [fast_reader]))
    assert is_exactly_once(found), found
    eventually(lambda: any(gap["reason"] == "never_came" for gap in slow_reader.gaps), "its reader gets a gap", 90)
    assert counter(slow, "batches_missed"), "the loss is not counted"
    eventually(lambda: has_finding(slow, "messages_missed", source.name), "a finding names the publisher", 10)
    assert account((logs, [slow_reader]), seconds=0)["twice"] == 0, "a message came twice"

    later, reader = Publisher(source, "later", rate=0), Reader(slow, "later")
    later.offer(10)
    found = account((later, [reader]))
    assert (found["accepted"], found["lost"]) == (10, 0), f"after the overload: {found}"


if __name__ == "__main__":
    run_tests(it_is_outrun_named_and_told_of_its_gaps)
