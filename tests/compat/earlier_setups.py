"""Setups that one release ran and the next refused. Each has to work with this tree."""
import copy
import os
import pathlib
import shlex
import subprocess
import tempfile

from full_host import network
from mixed import join_all, lan
from release import Build
from support.serving import Machine, until

OWN_USER = 61004  # no account has it


def check_runs(asker: Build, target: Build) -> None:
    with tempfile.TemporaryDirectory() as place, network(place, a=asker, web1=target, web2=target) as hosts:
        for host in hosts[1:]:
            host.start_runs(hosts[0].call("key")["node"])
        said = hosts[0].run("run", "--to", "web1", "echo", "--dry-run", "--list", "--env")
        assert said == "web1: exit 0\n  --dry-run --list --env\n", said
        power_off = pathlib.Path(place, "poweroff")
        power_off.symlink_to("/bin/true")
        said = hosts[0].run("run", "--to", "web1", "--to", "web2", "--at-once", "1", "--", power_off)
        assert said == "web1, web2 (2 hosts): exit 0\n", said


def with_state_directory(build: Build, place: str) -> Build:
    """Its daemon sees a /var/lib as systemd leaves it for a hearsay-files.service with User=OWN_USER."""
    wrapped = copy.copy(build)
    wrapped.daemon = pathlib.Path(place, "hearsayd")
    wrapped.daemon.write_text(
        "#!/bin/sh\nexec unshare --mount sh -ec 'mount -t tmpfs tmpfs /var/lib; "
        f"install -d -o {OWN_USER} /var/lib/hearsay-files; exec \"$@\"' sh {shlex.quote(str(build.daemon))} \"$@\"\n")
    wrapped.daemon.chmod(0o755)
    return wrapped


def check_files_under_own_user(sender: Build, new: Build) -> None:
    with tempfile.TemporaryDirectory() as place, \
            network(place, a=sender, b=with_state_directory(new, place)) as (a, b):
        a.start_files()
        folder = b.folder / "files"
        folder.mkdir()
        os.chown(folder, OWN_USER, OWN_USER)
        b.daemon.write_config(f'[files]\nfolder = "{folder}"\nport = 0\nsenders = ["*"]\n')
        b.call("reload")
        os.chmod(place, 0o755)
        os.chmod(b.socket, 0o666)
        b.processes.append(subprocess.Popen(
            ["setpriv", f"--reuid={OWN_USER}", f"--regid={OWN_USER}", "--clear-groups", new.files, "--socket",
             b.socket]))
        b.wait_until_it_answers("hearsay/files")
        a.run("share", "/etc/os-release", "--to", "b", "--as", "release")
        assert (folder / "release").exists()


def check_services(new: Build) -> None:
    with lan({"h1": new, "h2": new, "h3": new}) as hosts:
        join_all(hosts)
        machines = [Machine(host, f"10.79.0.{number}") for number, host in enumerate(hosts, 1)]
        first = machines[0]
        try:
            first.run("sh", "-c", "echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet")
            first.start("/usr/bin/python3", "-c", "import socket, time; "
                        "it = socket.create_server(('127.0.0.1', 8000)); time.sleep(120)")
            first.offer("forwarded", port=8000, check=None, interval="1s", timeout="1s")
            for machine in machines:
                machine.offer("web")
                machine.serve()
            first.wait_for("web", *machines)
            for _ in range(20):
                assert len(first.resolve("web", "hosts")) == 3, "getent hosts leaves an instance out"
            until(lambda: machines[1].leads("forwarded") == {first.address}, "the service behind DNAT")
        finally:
            for machine in machines:
                machine.kill()


def earlier_setups(old: Build, new: Build) -> str:
    if not old.keeps_messages:
        return "this release had no runs, files or services"
    check_runs(new, old)
    check_files_under_own_user(old, new)
    check_services(new)
    return ("options behind a command, a rolling poweroff, hearsay-files under its own user, getent hosts and a "
            "service behind DNAT")
