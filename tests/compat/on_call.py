"""A release has no table of programs, and does not know what draining is."""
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


def clients_and_drain(old: Build, new: Build) -> str:
    if not old.has_queues or old.has_leases:
        return "nothing to show: 0.4.0 stands for the releases that cannot drain"
    with tempfile.TemporaryDirectory() as place, network(place, draining=new, other=new, released=old) as hosts:
        draining, other, released = hosts
        catch_all = responder_on(released, "*")
        listed = json.loads(other.run("clients", "--json"))["hosts"]
        assert [host["status"] for host in listed] == ["ok", "ok", "too_old"], listed
        assert "Too old to list their programs: released\n" in other.command("clients").stderr
        assert catch_all.is_silent(0.2), "a program of the release got the daemon's request"
        catch_all.call("answer", topics=[])
        for words, code in ((["clients"], 1), (["drain"], 1), (["check", "--programs"], 3)):
            assert (done := released.command(*words, build=new)).returncode == code, done

        here = responder_on(draining, "price")
        eventually(lambda: [each["name"] for each in draining.call("get", keys=["hearsay/answers"])["values"]]
                   == ["draining"], "the only responder")
        draining.run("drain", "--force")
        serve(released, here)
        there = responder_on(other, "price")
        draining.run("drain")
        for _ in range(20):
            serve(released, there)
        assert here.is_silent(0)
        assert "hearsay.draining=true" in released.run("members")
    return "it is named as too old; its requests go to a draining host only while no other answers"
