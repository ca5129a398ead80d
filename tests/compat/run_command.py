"""`hearsay run` in one network with hosts of a release."""
import getpass
import subprocess
import tempfile

from full_host import network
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


def run_on_both(old: Build, new: Build) -> str:
    with tempfile.TemporaryDirectory() as place, network(place, old=old, new=new) as hosts:
        for host in hosts:
            host.start_runs(*(each.call("key")["node"] for each in hosts))
        for host in hosts:
            for options in ([], ["--at-once", "1"], ["--later", "7d"]):
                said = host.run("run", *options, "--", "echo", "up")
                assert said == "new, old (2 hosts): exit 0\n  up\n", f"{host.name} {options}: {said}"
    return "at once, rolling and for later: both hosts ran what either ordered"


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
