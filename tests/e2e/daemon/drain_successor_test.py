"""`hearsay drain` does not leave its work to a program that fails it."""
from support import machine
from support.background import Background
from support.jobs import JobsCase, fail, publish
from support.waiting import eventually

FAILING = "another host that can answer price, as the responders of the other hosts are failing"


def waits(host):
    return [each["text"] for each in host.call("status")["drain"]["waiting_for"]]


class FailingSuccessor(JobsCase):
    def responder(self, host, command):
        running = Background(self, *host.command_line("answer", "price", "--exec", command))
        eventually(lambda: self.responders(host) > 0, "the responder")
        return running

    def responders(self, host):
        return sum(not one.get("ended") for one in host.call("clients", local=True)["hosts"][0]["clients"])

    def ask(self, asker, count, **keys):
        """Returns how many requests have succeeded."""
        with asker.api() as api:
            return sum(api.call("ask", b"", topic="price", one=True, **keys)
                       and api.next_event("answer")[0]["status"] == "ok" for _ in range(count))

    def test_a_failing_responder_is_no_successor_until_it_is_replaced(self):
        a, b = self.network_of("a", "b")
        self.responder(a, "true")
        broken = self.responder(b, "false")
        self.assertEqual(self.ask(b, 6, to=["b"]), 0)
        self.assertIn("failing", b.command("clients", "--local").stdout)
        done = a.command("drain", "--timeout", "3s")
        self.assertEqual(done.returncode, 1, done)
        self.assertIn(FAILING, done.stderr)
        for asker in (a, b):
            self.assertGreater(self.ask(asker, 20), 10)
        self.assertIn("not waiting for " + FAILING, a.command("drain", "--force").stderr)

        broken.stop()
        eventually(lambda: self.responders(b) == 0, "it to have ended")
        self.responder(b, "true")
        self.assertEqual(a.command("drain", "--timeout", "30s").returncode, 0)

    def test_nor_is_one_that_crashes_again_and_again(self):
        a, b = self.network_of("a", "b")
        self.responder(a, "true")
        asker = self.enterContext(b.api())
        for _ in range(5):
            with b.api() as responder:
                responder.call("answer", topics=["price"])
                asker.call("ask", b"", topic="price", one=True, to=["b"])
                responder.next_event("question")
            asker.next_event("answer")
        self.enterContext(b.api()).call("answer", topics=["price"])
        a.call("drain")
        eventually(lambda: waits(a) == [FAILING], "the wait")

    def test_a_service_that_says_no_on_every_host_drains(self):
        a, b = self.network_of("a", "b")
        for host, count in ((a, 2), (b, 6)):
            self.responder(host, "false")
            self.assertEqual(self.ask(host, count, to=[host.name]), 0)
        self.assertEqual(a.command("drain", "--timeout", "30s").returncode, 0)

    def test_the_failing_worker_of_a_group_is_no_successor(self):
        a, b = self.network_of("a", "b")
        here, there = self.worker(a, group="mail"), self.worker(b, fail, group="mail", attempts=100)
        eventually(lambda: [group["workers"] for group in a.call("groups")["groups"]] == [2], "both workers")
        a.call("drain")
        eventually(lambda: not waits(a), "a to rely on b")
        publish(b, range(10))
        self.assert_done([here, there], range(10))
        self.assertIn("another host that can work in the group mail", waits(a))


if __name__ == "__main__":
    machine.main()
