"""The release takes hosts of this tree for its equals.

It reads what a host can do from bits in its handshake, its presence and its goodbye, and from the roll. For each bit
that it missed, it would report the host as too old, or do without a feature.
"""
import json
import tempfile

from full_host import FullHost, network
from record_messaging import publish_together
from release import Build
from sealed import key_of
from support.jobs import queue_on
from support.routes import await_route
from support.waiting import eventually

ABOUT_THE_MACHINE = {"late", "receive_buffer"}  # findings: other tests share it, and the test hosts have small buffers


def require_no_finding(released: FullHost) -> None:
    """Advice counts too."""
    eventually(lambda: released.call("status")["sync"]["state"] == "current", "the release to catch up")
    for op in ("status", "doctor"):
        findings = [each for each in released.call(op)["findings"] if each["code"] not in ABOUT_THE_MACHINE]
        assert not findings, findings
    assert not any(host["too_old"] for host in released.call("network.rules")["hosts"])


def require_mixing(released: FullHost) -> None:
    """Its messages have several topics and headers. They take one signature, so no copy is made of them either."""
    def signatures() -> int:
        return released.call("status")["counters"]["batches_published"]

    def is_one_batch() -> bool:
        before = signatures()
        batches = {message.partition("/")[0] for message in publish_together(released)}
        released.call("publish", b"", topic="last")  # copies would leave before it
        return len(batches) == 1 and signatures() == before + 2

    eventually(is_one_batch, "the release to mix topics in one batch")


def require_routing(released: FullHost, reading: FullHost) -> None:
    with reading.daemon.api() as reader, released.daemon.api() as api:
        reader.call("subscribe", topics=["routed"])
        await_route(api, "routed")
        sent = api.call("publish", b"on the route", topic="routed")["message"]
        while reader.next_event("message")[0]["id"] != sent:
            pass


def require_all_reached(released: FullHost, keys: list[str]) -> None:
    for op, options in (("publish", {}), ("publish.sealed", {"to": keys})):
        reply = released.call(op, b"", topic="durable", lifetime=7200, **options)
        assert reply["too_old"] == [], reply
    listed = json.loads(released.run("members", "--json"))["members"]
    assert all(member["keeps_messages"] and member["opens_sealed"] for member in listed), listed


def taken_for_equals(old: Build, new: Build) -> str:
    """Beside this tree, also offline, the release has no finding, mixes topics, routes, and chooses keyed holders."""
    with tempfile.TemporaryDirectory() as place, \
            network(place, seed=new, released=old, reader=new, c=new, d=new, leaving=new) as hosts:
        seed, released, reader, *_, leaving = hosts
        keys = [key_of(host) for host in hosts]
        released.daemon.write_config('[flood]\nrouted = ["routed"]\n')
        released.call("reload")
        for is_one_offline in (False, True):
            if is_one_offline:  # after its restart the release knows that host only from its goodbye and the roll
                leaving.stop()
                released.restart_as(old).wait_for(leaving, "left")
            require_no_finding(released)
            require_mixing(released)
            require_routing(released, reader)
            require_all_reached(released, keys)
        released.call("queue.create", queue="work", topics=["jobs"], keyed=True, max_running=2)
        eventually(lambda: queue_on(released).get("copies") == 3, "the release to choose three holders")
        assert "old_hosts" not in queue_on(released)
        require_no_finding(released)
    return "beside five new hosts, also with one offline, the release had no finding, mixed topics and routed"
