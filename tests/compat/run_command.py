"""`hearsay run` in one network with hosts of a release."""
import getpass
import json
import signal
import subprocess
import tempfile

from full_host import FullHost, network
from mixed import BuiltHost, join_all, lan
from release import Build
from support.api import Listener
from support.host import end_with_parent
from support.waiting import eventually


def allow(host: BuiltHost, key: str) -> subprocess.Popen[bytes]:
    folder = host.folder / "handlers.d"
    folder.mkdir()
    (folder / "run.toml").write_text(f'[[run]]\nfrom = ["{key}"]\nuser = "{getpass.getuser()}"\n')
    return subprocess.Popen([host.build.handlers, "--handlers", folder,
                             "--state", host.folder, "--run", host.folder, "--socket", host.socket],
                            stdout=subprocess.DEVNULL, preexec_fn=end_with_parent)


def check_new_options(old: FullHost, new: FullHost) -> None:
    """The new host asks. The old one runs nothing that it would run differently, and waits for its turn."""
    assert sorted(new.run("run", "--live", "--", "echo", "up").splitlines()) == ["new: up", "old: up"]
    noted = new.folder / "noted"
    for options in (["--env", "A=b"], ["--wait-reboot"], ["--later", "7d", "--chdir", "/"]):
        said = new.command("run", "--to", "old", *options, "--", "touch", noted).stdout
        assert said == "too old for it, upgrade hearsay: old\n" and not noted.exists(), f"{options}: {said}"
    halted = new.command("run", "--at-once", "1", "--later", "7d", "--",
                         "sh", "-c", f"echo ran >> {noted}; sleep 1; false")
    assert halted.stdout == "new: exit 1\nnot run: old\n" and noted.read_text() == "ran\n", halted

    old.stop(signal.SIGKILL)
    new.wait_for(old, "failed")
    queued = json.loads(new.command("run", "--json", "--later", "7d", "--", "true").stdout.splitlines()[-1])["run"]
    stopped = new.command("run", "--stop", queued, "--to", "old")
    assert (stopped.returncode, stopped.stdout) == (1, "off, will run it: old\n"), stopped
    assert new.run("run", "--stop", queued) == "new: exit 0\nnot run: old\n"


def check_options_on(target: FullHost, asker: FullHost) -> None:
    for options in ([], ["--later", "7d"]):
        said = asker.run("run", "--to", target.name, *options, "--env", "A=b", "--chdir", "/", "--",
                         "sh", "-c", "echo $A; pwd")
        assert said == f"{target.name}: exit 0\n  b\n  /\n", f"{asker.name} {options}: {said}"
    assert sorted(asker.run("run", "--live", "--", "echo", "up").splitlines()) == ["new: up", "old: up"]


def run_on_both(old: Build, new: Build) -> str:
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
        if old.seals:
            check_options_on(*hosts)
            check_options_on(*reversed(hosts))
        else:
            check_new_options(*hosts)
    return ("at once, rolling and for later: both hosts ran what either ordered; "
            + ("also with --env, --chdir and --live" if old.seals else "the old one took no new option"))


def run_command(old: Build, new: Build) -> str:
    if old.keeps_messages:
        return run_on_both(old, new)
    with lan({"asker": new, "old": old, "new": new}) as hosts:
        asker, released, willing = hosts
        join_all(hosts)
        listener = Listener(released.name, released.socket, ["*"])
        service = allow(willing, asker.ask(op="key")["node"])
        try:
            eventually(lambda: willing.ask(op="status")["api"]["subscribers"], "the service listens", 20)
            for options in ([], ["--at-once", "1"], ["--later", "7d"]):
                done = subprocess.run([new.command, "--socket", asker.socket, "run", *options, "echo", "up"],
                                      capture_output=True, text=True, timeout=60, check=False)
                assert done.returncode == 1 and done.stdout.splitlines() == [
                    "new: exit 0", "  up", "does not allow it: asker", "too old for it, upgrade hearsay: old"], done
        finally:
            service.terminate()
            service.wait(20)
        listener.receive()
        assert listener.messages == [], listener.messages
        assert released.ask(op="status")["counters"]["links_lost"] == 0
    return "at once, rolling and for later: the new host ran it; the old one was named, and got no message"
