#!/usr/bin/env python3
"""The files of services.d, and checks that behave badly."""
import random
import subprocess
import sys

from support.host import COMMAND
from support.machine import OTHER_USERS, needs
from support.serving import Served, is_running, lines_of, main, until


class Checks(Served):
    def wait_for_verdict(self, machine, service, wanted):
        def verdict():
            return machine.values(f"service/{service}").get(machine.name, {"why": "none"}).get("why", "well")
        until(lambda: wanted in verdict(), f"{service}: {wanted}")
        return verdict()

    def test_commands_that_hang_flood_or_are_missing_hold_up_no_other(self):
        a, = self.lan(1)
        a.offer("hangs", check=["sh", "-c", f"trap '' TERM; sleep 900 & echo $! >{self.notes}; wait"], timeout="2s")
        a.offer("loud", check=["sh", "-c", "yes | head -c 1048576"])
        a.offer("garbled", check=["sh", "-c", r"printf '\033[2J\377\"'; head -c 1048576 /dev/zero; exit 2"])
        a.offer("missing", check=["/no/such/program"])
        a.offer("stranger", user="no-such-user")
        a.serve()
        self.wait_for_verdict(a, "loud", "well")
        self.assertLess(len(self.wait_for_verdict(a, "garbled", "exit 2: ?[2J?")), 220)
        self.wait_for_verdict(a, "missing", "cannot run /no/such/program: No such file")
        self.wait_for_verdict(a, "stranger", "there is no user no-such-user")
        self.wait_for_verdict(a, "hangs", "took longer than 2s")
        until(lambda: not is_running(lines_of(self.notes)[0]), "what the check has started ends with it")
        self.assertEqual(a.serve().wait(30), 1)
        self.assertIn("it is already running", a.said())

    @needs(OTHER_USERS)
    def test_a_command_without_a_user_runs_as_nobody(self):
        a, = self.lan(1)
        a.offer("nobody", check=["sh", "-c", "echo $(id -un) $HEARSAY_PORT; exit 1"], user=None)
        a.serve()
        self.wait_for_verdict(a, "nobody", "exit 1: nobody 8080")

    def test_one_that_flaps_stays_out_until_it_is_steady(self):
        a, = self.lan(1)
        a.offer("web", interval="100ms",
                check=["sh", "-c", 'echo >>$0; n=$(wc -l <$0); [ $n -gt 20 -o $((n % 2)) = 1 ]', str(self.notes)])
        a.serve()
        until(lambda: len(lines_of(self.notes)) > 22, "it has calmed down")
        self.wait_for_verdict(a, "web", "well")
        self.assertEqual(a.said().count("web: well"), 3)
        self.assertIn("it is flapping", a.said())

    @needs(OTHER_USERS)
    def test_http_and_tcp_on_this_host(self):
        a, b = self.lan(2)
        server = a.start(sys.executable, "-um", "http.server", "8080", "-d", a.folder / "services.d")
        until(lambda: "Serving" in a.said(), "the server listens")
        a.offer("plain", check=None, user=None, interval="300ms")
        a.offer("http", check=f"http://{a.address}:8080/", user=None)
        a.offer("lost", check="http://localhost:8080/lost")
        a.offer("closed", check="localhost:8081")
        b.offer("copied", check=f"http://{a.address}:8080/")
        a.serve()
        b.serve()
        b.wait_for("plain", a)
        b.wait_for("http", a)
        self.wait_for_verdict(a, "lost", "HTTP status 404")
        self.wait_for_verdict(a, "closed", "nothing is listening on port")
        self.wait_for_verdict(b, "copied", "an address that this host does not have")
        server.kill()
        b.wait_for("plain")
        a.offer("http", prot=1)
        until(lambda: "http.toml has an error" in b.host.command("services").stdout, "the mistake is shown")
        self.assertEqual(b.leads("http"), {a.address})
        a.offer("http", address="10.81.0.77")
        until(lambda: b.leads("http") == {"10.81.0.77"}, "the address of the file")

    def check_files(self, files):
        folder = self.lab.folder / "services.d"
        folder.mkdir()
        for name, text in files.items():
            (folder / f"{name}.toml").write_bytes(text if isinstance(text, bytes) else text.encode())
        done = subprocess.run([COMMAND, "config", "check", folder], capture_output=True, timeout=60)
        return done.returncode, (done.stdout + done.stderr).decode()

    def test_files_as_editors_save_them(self):
        text = '# für alle\r\nport = 80\r\ncheck = "HTTP://[::1]:80/?a=b"\r\ninterval = "1 min"'
        code, said = self.check_files({name: text.encode(name) for name in ("UTF-8-sig", "utf-8")})
        self.assertEqual(code, 0, said)

    def test_files_in_another_encoding_are_refused(self):
        names = ("utf-16", "utf-16-le", "cp1252")
        code, said = self.check_files({name: "# für alle\nport = 80\n".encode(name) for name in names})
        self.assertEqual(code, 1, said)
        for name in names:
            self.assertIn(f"{name}.toml:1:1: this line is not UTF-8", said)

    def test_mistakes_are_named(self):
        cases = {"a": ("", "port is missing"), "b": ('port = "80"', "without quotes"),
                 "c": ("prot = 80", 'did you mean "port"'), "d": ("[service]\nport = 80", "no .section"),
                 "e": ('check = "pg_isready -q"', "a command as a list"), "f": ("interval = 5", '"5s"'),
                 "g": ('check = "http://web1.invalid/"', "write localhost"), "h_h": ("port = 80", "web-shop"),
                 "j": ('name = "i"\nport = 80', "is taken by"), "k": ('address = "0.0.0.0"', "leave the line out"),
                 "l": ('protocol = "sctp"', '"udp"'), "m": ('credentials = "token"', "user:password"),
                 "n": ('headers = ["A: b\\r\\nC: d"]', "one line each"),
                 "o": ('port = 80\nheaders = { Host = "a" }', "need an HTTP check"),
                 "p": ('check = "http://localhost@web1.invalid/"', "write localhost")}
        many = {f"z{number:03}": "port = 80" for number in range(200)}
        code, said = self.check_files({"i": "port = 80", **many, **{name: text for name, (text, _) in cases.items()}})
        self.assertEqual(code, 1)
        for name, (_, words) in cases.items():
            self.assertRegex(said, f"/{name}.toml.*{words}")
        self.assertRegex(said, "z199.toml.*at most 200")

    def test_damaged_files_are_judged_and_end_nothing(self):
        text = b'name = "web"\nport = 80\ncheck = "http://[::1]:80/a"\naddress = "10.81.0.1"\ntimeout = "1s"\n'
        dice = random.Random(31)
        code, said = self.check_files({
            number: bytes(dice.choice(text + b"\0\xff") if dice.random() < 0.02 else byte for byte in text)
            for number in range(250)})
        self.assertEqual(code, 1)
        self.assertIn("check: expected", said)


if __name__ == "__main__":
    main()
