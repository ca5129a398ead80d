"""ACLs judge a reply by its request, and a role can be restricted to some topics."""
import unittest

from support.api import Refused
from support.bad_days import DAY
from support.harness import key_of
from support.runs import RunCase
from support.sharing import FileHost
from support.waiting import eventually


def await_acls(hosts, count):
    eventually(lambda: all(len(host.call("network.rules")["topics"]) == count for host in hosts), f"{count} ACLs")


class Acls(RunCase):
    def test_hosts_without_the_role_reply_and_publish_nothing(self):
        web, = self.hosts("web")
        self.assertEqual(self.a.command("network", "allow", "*", "ops").returncode, 0)
        await_acls([web], 1)
        with web.api() as responder, self.a.api() as asker:
            responder.call("answer", topics=["price"])
            for keys, answer in (({}, b"7"), ({}, bytes(5000)), ({"sealed": True}, b"8"), ({"one": True}, b"9")):
                asker.call("ask", b"?", topic="price", to=[key_of(web)], **keys)
                responder.call("reply", answer, question=responder.next_event("question")[0]["question"])
                head, payload = asker.next_event("answer")
                self.assertEqual((head["status"], payload), ("ok", answer))
        self.assertEqual(self.states("--to", "web", "true"), (0, {"web": "ok"}))
        for op, keys in (("publish", {}), ("ask", {}), ("publish", {"lifetime": DAY})):
            with self.assertRaisesRegex(Refused, "^no_role"):
                web.call(op, b"", topic="price", **keys)

    def test_hosts_without_the_role_receive_files_and_offer_none(self):
        web, sensor = self.hosts("web", "sensor")
        sender, *receivers = hosts = [FileHost(daemon) for daemon in (self.a, web, sensor)]
        self.a.call("network.role", member="sensor", name="ops")
        self.a.call("network.role", member="sensor", name="sensor")
        self.a.command("network", "restrict", "sensor", "metrics/*")
        self.a.call("network.allow", topic="*", roles=["ops"])
        await_acls([web, sensor], 2)
        for host in hosts:
            self.addCleanup(host.kill)
            host.configure()
            host.answers = lambda host=host: any(  # it may ask nobody
                value["name"] == host.name for value in self.a.call("get", keys=["hearsay/files"])["values"])
            host.start()
        service = self.services["web"]
        service.write_file("file", '[[on]]\nfile = "*"\nfrom = ["@ops"]\nuser = "nobody"\nrun = ["/bin/true"]\n')
        eventually(lambda: service.has_count("file", "runs", 0), "the handler")
        original = self.a.folder / "app"
        original.write_text("text")
        with self.a.api() as everything:
            everything.call("subscribe", topics=["hearsay/files/whole", "end"])
            sender.do("share", original)
            self.assertEqual([(host.folder / "app").read_text() for host in receivers], ["text", "text"])
            eventually(lambda: service.has_count("file", "runs", 1), "the handler to run")
            web.call("publish", b"", topic="hearsay/files/whole")
            self.assertEqual(self.states("--to", "web", "--later", "1d", "true"), (0, {"web": "ok"}))
            self.a.call("publish", b"", topic="end")
            while (head := everything.next_event("message")[0])["topic"] != "end":
                self.assertEqual(head["name"], "alpha")
        for host in receivers:
            self.assertIn("an ACL restricts", host.run("share", original, "--as", "own").stderr)

    def test_only_a_report_on_a_standing_order_passes(self):
        web, = self.hosts("web")
        self.a.call("network.allow", topic="*", roles=["ops"])
        await_acls([web], 1)
        key, runs = key_of(web), []
        self.switch_off(web)
        for more in ((), ("--sealed",)):
            self.a.command("run", "--later", "1d", *more, "--to", key, "echo", "done")
            runs.append(self.last_run())
        self.switch_on(web)
        for run in runs:
            eventually(lambda: self.a.command("run", "--results", run).returncode == 0, "the report")
            self.assertIn("done", self.a.command("run", "--results", run).stdout)
        web.call("publish", b"", topic=f"hearsay/ran/{'0' * 32}/0", lifetime=DAY, to=[key_of(self.a)])
        web.call("publish", b"", topic=f"hearsay/ran/{runs[0]}", lifetime=DAY)

        def reports():
            return self.a.call("kept", topics=["hearsay/ran/*"])["kept"]
        eventually(lambda: len(reports()) == 4, "all four")
        self.assertEqual([kept["held_back"] for kept in reports()], [False, False, True, True])

    def test_a_restricted_role_publishes_only_on_its_topics(self):
        a, sensor, other = self.network_of("alpha", "sensor", "other")
        a.call("network.role", member="sensor", name="sensor")
        sensor.call("publish", b"", topic="deploy", lifetime=DAY)
        eventually(lambda: other.call("kept")["kept"], "what it has published before")

        def allowed(host):
            topics = set()
            for topic in ("metrics/cpu", "logs/web", "deploy"):
                try:
                    host.call("publish", b"", topic=topic)
                    topics.add(topic)
                except Refused as error:
                    self.assertEqual(error.code, "no_role")
            return topics
        everything = allowed(sensor)
        for words, wanted in ((("metrics/*",), {"metrics/cpu"}), (("logs/*", "metrics/*"), everything - {"deploy"}),
                              (("logs/*",), {"logs/web"})):
            self.assertEqual(a.command("network", "restrict", "sensor", *words).returncode, 0)
            eventually(lambda: allowed(sensor) == wanted, f"only {wanted}")
            self.assertEqual(allowed(other), everything)
        eventually(lambda: other.call("kept")["kept"][0]["held_back"], "other hosts to enforce it too")
        self.assertRegex(a.command("network", "rules").stdout, r"ROLE +PUBLISHES ONLY\nsensor +logs/\*\n$")
        with sensor.api() as responder:
            responder.call("answer", topics=["price"])
            eventually(lambda: a.call("get", keys=["hearsay/answers"])["values"], "the responder to be known")
        self.assertEqual(a.command("network", "restrict", "sensor").returncode, 2)
        self.assertEqual(a.command("network", "restrict", "sensor", "--remove").returncode, 0)
        eventually(lambda: allowed(sensor) == everything, "the role to be free")


if __name__ == "__main__":
    unittest.main(verbosity=2)
