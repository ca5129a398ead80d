"""When hearsay-files checks files.senders, and what counts there in a network that is not trusted."""
import subprocess

from support import machine
from support.harness import alive
from support.sharing import MIB, PIECE, FileHost, SharingCase, noise
from support.sharing_accounts import Host, as_user, start_hosts, use_private_accounts
from support.uids import note_untrusted_change
from support.waiting import eventually


class Permission(SharingCase):
    def test_the_service_works_under_an_account_that_a_table_names(self):
        alpha, beta = start_hosts(self, "alpha", "beta")
        beta.kill()
        beta.configure_api('[[api.topic]]\nmatch = "hearsay/files"\nread = ["ann"]\nwrite = ["ann"]\n')
        subprocess.run(["chown", "-R", "ann", beta.folder], check=True)
        FileHost.start(beta, *as_user("ann"))
        alpha.do("share", self.original("a", b"for ann"), "--to", "beta")
        self.assertEqual((beta.folder / "a").read_bytes(), b"for ann")
        eventually(lambda: beta.record("a")["notice"], "handlers to be told")

    def test_a_file_does_not_land_after_its_sender_has_lost_the_role(self):
        alpha, beta = start_hosts(self, "alpha", "beta")
        beta.configure(senders=["@ops"], rate="256KiB")
        alpha.daemon.call("network.role", member="alpha", name="ops")
        alpha.do("share", self.original("a", noise(4 * MIB)), "--no-wait")
        beta.wait_for_bytes("a", PIECE)
        alpha.daemon.call("network.role", member="alpha", name="ops", on=False)
        eventually(lambda: all("ops" not in host["roles"] for host in beta.daemon.call("network.rules")["hosts"]),
                   "beta to know")
        beta.configure(rate=0)
        beta.wait_for("a", "refused")
        self.assertEqual((beta.names(), beta.parts()), ([], []))

    def test_after_a_restart_a_transfer_waits_until_roles_are_compared(self):
        alpha, beta = start_hosts(self, "alpha", "beta")
        beta.configure(rate="256KiB")
        image = self.original("a", noise(4 * MIB))
        alpha.do("share", image, "--no-wait")
        beta.wait_for_bytes("a", PIECE)
        alpha.switch_off()
        beta.switch_off()
        beta.daemon.start()
        beta.configure(rate=0)
        beta.start()
        beta.wait_for("a", "waiting")
        self.assertIn("has not yet compared roles", beta.do("files"))
        self.assertEqual(len(beta.parts()), 1)
        alpha.switch_on(beta)
        beta.wait_for("a")
        self.assert_has(beta, image)

    def test_in_an_untrusted_network_only_keys_count(self):
        alpha, beta = start_hosts(self, "alpha", "beta")
        beta.configure(senders=["@ops", "*"])
        alpha.do("share", self.original("before"))
        stranger = self.daemon("stranger").start()
        token = stranger.call("network.create", name="elsewhere")["token"]
        stranger = Host(stranger)
        self.addCleanup(stranger.kill)
        stranger.start()
        stranger.daemon.call("network.role", member="stranger", name="ops")
        token_file = self.original("token", token.encode())
        for words in (["leave"], ["join", "--token-file", token_file, "--seed", stranger.daemon.address()]):
            self.assert_refused(beta.run_as("bob", "network", *words), "api.keepers")
            beta.do("network", *words)
        beta.kill()
        beta.daemon.stop()
        note_untrusted_change(beta.daemon.state, "bob")
        beta.daemon.start().call("connect", address=stranger.daemon.address())
        beta.start()
        eventually(lambda: "beta" in alive(stranger.daemon) and beta.answers(), "beta to be in the other network")
        sentence = beta.daemon.call("network.rules")["untrusted"]
        self.assert_refused(stranger.run("share", self.original("a")), f"takes no files from stranger: {sentence}")
        self.assertEqual(beta.names(), ["before"])
        beta.configure(senders=[stranger.key[:16]])
        beta.wait_for("a")

        beta.configure(senders=["@ops"])
        self.assert_refused(stranger.run("share", self.original("b")), sentence)
        beta.daemon.call("network.trust")
        beta.wait_for("b")

    def test_the_command_shows_the_warnings_of_the_daemon(self):
        alpha, _ = start_hosts(self, "alpha", "web1")
        done = alpha.run("share", self.original("a"), "--to", "web1", "--to", "web[1-2]")
        self.assertEqual((done.returncode, done.stderr.count("warning: no host matches web2")), (0, 1), done)


if __name__ == "__main__":
    machine.main(prepare=use_private_accounts)
