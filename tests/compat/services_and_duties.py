"""Services and duties in one network with a host of a release."""
import signal
import tempfile

from full_host import network
from mixed import join_all, lan
from record_stores import offer_service
from release import Build
from support.serving import Machine, lines_of, until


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
    if old.keeps_messages:
        take_turns(old, new)
        take_turns(new, old)
        return "each build saw the other's service and run, waited for its duty and took it over"
    with lan({"h1": new, "h2": new, "old": old}) as hosts:
        join_all(hosts)
        a, b, released = machines = [Machine(host, f"10.79.0.{number}") for number, host in enumerate(hosts, 1)]
        notes = a.folder / "notes"
        try:
            for machine in (a, b):
                machine.offer("web")
                machine.serve()
            b.wait_for("web", a, b)
            assert [program.wait(60) for program in (a.once(notes, "backup"), b.once(notes, "backup"))] == [0, 0]
            assert len(lines_of(notes)) == 1, lines_of(notes)
            a.hold(notes)
            until(lambda: lines_of(notes)[1:] == ["+h1"], "h1 holds")
            b.hold(notes)
            until(lambda: "h1 holds it" in b.said(), "h2 waits")
            assert released.host.ask(op="status")["counters"]["links_lost"] == 0
            a.kill()
            b.wait_for("web", b)
            until(lambda: lines_of(notes)[1:] == ["+h1", "+h2"], "h2 takes over")
        finally:
            for machine in machines:
                machine.kill()
    return "one host ran what was due, name and duty went to the next; the old one held up nobody and lost no link"
