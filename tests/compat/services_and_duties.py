"""Services and duties in one network with a host of a release."""
import signal
import tempfile

from full_host import network
from record_stores import offer_service
from release import Build
from support.serving import until


def take_turns(first: Build, second: Build) -> None:
    with tempfile.TemporaryDirectory() as place, network(place, a=first, b=second) as hosts:
        a, b = hosts

        def leaders(host):
            return {duty["label"]: duty["state"] for duty in host.listed("duties") if duty["duty"] == "leader"}
        for host in hosts:
            offer_service(host)
        until(lambda: all(len(host.names()[1:]) == 2 for host in hosts), "the name leads to both")
        ran = [host.run("once", "backup", "--within", "1h", "--", "echo", "ran") for host in hosts]
        assert ran == ["ran\n", ""], ran
        a.spawn(first.command, "hold", "leader", "--", "sleep", "120")
        until(lambda: leaders(b) == {"a": "holds"}, "a holds")
        b.spawn(second.command, "hold", "leader", "--", "sleep", "120")
        until(lambda: leaders(a) == {"a": "holds", "b": "waits"}, "b waits")
        a.stop(signal.SIGKILL)
        until(lambda: leaders(b).get("b") == "holds" and len(b.names()[1:]) == 1, "b takes over")


def services_and_duties(old: Build, new: Build) -> str:
    """Service discovery, `once` and `hold` work across versions."""
    take_turns(old, new)
    take_turns(new, old)
    return "each build saw the other's service and run, waited for its duty and took it over"
