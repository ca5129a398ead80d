"""Publishes from the hosts of a lab and checks that each message arrives once everywhere."""
import collections
import time

from support.api import pump


def alive_count(host):
    return sum(state == "alive" for state in host.states().values())


def bodies(listener):
    return collections.Counter(payload for _, payload in listener.messages)


def require_once_everywhere(listeners, expected, timeout):
    started = time.monotonic()
    done = pump(listeners, lambda: all(expected <= bodies(one).keys() for one in listeners), timeout)
    for listener in listeners:
        missing = expected - bodies(listener).keys()
        assert not missing, f"{listener.name} misses {len(missing)} of {len(expected)} messages"
    assert done
    took = time.monotonic() - started
    pump(listeners, lambda: False, 2)  # whatever comes twice comes now
    for listener in listeners:
        twice = [body for body, count in bodies(listener).items() if count != 1]
        assert not twice, f"{listener.name} got {twice[:3]} more than once"
        assert bodies(listener).keys() <= expected, f"{listener.name} got what nobody published"
    return took


def publish_round(hosts, texts):
    apis = [host.api() for host in hosts]
    for number, text in enumerate(texts):
        apis[number % len(apis)].publish("cluster", text)
    for api in apis:
        api.close()
