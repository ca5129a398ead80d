"""The table of programs and draining, in a network of both versions."""
import json
import tempfile

from full_host import FullHost, network
from release import Build
from support.api import Api
from support.waiting import eventually


def responder_on(host: FullHost, topic: str) -> Api:
    api = host.enter_context(host.daemon.api())
    api.call("answer", topics=[topic])
    return api


def serve(asker: FullHost, responder: Api) -> None:
    with asker.daemon.api() as api:
        api.call("ask", b"", topic="price", one=True)
        responder.call("reply", b"", question=responder.next_event("question")[0]["question"])
        assert api.next_event("answer")[0]["status"] == "ok"


def drain_beside(of_draining: Build, of_others: Build) -> None:
    with tempfile.TemporaryDirectory() as place, \
            network(place, draining=of_draining, other=of_others, asker=of_others) as (draining, other, asker):
        here = responder_on(draining, "price")
        eventually(lambda: asker.call("get", keys=["hearsay/answers"])["values"], "the only responder")
        listed = json.loads(asker.run("clients", "--json"))["hosts"]
        assert [host["status"] for host in listed] == ["ok"] * 3, listed
        draining.run("drain", "--force")
        serve(asker, here)
        there = responder_on(other, "price")
        eventually(lambda: len(draining.call("get", keys=["hearsay/answers"])["values"]) == 2, "both responders")
        draining.run("drain")
        for _ in range(20):
            serve(asker, there)
        assert here.is_silent(0)


def clients_and_drain(old: Build, new: Build) -> str:
    """Each version lists the other's programs, and asks its draining host only while no other can answer."""
    drain_beside(old, new)
    drain_beside(new, old)
    return "each version listed the other's programs, and asked its draining host only while no other could answer"
