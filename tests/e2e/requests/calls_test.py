"""Calls of services, on the socket of real daemons: restarts, the choice of a replica, outages and who may answer."""
import collections
import json
import os
import pwd
import select
import signal
import time
import unittest

from support import machine
from support.api import Refused
from support.background import Background
from support.harness import Case, key_of
from support.uids import call_as
from support.waiting import PATIENCE, eventually

USER = pwd.getpwuid(os.getuid()).pw_name


def findings(host):
    return {each["code"]: each["text"] for each in host.call("status")["findings"]}


def callers(host, **keys):
    hosts = host.call("clients", timeout=PATIENCE / 2, **keys)["hosts"]
    return [{"host": each["label"], **caller} for each in hosts for caller in each.get("callers", [])]


class CallsCase(Case):
    def connect(self, host, name=None, short=False):
        api = self.enterContext(host.api())
        api.name = host.name
        if name:
            api.call("client.name", name=name)
        if short:
            api.call("short")
        return api

    def responder(self, host, seen_by, topic="pay"):
        (api := self.connect(host)).call("answer", topics=[topic])
        eventually(lambda: any(value["name"] == host.name and topic in value["value"].split()
                               for value in seen_by.call("get", keys=["hearsay/answers"])["values"]), "the responder")
        return api

    @staticmethod
    def send(api, **keys):
        """Asks without waiting for the daemon's reply."""
        request = {"op": "ask", "id": 0, "topic": "pay", "one": True, "size": 0, "timeout": 600, **keys}
        api.sock.sendall(json.dumps(request).encode() + b"\n")

    @staticmethod
    def result(api):
        """The status or the error's code of a request with short lines."""
        while "event" in (line := api.read()[0]):
            pass
        return line["status"] if line["ok"] else line["error"]["code"]

    @staticmethod
    def reply(responder, code=None):
        question = responder.next_event("question")[0]
        failure = {"failed": True, "headers": {"grpc-status": code}} if code else {}
        responder.call("reply", b"", question=question["question"], **failure)
        return question

    def call(self, caller, responders, answer=None, **keys):
        """Returns the responder that has got the request."""
        self.send(caller, **keys)
        ready = select.select([api.sock for api in responders], [], [], PATIENCE)[0]
        taker = next(api for api in responders if api.sock in ready)
        (answer or self.reply)(taker)
        self.result(caller)
        return taker

    def grant(self, admin, role, host, *seen_by, on=True):
        admin.call("network.role", name=role, member=key_of(host), on=on)
        for each in seen_by:
            eventually(lambda h=each: (role in h.call("network.rules", member=key_of(host))["hosts"][0]["roles"]) == on,
                       "the role")


class Routine(CallsCase):
    def test_a_request_waits_for_a_responder_until_its_timeout(self):
        a, b = self.network_of("a", "b")
        caller = self.connect(a, short=True)
        began = time.monotonic()
        self.send(caller, wait_for_responder=True, timeout=1.5)
        self.assertEqual(self.result(caller), "no_responders")
        self.assertGreaterEqual(time.monotonic() - began, 1.5)
        for host in (b, b, a):  # the announcement of the one before is still there
            self.send(caller, wait_for_responder=True)
            self.assertTrue(caller.is_silent(0.3))
            with host.api() as responder:
                responder.call("answer", topics=["pay"])
                self.reply(responder)
                responder.call("answer", topics=[])
            self.assertEqual(self.result(caller), "ok")
        self.send(caller, wait_for_responder=True, one=False)
        self.assertEqual(self.result(caller), "bad_request")

    def test_a_request_that_waits_is_refused_when_its_daemon_stops(self):
        (a,) = self.network_of("a")
        self.send(caller := self.connect(a, short=True), wait_for_responder=True)
        caller.call("ping")
        a.process.terminate()
        self.assertEqual(self.result(caller), "leaving")

    def test_a_stopping_daemon_lets_a_responder_ask_publish_and_enqueue(self):
        a, b = self.network_of("a", "b")
        b.call("queue.create", queue="mail", topics=["mail"])
        outer, near = self.responder(b, a), self.responder(b, b, "near")
        far, reader = self.responder(a, b, "far"), self.connect(a)
        reader.call("subscribe", topics=["news"])
        self.send(caller := self.connect(a, short=True))
        question = outer.next_event("question")[0]["question"]
        b.process.terminate()
        eventually(lambda: b.call("status").get("stopping"), "the stop to begin")
        nested = self.connect(b, short=True)
        for topic, responder in (("far", far), ("near", near)):
            self.call(nested, [responder], topic=topic)
        nested.call("publish", b"", topic="news")
        nested.call("publish", b"", topic="mail")
        outer.call("reply", b"", question=question)
        self.assertEqual(self.result(caller), "ok")
        self.assertEqual(b.process.wait(PATIENCE), 0)
        reader.next_event("message")
        (worker := self.connect(a)).call("subscribe", queue="mail")
        worker.next_event("message")

    def test_a_local_request_that_crosses_the_stop_is_answered_or_refused_as_unstarted(self):
        (a,) = self.network_of("a")
        responder, caller = self.responder(a, a), self.connect(a, short=True)
        a.process.send_signal(signal.SIGSTOP)  # so that the daemon finds both in one turn
        self.send(caller, wait_for_responder=True)
        a.process.terminate()
        a.process.send_signal(signal.SIGCONT)
        if event := responder.read_event():
            responder.call("reply", b"", question=event[0]["question"])
        self.assertEqual(self.result(caller), "ok" if event else "leaving")

    def test_a_responder_learns_the_user_and_the_roles_of_its_caller(self):
        a, b = self.network_of("a", "b")
        long, short = self.responder(b, a), self.responder(b, a, "short")
        short.call("short")
        caller = self.connect(a)
        for roles in ([], ["shop"], ["ops", "shop"]):
            if roles:
                self.grant(a, roles[0], a, b)
            for op, keys in (("ask", {"one": True}), ("ask", {}), ("ask.sealed", {"one": True, "to": [key_of(b)]})):
                caller.call(op, b"", topic="pay", **keys)
                question = self.reply(long)
                self.assertEqual((question["user"], question.get("roles")), (USER, roles or None))
            caller.call("ask", b"", topic="short", one=True)
            self.assertEqual(short.next_event("peer")[0].get("roles"), roles or None)
            self.assertEqual(short.next_event("question")[0]["user"], USER)

    def test_a_slow_replica_gets_few_calls(self):
        a, b, c = self.network_of("a", "b", "c")
        caller = self.connect(a, short=True)
        for topic, hosts in (("hosts", (b, c)), ("own", (a, c)), ("programs", (b, b))):
            slow, _ = responders = [self.responder(host, a, topic) for host in hosts]

            def answer(responder, slow=slow):
                time.sleep(0.3 if responder is slow else 0)
                self.reply(responder)
            takers = [self.call(caller, responders, answer, topic=topic) for _ in range(40)]
            self.assertLessEqual(takers.count(slow), 10, topic)


class Outages(CallsCase):
    def test_a_service_that_is_called_and_absent_fails_check_until_it_is_back(self):
        a, b = self.network_of("a", "b")
        caller, responder = self.connect(a, "checkout", short=True), self.responder(b, a, "pay/*")
        self.call(caller, [responder], topic="pay/1")
        responder.call("answer", topics=[])
        self.assertEqual(a.command("ask", "--one", "paz").returncode, 1)
        for number in range(3):
            self.send(caller, topic=f"pay/{number}")
            self.assertIn(self.result(caller), ("no_responders", "nobody"))
        eventually(lambda: "calls_unanswered" in findings(a), "the finding")
        checked = a.command("check")
        self.assertEqual(checked.returncode, 1)
        self.assertIn("call pay/*, which has no responder", checked.stdout)
        self.assertNotIn("paz", str(findings(a)), "one call of a topic that was never answered")
        (row,) = callers(b, topic="pay/1")
        self.assertEqual([row[key] for key in ("host", "name", "pid", "done", "failed", "problem")],
                         ["a", "checkout", os.getpid(), 1, 3, "no_responder"])
        self.assertRegex(b.command("clients", "--problems").stdout, r"\na .* checkout +caller +pay/\* .* no responder;")
        responder.call("answer", topics=["pay/*"])
        eventually(lambda: a.command("check").returncode == 0, "the finding to end without a further call")

    def test_one_call_to_a_host_without_the_service_is_no_outage(self):
        a, b = self.network_of("a", "b")
        caller, responder = self.connect(a, short=True), self.responder(b, a, "price/*")
        self.call(caller, [responder], topic="price/1")
        self.assertEqual(a.command("ask", "--one", "price/2", "--to", "a").returncode, 1)
        self.send(self.connect(a), wait_for_responder=True)  # its finding shows that enough time has passed
        eventually(lambda: "calls_unanswered" in findings(a), "the finding of the later call")
        self.assertNotIn("price/", a.command("check").stdout + str(a.call("status")["findings"]))

    def test_a_call_that_is_still_waiting_shows_the_outage(self):
        (a,) = self.network_of("a")
        self.send(self.connect(a), wait_for_responder=True)
        eventually(lambda: "call pay," in findings(a).get("calls_unanswered", ""), "the finding")
        self.assertEqual([row["problem"] for row in callers(a)], ["no_responder"])

    def test_only_the_codes_of_a_broken_service_fail_check(self):
        a, b = self.network_of("a", "b")
        caller, responder = self.connect(a, short=True), self.responder(b, a)
        mistakes, faults = [1, 3, 5, 6, 7, 8, 9, 10, 11, 16], [2, 4, 12, 13, 14, 15, 0, 17, "3x", "five"]
        for codes, counts, exit_code in ((mistakes, (10, 0), 0), (faults, (10, 10), 1)):
            for code in codes:
                self.call(caller, [responder], lambda api, code=code: self.reply(api, str(code)))
            for totals in (b.call("status")["work"][0], callers(a)[0]):
                self.assertEqual((totals["declined"], totals["failed"]), counts)
            self.assertEqual([host.command("check").returncode for host in (a, b)], [exit_code] * 2)
        self.assertEqual((list(findings(a)), list(findings(b))), (["calls_failing"], ["program_failing"]))

    def time_out(self, caller, count):
        """Makes so many calls at once, with the shortest timeout."""
        for _ in range(count):
            self.send(caller, timeout=0.1)
        for _ in range(count):
            self.result(caller)

    def test_timeouts_that_a_healthy_service_cannot_meet_fail_no_check(self):
        (a,) = self.network_of("a")
        Background(self, *a.command_line("answer", "pay", "--exec-jobs", "8", "--exec", "sleep 0.3"))
        eventually(lambda: a.call("get", keys=["hearsay/answers"])["values"], "the responder")
        a.command("ask", "pay", "--one", check=True)
        self.time_out(self.connect(a, short=True), 10)  # two of them wait for a place in vain
        eventually(lambda: not a.call("clients", local=True)["hosts"][0]["clients"][0]["open"], "their end")
        self.assertEqual(findings(a), {})
        self.assertEqual([(one["failed"], one["dropped"]) for one in a.call("status")["work"]], [(0, 0)])

    def test_a_service_that_hangs_is_found_with_short_timeouts_too(self):
        (a,) = self.network_of("a")
        caller = self.connect(a, short=True)
        self.responder(a, a)
        eventually(lambda: self.time_out(caller, 5) or set(findings(a)) >= {"calls_failing", "program_failing"},
                   "both findings")

    def test_a_replica_that_declines_keeps_its_share(self):
        a, b, c = self.network_of("a", "b", "c")
        caller, responders = self.connect(a, short=True), [self.responder(host, a) for host in (b, c)]
        shares = collections.Counter(
            self.call(caller, responders, lambda api: self.reply(api, "9" if api.name == "b" else None)).name
            for _ in range(40))
        self.assertGreaterEqual(shares["b"], 15)

    def test_processes_that_have_ended_share_a_row_and_labels_are_bounded(self):
        (a,) = self.network_of("a")
        Background(self, *a.command_line("answer", "pay", "--exec", "true"))
        eventually(lambda: a.call("get", keys=["hearsay/answers"])["values"], "the responder")
        for _ in range(3):
            a.command("ask", "pay", "--one", check=True)
        eventually(lambda: [(row["done"], row.get("ended")) for row in callers(a)] == [(3, True)], "one row")
        for number in range(12):
            self.send(caller := self.connect(a, f"job{number}", short=True))
            self.result(caller)
        (service,) = a.call("status")["calls"]
        self.assertEqual((len(service["callers"]), sum(one["done"] for one in service["callers"])), (9, 15))

    def test_top_shows_requests(self):
        (a,) = self.network_of("a")
        caller, responder = self.connect(a, short=True), self.responder(a, a)
        self.call(caller, [responder])
        self.assertRegex(a.command("top", "--interval", "100ms").stdout, r"\nREQUESTS .*\npay +(0/s +){4}1\n")
        top = Background(self, *a.command_line("top", "--json"))
        while not top.has_ended():
            self.call(caller, [responder])
            time.sleep(0.02)
        (rates,) = json.loads(top.output())["requests"]
        self.assertTrue(rates["asked"] > 0 and rates["received"] > 0 and rates["asked_failed"] == 0, rates)

    @unittest.skipUnless(os.geteuid() == 0, "connections as other users take root")
    def test_a_restricted_user_sees_only_the_calls_that_its_lists_cover(self):
        (a,) = self.network_of("a", config='[[api.account]]\nusers = [10001]\nread = ["open"]\n')
        for topic in ("open", "secret"):
            a.command("ask", "--one", topic)
        self.assertEqual([one["topic"] for one in call_as(10001, a, "status")["calls"]], ["open"])
        self.assertEqual([one["topics"] for one in call_as(10001, a, "clients")["hosts"][0]["callers"]], [["open"]])


class WhoMayAnswer(CallsCase):
    def restrict(self, admin, *hosts):
        admin.command("network", "allow", "--answer", "pay*", "payments", check=True)
        for host in hosts:
            eventually(lambda h=host: "hearsay/responders/pay*" in str(h.call("network.rules")["topics"]), "the ACL")

    def test_only_hosts_with_the_role_get_requests(self):
        a, b, c = self.network_of("a", "b", "c")
        good, debugger, everything = self.responder(b, a), self.responder(c, a), self.responder(c, a, "*")
        self.grant(a, "shop", a)
        self.assertIn("network allow --answer", a.command("network", "allow", "pay*", "shop").stderr)
        self.grant(a, "payments", b, b, c)
        self.restrict(a, b, c)
        self.assertRegex(c.command("network", "rules").stdout, r"TOPIC +ANSWERED ONLY BY\npay\* +payments\n")
        self.assertIn('\nanswer = ["payments"]', a.command("network", "export").stdout)
        self.assertIsNone(debugger.read_event(), "it is disconnected")
        refused = c.command("answer", "pay", "--exec", "true")
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("only hosts with the role payments answer pay*", refused.stderr)
        self.assertIn("pay* is left out", everything.call("answer", topics=["*"])["warnings"][0])

        caller, refusals_of_c = self.connect(a), lambda: c.call("status")["counters"]["direct_sent"]
        before = refusals_of_c()
        for op, keys in [("ask", {"one": True})] * 6 + [("ask", {}), ("ask.sealed", {"to": [key_of(b), key_of(c)]})]:
            sent = caller.call(op, b"", topic="pay", **keys)
            self.assertEqual((sent["hosts"], "does not let c answer" in str(sent.get("warnings"))), (1, "to" in keys))
            self.reply(good)
            self.assertEqual(caller.next_event("asked")[0]["ok"], 1)
        for one, code in ((True, "no_responders"), (False, "no_role")):
            with self.assertRaisesRegex(Refused, f"{code}: .*an ACL"):
                caller.call("ask", b"", topic="pay", one=one, to=["c"])
        self.assertEqual(refusals_of_c(), before)
        self.assertTrue(everything.is_silent(0.1))
        caller.call("ask", b"", topic="price", one=True)
        self.reply(everything)

    def test_a_reply_does_not_count_once_its_host_has_lost_the_role(self):
        a, b = self.network_of("a", "b")
        self.grant(a, "payments", b, b)
        self.restrict(a, b)
        responder, caller = self.responder(b, a, "*"), self.connect(a)
        for one in (True, False):
            caller.call("ask", b"", topic="pay", one=one, timeout=600)
        questions = [responder.next_event("question")[0]["question"] for _ in range(2)]
        self.grant(a, "payments", b, on=False)
        for question in questions:
            responder.call("reply", b"paid", question=question)
            answer, text = caller.next_event("answer")
            self.assertEqual((answer["status"], b"an ACL" in text), ("error", True))

    def test_an_acl_on_all_topics_leaves_the_daemons_their_own_requests(self):
        a, b = self.network_of("a", "b")
        a.call("network.allow", topic="hearsay/responders/*", roles=["payments"])
        eventually(lambda: b.call("network.rules")["topics"], "the ACL")
        self.assertEqual(a.command("ask", "hearsay/links").returncode, 0)
        self.assertEqual([host["status"] for host in a.call("clients", timeout=PATIENCE / 2)["hosts"]], ["ok"] * 2)
        b.call("answer", topics=["hearsay/run"])


if __name__ == "__main__":
    machine.main()
