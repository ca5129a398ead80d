#!/usr/bin/env python3
"""What a check sees is what others get: the addresses that work, and the whole of an HTTP reply."""
import base64
import http.server
import json
import os
import shutil
import socket
import ssl
import struct
import threading

from support.lab import run
from support.machine import needs
from support.serving import Served, lines_of, main, until

V6 = "fd81::1"
SECOND = "10.81.0.51"
UNFRAMED = {"/reset": b"HTTP/1.0 200 OK\r\n\r\nfine", "/reset-head": b"HTTP/1.0 200 OK\r\nServer: x\r\n",
            "/reset-chunk": b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nfine\r\n"}


class Site(http.server.BaseHTTPRequestHandler):
    """Notes how each reply has ended in `server.ends`."""

    def do_GET(self):
        login = "Basic " + base64.b64encode("monitor:p@ss/wörd".encode()).decode()
        is_allowed = {"/shop": self.headers["Host"] == "shop.example",
                      "/login": self.headers["Authorization"] == login,
                      "/token": self.headers["Authorization"] == "Bearer t0ken"}.get(self.path, True)
        if self.path in UNFRAMED:
            self.wfile.write(UNFRAMED[self.path])
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            os.close(self.connection.detach())  # a reset, without a FIN or close_notify before it
            return
        body = b"x" * (8 << 20 if self.path == "/large" else 10)
        self.send_response(200 if is_allowed else 403)
        self.send_header("Content-Length", str(len(body) + (self.path in ("/hangs", "/cut"))))
        self.end_headers()
        try:
            self.wfile.write(body)
            if self.path == "/hangs":
                self.rfile.read()
            self.server.ends[self.path] = "sent"
        except OSError as error:
            self.server.ends[self.path] = error

    def log_message(self, *_):
        pass


class Reach(Served):
    def listen(self, machine, address, port, kind=socket.SOCK_STREAM, is_v6_only=False):
        with self.lab.inside(machine.host.namespace):
            listener = self.enterContext(socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind))
        if ":" in address:
            listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, is_v6_only)
        listener.bind((address, port))
        if kind == socket.SOCK_STREAM:
            listener.listen()
        return listener

    def verdicts(self, machine, count):
        """By service: its addresses if it is well, else why not."""
        def all_checked():
            offers = machine.listed("services")
            is_done = len(offers) == count and not any(
                offer["why"] in ("not checked yet", "hearsay-services does not run there") for offer in offers)
            return is_done and {offer["service"]: offer["why"] or set(offer["addresses"]) for offer in offers}
        return until(all_checked, "a verdict for each")

    @needs("nft")
    def test_only_addresses_that_accept_are_published(self):
        a, b = self.lan(2, starts=False)
        a.run("ip", "addr", "add", f"{V6}/64", "dev", "eth0", "nodad")
        a.run("ip", "addr", "add", f"{SECOND}/24", "dev", "eth0")
        a.run("nft", "add table inet t; add chain inet t n { type nat hook output priority -100; };"
              f"add rule inet t n ip daddr {a.address} tcp dport 8010 dnat ip to {a.address}:8000;"
              "add chain inet t f { type filter hook input priority 0; };"
              "add rule inet t f meta nfproto ipv6 tcp dport 8011 reject with tcp reset")
        loopback = "it listens only on 127.0.0.1:8004, which other hosts cannot reach"
        sockets = {"v4": ("0.0.0.0", {a.address}), "both": ("::", {a.address, V6}), "lan": (a.address, {a.address}),
                   "second": (SECOND, {SECOND}), "local": ("127.0.0.1", loopback), "v6": ("::", {V6})}
        wanted = {}
        for port, (name, (address, result)) in enumerate(sockets.items(), 8000):
            self.listen(a, address, port, is_v6_only=name == "v6")
            a.offer(name, port=port, check=None)
            a.offer(f"{name}-command", port=port)
            wanted |= {name: result, f"{name}-command": result}
        self.listen(a, "::", 8011)
        self.listen(a, "0.0.0.0", 8012, socket.SOCK_DGRAM)
        quiet = self.listen(a, "::", 8013)
        self.listen(a, "0.0.0.0", 8014).setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lo")
        for name, keys, result in (
                ("url", {"port": 8000, "check": "tcp://localhost:8000"}, {a.address}),
                ("forwarded", {"port": 8010, "check": None}, {a.address}),
                ("filtered", {"port": 8011, "check": None}, {a.address}),
                ("log", {"port": 8012}, {a.address}),
                ("udp", {"port": 8012, "check": None, "protocol": "udp"}, {a.address}),
                ("no-udp", {"port": 8000, "check": None, "protocol": "udp"}, "nothing is listening on UDP port 8000"),
                ("no-tcp", {"port": 8012, "check": None}, "nothing is listening on port 8012"),
                ("quiet", {"port": 8013}, {a.address, V6}),
                ("device", {"port": 8014}, loopback.replace("8004", "8014")),
                ("chosen", {"port": 8000, "check": None, "address": SECOND}, {SECOND}),
                ("wrong", {"port": 8000, "address": V6}, f"it listens on 0.0.0.0:8000, not on its address {V6}")):
            a.offer(name, **keys)
            wanted[name] = result
        self.lab.start_all()
        a.serve()
        self.assertEqual(self.verdicts(b, len(wanted)), wanted)
        quiet.setblocking(False)
        self.assertRaises(BlockingIOError, quiet.accept)
        until(lambda: a.leads("udp") and a.leads("log"), "the names")
        self.assertEqual({line.split()[0] for line in lines_of(a.names) if line.endswith("udp")}, {"log", "udp"})

    @needs("nft")
    def test_loopback_behind_dnat_is_published_and_a_container_bridge_is_not(self):
        a, b = self.lan(2, starts=False)
        for words in ("link add docker0 type bridge", "link add veth0 master docker0 up type veth peer inner",
                      "link set inner up", "link set docker0 up", "addr add fd00:d0c::1/64 dev docker0 nodad"):
            self.assertEqual(a.run("ip", *words.split()).returncode, 0, words)
        a.run("sh", "-c", "echo 1 > /proc/sys/net/ipv4/conf/eth0/route_localnet")
        a.run("nft", "add table ip t; add chain ip t n { type nat hook prerouting priority -100; };"
              "add rule ip t n tcp dport 8000 dnat to 127.0.0.1")
        self.listen(a, "127.0.0.1", 8000)
        self.listen(a, "::", 8001)
        offers = {"forwarded": {"port": 8000, "check": None}, "url": {"port": 8000, "check": "tcp://127.0.0.1:8000"},
                  "chosen": {"port": 8000, "check": None, "address": a.address},
                  "both": {"port": 8001, "check": None}, "both-command": {"port": 8001}, "no-socket": {"port": 8002}}
        for name, keys in offers.items():
            a.offer(name, **keys)
        self.lab.start_all()
        a.serve()
        self.assertEqual(self.verdicts(b, len(offers)), dict.fromkeys(offers, {a.address}))
        with self.lab.inside(b.host.namespace):
            socket.create_connection((a.address, 8000), 5).close()

    def serve_site(self, machine, port, tls=None):
        with self.lab.inside(machine.host.namespace):
            server = self.enterContext(http.server.ThreadingHTTPServer(("0.0.0.0", port), Site, False))
        # server_bind() would look up the name of this host.
        server.socket.bind(server.server_address)
        server.server_activate()
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        server.ends = {}
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(server.shutdown)
        return server

    def tls_that_notes(self, names):
        key = self.lab.folder / "key"
        run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=x", "-keyout", key, "-out", key)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(key)
        context.sni_callback = lambda _socket, name, _context: names.append(name)
        return context

    @needs("openssl")
    def test_http_reads_the_whole_reply_and_sends_headers_and_credentials(self):
        a, = self.lan(1)
        site, tls_names = self.serve_site(a, 8080), []
        self.serve_site(a, 8443, self.tls_that_notes(tls_names))
        url, well = "http://localhost:8080", {a.address}
        reset = "Failure when receiving data from the peer"
        cases = {"large": ({"check": f"{url}/large"}, well),
                 "hangs": ({"check": f"{url}/hangs", "timeout": "1s"}, "its check took longer than 1s"),
                 "cut": ({"check": f"{url}/cut"}, "Transferred a partial file"),
                 "reset": ({"check": f"{url}/reset"}, well),
                 "reset-head": ({"check": f"{url}/reset-head"}, reset),
                 "reset-chunk": ({"check": f"{url}/reset-chunk"}, reset),
                 "stranger": ({"check": f"{url}/shop"}, "HTTP status 403"),
                 "shop": ({"check": f"{url}/shop", "headers": ["host:  shop.example "]}, well),
                 "tls": ({"check": "https://127.0.0.1:8443/shop", "headers": ["Host: shop.example"]}, well),
                 "login": ({"check": f"{url}/login", "credentials": "monitor:p@ss/wörd"}, well),
                 "in-url": ({"check": "http://monitor:p%40ss%2Fw%C3%B6rd@localhost:8080/login"}, well),
                 "denied": ({"check": f"{url}/login", "credentials": "monitor:t0ken"}, "HTTP status 403")}
        for name, (keys, _) in cases.items():
            a.offer(name, **keys)
        token = a.folder / "services.d/token.toml"
        token.write_text(f'port = 8080\ncheck = "{url}/token"\nuser = "root"\ntimeout = "20s"\n'
                         'headers = { Authorization = "Bearer t0ken" }\n')
        a.serve()
        self.assertEqual(self.verdicts(a, len(cases) + 1),
                         {"token": well, **{name: result for name, (_, result) in cases.items()}})
        self.assertEqual(until(lambda: site.ends.get("/large"), "the end of the reply"), "sent")
        self.assertEqual(tls_names, ["shop.example"])
        self.assertNotIn("t0ken", json.dumps([a.host.ask(op="get"), a.host.ask(op="status"), a.said()]))
        for mode, is_warned in ((0o644, True), (0o640, False)):
            token.chmod(mode)
            self.assertEqual("chmod o-r" in a.host.command("config", "check", str(token)).stderr, is_warned)
        for name, is_warned in (("X-Api-Key", True), ("Accept", False)):
            token.write_text(f'port = 8080\ncheck = "{url}/"\nheaders = {{ {name} = "key" }}\n')
            token.chmod(0o644)
            self.assertEqual("chmod o-r" in a.host.command("config", "check", str(token)).stderr, is_warned)

    def test_the_health_has_failing_checks_broken_files_and_a_failed_start(self):
        a, = self.lan(1)

        def findings():
            return "\n".join(finding["text"] for finding in a.host.ask(op="status")["findings"])
        a.names.parent.write_text("a file in place of the folder")
        self.assertEqual(a.serve().wait(30), 1)
        self.assertRegex(findings(), "hearsay-services is not running.*cannot write .*names")
        a.names.parent.unlink()
        a.offer("web", check=["sh", "-c", "echo 'no database | time=1s'; exit 3"])
        a.offer("typo", prot="s3cret")
        checker = a.serve()
        until(lambda: "web is unhealthy (exit 3: no database | time=1s)" in findings(), "the failing check")
        self.assertIn("typo.toml has an error", findings())
        self.assertNotIn("s3cret", findings())
        self.assertEqual(a.serve().wait(30), 1)
        self.assertNotIn("is not running", findings(), "a second copy has spoken for the first")
        (a.folder / "services.d/typo.toml").unlink()
        until(lambda: "typo.toml" not in findings(), "only the check fails")
        self.assertRegex(a.host.command("check").stdout, r"^WARNING - [^|]*time=1s[^|]* \| alive=1 [^|]*$")
        a.offer("web")
        until(lambda: "hearsay-services" not in findings(), "all is well")
        shutil.rmtree(a.names.parent)
        a.offer("more")
        until(lambda: "service names are out of date" in findings(), "the table that cannot be written")
        checker.terminate()
        self.assertEqual(checker.wait(30), 0)


if __name__ == "__main__":
    main()
