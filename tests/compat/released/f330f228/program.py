"""Uses every function and class of the module hearsay against a daemon that is in a network. What a
program of a release does goes on working."""
import datetime
import sys

import hearsay


def listen(path, after):
    with hearsay.subscribe("compat", path=path, timeout=10, since=after, ordered=True) as messages:
        two, three = messages.receive(timeout=5), next(messages)
        assert (two.text(), three.payload) == ("two", b"three"), (two, three)
        assert two.topic == "compat" and two.publisher and two.name == two.label and two.id != after
        assert two.created.tzinfo == datetime.timezone.utc and two.lifetime == 60
        assert (two.hops, two.repeat) == (0, False) and two.epoch > 0 and two.seq > 0
        assert messages.receive(timeout=0) is None and (messages.lagged, messages.gaps) == (0, 0)
    with hearsay.subscribe("compat", path=path, since=60.0) as messages:
        assert next(iter(messages)).payload == b"one"


def refuse(client):
    try:
        client.publish("", "x")
    except hearsay.Refused as error:
        assert isinstance(error, hearsay.Error) and error.code == "bad_topic" and str(error)
    else:
        raise AssertionError("an empty topic was accepted")


def happen(client, path):
    with hearsay.events(path=path, timeout=10) as events:
        assert events.receive(timeout=0) is None and events.lagged == 0
    assert {"kind", "at", "member", "label", "by", "address", "text", "fields"} <= set(
        hearsay.Event.__dataclass_fields__)
    assert isinstance(events, hearsay.Events)


def main(path):
    with hearsay.Client(path, timeout=10) as client:
        one = client.publish("compat", b"one", lifetime=30, wait=False)
        assert len(client.publish_many("compat", ["two", b"three"], lifetime=60, wait=True)) == 2
        listen(path, one)
        refuse(client)
        happen(client, path)
        assert client.members()[0]["self"] and isinstance(client.links(), list)
        assert client.status()["network"] and client.call("network.show")["network"]["name"]
        assert client.call("publish", b"x", topic="t", size=1)["message"]
    try:
        hearsay.Client("/nothing/here")
    except hearsay.NotRunning:
        print(hearsay.SOCKET)


if __name__ == "__main__":
    main(sys.argv[1])
