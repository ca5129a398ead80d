#!/usr/bin/env python3
"""Programs of others find a service by its name: through the NSS module, and through DNS."""
import collections
import os
import random
import re
import socket
import sys
import time

from support.host import ROOT
from support.lab import run
from support.machine import OTHER_USERS, needs
from support.serving import ZONE, Served, main, until

UNPACKED = ROOT / "build/resolved"  # by tests/tools/unpack_packages.py
RESOLVED = os.environ.get("HEARSAY_RESOLVED") or str(
    next(UNPACKED.glob("**/lib/systemd/systemd-resolved"), "/lib/systemd/systemd-resolved"))
WEB = f"web.{ZONE}"
# A line for any family, and one for that of the answer: glibc calls another function of the module for it.
FIRST_ADDRESSES = """import socket, sys
for family in (0, socket.getaddrinfo(sys.argv[1], 80)[0][0]):
    print(*(socket.getaddrinfo(sys.argv[1], 80, family, socket.SOCK_STREAM)[0][4][0] for _ in range(300)))"""
BUS = """<busconfig><listen>unix:path=/run/dbus/system_bus_socket</listen><policy context="default"><allow user="*"/>
<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>"""
# systemd-resolved with a /run, an /etc and a bus of its own. Then the commands of the manual.
WITH_RESOLVED = """mount -t tmpfs none /run; mkdir /run/systemd /run/dbus; mount --bind "$0" /etc
dbus-daemon --config-file=/etc/bus.conf --fork; "$1" &
until resolvectl status >/dev/null 2>&1; do sleep 0.1; done
sh -ec "$2"; sh -ec "$2"; echo the recipe has run; wait"""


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

    def assert_lookups_begin_with_each(self, machine, addresses):
        done = machine.run(*machine.with_module(sys.executable, "-c", FIRST_ADDRESSES, WEB))
        for line in done.stdout.splitlines() or [done.stderr]:
            counts = collections.Counter(line.split())
            self.assertEqual(set(counts), addresses)
            self.assertGreater(min(counts.values()), 300 / len(addresses) / 2, counts)

    def find_two_of_one_name(self, form, kind, other_kind):
        a, b = self.lan(2, form=form, node={"name": "twin"})
        for machine in (a, b):
            self.serve_page(machine)
        a.answer_dns("0.0.0.0", "[::]")
        a.wait_for("web", a, b)
        both = {a.address, b.address}
        self.assertEqual(a.resolve("all.web"), both)
        self.assertEqual(a.resolve("ALL.WEB", "hosts"), both)
        self.assert_lookups_begin_with_each(a, both)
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

    def resolved_recipe(self, machine):
        """The commands of the manual's drop-in, as a script. A bridge will do where the kernel has no dummy."""
        page = (ROOT / "docs/add-ons/SERVICE-DISCOVERY.md").read_text()
        commands = re.findall(r"^ExecStartPost=(-?)\+(.*)", page, re.M)
        script = "\n".join(command + (" || true" if may_fail else "") for may_fail, command in commands)
        has_dummy = machine.run("sh", "-c", "ip link add d0 type dummy && ip link del d0").returncode == 0
        return script if has_dummy else script.replace("type dummy", "type bridge")

    def assert_the_recipe_works(self, resolv_conf="", resolved_conf=""):
        a, = self.lan(1, starts=False)
        a.start("dnsmasq", "--no-daemon", "-C", "/dev/null", "--no-resolv", "--no-hosts", "--bind-interfaces",
                f"--listen-address={a.address}", "--address=/#/10.81.0.66", "--log-queries")
        etc = a.folder / "etc"
        (etc / "systemd").mkdir(parents=True)
        (etc / "passwd").write_text("root:x:0:0::/:/bin/false\nsystemd-resolve:x:990:990::/:/bin/false\n")
        (etc / "machine-id").write_text(32 * "1" + "\n")
        (etc / "bus.conf").write_text(BUS)
        (etc / "resolv.conf").write_text(resolv_conf.format(a.address))
        (etc / "systemd/resolved.conf").write_text("[Resolve]\nFallbackDNS=\n" + resolved_conf.format(a.address))
        libraries = next(UNPACKED.glob("usr/lib/*/systemd"), "") if RESOLVED.startswith(str(UNPACKED)) else ""
        a.start("env", f"LD_LIBRARY_PATH={libraries}", f"PATH={os.environ['PATH']}:{UNPACKED}/usr/bin",
                "unshare", "--mount", "--pid", "--kill-child", "--mount-proc", "sh", "-ec", WITH_RESOLVED, etc,
                RESOLVED, self.resolved_recipe(a))
        until(lambda: "the recipe has run" in a.said(), "the recipe")
        self.assert_nothing_is_cached(a, "127.0.0.53")
        self.assertEqual(dig(a, "+short", "other.test", at="127.0.0.53", port=53), "10.81.0.66\n")
        until(lambda: "query[A] other.test" in a.said(), "the log of the other server")
        self.assertNotRegex(a.said(), r"query\[\w+\] \S*hearsay")
        a.host.start()
        a.host.wait_ready()
        own = a.host.ask(op="members")["members"][0]["addresses"]
        self.assertEqual([address.split(":")[0] for address in own], [a.address])

    @needs(RESOLVED, "dnsmasq", "dbus-daemon", OTHER_USERS)
    def test_behind_systemd_resolved_with_a_plain_resolv_conf(self):
        self.assert_the_recipe_works(resolv_conf="nameserver {}\n")

    @needs(RESOLVED, "dnsmasq", "dbus-daemon", OTHER_USERS)
    def test_behind_systemd_resolved_with_global_servers(self):
        self.assert_the_recipe_works(resolved_conf="DNS={}\nDomains=~.\n")

    def test_many_hosts_other_names_and_a_table_that_is_too_old(self):
        a, = self.lan(1, starts=False)
        a.answer_dns()
        self.assertIn("SERVFAIL", dig(a, WEB))
        lines = [f"web k{number} 10.81.0.{number} 80 later" for number in range(1, 101)] + ["web cut", "web k x 1"]
        write_names(a, lines)
        self.assertEqual(len(a.resolve("all.web", "hosts")), 64)
        self.assertGreater(len(a.resolve("all.web") | a.resolve("all.web")), 64)
        self.assertRegex(dig(a, "+noedns", "+ignore", WEB), r"flags: qr aa tc.*ANSWER: 16")
        self.assertEqual(len(dig(a, "+short", WEB, "SRV").splitlines()), 100)
        self.assertIn("REFUSED", dig(a, "web.xservice.hearsay.internal"))
        self.assertIn("NOERROR", dig(a, f"_tcp.{ZONE}"))
        (a.folder / "nsswitch.conf").write_text("hosts: hearsay [NOTFOUND=return] files\n")
        self.assertEqual(a.run(*a.with_module("getent", "ahosts", "localhost")).returncode, 0)
        write_names(a, lines, good_for=-2)
        self.assertEqual(a.resolve("web"), set())
        self.assertIn("SERVFAIL", dig(a, WEB))

    def test_lookups_spread_over_hosts_of_any_kind_and_keep_their_fallbacks(self):
        a, = self.lan(1, starts=False)
        a.run("ip", "addr", "add", "fd81::1/64", "dev", "eth0", "nodad")
        a.run("ip", "route", "add", "10.82.0.0/16", "via", "10.81.0.254")
        write_names(a, ["web a 10.81.0.1 80", "web b 10.81.0.2 80", "web c 10.81.0.200 80", "web d 10.82.0.1 80",
                        "web unroutable 10.83.0.1 80"])
        self.assert_lookups_begin_with_each(a, {"10.81.0.1", "10.81.0.2", "10.81.0.200", "10.82.0.1"})
        unsorted = "import socket, sys; print(*(len(socket.gethostbyname_ex(sys.argv[1])[2]) for _ in range(30)))"
        self.assertEqual(set(a.run(*a.with_module(sys.executable, "-c", unsorted, WEB)).stdout.split()), {"5"})
        write_names(a, ["web a 10.82.0.1 80", "web b 10.82.7.1 80"])
        self.assert_lookups_begin_with_each(a, {"10.82.0.1", "10.82.7.1"})
        self.assertEqual(a.resolve("web"), {"10.82.0.1", "10.82.7.1"})
        write_names(a, ["web a 10.81.0.2 80", "web a fd81::2 80", "web b 10.81.0.9 80"])
        firsts = a.run(*a.with_module(sys.executable, "-c", FIRST_ADDRESSES, WEB)).stdout.splitlines()[0]
        self.assertEqual(set(firsts.split()), {"fd81::2", "10.81.0.9"})

    def test_without_a_table_no_name_of_the_zone_reaches_a_name_server(self):
        a, = self.lan(1, starts=False)
        (a.folder / "nsswitch.conf").write_text("hosts: hearsay [NOTFOUND=return] files\n")
        (a.folder / "hosts").write_text(f"10.81.0.66 {WEB} other.test\n")  # stands for the next source

        def look_up(name):
            return a.run(*a.with_module("sh", "-ec", 'mount --bind "$0" /etc/hosts; exec "$@"', a.folder / "hosts",
                                        sys.executable, "-c", FIRST_ADDRESSES, name))
        self.assertIn("10.81.0.66", look_up("other.test").stdout)
        self.assertIn(f"[Errno {socket.EAI_AGAIN}]", look_up(WEB).stderr)

    def test_tcp_sends_long_replies_in_turn_and_closes_an_idle_connection(self):
        a, = self.lan(1, starts=False)
        write_names(a, [f"web k{number} fd81::{number} 80" for number in range(1, 501)])
        a.run("sh", "-c", "echo 4096 4096 4096 >/proc/sys/net/ipv4/tcp_wmem")
        a.answer_dns()
        query = b"id\0\0\0\1\0\0\0\0\0\0\3web\7service\7hearsay\10internal\0\0\x21\0\1"
        with self.lab.inside(a.host.namespace):
            caller = self.enterContext(socket.create_connection(("127.0.0.1", 4353), timeout=60))
        caller.sendall(3 * (len(query).to_bytes(2) + query) + b"\0")
        replies = self.enterContext(caller.makefile("rb"))
        for _ in range(3):
            self.assertEqual(int.from_bytes(replies.read(int.from_bytes(replies.read(2)))[6:8]), 500)
        self.assertEqual(replies.read(), b"")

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
