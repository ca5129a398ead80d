"""share: one file to 15 other hosts over cables of one rate, in times of one copy over such a cable.

That copy is plain TCP. Each system is timed from its command on the publisher, hashing included, until the
last host has the file, and all copies are compared. They land in memory, as 16 hosts have one disk here.
With "messages", and with "no file", the publisher sends those of flood_quiet. "one slow" gives one host a tenth
of the rate, and counts the others.

HEARSAY_BENCH_MBIT sets the rate (20), HEARSAY_BENCH_MB the size (24), HEARSAY_BENCH_HOSTS their number (16),
HEARSAY_BENCH_ONLY a word that the systems to be measured have in their names; "cost" is share_cost.py alone."""
import concurrent.futures
import hashlib
import http.server
import pathlib
import selectors
import shutil
import socket
import socketserver
import struct
import tempfile
import threading
import time

import flood_quiet
import share_cost
from load import times
from support.file_hosts import FileHosts
from support.lab import run as run_program
from support.waiting import eventually
from systems import Hearsay

MBIT = times("MBIT", 20)
SIZE = times("MB", 24) * 10**6
HOSTS = times("HOSTS", 16)
OTHERS = range(1, HOSTS)
PATIENCE = 10 + 6 * SIZE * 8 / MBIT / 1e6
TORRENT_PIECE = 1 << 18


def finish(process):
    if process.wait(PATIENCE) != 0:
        raise RuntimeError(f"{' '.join(process.args[4:])} has ended with {process.returncode}")


def wait_for_port(lan, number, port):
    eventually(lambda: f":{port} " in run_program(*lan.hosts[number].inside(["ss", "-lntu"])), f"port {port}", 30)


# Each of these makes ready, yields, does what is timed, and yields the hosts that have the file.

def one_copy(lan, file):
    with lan.lab.inside(lan.hosts[1].namespace):
        door = socket.create_server((lan.address(1), 0))
    with lan.lab.inside(lan.hosts[0].namespace):
        sender = socket.create_connection(door.getsockname())
    with door, sender, door.accept()[0] as receiver:
        receiver.settimeout(PATIENCE)
        yield
        threading.Thread(target=sender.sendall, args=[file.read_bytes()], daemon=True).start()
        (lan.folder(1) / file.name).write_bytes(receiver.makefile("rb").read(SIZE))
        yield [1]


def hearsay(lan, file):
    yield
    finish(lan.share(file))
    yield OTHERS


def hearsay_one_slow(lan, file):
    lan.set_cable(1, MBIT / 10)
    yield
    command = lan.share(file)
    eventually(lambda: all(lan.has(number, file) for number in OTHERS[1:]), "the fast ones", PATIENCE)
    yield OTHERS[1:]
    lan.set_cable(1, MBIT)
    finish(command)


def hearsay_half_rate(lan, file):
    limit = lan.hosts[1].folder / "conf.d/rate.toml"
    limit.parent.mkdir()
    limit.write_text(f"[files]\nrate = {MBIT * 10**6 // 16}\n")
    lan.hosts[1].ask(op="reload")
    yield
    finish(lan.share(file, "--to", lan.hosts[1].name))
    yield [1]


def udpcast(lan, file):
    for host in lan.hosts:  # without a route its multicast goes nowhere, and it waits for ever
        run_program("ip", "-n", host.namespace, "route", "replace", "224.0.0.0/4", "dev", "eth0")
    both = ["--mcast-rdv-address", "239.81.0.1", "--nokbd", "--interface", "eth0", "--file"]
    receivers = [lan.spawn(number, "udp-receiver", *both, lan.folder(number) / file.name) for number in OTHERS]
    for number in OTHERS:
        wait_for_port(lan, number, 9000)
    yield
    lan.spawn(0, "udp-sender", "--full-duplex", "--min-receivers", len(OTHERS), *both, file)
    for receiver in receivers:
        finish(receiver)
    yield OTHERS


def rsync_loop(lan, file):
    """Each host takes as long as the one before: three show it, in a fifth of the time."""
    for number in OTHERS[:3]:
        config = lan.hosts[number].folder / "rsyncd.conf"
        config.write_text(f"reverse lookup = no\n[in]\npath = {lan.folder(number)}\nread only = no\nuid = 0\n")
        lan.spawn(number, "rsync", "--daemon", "--no-detach", f"--config={config}", "--log-file=/dev/null")
        wait_for_port(lan, number, 873)
    yield
    for number in OTHERS[:3]:
        finish(lan.spawn(0, "rsync", file, f"{lan.address(number)}::in/"))
    yield OTHERS[:3]


class Tracker(http.server.BaseHTTPRequestHandler):
    """Names all who have asked before (BEP 3 and 23)."""

    def do_GET(self):
        own = socket.inet_aton(self.client_address[0]) + struct.pack(">H", 6881)
        peers = b"".join(self.server.peers - {own})
        self.server.peers.add(own)
        body = b"d8:intervali60e5:peers%d:%se" % (len(peers), peers)
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


def write_torrent(file, tracker):
    data = file.read_bytes()
    hashes = b"".join(hashlib.sha1(data[at:at + TORRENT_PIECE]).digest() for at in range(0, SIZE, TORRENT_PIECE))
    torrent = file.with_suffix(".torrent")
    torrent.write_bytes(b"d8:announce%d:%s4:infod6:lengthi%de4:name%d:%s12:piece lengthi%de6:pieces%d:%see" % (
        len(tracker), tracker.encode(), SIZE, len(file.name), file.name.encode(), TORRENT_PIECE, len(hashes), hashes))
    return torrent


def aria2(lan, file):
    with lan.lab.inside(lan.hosts[0].namespace):
        tracker = socketserver.TCPServer((lan.address(0), 6969), Tracker)
    tracker.socket.listen(HOSTS)
    tracker.peers = set()
    threading.Thread(target=tracker.serve_forever, daemon=True).start()
    hook = lan.lab.folder / "whole"
    hook.write_text('#!/bin/sh\n: >"$3.whole"\n')
    hook.chmod(0o755)
    yield
    words = ["aria2c", "--no-conf", "--quiet", "--enable-dht=false", "--listen-port=6881", "--seed-ratio=0",
             "--file-allocation=none", "--disk-cache=0", write_torrent(file, f"http://{lan.address(0)}:6969/announce")]
    lan.spawn(0, *words, "--bt-seed-unverified", f"--dir={file.parent}")
    for number in OTHERS:
        lan.spawn(number, *words, f"--on-bt-download-complete={hook}", f"--dir={lan.folder(number)}")
    eventually(lambda: all(lan.has(number, file.with_suffix(".whole")) for number in OTHERS), "aria2", PATIENCE)
    yield OTHERS
    tracker.shutdown()
    tracker.server_close()


SYSTEMS = [("hearsay", hearsay, None), ("hearsay, and messages", hearsay, None),
           ("hearsay, one slow", hearsay_one_slow, None),
           ("hearsay, to one, files.rate half", hearsay_half_rate, None), ("aria2", aria2, "aria2c"),
           ("udpcast", udpcast, "udp-sender"), ("rsync loop, to three", rsync_loop, "rsync")]


class Messages(Hearsay):
    """Those of flood_quiet, between hosts that run already."""

    def __init__(self, hosts):
        self.hosts = hosts

    def p99_ms(self, is_over):
        subscribers, publish = self.subscribe("bench"), self.publisher(0)
        began, count = time.monotonic(), 0
        with selectors.DefaultSelector() as selector:
            for subscriber in subscribers:
                selector.register(subscriber, selectors.EVENT_READ)
            while not is_over():
                publish(flood_quiet.STAMP.pack(time.monotonic_ns(), count).ljust(flood_quiet.PAYLOAD))
                count += 1
                while (left := began + count / flood_quiet.RATE - time.monotonic()) > 0:
                    for key, _ in selector.select(left):
                        key.fileobj.read()
            while ready := selector.select(0.3):
                for key, _ in ready:
                    key.fileobj.read()
        return flood_quiet.percentile(flood_quiet.judge(self, count, subscribers)[0], 0.99)


def idle_seconds():
    """Of all processors together."""
    return float(pathlib.Path("/proc/uptime").read_text().split()[1])


def measure(lan, name, system):
    file = lan.original(f"file{len(lan.started)}-{system.__name__}", SIZE)
    first = len(lan.started)
    steps = system(lan, file)
    next(steps)
    sent, idle, began = lan.bytes_on_cable(0), idle_seconds(), time.monotonic()
    over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        p99 = pool.submit(Messages(lan.hosts).p99_ms, over.is_set) if name.endswith("messages") else None
        try:
            numbers, seconds, idle = next(steps), time.monotonic() - began, idle_seconds() - idle
        finally:
            over.set()
    row = {"name": "share", "system": name, "nodes": len(numbers) + 1, "seconds": seconds,
           "copies_sent": (lan.bytes_on_cable(0) - sent) / SIZE, "p99_ms": p99 and p99.result(),
           "idle_cores": idle / seconds, "memory_mb": lan.memory_mb() if system is hearsay else None}
    print("  ", {key: round(value, 2) if isinstance(value, float) else value for key, value in row.items()}, flush=True)
    next(steps, None)
    for process in lan.started[first:]:
        process.kill()
    lan.check(numbers, file)
    for folder in [lan.disk] + [lan.folder(number) for number in range(HOSTS)]:
        (folder / file.name).unlink(missing_ok=True)
    return row


def run(lab, _namespace):
    only = times("ONLY", "")
    return (share_cost.run() if only in ("", "cost") else []) + (run_line(lab) if only != "cost" else [])


def run_line(lab):
    with tempfile.TemporaryDirectory(dir="/dev/shm") as disk, FileHosts(lab, HOSTS, disk) as lan:
        for number in range(HOSTS):
            lan.set_cable(number, MBIT)
        rows = [measure(lan, "one copy", one_copy)]
        end = time.monotonic() + rows[0]["seconds"]
        quiet = Messages(lan.hosts).p99_ms(lambda: time.monotonic() > end)
        print("   no file: p99_ms", quiet, flush=True)
        rows += [measure(lan, name, system) for name, system, program in SYSTEMS
                 if times("ONLY", "") in name and (not program or shutil.which(program))]
    return [{**row, "in_copies": row["seconds"] / rows[0]["seconds"]} for row in rows] + [
        {"name": "share", "system": "no file", "nodes": HOSTS, "p99_ms": quiet}]


def targets(rows):
    yield from share_cost.targets(rows)
    by_system = {row["system"]: row for row in rows}
    if ours := by_system.get("hearsay"):
        factor = by_system["hearsay, and messages"]["p99_ms"] / by_system["no file"]["p99_ms"]
        yield f"at most 1.5 copies' time: {ours['in_copies']:.2f}", ours["in_copies"] <= 1.5
        yield f"below 32 MB: {ours['memory_mb']:.1f}", ours["memory_mb"] < 32
        yield f"p99 of messages at most 3 times as long: {factor:.1f}", factor <= 3
    if limited := by_system.get("hearsay, to one, files.rate half"):
        part = SIZE / limited["seconds"] / (MBIT * 1e6 / 16)
        yield f"files.rate holds: {part:.1%} of it", part <= 1.01
