"""A name that a person has confirmed belongs to that key, online or not, until a person moves it."""
import unittest

from support.api import Refused
from support.bad_days import switch_off
from support.harness import key_of
from support.runs import RunCase
from support.waiting import eventually


class Names(RunCase):
    def join_as(self, name, token=None):
        """A host with a directory of its own, whatever it calls itself."""
        host = self.daemon(f"host{len(self.daemons)}")
        host.name = name
        host.write_config()
        token = token or self.a.call("network.token")["token"]
        host.start().call("network.join", token=token, seeds=[self.a.address()])
        eventually(lambda: any(one["id"] == key_of(host) for one in self.a.call("members")["members"]), "it to be met")
        return host

    def selected(self, *words):
        return [host["id"] for host in self.a.call("select", to=words)["hosts"]]

    def sealed_for(self, *words):
        return [host["id"] for host in self.a.call("recipients", to=words)["recipients"]]

    def test_only_a_confirmed_name_counts_for_sealing(self):
        self.a, db1 = self.network_of("alpha", "db1")
        db2 = self.join_as("db2", self.a.call("network.invite", roles=["db"])["token"])
        eventually(lambda: all(one["listed_name"] for one in self.a.call("network.rules")["hosts"]), "all to be listed")
        self.a.call("network.role", member="db2", name="db", on=False)
        for word in ("db1", "db2", "db*", "db[1-2]"):
            self.assertRaisesRegex(Refused, "confirm", self.sealed_for, word)
        refused = self.a.command("publish", "--sealed", "--to", "db2", "t", "secret")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("hearsay network accept " + key_of(db2)[:16], refused.stderr)
        self.assertNotIn("db2", self.a.command("check").stdout)  # only an upgrade is a cause for that
        self.a.call("network.accept", member="db2")
        self.assertEqual(self.sealed_for("db2"), self.sealed_for("db*"))
        self.assertEqual(self.sealed_for("db2"), [key_of(db2)])
        self.a.call("network.role", member="db1", name="db")
        self.assertEqual(self.sealed_for("db1"), [key_of(db1)])

    def test_a_namesake_gets_nothing_until_the_name_is_moved(self):
        self.keeps_ports = True
        web1, = self.hosts("web1")
        owner = key_of(web1)
        self.a.call("network.accept", member="web1")
        self.switch_off(web1)
        for name in ("web1", "WEB1"):
            other = self.join_as(name)
            self.assertEqual((self.selected(name), self.selected("web*")), ([owner], [owner]))
            other.stop()
        other.name, other.listen_port = "web1", web1.listen_port  # even at its address
        other.write_config()
        other.start().call("connect", address=self.a.address())
        eventually(lambda: {"id": key_of(other), "state": "alive"} in (
            {key: one[key] for key in ("id", "state")} for one in self.a.call("members")["members"]), "it to be back")
        for word in ("web1", "web*"):
            self.assertRaisesRegex(Refused, "network accept", self.a.call, "publish", b"", topic="t", to=[word])
        checked = self.a.command("check")
        self.assertRegex(checked.stdout, f"^WARNING - web1: .*network accept {key_of(other)[:16]}")
        self.allow(other)
        for later in ([], ["--later", "2h"]):
            ran = self.a.command("run", "--to", "web1", *later, *self.script("echo ran >> $OUT"))
            self.assertEqual(ran.returncode, 1, ran)
        self.a.call("withdraw", message=self.last_run())
        self.assertRaisesRegex(Refused, "network accept", self.a.call, "network.role", member="web1", name="ops")
        self.a.call("network.role", member=key_of(other), name="test")  # by its key, which moves no name
        self.assertEqual((self.selected("web1"), self.written()), ([owner], []))
        self.a.call("network.accept", member=key_of(other))
        self.assertEqual((self.selected("web1"), self.sealed_for("web1")), ([key_of(other)],) * 2)
        successor = key_of(other)
        other.stop()
        web1.listen_port = 0
        web1.write_config()
        web1.start().call("connect", address=self.a.address())
        eventually(lambda: web1.call("status")["links"], "the former owner to be back")
        self.assertEqual(self.selected("web1"), [successor])
        self.a.call("network.ban", member=successor)
        self.assertRaisesRegex(Refused, "confirm", self.sealed_for, "web1")

    def test_each_way_to_confirm_a_name_does(self):
        self.a, first = self.network_of("alpha", "web1")
        second = self.join_as("WEB1", self.a.call("network.invite", roles=["db"])["token"])
        eventually(lambda: self.selected("@db"), "its role")
        self.a.call("network.role", member=key_of(second), name="db")
        self.assertEqual(self.sealed_for("WEB1"), [key_of(second)])
        for host in (first, second, first):
            self.a.call("network.accept", member=key_of(host))
            self.assertEqual(self.sealed_for("web*"), [key_of(host)])
        self.assertEqual(self.selected("@db"), [key_of(second)])

    def test_neither_a_short_name_nor_forgetting_gives_a_name_away(self):
        self.a, *confirmed = self.network_of("alpha", "web1.example.com", "db1")
        for host in confirmed:
            self.a.call("network.accept", member=host.name)
            switch_off(host, self.a)
        self.a.call("member.forget", member="db1")
        self.join_as("web1"), self.join_as("db1")
        for word in ("web1", "db1", "db*"):
            self.assertRaisesRegex(Refused, "network accept", self.selected, word)
        self.assertEqual(len(self.selected("*")), 4)

    def test_a_handler_takes_a_confirmed_name_for_its_key_alone(self):
        self.a, ci = self.network_of("alpha", "ci")
        self.a.call("network.accept", member="ci")
        service = self.handlers_at(self.a)
        service.write("deploy", "cat >> $OUT", publisher="ci")
        service.start()
        self.join_as("ci").call("publish", b"namesake\n", topic="t")
        eventually(lambda: service.has_count("deploy", "denied", 1), "the namesake to be refused")
        ci.call("publish", b"owner\n", topic="t")
        self.assertEqual(eventually(service.lines, "the handler"), ["owner"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
