"""`hearsay drain`: a host leaves its work to others, and says when it may be switched off."""
import json
import threading
import time

from support import machine
from support.api import Refused
from support.background import Background
from support.handlers import Handlers
from support.jobs import JobsCase, publish, queue_on
from support.waiting import PATIENCE, eventually


def waits(host):
    return [each["code"] for each in host.call("status")["drain"]["waiting_for"]]


def await_known(host, others, is_draining=True):
    for other in others:
        eventually(lambda o=other: o.members()[host.name].get("draining", False) == is_draining, "the news")


class Drain(JobsCase):
    def begin(self, host, *words):
        return Background(self, *host.command_line("drain", *words))

    def drain(self, host, *words, code=0):
        done = host.command("drain", *words)
        self.assertEqual(done.returncode, code, done)
        return done.stdout + done.stderr

    def responder(self, host, *others):
        (api := self.enterContext(host.api())).call("answer", topics=["price"])
        for other in others:
            eventually(lambda o=other: any(each["name"] == host.name for each in o.call(
                "get", keys=["hearsay/answers"])["values"]), "the announcement")
        return api

    def serve(self, asker, responder, count, **keys):
        with asker.api() as api:
            for _ in range(count):
                api.call("ask", b"", topic="price", one=True, **keys)
                responder.call("reply", b"", question=responder.next_event("question")[0]["question"])
                self.assertEqual(api.next_event("answer")[0]["status"], "ok")

    def test_it_shows_everywhere_outlasts_a_restart_and_is_undone_by_one_command(self):
        self.keeps_ports = True
        a, b = self.network_of("a", "b")
        self.assertIn("may be switched off", self.drain(a))
        for _ in range(2):
            await_known(a, [a, b])
            eventually(lambda: b.states()["a"] == "alive" and not waits(a), "it to be drained")
            self.assertRegex(b.command("members").stdout, r"\na .* alive,draining ")
            self.assertIn("Draining: a\n", b.command("clients").stderr)
            self.assertRegex(a.command("check", "--programs").stdout, "^OK.*advice: this host is draining.*--undo")
            self.restart(a)
        for _ in range(2):
            self.drain(a, "--undo")
        await_known(a, [a, b], False)
        self.restart(a)
        self.assertNotIn("drain", a.call("status"))
        self.assertRegex(a.log, "drain.*on=false")

    def test_it_finishes_its_requests_and_gets_no_new_ones(self):
        a, b, c = self.network_of("a", "b", "c")
        here, asker = self.responder(a, c), self.enterContext(c.api())
        asker.call("ask", b"", topic="price", one=True, timeout=60)
        question = here.next_event("question")[0]["question"]
        there = self.responder(b, a, c)
        drain = self.begin(a)
        drain.wait_for("the replies to 1 request")
        await_known(a, [c])
        eventually(lambda: waits(a) == ["requests"], "only the request to be left")
        here.call("reply", b"", question=question)
        self.assertEqual((drain.wait(), asker.next_event("answer")[0]["status"]), (0, "ok"))
        for host in (a, c):
            self.serve(host, there, 20)
        self.assertTrue(here.is_silent(0))
        asker.call("ask", b"", topic="price")  # a request for all hosts
        here.next_event("question")

    def test_the_only_responder_goes_on_until_there_is_another(self):
        a, b = self.network_of("a", "b")
        here = self.responder(a, b)
        self.assertIn("another host that can answer price", self.drain(a, "--timeout", "2s", code=1))
        self.serve(b, here, 3)
        self.assertIn("not waiting for another host that can answer price", self.drain(a, "--force"))
        drain = self.begin(a)
        there = self.responder(b, a)
        self.assertEqual(drain.wait(), 0)
        # An asker that will have no other host is served, and holds the drain up.
        eventually(lambda: self.serve(b, here, 1, to=["a"]) or waits(a) == ["successor"], "the wait")
        b.call("drain")
        eventually(lambda: waits(b) == ["successor"], "two draining hosts not to rely on each other")
        self.assertTrue(there.is_silent(0))

    def check_jobs(self, a, b, **options):
        may_end = threading.Event()
        self.addCleanup(may_end.set)
        here = self.worker(a, lambda _: may_end.wait(10 * PATIENCE), limit=1, timeout=600, **options)
        publish(b, [0])
        eventually(lambda: here.starts, "the job to start")
        there = self.worker(b, **options)
        drain = self.begin(a)
        eventually(lambda: "drain" in a.call("status") and waits(a) == ["jobs"], "only the job to be left")
        drain.wait_for("1 running job of the ")
        may_end.set()
        self.assertEqual(drain.wait(), 0)
        publish(a, range(1, 100))
        self.assert_done([here, there], range(100))
        self.assertEqual(here.done, [0])
        return here, there

    def test_it_finishes_its_jobs_and_leaves_the_others_in_the_queue(self):
        a, b = self.queue_network("a", "b")
        here, there = self.check_jobs(a, b)
        self.await_count([b], waiting=0)
        there.stop()
        self.restart(a)
        eventually(lambda: queue_on(a)["workers"] == 1 and not waits(a), "the worker to be back")
        publish(b, [100])
        self.await_count([a, b], waiting=1)
        self.assertEqual(len(here.starts), 1)
        self.drain(a, "--undo")
        self.assert_done([here], [0, 100])

    def test_the_only_worker_of_a_group_goes_on_since_its_jobs_would_expire(self):
        a, b = self.network_of("a", "b")
        here, there = self.check_jobs(a, b, group="mail")
        there.stop()
        publish(b, [100])
        eventually(lambda: 100 in here.done, "the job to be done")
        self.assertIn("another host that can work in the group mail", self.drain(a, "--timeout", "1s", code=1))

    def test_it_waits_while_it_has_the_only_copy(self):
        a, b = self.queue_network("a", "b")
        b.stop()
        eventually(lambda: a.states()["b"] == "left", "b to have left")
        publish(a, range(3))
        a.call("publish", b"", topic="note", lifetime=86400)
        said = self.drain(a, "--force", "--timeout", "2s", code=1)
        self.assertIn("another host to store 3 jobs of the queue work; another host to store 1 durable message", said)
        drain = self.begin(a)
        b.start()
        self.assertEqual(drain.wait(), 0)
        a.kill()
        self.assert_done([self.worker(b)], range(3))
        self.assertEqual(b.call("kept")["count"], 1)

    def test_a_host_that_has_just_died_is_no_successor(self):
        a, b = self.network_of("a", "b")
        self.responder(a, b)
        self.responder(b, a)
        self.drain(a)
        a.call("publish", b"", topic="note", lifetime=86400)
        b.kill()
        time.sleep(0.1)  # for its last packet
        self.drain(a, "--timeout", "2s", code=1)
        eventually(lambda: waits(a) == ["successor", "only_here"], "the loss to be noticed")

    def test_it_waits_while_only_it_knows_that_jobs_are_done(self):
        a, b = self.queue_network("a", "b")
        publish(a, range(3))
        self.await_count([b], waiting=3)
        b.stop()
        self.assert_done([here := self.worker(a)], range(3))
        self.stop_when_confirmed(here)
        self.assertIn("another host that can hold the queue work", self.drain(a, "--timeout", "2s", code=1))
        b.start()
        self.drain(a)
        a.stop()
        self.await_count([b], waiting=0, done=3)

    def test_two_draining_holders_do_not_rely_on_each_other(self):
        a, b = self.queue_network("a", "b")
        self.drain(a)
        self.assertIn("another host that can hold the queue work", self.drain(b, "--timeout", "2s", code=1))
        self.drain(b, "--force")

    def test_it_does_the_jobs_of_a_group_that_no_other_worker_takes(self):
        a, b = self.network_of("a", "b")
        here = self.worker(a, group="mail")
        self.worker(b, group="mail", topics=["other/*"])
        self.assertIn("another host that can work in the group mail", self.drain(a, "--timeout", "2s", code=1))
        publish(b, [0])
        self.assert_done([here], [0])
        self.worker(b, group="mail")
        self.drain(a)
        publish(b, [1], to=["a"])
        self.assert_done([here], [0, 1])

    def test_force_waits_for_the_running_job_of_the_only_worker(self):
        a, b = self.network_of("a", "b")
        may_end = threading.Event()
        self.addCleanup(may_end.set)
        here = self.worker(a, lambda _: may_end.wait(10 * PATIENCE), group="mail", timeout=600)
        publish(b, [0])
        eventually(lambda: here.starts, "the job to start")
        self.assertIn("1 running job of the group mail", self.drain(a, "--force", "--timeout", "2s", code=1))
        may_end.set()
        self.drain(a, "--force")

    def test_a_duty_is_handed_over_and_comes_back_to_its_preferred_host(self):
        a, b = self.network_of("a", "b")

        def hold(host):
            held = Background(self, *host.command_line("hold", "leader", "--prefer", "a", "--", "sleep", "600"))
            self.addCleanup(held.stop)
            return held

        def holders():
            return [one["label"] for one in json.loads(b.command("duties", "--json").stdout)["duties"]
                    if (one["duty"], one["state"]) == ("leader", "holds")]

        here = hold(a)
        eventually(lambda: holders() == ["a"], "a to hold it", 30)
        self.assertIn("another host that can hold the duty leader", self.drain(a, "--timeout", "2s", code=1))
        self.assertEqual(holders(), ["a"])
        hold(b)
        self.drain(a)
        here.wait_for("releasing the duty: this host is draining")
        eventually(lambda: holders() == ["b"], "b to hold it")
        self.drain(a, "--undo")
        eventually(lambda: holders() == ["a"], "a to hold it again")

    def test_a_scheduled_job_runs_elsewhere_if_it_can(self):
        hosts = self.network_of("a", "b")
        for host in hosts:
            self.drain(host)
            await_known(host, hosts)
            runs = [Background(self, *each.command_line("once", host.name, "--", "echo", "it ran")) for each in hosts]
            self.assertEqual([(run.wait(), "it ran\n" in run.output()) for run in runs],
                             [(0, each is not host) for each in hosts])
            self.assertEqual(host.command("once", f"only-{host.name}", "--", "echo", "ran").stdout, "ran\n")
            self.drain(host, "--undo")
            await_known(host, hosts, False)

    def test_a_handler_for_one_host_runs_elsewhere_if_it_can(self):
        hosts = self.network_of("a", "b")
        services = [Handlers(host) for host in hosts]
        for service in services:
            self.addCleanup(service.stop)
            service.write("note", "cat >>$OUT", "once = true")
            service.start()

        def who_runs(word):
            hosts[0].call("publish", f"{word}\n".encode(), topic="t")
            eventually(lambda: any(word in one.lines() for one in services), "it to run", 30)
            return [one.daemon for one in services if word in one.lines()]

        who_runs("first")
        # The same host always wins the lot, so each is drained in turn.
        for host, other in (hosts, hosts[::-1]):
            self.drain(host)
            self.assertEqual(who_runs(host.name), [other])
            self.drain(host, "--undo")
        for host in hosts:
            self.drain(host)
        self.assertEqual(len(who_runs("last")), 1)

    def test_a_host_without_room_for_the_tag_says_so(self):
        a = self.daemon("a").start()
        self.drain(a)
        self.drain(a, "--undo")
        a.call("tags.set", tags=[f"t{number}=1" for number in range(16)])
        self.assertRaisesRegex(Refused, "draining takes a tag.*at most 16", a.call, "drain")
        self.assertNotIn("drain", a.call("status"))


if __name__ == "__main__":
    machine.main()
