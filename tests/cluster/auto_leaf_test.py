"""A slow host with default settings becomes a leaf, whose filter follows its readers."""
import json

from support.bystanders import is_leaf
from support.topologies import lan_with_slow_host, run_tests
from support.traffic import Publisher, Reader, account, is_exactly_once
from support.waiting import SLACK, eventually


def topics_of(host):
    return host.ask(op="status")["delivery"]["topics"]


def warnings_of(host):
    """What `check` warns of, except that the daemon ran late, which is up to the machine."""
    check = host.command("check", "--json")
    sentences = json.loads(check.stdout)["health"]
    assert check.returncode == (1 if sentences else 0), check.stdout
    return [sentence for sentence in sentences if not sentence.startswith("this daemon ran up to")]


def it_becomes_a_leaf_says_so_and_follows_its_readers(lab):
    (source, sink), slow = lan_with_slow_host(lab, 2, 1)
    with slow.api() as api:
        api.ask(op="subscribe", topics=["jobs/*"], name="worker")
    slow.stop()
    slow.start()
    slow.wait_ready()
    log_reader, orders = Reader(sink, "logs"), Publisher(source, "orders", rate=0)
    with Publisher(source, "logs", 200, size=1000) as logs:
        eventually(lambda: is_leaf(slow), "it is a leaf", 30)
        assert topics_of(slow) == ["jobs/*"], topics_of(slow)
        assert "slowed publishers" in slow.command("status").stdout
        eventually(lambda: slow.name in source.command("members").stderr, "`members` names it")
        assert "MODE" not in source.command("members").stdout
        metrics = slow.command("metrics").stdout
        assert "hearsay_became_leaf_total 1" in metrics and "hearsay_auto_leaf 1" in metrics, metrics
        # Congestion that has lasted 10 seconds is a finding until 5 seconds after its end.
        eventually(lambda: not warnings_of(slow), "`check` has no warning")

        orders.offer(10)
        with slow.api() as api:
            api.ask(op="subscribe", topics=["passing"])
            eventually(lambda: "passing" in topics_of(slow), "the filter widens")
        eventually(lambda: topics_of(slow) == ["jobs/*"], "the filter narrows")
        found = account((orders, [Reader(slow, "orders")]), seconds=15 * SLACK)
        assert is_exactly_once(found) and is_leaf(slow), found
    found = account((logs, [log_reader]))
    assert is_exactly_once(found), found


if __name__ == "__main__":
    run_tests(it_becomes_a_leaf_says_so_and_follows_its_readers)
