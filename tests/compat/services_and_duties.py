"""Services and duties in one network with a host of a release."""
from mixed import join_all, lan
from release import Build
from serving import Machine, lines_of, until


def services_and_duties(old: Build, new: Build) -> str:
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
