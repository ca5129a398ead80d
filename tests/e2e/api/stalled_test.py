"""Work that stands still is named, and no exit code of `check` changes for it until messages expire."""
import signal
import threading

from support import machine
from support.background import Background
from support.jobs import JobsCase, publish, queue_on
from support.waiting import eventually
from support.years import Calendar


def stalled(host):
    return sorted(each["text"] for each in host.call("status")["findings"] if each["code"].startswith("stalled_"))


class Stalled(JobsCase):
    def setUp(self):
        super().setUp()
        self.calendar = Calendar(self.folder)

    def daemon(self, name, config=""):
        return self.calendar.follow(super().daemon(name, config))

    def assert_checks_pass(self, host):
        # If a timer is the first to notice skipped time, the daemon warns for a minute that it has run late.
        while any(each["code"] == "late" for each in host.call("status")["findings"]) and self.calendar.seconds < 3600:
            self.calendar.skip(hours=70 / 3600)
        # A write that was under way seems to have taken all that time, so its holder is failing for a moment.
        eventually(lambda: all(each["code"].startswith("stalled_") or each.get("advice")
                               for each in host.call("status")["findings"]), "the other warnings to end")
        self.assertTrue(stalled(host))
        for words in ([], ["--programs"]):
            done = host.command("check", *words)
            self.assertEqual(done.returncode, 0, done)

    def test_a_program_is_stuck_if_all_its_places_are_and_work_waits(self):
        a, b = self.queue_network("a", "b")
        a.call("queue.create", queue="long", topics=["long/*"])
        may_end = threading.Event()
        self.addCleanup(may_end.set)
        options = {"work": lambda _: may_end.wait(300), "timeout": 600}
        self.worker(a, limit=2, **options)
        self.worker(a, limit=1, group="memory", topics=["memory/*"], **options)
        self.worker(a, limit=1, queue="long", topics=["long/*"], **options)  # nothing waits for this one
        (responder := self.enterContext(a.api())).call("answer", topics=["price"], limit=1)
        asker = self.enterContext(a.api())
        for number in range(4):
            asker.call("ask", b"%d" % number, topic="price", timeout=300)
        question = responder.next_event("question")[0]["question"]
        publish(a, range(52))
        publish(a, range(8), topic="memory/a", lifetime=600)
        publish(a, [1], topic="long/a")
        eventually(lambda: [one["open"] for one in a.call("clients", local=True)["hosts"][0]["clients"]]
                   == [2, 1, 1, 4], "all places to be taken")
        self.assertEqual(stalled(a), [])

        self.calendar.skip(hours=2 / 60)
        eventually(lambda: len(stalled(a)) >= 3, "the findings")
        said = "\n".join(stalled(a))
        for expected in ("on price .* 3 requests wait", "group memory .* 7 jobs wait", "queue work .* 50 jobs wait"):
            self.assertRegex(said, expected)
        self.assertNotIn("likewise", said)
        eventually(lambda: "stuck, 50 waiting" in b.command("clients", "--problems").stdout, "b to list it")
        self.assert_checks_pass(a)

        may_end.set()
        responder.call("reply", b"", question=question)
        eventually(lambda: not stalled(a), "the findings to end")

    def test_a_worker_is_stuck_whatever_keeps_the_jobs_behind_its_own(self):
        a, = self.network_of("a")
        cases = {"limited": ({"max_running": 2}, {}, 8), "keyed": ({"keyed": True}, {}, 9),
                 "late": ({}, {"limit": 1, "timeout": 0.2, "attempts": 1}, 9),
                 "serial": ({}, {"starts": "one_by_one"}, 9), "roomy": ({"max_running": 11}, {}, None)}
        for name, (settings, options, _) in cases.items():
            a.call("queue.create", queue=name, topics=[name], **settings)
            self.enterContext(a.api()).call("subscribe", queue=name, **{"timeout": 600, **options})
            publish(a, range(10), topic=name, **({"job_key": "k"} if name == "keyed" else {}))

        def workers(key):
            return {one["queue"]: one.get(key) for one in a.call("clients", local=True)["hosts"][0]["clients"]}

        eventually(lambda: workers("open") == {"limited": 2, "keyed": 1, "late": 1, "serial": 10, "roomy": 10}
                   and workers("failed")["late"], "the jobs to start")
        self.assertEqual(stalled(a), [])
        self.calendar.skip(hours=2 / 60)
        eventually(lambda: workers("waiting") == {name: case[2] for name, case in cases.items()}, "the verdicts")
        self.assertEqual(workers("problem"), {name: case[2] and "stuck" for name, case in cases.items()})
        self.assertRegex("\n".join(stalled(a)), "queue late .* keeps its place until the worker confirms or releases")

    def test_a_durable_subscription_without_its_program(self):
        self.keeps_ports = True
        a, b = self.network_of("a", "b")
        for name, topic in (("billing", "orders/*"), ("nightly", "reports/*"), ("idle", "nothing")):
            a.command("subscribe", topic, f"--follow={name}", "--timeout", "0.1s")
        a.command("subscribe", "orders/*", "--follow", "--timeout", "0.1s")  # nobody returns to this place
        publish(a, range(5), topic="orders/new", lifetime=1)
        publish(a, range(3), topic="other", lifetime=1)
        publish(a, [1], topic="reports/day", lifetime=3 * 86400)
        expected = r"^the durable subscription billing .* on orders/\* has no program, and 5 of its messages have"
        for _ in range(2):
            eventually(lambda: any("5 of" in text for text in stalled(a)), "the finding")
            self.assertEqual(len(stalled(a)), 1, stalled(a))
            self.assertRegex(stalled(a)[0], expected)
            eventually(lambda: "durable:billing" in b.command("clients").stdout, "b to list it")
            listed = b.command("clients").stdout
            self.assertRegex(listed, r"durable:billing +orders/\* +0 +0 +5 .* ended, absent\n")
            self.assertRegex(listed, r"durable:nightly .* ended(, backlog of 1 .*)?\n")
            self.assertEqual(listed.count("durable:"), 2, listed)
            self.assertRegex(a.command("check").stdout, "^WARNING")
            self.restart(a)

        # Looking has moved no place.
        self.assertEqual(a.command("subscribe", "reports/*", "--follow=nightly", "--count", "1", "--raw").stdout, "1")
        self.assertIn("missing", a.command("subscribe", "orders/*", "--follow=billing", "--timeout", "1s").stderr)
        self.assertEqual(stalled(a), [])

    def test_a_subscription_is_named_before_its_messages_expire_and_until_it_returns(self):
        a, _ = self.network_of("a", "b")
        a.command("subscribe", "orders", "--follow=billing", "--timeout", "0.1s")
        publish(a, [1], topic="orders", lifetime=300)
        self.assertEqual(stalled(a), [])
        self.calendar.skip(hours=3 / 60)
        # One look, since the finding goes for a moment when the daemon notices the skipped time and catches up.
        (finding,) = eventually(lambda: [each for each in a.call("status")["findings"]
                                         if each["code"] == "stalled_subscription"], "the finding")
        self.assertIn("less than half of its lifetime left", finding["text"])
        self.assertTrue(finding["advice"])
        self.assertEqual(a.command("subscribe", "orders", "--follow=billing", "--count", "1", "--raw").stdout, "1")
        self.assertEqual(stalled(a), [])


class IdleWorker(JobsCase):
    def assert_says(self, host, text):
        worker = Background(self, *host.command_line("subscribe", "--queue", "work", "--exec", "true"))
        worker.wait_for(text)
        worker.stop()

    def test_it_says_that_the_backlog_is_withheld_after_a_boot(self):
        a, b, c = self.queue_network("a", "b", "c")
        publish(a, range(20))
        self.await_count([a, b, c], waiting=20)
        for host in (a, b, c):
            host.stop(signal.SIGKILL)
        a.start()
        self.assert_says(a, "the backlog of the queue work is withheld, as this host has just started")
        done = a.command("subscribe", "--queue", "work", "--timeout", "2s", "--exec", "cat")
        self.assertEqual((done.returncode, done.stdout, done.stderr.count("withheld")), (0, "", 1), done)

    def test_it_says_that_the_queue_is_paused_or_the_host_draining_and_else_nothing(self):
        a, _ = self.queue_network("a", "b")
        self.assertEqual(a.command("subscribe", "--queue", "work", "--timeout", "1s", "--exec", "cat").stderr, "")
        a.command("queue", "pause", "work")
        eventually(lambda: queue_on(a).get("paused"), "the pause")
        self.assert_says(a, "the queue work is paused")
        a.call("drain")
        self.assert_says(a, "this host is draining")

    def test_it_says_that_no_holder_is_alive(self):
        a, b = self.queue_network("a", "b", holders=["b"])
        b.stop()
        self.assert_says(a, "all its holders are offline")


if __name__ == "__main__":
    machine.main()
