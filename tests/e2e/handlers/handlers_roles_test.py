"""Handlers that ask for a role, and publishers that the daemon has only just met."""
import unittest

from support.handlers import HandlersCase
from support.waiting import eventually


class Roles(HandlersCase):
    def test_a_host_that_was_not_listed_a_moment_ago_has_its_roles(self):
        alpha, = self.network_of("alpha")
        token = alpha.call("network.invite", roles=["ops"])["token"]
        beta = self.daemon("beta").start()
        handlers = self.handlers_at(alpha)
        handlers.write("all", 'echo "all $(cat)" >> $OUT')
        handlers.write("ops", 'echo "ops $(cat)" >> $OUT', publisher="@ops")
        handlers.start()
        alpha.call("publish", b"alpha", topic="t")
        eventually(handlers.lines, "the service to cache the roles, without beta")
        beta.call("network.join", token=token, seeds=[alpha.address()])
        eventually(lambda: all(any(host["roles"] for host in daemon.call("network.rules")["hosts"])
                               for daemon in (alpha, beta)), "beta's role")
        beta.call("publish", b"beta", topic="t")
        eventually(lambda: len(handlers.lines()) == 3, "both handlers to run for beta")
        self.assertEqual(sorted(handlers.lines()), ["all alpha", "all beta", "ops beta"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
