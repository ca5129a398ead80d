#!/usr/bin/env python3
"""Programs of others find a service by its name: through the NSS module, and through DNS."""
import os
import random
import socket
import sys
import time

from support.host import ROOT
from support.lab import run
from support.serving import ZONE, Served, main, needs, until

UNPACKED = ROOT / "build/resolved"  # by tests/tools/unpack_resolved.py
RESOLVED = os.environ.get("HEARSAY_RESOLVED") or str(
    next(UNPACKED.glob("**/lib/systemd/systemd-resolved"), "/lib/systemd/systemd-resolved"))
WEB = f"web.{ZONE}"


def dig(machine, *words, at="127.0.0.1", port=4353):
    return machine.run("dig", f"@{at}", "-p", port, "+tries=1", "+time=10", *words).stdout


def write_names(machine, lines, good_for=300):
    machine.names.parent.mkdir(exist_ok=True)
    head = f"hearsay-names-1 {int(time.clock_gettime(time.CLOCK_BOOTTIME)) + good_for}"
    machine.names.write_text("\n".join([head, *lines]) + "\n")


@needs("dig", "curl")
class Names(Served):
    def serve_page(self, machine):
        (machine.folder / "www").mkdir()
        (machine.folder / "www/index.html").write_text(machine.name)
        machine.start(sys.executable, "-um", "http.server", "8080", "-b", "::", "-d", machine.folder / "www")
        machine.offer("web", check="http://localhost:8080/", interval="500ms")
        machine.serve()

    def find_two_of_one_name(self, form, kind, other_kind):
        a, b = self.lan(2, form=form, node={"name": "twin"})
        for machine in (a, b):
            self.serve_page(machine)
        a.answer_dns("0.0.0.0", "[::]")
        a.wait_for("web", a, b)
        both = {a.address, b.address}
        self.assertEqual(a.resolve("web"), both)
        self.assertEqual(a.resolve("WEB", "hosts"), both)
        self.assertEqual(a.resolve("we"), set())
        self.assertIn(a.run(*a.with_module("curl", "--noproxy", "*", f"http://{WEB}:8080/")).stdout, ("h1", "h2"))
        self.assertEqual(set(dig(b, "+short", WEB, kind, at=a.address).split()), both)
        self.assertRegex(dig(a, WEB, other_kind), r"(?s)NOERROR.*ANSWER: 0")
        records = [line.split() for line in dig(a, "+short", "+tcp", f"_web._tcp.{ZONE}", "SRV").splitlines()]
        self.assertEqual([port for _, _, port, _ in records], ["8080", "8080"])
        self.assertEqual({dig(a, "+short", target, kind).strip() for *_, target in records}, both)
        self.assertEqual(len({offer["label"] for offer in a.listed("services")}), 2)

    def test_getent_curl_and_dig(self):
        self.find_two_of_one_name("10.81.0.{}/24", "A", "AAAA")

    def test_ipv6_only(self):
        self.find_two_of_one_name("fd81::{}/64", "AAAA", "A")

    @needs("bwrap")
    def test_a_container(self):
        a, b = self.lan(2)
        self.serve_page(b)
        a.serve()
        a.answer_dns(f"{a.address}:53")
        a.wait_for("web", b)
        (a.folder / "resolv.conf").write_text(f"nameserver {a.address}\n")
        # A root, processes and an address of its own; neither the module nor a daemon.
        page = run("ip", "netns", "exec", self.lab.add_place("box", "br0", "10.81.0.99/24"),
                   "bwrap", "--unshare-pid", "--clearenv", "--ro-bind", "/usr", "/usr",
                   "--symlink", "usr/lib", "/lib", "--symlink", "usr/lib64", "/lib64",
                   "--ro-bind", a.folder / "resolv.conf", "/etc/resolv.conf",
                   "/usr/bin/curl", "-sS", f"http://{WEB}:8080/")
        self.assertEqual(page, "h2")

    def assert_nothing_is_cached(self, machine, resolver):
        write_names(machine, [])
        machine.answer_dns()
        until(lambda: "NXDOMAIN" in dig(machine, WEB, at=resolver, port=53), "the resolver answers")
        for address in ("10.81.0.7", "10.81.0.8"):
            write_names(machine, [f"web k {address} 80"])
            self.assertEqual(dig(machine, "+short", WEB, at=resolver, port=53).strip(), address)

    @needs("dnsmasq")
    def test_behind_dnsmasq(self):
        a, = self.lan(1, starts=False)
        (a.folder / "dnsmasq.conf").write_text(f"server=/{ZONE}/127.0.0.1#4353\nrebind-domain-ok=/{ZONE}/\n")
        a.start("dnsmasq", "--no-daemon", "--no-resolv", "--stop-dns-rebind", "-C", a.folder / "dnsmasq.conf")
        self.assert_nothing_is_cached(a, "127.0.0.1")

    @needs(RESOLVED)
    def test_behind_systemd_resolved(self):
        a, = self.lan(1, starts=False)
        etc = a.folder / "etc"
        (etc / "systemd").mkdir(parents=True)
        (etc / "passwd").write_text("systemd-resolve:x:990:990::/:/bin/false\n")
        (etc / "machine-id").write_text(32 * "1" + "\n")
        (etc / "systemd/resolved.conf").write_text(f"[Resolve]\nDNS=127.0.0.1:4353\nDomains=~{ZONE}\n")
        libraries = next(UNPACKED.glob("usr/lib/*/systemd"), "") if RESOLVED.startswith(str(UNPACKED)) else ""
        a.start("unshare", "--mount", "sh", "-ec", 'mount -t tmpfs none /run; mkdir /run/systemd; '
                'mount --bind "$0" /etc; LD_LIBRARY_PATH=$2 exec "$1"', etc, RESOLVED, libraries)
        self.assert_nothing_is_cached(a, "127.0.0.53")

    def test_many_hosts_other_names_and_a_table_that_is_too_old(self):
        a, = self.lan(1, starts=False)
        a.answer_dns()
        self.assertIn("SERVFAIL", dig(a, WEB))
        lines = [f"web k{number} 10.81.0.{number} 80 later" for number in range(1, 101)] + ["web cut", "web k x 1"]
        write_names(a, lines)
        self.assertEqual(len(a.resolve("web", "hosts")), 64)
        self.assertGreater(len(a.resolve("web") | a.resolve("web")), 64)
        self.assertRegex(dig(a, "+noedns", "+ignore", WEB), r"flags: qr aa tc.*ANSWER: 16")
        self.assertEqual(len(dig(a, "+short", WEB, "SRV").splitlines()), 64)
        self.assertIn("REFUSED", dig(a, "web.xservice.hearsay.internal"))
        self.assertIn("NOERROR", dig(a, f"_tcp.{ZONE}"))
        (a.folder / "nsswitch.conf").write_text("hosts: hearsay [NOTFOUND=return] files\n")
        self.assertEqual(a.run(*a.with_module("getent", "ahosts", "localhost")).returncode, 0)
        write_names(a, lines, good_for=-2)
        self.assertEqual(a.resolve("web"), set())
        self.assertIn("SERVFAIL", dig(a, WEB))

    def test_damaged_queries_and_idle_callers_hold_up_nobody(self):
        a, = self.lan(1, starts=False)
        write_names(a, ["web k 10.81.0.7 80"])
        a.answer_dns()
        query = b"\1\0\0\1\0\0\0\0\0\0\3web\7service\7hearsay\10internal\0\0\1\0\1"
        with self.lab.inside(a.host.namespace):
            udp = self.enterContext(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
            for _ in range(150):
                self.enterContext(socket.create_connection(("127.0.0.1", 4353))).send(b"\0")
        udp.connect(("127.0.0.1", 4353))
        udp.settimeout(30)
        dice = random.Random(31)
        for _ in range(100):
            for _ in range(20):
                damaged = bytes(dice.randrange(256) if dice.random() < 0.04 else byte for byte in query)
                udp.send(b"no" + damaged[:dice.randrange(200)])
            udp.send(b"ok" + query)
            while not (reply := udp.recv(4096)).startswith(b"ok"):
                self.assertLessEqual(len(reply), 512)
            self.assertEqual(reply[-4:], bytes([10, 81, 0, 7]))
        self.assertEqual(dig(a, "+short", "+tcp", WEB), "10.81.0.7\n")


if __name__ == "__main__":
    main()
