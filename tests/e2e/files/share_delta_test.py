"""What travels when a share is updated. The sizes of larger edits are in the unit tests and the benchmark."""
import unittest

from support.sharing import MIB, SharingCase, noise


class Delta(SharingCase):
    def test_moved_data_is_not_sent_again_unless_a_new_recipient_must_not_have_it(self):
        hosts = alpha, beta, gamma = self.hosts(alpha={}, beta={}, gamma={})

        def sent_for(original, *words):
            before = sum(host.sent() for host in hosts)
            alpha.do("share", original, *words)
            self.assert_has(beta, original)
            return sum(host.sent() for host in hosts) - before

        data = noise(MIB)
        site = self.original("site/old/image", data).parent.parent
        sent_for(site)
        (site / "old").rename(site / "new")
        self.original("site/new/image", b"x" + data)
        self.assertLess(sent_for(site), MIB // 20)
        self.assert_has(gamma, site)

        sealed = ["--sealed", "--to", beta.daemon.call("key")["node"]]
        sent_for(self.original("secret", noise(MIB, 2)), *sealed)
        self.assertLess(sent_for(self.original("secret", b"x" + noise(MIB, 2)), *sealed), MIB // 20)
        # Gamma could serve beta, and would learn from its requests what the old version has.
        wider = [*sealed, "--to", gamma.daemon.call("key")["node"]]
        self.assertGreater(sent_for(self.original("secret", b"xy" + noise(MIB, 2)), *wider), 2 * MIB)

        self.assert_refused(alpha.run("share", "/proc/version"), "share a copy made with cat")
        self.assertEqual(beta.names(), ["secret", "site"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
