"""Which hosts a selection means, with real daemons: patterns, conditions, offline and reinstalled hosts."""
import json
import shutil
import signal
import subprocess
import unittest

from support.api import Refused
from support.bad_days import come_back, link, switch_off
from support.harness import Case
from support.kept import keep, kept, read
from support.waiting import eventually


def key_of(daemon):
    return daemon.call("key")["node"]


def selected(daemon, *to, **keys):
    return {host["name"]: host["state"] for host in daemon.call("select", to=to or None, **keys)["hosts"]}


def asked(daemon, *words):
    """The hosts that a question has really reached: each says that no program answers there."""
    lines = map(json.loads, daemon.command("ask", "--json", "t", *words).stdout.splitlines())
    return sorted(line["name"] for line in lines if line.get("status") == "nobody")


class Selection(Case):
    def tagged(self, **tags):
        hosts = self.network_of(*tags)
        for host in hosts:
            host.call("tags.set", tags=tags[host.name].split())
        for host in hosts:
            eventually(lambda at=host: all(one["tags"] for one in at.members().values()), "the tags")
        return hosts

    def test_words_and_mistakes(self):
        db, *others = self.tagged(db1="role=db env=prod", web01="role=web env=prod", web02="role=web env=test")
        file = db.folder / "hosts.txt"
        file.write_bytes("\ufeff# web servers\r\nweb01  # the first\r\n\r\nDB1\r\n".encode())
        for words, hosts in {"--to web*": "web01 web02", "--to web[02-03] --to db1": "db1 web02",
                             "--to role=web --where env=test": "web02", "--except env=prod": "web02",
                             f"--to-file {file} --except db?": "web01"}.items():
            with self.subTest(words):
                self.assertEqual(asked(db, *words.split()), hosts.split())
                listed = json.loads(db.command("members", "--json", *words.split()).stdout)["members"]
                self.assertEqual([one["name"] for one in listed], hosts.split())

        with others[0].api() as production:
            production.call("subscribe", topics=["t"])
            file.write_text("# none today\n")
            for words, code, text in (
                    ("--to role=web,env=test", 2, "--to role=web --where env=test"),
                    (f"--to-file {file}", 1, "names none"),
                    (f"--to-file {file} --except db1", 1, "names none"),
                    ("--to www*", 1, "no host matches www*"),
                    ("--to web01 --to www* --lifetime 7d", 1, "no host matches www*"),
                    ("--to web01 --to role=bd --except db1 --lifetime 7d", 1, "no host matches role=bd"),
                    ("--to db1 --to role=bd --lifetime 7d", 0, "warning: no host matches role=bd"),
                    ("--except wbe01", 1, "no host and no role is called wbe01"),
                    ("--to role=db --except-exactly env=prdo --except-exactly forgotten", 0, ""),
                    ("--except web[1-2]", 1, "--except-exactly 'web[1-2]'"),
                    ("--except web[02-03]", 1, "no host matches the exception web03"),
                    *((f"--except {word}", 1, "compared exactly")
                      for word in ("env=prod*", "env!=test", "env==prod", "ENV=prod", "env=prod|dev")),
                    ("--to role=web --where env=test", 0, ""),
                    ("--to web* --dry-run", 0, "2 selected")):
                with self.subTest(words):
                    done = db.command("publish", "t", "wrong", *words.split())
                    self.assertEqual(done.returncode, code, done.stderr)
                    self.assertIn(text, done.stderr)
            for payload in ([], ["-"]):  # the hosts have used up standard input
                done = subprocess.run(db.command_line("publish", "--to-file", "-", "t", *payload), input=b"web01\n",
                                      capture_output=True, timeout=60, check=False)
                self.assertIn(b"standard input", done.stderr)
            db.command("publish", "t", "right", "--to", "web01")
            self.assertEqual(production.next_event("message")[1], b"right")

    def test_a_word_that_matches_no_host_is_refused_by_every_command_and_sends_nothing(self):
        db, web = self.tagged(db1="role=db", web1="role=web env=prod")
        reader = self.enterContext(web.api())
        reader.call("subscribe", topics=["t"])
        commands = ("publish t wrong", "publish t wrong --dry-run", "ask t", "ask t --one", "members", "clients")
        for command in commands:
            for words, text in (("--except env=production", "write --except-exactly 'env=production'"),
                                ("--to role=wbe", "no host matches role=wbe"),
                                ("--to role=web --to role=bd", "no host matches role=bd"),
                                ("--to role=web --where env=pord", "no host matches env=pord")):
                with self.subTest(command, words=words):
                    done = db.command(*command.split(), *words.split())
                    self.assertEqual((done.returncode, done.stdout), (1, ""), done.stderr)
                    self.assertIn(text, done.stderr)
        for op, payload, keys in (("publish", b"wrong", {"topic": "t"}), ("ask", b"", {"topic": "t"}),
                                  ("ask", b"", {"topic": "t", "one": True}), ("select", None, {}),
                                  ("clients", None, {})):
            with self.subTest(op, **keys), self.assertRaisesRegex(Refused, '^bad_request: "to" is empty'):
                db.call(op, payload, to=[], **keys)
        db.command("publish", "t", "right")
        self.assertEqual(reader.next_event("message")[1], b"right")

    def test_a_host_that_is_asked_by_name_must_answer(self):
        db, web1, _, web3 = self.tagged(db1="role=db", web1="role=web", web2="role=web", web3="role=web")
        responder = subprocess.Popen(web1.command_line("answer", "t", "--exec", "true"))
        self.addCleanup(responder.wait)
        self.addCleanup(responder.kill)
        eventually(lambda: db.command("ask", "t", "--to", "web1").returncode == 0, "the responder")
        web3.stop()
        eventually(lambda: selected(db, "web3") == {"web3": "left"}, "web3 to have left")
        for words, missing in (("--to web1 --to web2", "web2"), ("--to web1 --to web3", "web3"),
                               ("--to web[1-3] --except web3", "web2"), ("--to role=web", None), ("--to web*", None),
                               ("--to web1 --to role=db", None), ("--to web1 --to web2 --one", None)):
            with self.subTest(words):
                done = db.command("ask", "t", *words.split())
                self.assertEqual((done.returncode, done.stdout), (1 if missing else 0, "web1:\n"), done.stderr)
                self.assertEqual(done.stderr.endswith(f"gave no reply: {missing}\n"), bool(missing), done.stderr)

    def test_more_hosts_than_a_letter_has_words(self):
        first, second = self.network_of("first", "second")
        # Keys of hosts that have yet to join get the words before those of known hosts.
        strangers = [letter * 51 + "a" for letter in "bcdefghijklmnopq"]
        keep(first, b"for many", to=[*strangers, "second"])
        with second.api() as api:
            api.call("subscribe", topics=["t"], since=60)
            head, payload = api.next_event("message")
        self.assertEqual((payload, sorted(head["to"])), (b"for many", sorted([*strangers, key_of(second)])))
        eventually(lambda: kept(first)[0]["waiting"] == [], "the receipt")
        self.assertEqual((len(kept(first)[0]["to"]), kept(first)[0]["for_here"]), (17, False))

    def test_persistent_tags(self):
        host = self.daemon("web1").start()
        self.assertEqual(host.command("tags", "set", "--persist", "role=web", "zone=a b").stderr, "")
        host.stop(signal.SIGKILL)
        self.assertEqual(host.start().call("tags")["tags"], {"role": "web", "zone": "a b"})
        host.command("tags", "remove", "zone")
        host.stop(signal.SIGKILL)
        self.assertEqual(host.start().call("tags")["tags"], {"role": "web"})

    def test_a_dead_host_is_named_after_all_have_restarted_until_it_is_forgotten(self):
        ops, web1, web2 = hosts = self.tagged(ops="role=ops", web1="role=web", web2="role=web")
        for host in (ops, web1):
            roll = host.state / "hosts"
            eventually(lambda roll=roll: roll.exists() and b"web2\x01\x04role\x03web" in roll.read_bytes(), "the roll")
        for host in hosts:
            host.process.kill()
        for host in hosts:
            host.stop(signal.SIGKILL)
        ops.start()
        come_back(web1, ops)
        web1.call("tags.set", tags=["role=web"])
        eventually(lambda: selected(ops, "role=web") == {"web1": "alive", "web2": "failed"}, "web1 to be back")
        self.assertNotIn("web2", ops.members())
        self.assertRegex(ops.command("ask", "t", "--to", "role=web", "--dry-run").stdout, r"web2 +offline")
        self.assertRegex(ops.command("members", "--to", "web*").stdout, r"web2 .* failed .* role=web")
        for words in (["ask", "t"], ["ask", "t", "--to", "web2"]):
            done = ops.command(*words)
            self.assertEqual(done.returncode, 1)
            self.assertIn("offline, so not asked: web2 (failed)", done.stderr)
        self.assertEqual(ops.command("publish", "--to", "web2", "t", "would be lost").returncode, 1)

        web1.stop()  # it hears of it only when it is back
        self.assertEqual(ops.command("forget", "web2").returncode, 0)
        self.assertNotIn("web2", selected(ops))
        come_back(web1, ops)
        eventually(lambda: "web2" not in selected(web1), "web1 to forget it too")
        ops.stop()
        self.assertNotIn("web2", selected(ops.start()))

    def test_a_reinstalled_host_gets_what_was_kept_for_its_name_once_it_is_accepted(self):
        ops, web = self.network_of("ops", "web1")
        former = key_of(web)
        keep(ops, b"done before", to=["web1"])
        eventually(lambda: kept(ops)[0]["waiting"] == [], "the receipt")
        switch_off(web, ops)
        keep(ops, b"by key", to=[former])
        keep(ops, b"by name", to=["web1"])
        keep(ops, b"by pattern", to=["web*"])

        shutil.rmtree(web.state)
        web.start().call("network.join", token=ops.call("network.token")["token"])
        link(web, ops)
        eventually(lambda: len(ops.call("members")["members"]) == 3, "the new key")
        self.assertIn(former, [host["id"] for host in ops.call("select")["hosts"]])
        keep(ops, b"for all")
        self.assertEqual(read(web, b"for all"), [b"for all"])
        eventually(lambda: [one["waiting_ids"] for one in kept(ops)][-3:] == [[former], [former], []],
                   "only what names the old key to wait for it")

        ops.call("network.accept", member=key_of(web))
        reply = ops.call("select")
        self.assertEqual([host["id"] for host in reply["hosts"]], [key_of(ops), key_of(web)])
        self.assertEqual([(one["id"], one["by"]) for one in reply["replaced"]], [(former, key_of(web))])
        self.assertEqual(read(web, b"by pattern"), [b"by name", b"by pattern"])
        eventually(lambda: not any(one["waiting"] for one in kept(ops)), "the receipt of the new key")


if __name__ == "__main__":
    unittest.main(verbosity=2)
