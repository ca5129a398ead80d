#!/usr/bin/env python3
"""A daemon on a host where something is short or hangs: connections, a reader of its log, a name
server, room on the disk, a name of its own, the file of its socket."""
import contextlib
import fcntl
import json
import os
import pathlib
import pwd
import re
import resource
import signal
import socket
import subprocess
import time

from support import machine
from support.api import connect
from support.host import ROOT, end_with_parent
from support.lab import Skip, run, run_in_one_lab
from support.waiting import SLACK, eventually

F_SETPIPE_SZ = 1031
NOBODY = pwd.getpwnam("nobody")


def health_of(host):
    return " ".join(host.ask(op="status")["health"])


def test_many_clients(lab):
    """300 connections, one of which does not read, slow nobody down."""
    host = lab.add_host("busy", api={"clients": 300}, discovery={"beacon": False})
    host.start()
    host.wait_ready()
    clients = [host.api() for _ in range(300)]
    subscribers = clients[:30]
    for client in subscribers:
        client.ask(op="subscribe", topics=["t"])
    deaf = subscribers[0]
    payload = b"x" * 100_000
    started = time.monotonic()
    for _ in range(150):  # more than `subscriber_queue`
        clients[-1].publish("t", payload)
        for client in subscribers[1:]:
            line = json.loads(client.file.readline())
            assert client.file.read(line["size"]) == payload
    took = time.monotonic() - started
    print(f"150 messages to 29 readers beside one that does not read: {took:.1f} s", flush=True)
    assert took < 60
    for client in clients[1:]:
        client.close()
    kinds = {json.loads(deaf.file.readline())["event"]}
    assert kinds == {"message"}
    deaf.close()
    assert host.stop() == 0


def processor_time(process):
    """In seconds."""
    fields = open(f"/proc/{process.pid}/stat").read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def test_few_descriptors(lab):
    """Who is connected goes on, who is not waits, and nothing spins."""
    def limit():
        end_with_parent()
        resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))

    host = lab.add_host("tight")
    with open(host.folder / "log", "ab") as log:
        host.process = subprocess.Popen(host.daemon_arguments(), stdin=subprocess.DEVNULL,
                                        stderr=log, preexec_fn=limit)
    host.wait_ready()
    opened = []
    for entry in pathlib.Path(f"/proc/{host.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # closed since it was listed
            opened.append(os.readlink(entry))
    assert not any("inotify" in each for each in opened), opened
    with host.api() as first:
        # A daemon that took a few of these only once a second would need half a minute.
        others = [connect(host.socket, 5) for _ in range(600)]
        eventually(lambda: "Too many open files" in host.log_tail(), "the log says what is short", 5)
        before = processor_time(host.process)
        time.sleep(1)
        assert processor_time(host.process) - before < 0.3, "it spins"
        first.ask(op="ping")
        for other in others:
            other.close()
        host.ask(op="ping")
    assert host.stop() == 0


def test_little_memory(lab):
    """As under MemoryMax=32M: what is kept for others stays below what the daemon may use."""
    host = lab.add_host("small", discovery={"beacon": False})
    with open(host.folder / "log", "ab") as log:
        host.process = subprocess.Popen(
            ["unshare", "--mount", "sh", "-c",
             "mount -t tmpfs tmpfs /sys/fs/cgroup || exit 99;"
             "folder=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup); mkdir -p $folder;"
             f"echo {32 << 20} >$folder/memory.max; exec \"$@\"", "sh", *host.daemon_arguments()],
            stdin=subprocess.DEVNULL, stderr=log, preexec_fn=end_with_parent)
    host.wait_ready()
    with host.api() as publisher:
        for _ in range(400):
            publisher.publish("t", b"x" * 100_000)
    used = pathlib.Path(f"/proc/{host.process.pid}/status").read_text()
    most = int(used.split("VmHWM:")[1].split()[0]) / 1024
    print(f"at most {most:.0f} MiB after 40 MB of messages", flush=True)
    assert most < 32
    assert host.ask(op="reload")["needs_restart"] == []
    assert host.stop() == 0


def test_memory_that_only_meminfo_shows(lab):
    """As in an LXC container: started by hand, and with the sandbox and the copy of the packaged unit."""
    unit = (ROOT / "packaging/debian/hearsay.service").read_text()
    copy = re.search(r"^ExecStartPre=-\+(.*meminfo.*)$", unit, re.M)[1]
    environment = re.search(r"^Environment=(.*)$", unit, re.M)[1]
    shown = lab.folder / "meminfo"
    shown.write_text("MemTotal:         262144 kB\nMemFree:          200000 kB\n")
    as_unit = f"mount -t tmpfs tmpfs /run; {copy}; export {environment}; mount -t proc -o subset=pid proc /proc;"
    for name, sandbox in (("by-hand", ""), ("as-unit", as_unit)):
        host = lab.add_host(name, discovery={"beacon": False})
        arguments = ["unshare", "--mount", "sh", "-ec", f'mount --bind "$0" /proc/meminfo; {sandbox} exec "$@"', shown,
                     *host.daemon_arguments()]
        host.daemon_arguments = arguments.copy
        assert 64 << 20 < host.start().wait_ready().call("status")["api"]["memory_limit"] < 128 << 20
        assert host.stop() == 0


@contextlib.contextmanager
def greedy_nobody(path):
    """The user nobody takes every connection it can get, and keeps them; how many."""
    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        held = []
        try:
            end_with_parent()
            os.setgroups([])
            os.setgid(NOBODY.pw_gid)
            os.setuid(NOBODY.pw_uid)
            while True:
                held.append(socket.socket(socket.AF_UNIX))
                held[-1].connect(str(path))
                held[-1].sendall(b'{"op":"ping"}\n')
                if b"true" not in held[-1].recv(1000):
                    break
        finally:
            os.write(writer, str(len(held) - 1).encode())
            time.sleep(60)
            os._exit(0)
    os.close(writer)
    try:
        yield int(os.read(reader, 100))
    finally:
        os.close(reader)
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


def test_greedy_user(lab):
    """One user's leak shuts out neither root nor itself from being named."""
    machine.require(machine.OTHER_USERS)
    host = lab.add_host("leak", api={"clients": 40})
    host.start()
    host.wait_ready()
    for path in (lab.folder, host.folder):
        path.chmod(0o755)
    host.socket.chmod(0o666)
    with greedy_nobody(host.socket) as held:
        assert held >= 40, held
        eventually(lambda: "from the user nobody" in health_of(host), "status names the user", 5)
        shown = host.command("status")
        assert "from the user nobody" in shown.stdout, shown
        assert "of the user nobody was refused" in host.log_tail()
    assert host.stop() == 0


def test_unread_log(lab):
    """A full pipe stops nothing, and what was lost is counted."""
    host = lab.add_host("unread")
    reader, writer = os.pipe()
    fcntl.fcntl(writer, F_SETPIPE_SZ, 4096)
    host.process = subprocess.Popen(host.daemon_arguments(), stdin=subprocess.DEVNULL,
                                    stderr=writer, preexec_fn=end_with_parent)
    os.close(writer)
    host.wait_ready()
    for _ in range(150):
        host.process.send_signal(signal.SIGHUP)
        host.ask(op="ping")
    log = os.read(reader, 1 << 20).decode()
    end = time.monotonic() + 10
    while "of this log were lost" not in log:
        assert time.monotonic() < end, log[-500:]
        log += os.read(reader, 1 << 20).decode()
    assert host.stop() == 0
    os.close(reader)


@contextlib.contextmanager
def dead_name_server(lab, name, files=(), **sections):
    """A daemon whose name server never answers, with `files` in the place of those of /etc."""
    place = lab.add_namespace(name)
    run("ip", "-n", place, "addr", "add", "10.99.0.53/32", "dev", "lo")
    with lab.inside(place):
        server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        server.bind(("10.99.0.53", 53))
        server.settimeout(10)
    host = lab.add_host(name, place, **sections)
    mounts = ""
    for file, text in {"resolv.conf": "nameserver 10.99.0.53\n", **dict(files)}.items():
        (host.folder / file).write_text(text)
        if pathlib.Path("/etc", file).exists():
            mounts += f"mount --bind {host.folder}/{file} /etc/{file} && "
    host.process = subprocess.Popen(
        ["ip", "netns", "exec", place, "sh", "-c", mounts + 'exec "$@"', "sh",
         *host.daemon_arguments()[4:]],
        stdin=subprocess.DEVNULL, stderr=open(host.folder / "log", "ab"),
        env={**os.environ, "HESIOD_CONFIG": f"{host.folder}/hesiod.conf"},
        preexec_fn=end_with_parent)
    host.wait_ready()
    with server:
        yield host, server


def require_quick_stop(host, while_what):
    started = time.monotonic()
    assert host.stop() == 0, host.log_tail()
    took = time.monotonic() - started
    print(f"stopped after {took:.2f} s while {while_what}", flush=True)
    assert took < SLACK


def test_dead_name_server(lab):
    """Stopping does not wait for an answer that never comes."""
    seeds = {"seeds": ["a.lab.test", "b.lab.test"]}
    with dead_name_server(lab, "deaf-dns", discovery=seeds) as (host, server):
        assert b"lab" in server.recv(1000), "it asks the name server"
        require_quick_stop(host, "names of hosts are looked up")


def test_dead_user_directory(lab):
    """Who is in it may publish once it answers; the daemon starts, works and stops without."""
    if not list(pathlib.Path("/lib").glob("*-linux-gnu/libnss_hesiod.so.2")):
        print("a user directory: not tried, there is no libnss_hesiod")
        return
    files = {"nsswitch.conf": "passwd: files\ngroup: files hesiod\n",
             "hesiod.conf": "lhs=.ns\nrhs=.lab.test\n"}
    with dead_name_server(lab, "deaf-users", files, api={"publishers": ["@far"], "group": "far"}) \
            as (host, server):
        assert b"far" in server.recv(1000), "it asks the directory"
        assert "has not yet resolved the group far" in host.log_tail(), host.log_tail()
        assert host.ask(op="reload")["ok"]
        require_quick_stop(host, "a group is looked up")


def test_removed_socket(lab):
    """The file comes back by itself; until then the command tells it from a daemon that has ended."""
    host = lab.add_host("bare")
    host.start()
    host.wait_ready()
    host.socket.unlink()
    told = host.command("status")
    assert told.returncode == 0 or "somebody has removed its socket" in told.stderr, told.stderr
    eventually(host.socket.exists, "the socket is back", 5)
    assert host.command("status").returncode == 0
    assert host.stop() == 0
    assert "hearsayd is not running" in host.command("status").stderr


def test_late_name(lab):
    """As on machines made from one image, which get their names after they have started."""
    host = lab.add_host("image", node={"name": ""})
    host.process = subprocess.Popen(
        ["unshare", "--uts", "sh", "-c", "hostname localhost; exec \"$@\"", "sh",
         *host.daemon_arguments()],
        stdin=subprocess.DEVNULL, stderr=open(host.folder / "log", "ab"),
        preexec_fn=end_with_parent)
    host.wait_ready()
    assert host.ask(op="status")["self"]["name"] == "localhost"
    with host.api(10) as events:
        events.ask(op="events")
        run("nsenter", "-t", str(host.process.pid), "-u", "hostname", "web-1")
        assert host.ask(op="reload")["changed"] == ["node.name"]
        event = json.loads(events.file.readline())
        assert (event["event"], event["name"]) == ("member_updated", "web-1"), event
    eventually(lambda: list(host.states()) == ["web-1"], "its members know the new name", 2)
    run("nsenter", "-t", str(host.process.pid), "-u", "hostname", "web-2")
    eventually(lambda: list(host.states()) == ["web-2"], "a name is followed without a reload", 8)
    assert host.stop() == 0


def test_full_disk(lab):
    """The first start ends in a way after which systemd tries again."""
    host = lab.add_host("full")
    state = host.folder / "state"
    done = subprocess.run(
        ["unshare", "--mount", "sh", "-c",
         f"mount -t tmpfs -o size=4k tmpfs {state} || exit 99;"
         f"head -c 4096 /dev/zero >{state}/full; exec \"$@\"", "sh", *host.daemon_arguments()],
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=20)
    if done.returncode == 99:
        raise Skip(f"no file system can be mounted here ({done.stderr.strip()})")
    assert done.returncode == 73, (done.returncode, done.stderr)
    assert done.stderr.count("\n") == 1 and "disk is full" in done.stderr, done.stderr


def test_typed_bytes(lab):
    """What is no UTF-8 is named, in one line."""
    host = lab.add_host("bytes")
    host.start()
    host.wait_ready()
    for words in (("connect", "caf\udce9"), ("tags", "set", "role=caf\udce9")):
        told = host.command(*words)
        assert told.returncode in (1, 2) and told.stderr.count("\n") == 1, told
        assert "is not UTF-8 text" in told.stderr, told.stderr
    assert host.stop() == 0


TESTS = (test_removed_socket, test_typed_bytes, test_late_name, test_full_disk, test_unread_log,
         test_dead_name_server, test_dead_user_directory, test_few_descriptors,
         test_little_memory, test_memory_that_only_meminfo_shows, test_greedy_user, test_many_clients)


if __name__ == "__main__":
    run_in_one_lab(*TESTS)
