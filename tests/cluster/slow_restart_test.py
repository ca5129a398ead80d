"""A host restarts behind a slow link, and its readers neither wait for old history nor lose their order."""
import os
import time

from support.lab import Lab, run_cases
from support.routes import await_route
from support.topologies import add_fast_hosts, add_lan_host, wait_until_all_know_all
from support.waiting import eventually

MBIT = 5
NEWS = 100


def publish(api, numbers, size, lifetime, pause=0.0):
    for number in numbers:
        api.publish("t", b"%d " % number + os.urandom(size), lifetime=lifetime)
        time.sleep(pause)


def subscribe(host, **options):
    api = host.api(30)
    api.call("subscribe", topics=["t"], name="reader", **options)
    return api


def read(api):
    """The next message's id and number."""
    event, payload = api.read_event()
    assert event["event"] == "message" and not event.get("out_of_order"), event
    return event["id"], int(payload.split(maxsplit=1)[0])


def hosts_of(lab, way, **sections):
    """A route has two holders, and needs a further host to spare."""
    routed = {"flood": {"routed": ["t", "probe"]}} if way == "route" else {}
    publisher, *_ = add_fast_hosts(lab, 2 if way == "flood" else 4, **routed)
    slow = add_lan_host(lab, "slow", **sections)
    lab.start_all()
    wait_until_all_know_all(lab)
    api = publisher.api(30)
    if way == "queue":
        api.call("queue.create", queue="work", topics=["t", "probe"], holders=[publisher.name])
    if way != "flood":
        await_route(api, "probe")
    return api, slow


def restart_behind_slow_link(lab, host):
    lab.set_cable(host.name, MBIT)
    host.start().wait_ready(30)


def gets_first_what_it_lacks(store, way="flood"):
    """It counts bytes and not seconds, which depend on the machine's load. The history would take 26 s."""
    count, size = 400, 40_000  # just below the limit of unconfirmed bytes
    with Lab() as lab:
        publisher, slow = hosts_of(lab, way, limits={"store": store})
        with subscribe(slow, ordered=True) as reader:
            for first in range(0, count, 10):
                publish(publisher, range(first, first + 10), size, 3600)
                last, _ = [read(reader) for _ in range(10)][-1]
            reader.call("confirm", message=last)
            publish(publisher, [count], size, 3600)
            assert read(reader)[1] == count
        assert slow.stop() == 0
        restart_behind_slow_link(lab, slow)
        with subscribe(slow, ordered=True) as reader:
            assert read(reader)[1] == count
            fetched = lab.bytes_sent(lab.switch, "p-slow")
            assert fetched < count * size / 4, f"{fetched} bytes came before the unconfirmed message"
            news = range(count + 1, count + 1 + NEWS)
            publish(publisher, news, 1000, 15, pause=0.03)
            assert [read(reader)[1] for _ in news] == list(news)


def keeps_the_order_while_history_comes(way="flood"):
    """The history takes 12 s, which is over twice the wait for a message that nobody offers."""
    count, size = 500, 15_000
    with Lab() as lab:
        publisher, slow = hosts_of(lab, way)
        subscribe(slow, ordered=True).close()
        assert slow.stop() == 0
        publish(publisher, range(count), size, 600, pause=0.002)
        restart_behind_slow_link(lab, slow)
        with subscribe(slow, ordered=True) as reader:
            eventually(lambda: slow.call("status")["links"], "a link", 30)
            publish(publisher, range(count, count + NEWS), 500, 600, pause=0.03)
            assert [read(reader)[1] for _ in range(count + NEWS)] == list(range(count + NEWS))


if __name__ == "__main__":
    run_cases({"gets_first_what_it_lacks": lambda: gets_first_what_it_lacks("64MiB"),
               "also_with_a_small_store": lambda: gets_first_what_it_lacks("4MiB"),
               "keeps_the_order_while_history_comes": keeps_the_order_while_history_comes,
               "gets_first_what_it_lacks_of_a_route": lambda: gets_first_what_it_lacks("64MiB", "route"),
               "gets_first_what_it_lacks_of_a_queue": lambda: gets_first_what_it_lacks("64MiB", "queue"),
               "keeps_the_order_of_a_route": lambda: keeps_the_order_while_history_comes("route")})
