"""What another member writes under a reserved name counts only for that member: API.md, "Reserved names"."""
import json
import unittest

from support.bad_days import DAY
from support.harness import key_of
from support.orders import order_text
from support.runs import RunCase
from support.sharing import FileHost
from support.waiting import eventually


class FromAnotherMember(RunCase):
    def setUp(self):
        super().setUp()
        self.target, self.liar = self.hosts("beta", "liar")
        self.services["liar"].stop()

    def denials(self, name):
        return lambda: self.services["beta"].has_count(name, "denied", 1)

    def test_an_order(self):
        order = order_text("start", words=self.script("echo ran >> $OUT"))
        self.liar.call("publish", order, topic="hearsay/run", lifetime=DAY)
        eventually(self.denials("run"), "the refusal")
        self.assertEqual(self.written(), [])

    def test_a_report_and_a_cancellation(self):
        self.switch_off(self.target)
        self.a.command("run", "--later", "1d", "--to", "beta", *self.script("echo ran >> $OUT"))
        run = self.last_run()
        self.liar.call("publish", b'{"status":"ok","exit":0}\n', topic=f"hearsay/ran/{run}", lifetime=DAY)
        self.liar.call("publish", order_text("stop", run), topic=f"hearsay/ran/{run}/stop", lifetime=DAY)
        eventually(lambda: len(self.a.call("kept")["kept"]) == 3, "both to arrive")
        self.assertEqual((self.recorded()["beta"], self.a.command("run", "--results", run).returncode), ("later", 1))
        self.switch_on(self.target)
        self.assertEqual(eventually(self.written, "the command"), ["ran"])

    def test_an_offer_and_the_notice_of_a_file(self):
        receiver, sender = hosts = FileHost(self.target), FileHost(self.liar)
        for host in hosts:
            self.addCleanup(host.kill)
            host.configure(senders=["@ops"])
            host.start()
        (self.liar.folder / "app").write_text("x")
        self.assertEqual(sender.run("share", self.liar.folder / "app", "--to", "beta").returncode, 1)
        self.assertEqual(receiver.names(), [])
        service = self.services["beta"]
        service.write_file("file", '[[on]]\nfile = "*"\nfrom = ["*"]\nuser = "nobody"\nrun = ["/bin/true"]\n')
        service.write("mark", "echo seen >> $OUT")
        eventually(lambda: all(service.has_count(name, "runs", 0) for name in ("file", "mark")), "the handlers")
        for topic in ("hearsay/files/whole", "t"):
            self.liar.call("publish", b"1", topic=topic, to=["beta"])
        eventually(lambda: service.has_count("mark", "runs", 1), "the later message")
        self.assertTrue(service.has_count("file", "runs", 0))

    def test_values_and_answers(self):
        claim = json.dumps({"host": key_of(self.target), "port": 80})
        holding = self.enterContext(self.liar.api())
        for key in ("hearsay/files", "services", "service/web", "duty/backup"):
            holding.call("set", key=key, value=claim, while_connected=True)
        eventually(lambda: len(self.a.call("get")["values"]) == 4, "the values")
        self.assertEqual({value["host"] for value in self.a.call("get")["values"]}, {key_of(self.liar)})
        for topic in ("hearsay/run", "hearsay/files", "hearsay/links", "hearsay/clients"):
            with self.a.api() as api, self.liar.api() as liar:
                liar.call("answer", topics=[topic])
                api.call("ask", b"", topic=topic, to=["liar"])
                if topic in ("hearsay/run", "hearsay/files"):  # its daemon answers the others
                    liar.call("reply", claim.encode(), question=liar.next_event("question")[0]["question"])
                self.assertEqual(api.next_event("answer")[0]["host"], key_of(self.liar))


if __name__ == "__main__":
    unittest.main(verbosity=2)
