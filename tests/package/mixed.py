#!/usr/bin/env python3
"""mixed.py RELEASE: the demo on hosts with the packages for amd64, arm64 and armhf, and 1 MiB from each host.

Once with each codec, the second time in a year beyond 2038. Runs inside world.sh."""
import os
import pathlib
import random
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
RELEASE = sys.argv[1]
UNPACKED = ROOT / f"build/mixed-{RELEASE}"
os.environ.update(HEARSAY_DAEMON=f"{UNPACKED}/amd64/usr/sbin/hearsayd",
                  HEARSAY_COMMAND=f"{UNPACKED}/amd64/usr/bin/hearsay", HEARSAY_SLACK="5")
sys.path.insert(0, str(ROOT / "tests/cluster"))  # for demo

import demo
from support.api import Listener, pump
from support.host import Host
from support.lab import Lab

TRIPLETS = {"amd64": "x86_64-linux-gnu", "arm64": "aarch64-linux-gnu", "armhf": "arm-linux-gnueabihf"}
# Of each of the demo's hosts. No emulated PC: qemu 7.2 gives its signal handlers a misaligned stack.
MACHINES = [("amd64", ""),
            ("arm64", "qemu-aarch64-static -cpu cortex-a53"),
            ("armhf", "qemu-arm-static -cpu cortex-a7,neon=off"),
            ("armhf", "qemu-arm-static -cpu cortex-a7"),
            ("arm64", "qemu-aarch64-static -cpu cortex-a72")]


class PackagedHost(Host):
    """Runs the programs of its architecture with the libraries that they were built with."""

    def __init__(self, lab, number, codec, is_later):
        name, (arch, emulator) = demo.NAMES[number], MACHINES[number]
        self.files = UNPACKED / arch
        root = ROOT / f"build/root-{RELEASE}-{arch}"
        libraries = (root if root.exists() else pathlib.Path("/")) / "usr/lib" / TRIPLETS[arch]
        self.loader = [*emulator.split(), next(libraries.glob("ld-linux*")), "--library-path", libraries,
                       *(["--preload", self.files / "later.so"] if is_later else [])]
        place = lab.add_place(name, "br", f"10.77.0.{number + 1}/24")
        super().__init__(name, lab.folder, lab.network, place,
                         wire={"codecs": [codec], "plugins": [str(next(self.files.rglob("codec-protobuf.so")))]})

    def inside(self, arguments):
        program, *rest = arguments
        return super().inside([*self.loader, self.files / program.relative_to(UNPACKED / "amd64"), *rest])


def unpack(arch):
    (UNPACKED / arch).mkdir(parents=True, exist_ok=True)
    for name in ("hearsay", "hearsay-wire-protobuf"):
        package, = ROOT.glob(f"build/deb-{RELEASE}-{arch}/{name}_*.deb")
        subprocess.run(["dpkg-deb", "--extract", package, UNPACKED / arch], check=True)
    subprocess.run([ROOT / "packaging/in_root.sh", RELEASE, arch, f"{TRIPLETS[arch]}-gcc", "-shared", "-fPIC",
                    "tests/package/later.c", "-o", UNPACKED / arch / "later.so"], check=True)


def send_large(show):
    hosts = show.lab.hosts.values()
    listeners = [Listener(host.name, host.socket, ["large"]) for host in hosts]
    sent = []
    for host in hosts:
        sent.append(random.Random(host.name).randbytes(1 << 20))
        with host.api() as api:
            api.publish("large", sent[-1])
        assert pump(listeners, lambda: all(len(each.messages) >= len(sent) for each in listeners), 60), host.name
    for listener in listeners:
        assert [payload for _, payload in listener.messages] == sent, f"{listener.name} got other bytes"
        listener.close()
    show.say("1 MiB from each host has reached each, byte for byte")


def require_later_year(host):
    with host.api() as api:
        api.ask(op="subscribe", topics=["year"])
        host.command("publish", "year", "which?", check=True)
        told = api.read_event()[0]["created"]
    assert told > "2039", f"{host.name} says {told}"


def run(lab, codec, is_later):
    show = demo.Demo(lab)
    lab.add_bridge("br")
    for number, name in enumerate(demo.NAMES):
        lab.hosts[name] = PackagedHost(lab, number, codec, is_later)
        show.say(f"{name}: {codec}, {' '.join(MACHINES[number])}")
    demo.meet(show, "beacon")
    demo.talk(show)
    send_large(show)
    for host in lab.hosts.values():
        assert {link["codec"] for link in host.ask(op="links")["links"]} == {codec}, host.name
        if is_later:
            require_later_year(host)
    demo.lose_one(show)
    assert [host.name for host in lab.hosts.values() if host.stop() != 0] == ["dave"]


if __name__ == "__main__":
    for architecture in TRIPLETS:
        unpack(architecture)
    for case in (("flatbuffers", False), ("protobuf", True)):
        with Lab() as network:
            demo.run_guarded(network, lambda: run(network, *case))
