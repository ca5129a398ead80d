"""An ACL such as deploy/#, which releases up to 0.6.0 have stored, closes what it may mean."""
import hashlib
import shlex
import unittest

from support.api import Refused
from support.harness import Case
from support.waiting import eventually

# A stored pattern, topics that it closes, and topics that stay open.
ACLS = (("deploy/#", ["deploy/#", "deploy/web", "deploy/web/1", "deploy"], ["deployed", "build/web"]),
        ("orders.>", ["orders.new"], ["orders"]),
        ("+/status", ["web/status"], ["web/load"]),
        ("a/*, b", ["a/x", "b"], ["c"]))


class StoredAcl(Case):
    keeps_ports = True

    def store(self, host, pattern):
        """This release refuses to make such an ACL, but does not verify the file of its own decisions again."""
        placeholder = "?" * len(pattern)
        host.call("network.allow", topic=placeholder, roles=["ops"])
        host.stop()
        file = host.state / "decisions"
        head, _, content = file.read_bytes().partition(b"\n")
        content = content.replace(placeholder.encode(), pattern.encode())
        digest = hashlib.blake2b(content, digest_size=32).hexdigest()[:16]
        file.write_bytes(head[:-16] + digest.encode() + b"\n" + content)
        host.start()

    def test_it_closes_what_it_may_mean_and_check_fails_until_it_is_replaced(self):
        for number, (pattern, closed, left_open) in enumerate(ACLS):
            with self.subTest(pattern):
                host, = self.network_of(f"alpha{number}")
                self.store(host, pattern)
                for topic in left_open:
                    host.call("publish", b"x", topic=topic)
                for topic in closed:
                    self.assertRaisesRegex(Refused, "^no_role", host.call, "publish", b"x", topic=topic)
                    self.assertRaisesRegex(Refused, "^no_role", host.call, "set", key=topic, value="x")
                host.call("network.role", member=host.name, name="ops")
                for topic in closed:
                    host.call("publish", b"x", topic=topic)

                checked = host.command("check", "--members", "1")
                self.assertEqual((checked.returncode, pattern in checked.stdout), (1, True), checked.stdout)
                finding, = (one for one in host.call("status")["findings"] if one["code"] == "doubtful_acl")
                for line in finding["commands"]:
                    words = shlex.split(line, comments=True)
                    host.command(*words[words.index("network"):], check=True)
                eventually(lambda h=host: h.command("check", "--members", "1").returncode == 0, "check to pass")
                host.command("network", "role", "ops", host.name, "--remove", check=True)
                self.assertRaisesRegex(Refused, "^no_role", host.call, "publish", b"x", topic=closed[-1])


if __name__ == "__main__":
    unittest.main(verbosity=2)
