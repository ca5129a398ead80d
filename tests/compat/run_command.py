"""`hearsay run` in one network with hosts of a release."""
import json
import tempfile

from full_host import FullHost, network
from release import Build


def check_options_on(target: FullHost, asker: FullHost) -> None:
    for options in ([], ["--later", "7d"]):
        said = asker.run("run", "--to", target.name, *options, "--env", "A=b", "--chdir", "/", "--",
                         "sh", "-c", "echo $A; pwd")
        assert said == f"{target.name}: exit 0\n  b\n  /\n", f"{asker.name} {options}: {said}"
    assert sorted(asker.run("run", "--live", "--", "echo", "up").splitlines()) == ["new: up", "old: up"]


def run_command(old: Build, new: Build) -> str:
    """`hearsay run` works across versions."""
    with tempfile.TemporaryDirectory() as place, network(place, old=old, new=new) as hosts:
        for host in hosts:
            host.start_runs(*(each.call("key")["node"] for each in hosts))
        for host in hosts:
            for options in ([], ["--at-once", "1"], ["--later", "7d"]):
                said = host.run("run", *options, "--", "echo", "up")
                assert said == "new, old (2 hosts): exit 0\n  up\n", f"{host.name} {options}: {said}"
        for host, other in (hosts, reversed(hosts)):  # each build's command with the other's daemon
            lines = host.command("run", "--json", "--later", "7d", "--", "echo", "up", build=other.build).stdout
            said = host.command("run", "--results", json.loads(lines.splitlines()[-1])["run"], build=other.build)
            assert (said.returncode, said.stdout) == (0, "new, old (2 hosts): exit 0\n  up\n"), f"{host.name}: {said}"
        check_options_on(*hosts)
        check_options_on(*reversed(hosts))
    return "both hosts ran what either ordered: at once, rolling and for later, and with --env, --chdir and --live"
