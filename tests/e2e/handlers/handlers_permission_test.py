"""A handler's permission is checked again when its command starts, and unknown means wait."""
import getpass
import json
import subprocess
import unittest

from support.bad_days import link
from support.handlers import HandlersCase, set_role
from support.waiting import PATIENCE, eventually

WEEK = 7 * 86400
GATED = 'echo "$(cat)" >> $OUT; until [ -e $OUT.gate ]; do sleep 0.05; done'


class Permission(HandlersCase):
    def two_hosts(self, config=""):
        """alpha keeps the network and has the role ops; beta has the handlers."""
        self.a, self.b = self.network_of("alpha", "beta", config=config)
        set_role(self.a, "alpha", "ops", self.b)
        self.handlers = self.handlers_at(self.b)

    def open_gate(self):
        self.handlers.ran.with_suffix(".gate").touch()

    def expect(self, name, key, count):
        eventually(lambda: self.handlers.has_count(name, key, count), f"{name} to have {count} {key}")

    def announce_file(self, number):
        """As hearsay-files does for a file from alpha that is complete."""
        share = self.b.folder.parent / f"files/.hearsay/shares/{number}"
        share.mkdir(parents=True)
        (share / "record").write_text(json.dumps({
            "notice": "", "state": "whole", "publisher": self.a.call("key")["node"], "label": "alpha",
            "name": f"file{number}"}))
        self.b.call("publish", str(number).encode(), topic="hearsay/files/whole")

    def test_nothing_that_waits_starts_after_its_role_is_revoked(self):
        self.two_hosts(f'[files]\nfolder = "{self.folder}/files"\n')
        self.handlers.write("job", GATED, "answer = true", publisher="@ops")
        self.handlers.write("once", GATED, "once = true", topic="once", publisher="@ops")
        self.handlers.write_file("file", f'[[on]]\nfile = "*"\nfrom = ["@ops"]\nuser = "{getpass.getuser()}"\n'
                                         f'run = ["{self.b.folder}/job.sh"]\n')
        self.handlers.start()
        for text in (b"first", b"late"):
            self.a.call("publish", text, topic="t")
            self.a.call("publish", text, topic="once")
        self.announce_file(1)
        self.announce_file(2)
        eventually(lambda: len(self.handlers.lines()) == 3, "each handler to be busy")
        before = self.handlers.lines()
        self.a.call("publish", b"late", topic="t", lifetime=WEEK)
        with subprocess.Popen(self.a.command_line("ask", "t", "--to", "beta", "--timeout", "30s"), text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as asker:
            self.addCleanup(asker.kill)
            for name, count in (("job", 3), ("once", 1), ("file", 1)):
                self.expect(name, "waiting", count)
            set_role(self.a, "alpha", "ops", self.b, on=False)
            self.open_gate()
            self.assertIn("no handler of this host answers alpha", asker.communicate(timeout=PATIENCE)[0])
        for name, count in (("job", 3), ("once", 1), ("file", 1)):
            self.expect(name, "denied", count)
        self.assertEqual(self.handlers.lines(), before)
        self.assertRegex(self.handlers.log, rf"\.toml: denied .* of alpha \({self.a.call('key')['node']}\): .*`from`")
        self.assertIn("job.toml: 3 denied, the last from alpha", self.handlers.shown().stderr)

        # The kept message is sent again to a service whose place the daemon has lost.
        set_role(self.a, "alpha", "ops", self.b)
        self.handlers.stop()
        self.b.stop()
        (self.b.state / "readers").unlink()
        link(self.b.start(), self.a)
        self.handlers.start()
        self.a.call("publish", b"again", topic="t", lifetime=WEEK)
        eventually(lambda: "again" in self.handlers.lines(), "a new message to run")
        self.assertEqual(self.handlers.lines(), before + ["again"])

    def test_a_new_acl_and_a_ban_stop_what_waits(self):
        self.a, self.b, gamma = self.network_of("alpha", "beta", "gamma")
        self.handlers = self.handlers_at(self.b)
        self.handlers.write("job", GATED, topic="*")
        self.handlers.start()
        self.a.call("publish", b"first", topic="t")
        eventually(self.handlers.lines, "the handler to be busy")
        self.a.call("publish", b"limited", topic="limited")
        gamma.call("publish", b"banned", topic="t")
        self.a.call("publish", b"last", topic="t")
        self.expect("job", "waiting", 3)
        self.a.call("network.allow", topic="limited", roles=["db"])
        self.a.call("network.ban", member="gamma")
        eventually(lambda: (rules := self.b.call("network.rules"))["topics"]
                   and any(host["standing"] == "out" for host in rules["hosts"]), "beta to hear of both")
        self.open_gate()
        self.expect("job", "denied", 2)
        self.expect("job", "runs", 2)
        self.assertEqual(self.handlers.lines(), ["first", "last"])

    def test_a_host_that_was_off_waits_to_hear_of_revocations_but_runs_its_own_messages(self):
        self.two_hosts("[discovery]\nbeacon = false\nremember = false\n")
        set_role(self.a, "alpha", "db", self.b)
        self.handlers.write("job", GATED, publisher='@ops", "beta')
        self.handlers.write("db", GATED, topic="db", publisher="@db")
        self.handlers.start()
        for text, topic in ((b"first", "t"), (b"revoked", "t"), (b"first", "db"), (b"allowed", "db")):
            self.a.call("publish", text, topic=topic, lifetime=WEEK)
        self.expect("job", "waiting", 1)
        self.expect("db", "waiting", 1)
        self.b.stop()
        self.open_gate()
        eventually(lambda: "job.toml: 1 waiting for permission: hearsayd does not answer"
                   in self.handlers.shown().stderr, "the wait to be shown")
        set_role(self.a, "alpha", "ops", on=False)
        (self.b.state / "seeds").unlink(missing_ok=True)
        self.b.start().call("publish", b"own", topic="t")
        eventually(lambda: "own" in self.handlers.lines(), "its own message to pass those that wait", 10)
        self.assertIn("db.toml: 1 waiting for permission: hearsayd has not yet compared", self.handlers.shown().stderr)
        self.assertEqual(self.handlers.lines(), ["first", "first", "own"])
        link(self.b, self.a)
        self.expect("job", "denied", 1)
        self.expect("db", "runs", 2)
        self.assertEqual(self.handlers.lines(), ["first", "first", "own", "allowed"])

    def test_a_host_named_like_a_key_prefix_does_not_match_it(self):
        alpha, = self.network_of("alpha")
        prefix = alpha.call("key")["node"][:16]
        namesake = self.daemon(prefix).start()
        namesake.call("network.join", token=alpha.call("network.token")["token"], seeds=[alpha.address()])
        eventually(lambda: prefix in alpha.members(), "the namesake to join")
        self.handlers = self.handlers_at(alpha)
        self.handlers.write("job", 'echo "$(cat)" >> $OUT', publisher=prefix)
        self.handlers.start()
        namesake.call("publish", b"namesake", topic="t")
        self.expect("job", "denied", 1)
        alpha.call("publish", b"alpha", topic="t")
        eventually(self.handlers.lines, "the owner of the key to be served")
        self.assertEqual(self.handlers.lines(), ["alpha"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
