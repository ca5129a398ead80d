"""The table of programs, asked for from other hosts: who does what, and who fails or loses work."""
import json
import os
import signal
import time
import unittest

from support import machine, sanitizer_runtime
from support.api import Refused
from support.harness import key_of
from support.jobs import JobsCase, fail, publish, queue_on
from support.uids import api_as, call_as
from support.waiting import PATIENCE, eventually

READER, STRANGER = 10001, 10002


def programs(host, **keys):
    """Each with the label of its host."""
    hosts = host.call("clients", timeout=PATIENCE / 2, **keys)["hosts"]
    return [{"host": each["label"], **client} for each in hosts for client in each["clients"]]


def findings(host):
    return {each["code"]: each for each in host.call("status")["findings"]}


def totals(host):
    return {(each["kind"], each["subject"]): each for each in host.call("status")["work"]}


class ProgramsCase(JobsCase):
    def connect(self, host, name=None):
        api = self.enterContext(host.api())
        if name:
            api.call("client.name", name=name)
        return api

    def responder(self, host, *topics, name=None, **keys):
        (api := self.connect(host, name)).call("answer", topics=topics, **keys)
        return api

    def serve(self, asker, responder, count, topic="price/tea", text=b"7", ask=None, **reply):
        with asker.api() as api:
            for _ in range(count):
                api.call("ask", b"?", topic=topic, **(ask or {}))
                responder.call("reply", text, question=responder.next_event("question")[0]["question"], **reply)
                api.next_event("asked")

    def assert_has(self, found, **wanted):
        self.assertEqual({key: found.get(key) for key in wanted}, wanted, found)

    def assert_finding(self, host, code, text, is_advice):
        """It shows in `status` and fails `check --programs`. Unless it is advice, it fails `check` too."""
        self.assertEqual(findings(host)[code].get("advice", False), is_advice)
        self.assertIn(text, " ".join(host.command("status").stdout.split()))
        self.assertEqual([host.command("check", *words).returncode for words in ([], ["--programs"])],
                         [0 if is_advice else 1, 1])

    def assert_advice(self, host, code, text):
        self.assert_finding(host, code, text, is_advice=True)


class Programs(ProgramsCase):
    def test_a_stopped_subscriber_is_named_with_what_it_has_lost(self):
        a, b = self.network_of("a", "b", config='[limits]\nstore = "8MiB"\n')
        self.assertEqual(b.command("check", "--programs").returncode, 0)
        (stopped := self.connect(b, "mailer")).call("subscribe", topics=["news/*"])
        self.connect(b).call("subscribe", topics=["sport"])
        publish(b, range(12000), size=2000, topic="news/today")
        time.sleep(1)  # between two looks for its losses
        (row,) = programs(a, topic="news/today")
        self.assert_has(row, host="b", kind="subscriber", name="mailer", pid=os.getpid(), topics=["news/*"],
                        problem="dropping", cause="gap")
        self.assertGreater(row["unread"], 1 << 20)
        self.assertGreater(programs(a, topic="news/*")[0]["lag"], row["lag"])
        self.assert_finding(b, "program_dropping", f"mailer (pid {os.getpid()}, user {row['user']}) on news/* has lost "
                                                   f"{row['dropped']} messages", is_advice=False)
        self.assertRegex(a.command("clients", "--problems").stdout,
                         rf"\nb +\d+ +\S+ +mailer +subscriber +news/\* +\d+ +0 +{row['dropped']} .*dropping.*\n$")
        self.assertEqual(stopped.next_event("gap")[0]["messages"], row["dropped"])
        while int(stopped.next_event("message")[1]) < 11999:
            pass
        self.assert_has(programs(a, topic="news/*")[0], lag=0, unread=0, dropped=row["dropped"],
                        done=12000 - row["dropped"])
        stopped.close()
        eventually(lambda: programs(a, topic="news/*")[0].get("ended"), "it to be listed as ended")

    def test_a_failing_responder_is_named_and_its_error_stays_on_its_host(self):
        a, b = self.network_of("a", "b")
        responder = self.responder(b, "stock", "price/*", name="prices")
        self.serve(a, responder, 4, text=b"no\x1b[31m database\xff", failed=True)
        self.assertNotIn("program_failing", findings(b))
        self.serve(a, responder, 36, text=b"no\x1b[31m database\xff", failed=True)
        (row,) = programs(a, topic="price/tea", errors=True)
        self.assert_has(row, host="b", kind="responder", done=0, failed=40, problem="failing", cause="error",
                        error=None, topics=["price/*", "stock"])
        self.assert_finding(b, "program_failing", "has failed 40 of 40 requests", is_advice=False)
        self.assertIn("no [31m database?\n", b.command("clients", "--local").stdout)
        with a.api() as api:
            api.call("ask", b"", topic="hearsay/clients", to=["b"])
            raw = api.next_event("answer")[1]
        self.assertIn(b"prices", raw)
        for text in (raw.decode(), json.dumps(b.call("status")), json.dumps(programs(b)), b.command("metrics").stdout):
            self.assertNotIn("database", text)
        self.serve(a, responder, 11)
        self.assertNotIn("program_failing", findings(b))
        self.assert_has(total := totals(b)["request", "price/*"], done=11, failed=40, dropped=0)
        self.assertEqual(sum(total["buckets"]), 51)

    def test_a_sealed_error_is_not_kept(self):
        (a,) = self.network_of("a")
        responder = self.responder(a, "price/*")
        for ask, reply in (({"sealed": True, "to": [key_of(a)]}, {}), ({}, {"sealed": True})):
            self.serve(a, responder, 1, text=b"secret", failed=True, ask=ask, **reply)
            self.assert_has(programs(a, errors=True)[0], cause="error", error=None)

    def test_each_request_counts_once_however_it_ends(self):
        (a,) = self.network_of("a")
        responder, asker = self.responder(a, "t", limit=1), self.connect(a)
        asker.call("ask", b"1", topic="t", timeout=2)
        asker.call("ask", b"2", topic="t", timeout=2)
        self.assert_has(programs(a)[0], open=2, failed=0)
        eventually(lambda: programs(a)[0]["dropped"] == programs(a)[0]["failed"] == 1, "both to expire")
        question = responder.next_event("question")[0]["question"]
        self.assertRaises(Refused, responder.call, "reply", b"", question=question)
        asker.call("cancel", question=asker.call("ask", b"3", topic="t")["question"])
        question = responder.next_event("cancelled")[0]["question"]
        self.assertRaises(Refused, responder.call, "reply", b"", question=question, failed=True)
        # It finishes one after it has given up its patterns.
        asker.call("ask", b"4", topic="t")
        question = responder.next_event("question")[0]["question"]
        responder.call("answer", topics=[])
        responder.call("reply", b"", question=question)
        self.assertEqual([(key, one["done"], one["failed"], one["dropped"]) for key, one in totals(a).items()],
                         [(("request", "t"), 1, 1, 1)])

    def test_a_crash_loop_is_one_failing_entry_and_the_totals_outlast_it(self):
        (a,) = self.network_of("a")
        asker = self.connect(a)
        for number in range(6):
            responder = self.responder(a, "price/*", name="prices")
            asker.call("ask", b"", topic=f"price/{number}")
            responder.next_event("question")
            responder.close()
            asker.next_event("asked")
        eventually(lambda: [one.get("ended") for one in programs(a)] == [True], "one entry")
        self.assert_has(programs(a)[0], failed=6, cause="crash", problem="failing", topics=["price/*"])
        self.assertEqual(totals(a)["request", "price/*"]["failed"], 6)

    def test_a_topic_for_each_user_makes_a_bounded_list_and_bounded_totals(self):
        # Under a sanitizer so many subscriptions at once keep b from its heartbeats for seconds.
        a, b = self.network_of("a", "b", config='[link]\ndead_after = "20s"\n' if sanitizer_runtime.preload() else "")
        responder = self.responder(b, *(f"user/{number}" for number in range(100)))
        for number in range(100):
            self.serve(b, responder, 1, topic=f"user/{number}", ask={"to": ["b"]})
        self.assertEqual((len(totals(b)), totals(b)["request", ""]["done"]), (65, 36))
        self.assert_has(programs(a, topic="user/99")[0], more_topics=84)
        self.assertEqual(programs(a, topic="user/99")[0]["topics"][0], "user/99")
        gateway = self.connect(b)
        for number in range(2100):
            gateway.call("channel.open", channel=number)
            topics = [f"{number}/{each}" + '"' * 240 for each in range(16 if number < 200 else 1)]
            gateway.sock.sendall(json.dumps({"op": "subscribe", "channel": number, "topics": topics}).encode() + b"\n")
        gateway.call("ping")
        for topic, count in (("*", 2101), ("2099/*", 1)):
            (host,) = a.call("clients", to=["b"], topic=topic, timeout=PATIENCE / 2)["hosts"]
            self.assertEqual((host["status"], len(host["clients"]) + host.get("omitted", 0)), ("ok", count))
        self.assertIn("More programs than are listed; give a TOPIC: b (", a.command("clients").stderr)

    def test_hosts_that_do_not_answer_are_named(self):
        a, b, c, d = self.network_of("a", "b", "c", "d")
        self.responder(c, "*")
        d.stop()
        eventually(lambda: a.states()["d"] == "left", "d to have left")
        b.process.send_signal(signal.SIGSTOP)
        done = a.command("clients", "--timeout", "1s")
        self.assertEqual(done.returncode, 0)
        self.assertRegex(done.stderr, "^(Did not answer|Offline): b\n$")
        self.assertRegex(done.stdout, r"\nc .* responder +\* +0 +0 +0 +0 ")
        named = a.command("clients", "--timeout", "1s", "--to", "b", "--to", "c")
        self.assertEqual(named.returncode, 1)
        self.assertIn("asked by name, and gave no reply: b\n", named.stderr)
        self.assertEqual(a.command("clients", "--to", "a", "--to", "c").returncode, 0)
        eventually(lambda: a.states()["b"] == "failed", "b to have failed", 30)
        self.assertEqual([(host["label"], host["status"]) for host in json.loads(
            a.command("clients", "--json").stdout)["hosts"]], [("a", "ok"), ("b", "offline"), ("c", "ok")])

    def test_nothing_is_sent_until_somebody_asks_and_an_acl_says_who_may(self):
        a, b = self.network_of("a", "b")
        self.connect(a).call("subscribe", topics=["t"])
        publish(a, range(10), topic="t")
        for _ in range(3):
            a.call("status"), a.call("clients", local=True)
        self.assertEqual(a.call("status")["counters"]["messages_published"], 10)
        a.call("network.role", member="a", name="ops")
        a.call("network.allow", topic="hearsay/clients", roles=["ops"])
        eventually(lambda: b.call("network.rules")["topics"], "the ACL")
        self.assertRaisesRegex(Refused, "no_role", b.call, "clients")
        self.assertEqual(b.command("clients", "--local").returncode, 0)
        self.assertEqual([host["status"] for host in a.call("clients")["hosts"]], ["ok", "ok"])

    def test_bad_input_is_refused_and_names_stay_text(self):
        a = self.daemon("a").start()
        for name in ("", "x" * 65, "a\nb", "\x1b[2J"):
            self.assertRaisesRegex(Refused, "bad_name", a.call, "client.name", name=name)
        for keys in ({"topic": ""}, {"timeout": 0}, {"timeout": 61}, {"local": True, "to": ["a"]}):
            self.assertRaisesRegex(Refused, "bad_", a.call, "clients", **keys)
        self.assertIn("No program", a.command("clients").stderr)
        self.connect(a, 'caf\u00e9 "\u009b2J').call("subscribe", topics=["t"], name="audit")
        self.assertRegex(a.command("clients", "t").stdout, r'caf\u00e9 "\\\S+ +durable:audit')

    @unittest.skipUnless(os.geteuid() == 0, "connections as other users take root")
    def test_a_restricted_user_sees_what_its_lists_cover(self):
        a, b = self.network_of("a", "b", config=f'[[api.account]]\nusers = [{READER}]\nask = ["price/*"]\n'
                                                f'[[api.account]]\nusers = [{STRANGER}]\nread = ["news"]\n')
        for host in (a, b):
            responder = self.responder(host, "price/*", "salary")
            self.serve(host, responder, 5, text=b"why", failed=True, ask={"to": [host.name]})
        self.serve(a, self.responder(a, "bonus"), 1, topic="bonus")
        seen = call_as(READER, a, "clients", errors=True)["hosts"]
        self.assertEqual([[(one["topics"], one.get("error")) for one in host["clients"]] for host in seen],
                         [[(["price/*"], None)]] * 2)
        status = json.dumps(call_as(READER, a, "status"))
        self.assertEqual([word in status for word in ("program_failing", "price/*", "salary", "bonus")],
                         [True, True, False, False])
        with api_as(STRANGER, a) as api:
            api.call("subscribe", topics=["news"])
            self.assertEqual([[one["topics"] for one in host["clients"]] for host in api.call("clients")["hosts"]],
                             [[["news"]], []])
            self.assertNotIn("price", json.dumps(api.call("status")))
            self.assertRaisesRegex(Refused, "forbidden", api.call, "ask", b"", topic="hearsay/clients")
            self.assertRaisesRegex(Refused, "forbidden", api.call, "drain")


class Jobs(ProgramsCase):
    def test_a_queue_whose_few_jobs_keep_failing_is_named_on_every_host(self):
        a, b = self.queue_network("a", "b")
        self.worker(b, fail)
        publish(a, range(8))
        eventually(lambda: "queue_failing" in findings(a), "the finding")
        self.assert_advice(a, "queue_failing", "the database is down")
        self.assert_has(programs(a, topic="jobs/a")[0], host="b", kind="worker", queue="work", done=0,
                        problem="failing", cause="error", error=None)
        self.assertEqual(programs(b, errors=True)[0]["error"], "the database is down")
        self.assertIn("program_failing", findings(b))

    def test_each_attempt_counts_by_how_it_ends(self):
        (a,) = self.queue_network("a")
        a.call("queue.create", queue="mail", topics=["queue"])
        for noun in ("queue", "group"):
            worker = self.connect(a)
            worker.call("subscribe", topics=[noun], limit=1, timeout=2, attempts=1, **{noun: "mail"})
            publish(a, range(4), topic=noun)
            worker.call("release", message=worker.next_event("message")[0]["id"])  # no attempt
            job = worker.next_event("message")[0]["id"]
            time.sleep(0.1)
            (row,) = programs(a, topic=noun)
            self.assertEqual((row[noun], row["open"], row["lag"] >= 0.1), ("mail", 1, True))
            worker.call("confirm", message=job)
            worker.call("release", message=worker.next_event("message")[0]["id"], failed=True)
            late = worker.next_event("message")[0]["id"]
            eventually(lambda n=noun: programs(a, topic=n)[0]["failed"] == 2, "the job to time out")
            self.assertRaises(Refused, worker.call, "release", message=late)  # it frees the place all the same
            worker.next_event("message")
            self.assert_has(row := programs(a, topic=noun)[0], done=1, failed=2, cause="timeout")
            self.assertGreater(row["latency"], 0.1)
            worker.close()
            eventually(lambda: programs(a, topic=noun)[0].get("ended"), "it to be listed as ended")
            self.assert_has(programs(a, topic=noun)[0], cause="crash", failed=3, **{noun: "mail"})
            self.assert_has(totals(a)[noun, "mail"], done=1, failed=3)

    def test_what_became_of_a_job_is_told_on_every_host_also_after_a_restart(self):
        hosts = self.queue_network("a", "b", "c", "d")
        cancelled = publish(hosts[0], [1], delay=3600)["messages"][0]
        worker = self.worker(hosts[1])
        done = publish(hosts[0], [2])["messages"][0]
        self.await_count(hosts, done=1)
        worker.stop()
        hosts[2].call("queue.cancel", queue="work", messages=[cancelled])
        self.await_count(hosts, done=2)
        for _ in range(2):
            for host in hosts:
                for job, outcome, text in ((done, "done", "was done at"), (cancelled, "cancelled", "was cancelled at"),
                                           (done[:-1] + "7", "unknown", "does not know"),
                                           ("0" * 32 + "/0", "unknown", "does not know")):
                    shown = host.command("queue", "show", "work", job)
                    self.assertEqual((shown.returncode, text in shown.stderr), (1, True), shown)
                    with host.api() as api:
                        api.sock.sendall(b'{"op":"queue.jobs","queue":"work","message":"%s"}\n' % job.encode())
                        reply = api.read()[0]
                    self.assertEqual((reply["error"]["code"], reply["outcome"]), ("no_such_message", outcome))
            self.restart(*hosts)
            self.await_holders(hosts, 3)

    def test_the_count_of_done_jobs_only_rises_or_restarts_at_zero(self):
        a, b = self.queue_network("a", "b")
        seen = {}

        def look(*hosts):
            for host in hosts:
                total = queue_on(host)["done_total"]
                self.assertGreaterEqual(total, seen.get(host.name, 0), host.name)
                seen[host.name] = total
            return [seen[host.name] for host in hosts]

        self.worker(a)
        publish(a, range(181))
        eventually(lambda: look(a, b) == [181, 181], "both to count them")
        time.sleep(2.5)  # until every holder has told its count
        # These two have different counts in their databases, and the last has none.
        c = self.join("c", a)
        self.await_holders([a, b, c], 3)
        d = self.join("d", a)
        eventually(lambda: queue_on(d)["counts"], "the counts")
        self.assertEqual(look(c, d), [0, 0])
        publish(a, range(181, 200))
        eventually(lambda: look(a, b, c, d) == [200, 200, 19, 19], "all to count the new ones")
        time.sleep(2.5)
        for host in (b, c):
            self.restart(host)
            del seen[host.name]
            eventually(lambda: look(a, b, c, d) and queue_on(d)["copies"] == queue_on(host)["copies"] == 3, "copies")
        self.assertEqual(look(a, b, c, d), [200, 0, 0, 19])


if __name__ == "__main__":
    machine.main()
