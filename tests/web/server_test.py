#!/usr/bin/env python3
"""What hearsay-web answers, and that no request, reader or daemon can keep it from answering."""
import concurrent.futures
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import threading
import time
import unittest

from support.crowd import Crowd
from support.viewed import Viewed
from support.waiting import SLACK, eventually


def names(metrics):
    return set(re.findall(r"^(\w+)", metrics, flags=re.M))


class Metrics(Viewed):
    def test_they_are_what_the_command_prints(self):
        a, _ = self.network_of("alpha", "beta")
        web = self.web(a)
        status, text, headers = web.get("/metrics")
        printed = a.command("metrics")
        self.assertEqual((status, printed.returncode), (200, 0), printed.stderr)
        self.assertEqual(names(text), names(printed.stdout))
        for line in ("hearsay_up 1", 'hearsay_members{state="alive"} 2', "hearsay_links 1"):
            self.assertIn(line + "\n", text)
            self.assertIn(line + "\n", printed.stdout)
        self.assertRegex(text, r'hearsay_link_rtt_seconds\{neighbour="beta"\} [0-9.e-]+\n')
        self.assertTrue(text.endswith("# EOF\n"))
        self.assertIn("text/plain", headers["Content-Type"])
        asked = web.get("/metrics", Accept="application/openmetrics-text;version=1.0.0,*/*;q=0.1")
        self.assertIn("application/openmetrics-text", asked[2]["Content-Type"])

    def test_they_say_that_the_daemon_is_away(self):
        a = self.daemon("alpha").start()
        web = self.web(a)
        a.stop()
        self.assertIn("hearsay_up 0\n", web.get("/metrics")[1])
        printed = a.command("metrics")
        self.assertIn("hearsay_up 0\n", printed.stdout)
        self.assertEqual(printed.returncode, 3)


class Daemons(Viewed):
    def test_one_that_goes_away_and_comes_back_is_told_of(self):
        a, = self.network_of("alpha")
        web = self.web(a)
        self.assertEqual(web.get("/healthz")[:2], (200, "ok\n"))
        self.assertTrue(web.state()["running"])
        a.stop()
        eventually(lambda: web.get("/healthz")[0] == 503, "the daemon to be missed")
        self.assertIn("not running", web.get("/healthz")[1])
        eventually(lambda: not web.state()["running"], "the page to be told")
        self.assertIn("systemctl start hearsay", str(web.state()["findings"]))
        a.start()
        eventually(lambda: web.state()["running"], "the page to see it")

    def test_one_that_hangs_keeps_nobody_waiting(self):
        a, = self.network_of("alpha")
        web = self.web(a)
        a.process.send_signal(signal.SIGSTOP)
        try:
            time.sleep(1.1)  # what it said last has become too old
            began = time.monotonic()
            self.assertIn("does not answer", web.get("/healthz")[1])
            self.assertEqual(web.get("/")[0], 200)
            self.assertLess(time.monotonic() - began, 5)
        finally:
            a.process.send_signal(signal.SIGCONT)


class Links(Viewed):
    def test_hosts_say_whom_they_are_linked_with(self):
        daemons = self.network_of("alpha", "beta", "gamma", "delta")
        web = self.web(daemons[0])

        def told():
            state = web.state()
            label = [m["label"] for m in state["members"]]
            return {frozenset((label[a], label[b])) for a, b in state["links"] or []}

        def known():
            shorts = {d.call("status")["self"]["short"]: d.call("status")["self"]["name"] for d in daemons}
            return {frozenset((shorts[d.call("status")["self"]["short"]], shorts[link["short"]]))
                    for d in daemons[1:] for link in d.call("links")["links"]
                    if shorts[link["short"]] != "alpha"}
        eventually(lambda: told() and told() == known(), "the links of the others", 40)

    def test_they_are_asked_only_while_somebody_looks_and_seldom(self):
        a, _ = self.network_of("alpha", "beta")
        path = pathlib.Path(self.folder) / "crowd"
        crowd = Crowd(a.folder / "api", path, 300)
        self.addCleanup(crowd.close)
        web = self.web(a, "--socket", str(path))
        self.assertIsNone(web.state()["links"])  # nobody waits for them
        eventually(lambda: web.state()["links"], "the answers")
        self.assertEqual(len(crowd.questions), 1)
        text = web.get("/state")[1]
        pairs = [frozenset(pair) for pair in json.loads(text)["links"]]
        self.assertGreater(len(pairs), 1000)
        self.assertEqual(len(set(pairs)), len(pairs))
        self.assertLess(len(text), 90_000)
        web.get("/metrics")
        web.get("/healthz")
        time.sleep(10)
        self.assertEqual(len(crowd.questions), 1)  # nobody has looked
        began = time.monotonic()
        for _ in range(5):
            web.state()
            time.sleep(1.1)
        pauses_passed = int((time.monotonic() - began) / 10)  # none, unless this machine is very busy
        self.assertIn(len(crowd.questions), range(2, 3 + pauses_passed))

    def test_without_answers_the_page_has_all_else(self):
        a, _ = self.network_of("alpha", "beta")
        path = pathlib.Path(self.folder) / "crowd"
        for way in ("refuses", "hangs"):
            with self.subTest(way):
                crowd = Crowd(a.folder / "api", path, 8, way)
                web = self.web(a, "--socket", str(path))
                for _ in range(3):
                    began = time.monotonic()
                    state = web.state()
                    self.assertLess(time.monotonic() - began, 1)
                    self.assertEqual((state["running"], len(state["members"])), (True, 8))
                    self.assertIsNone(state["links"])
                    time.sleep(1.1)
                self.assertEqual(len(crowd.questions), 1)
                web.stop()
                crowd.close()
                path.unlink()


class Requests(Viewed):
    def setUp(self):
        super().setUp()
        self.alpha, = self.network_of("alpha")

    def test_names_that_nobody_gave_are_refused(self):
        web = self.web(self.alpha, "--name", "watch.example")
        for host, status in (("127.0.0.1", 200), ("[::1]:4328", 200), ("localhost:4328", 200),
                             ("watch.example", 200), ("Watch.Example.:4328", 200),
                             ("evil.example", 403), ("watch.example.evil", 403), ("", 403),
                             ("127.0.0.1.evil.example", 403)):
            for path in ("/", "/state", "/metrics", "/healthz"):
                self.assertEqual(web.get(path, Host=host)[0], status, (host, path))
        self.assertIn("--name NAME", web.get("/", Host="evil.example")[1])

    def test_cookies_of_other_services_do_no_harm(self):
        web = self.web(self.alpha)
        for count, size in ((1, 3000), (8, 4096), (180, 182)):
            cookies = "; ".join(f"c{number}=".ljust(size - 2, "x") for number in range(count))
            for path in ("/", "/state"):
                self.assertEqual(web.get(path, Cookie=cookies)[0], 200, (count, size))

    def test_checks_of_health_need_name_no_host(self):
        web = self.web(self.alpha)

        def status(request):
            with socket.create_connection(("127.0.0.1", web.port), 20) as check, check.makefile() as reply:
                check.sendall(f"{request} HTTP/1.0\r\n\r\n".encode())
                return int(reply.readline().split()[1])

        for request in ("GET /healthz", "HEAD /healthz", "OPTIONS /healthz", "OPTIONS /", "GET /metrics"):
            self.assertEqual(status(request), 200, request)
        self.alpha.stop()
        eventually(lambda: status("OPTIONS /healthz") == 503, "the daemon to be missed")

    def test_it_only_reads_and_takes_nothing(self):
        web = self.web(self.alpha)
        self.assertEqual(web.get("/", method="POST")[0], 405)
        for body in (b"x", b"x" * 1_000_000):
            with self.subTest(size=len(body)):
                try:
                    self.assertEqual(web.get("/", body=body)[0], 413)
                except ConnectionError:  # closed before all of it was sent
                    self.assertGreater(len(body), 1)
        try:
            self.assertIn(web.get("/" + "x" * 1_000_000)[0], (414, 431))
        except ConnectionError:
            pass
        self.assertEqual(web.get("/../etc/passwd")[0], 404)
        self.assertEqual(web.get("/healthz")[0], 200)

    def test_a_hundred_browsers_are_served_at_once(self):
        web = self.web(self.alpha)
        together = threading.Barrier(100)

        def look(_):
            connection = http.client.HTTPConnection("127.0.0.1", web.port, timeout=20)
            together.wait(20)
            statuses = set()
            for path in ("/", "/page.css", "/page.js", "/state", "/state"):
                connection.request("GET", path)  # all over one connection, which stays open
                reply = connection.getresponse()
                reply.read()
                statuses.add(reply.status)
            together.wait(20)
            connection.close()
            return statuses

        with concurrent.futures.ThreadPoolExecutor(100) as browsers:
            self.assertEqual(list(browsers.map(look, range(100))), [{200}] * 100)

    def test_slow_readers_and_silent_ones_hold_up_nobody(self):
        web = self.web(self.alpha)
        slow = []
        for number in range(200):
            one = socket.create_connection(("127.0.0.1", web.port), 5)
            self.addCleanup(one.close)
            if number % 2:  # asks and never reads; the others never finish their request
                one.sendall(b"GET /state HTTP/1.1\r\nHost: localhost\r\n\r\n" * 20)
            else:
                one.sendall(b"GET / HT")
            slow.append(one)
        began = time.monotonic()
        for _ in range(20):
            self.assertEqual(web.get("/state")[0], 200)
        self.assertLess(time.monotonic() - began, 5 * SLACK)  # the server drops idle connections after 30 s

    def test_requests_that_fill_the_library_s_batch_of_events_are_answered(self):
        web = self.web(self.alpha)
        browsers = [http.client.HTTPConnection("127.0.0.1", web.port, timeout=2 * SLACK) for _ in range(128)]
        for browser in browsers:
            self.addCleanup(browser.close)
            browser.request("GET", "/page.css")
            browser.getresponse().read()
        web.process.send_signal(signal.SIGSTOP)
        os.waitpid(web.process.pid, os.WUNTRACED)
        for browser in browsers:
            browser.request("GET", "/page.css")
        web.process.send_signal(signal.SIGCONT)
        self.assertEqual({browser.getresponse().status for browser in browsers}, {200})

    def test_idle_connections_do_not_silence_the_health(self):
        web = self.web(self.alpha)
        for _ in range(800):
            self.addCleanup(socket.create_connection(("127.0.0.1", web.port), 5).close)
        self.assertIn(web.get("/healthz")[0], (200, 503))

    def test_a_port_that_is_taken_is_named_with_what_to_do(self):
        first = self.web(self.alpha)
        second = self.web(self.alpha, listen=f"127.0.0.1:{first.port}")
        self.assertEqual(second.process.wait(5), 1)
        self.assertRegex(second.log.read_text(),
                         rf"cannot listen on 127.0.0.1:{first.port}: another .* sudo ss -ltnp")

    def test_options_that_make_no_sense_are_named(self):
        for words in (("--listen", "nowhere"), ("--name", "a b"), ("--name", ""), ("--colour", "red")):
            web = self.web(self.alpha, *words)
            self.assertEqual(web.process.wait(5), 64)
            self.assertIn(words[0], web.log.read_text().splitlines()[0])


if __name__ == "__main__":
    unittest.main(verbosity=2)
