"""`hearsay share --sealed`, and what local users can make hearsay-files do."""
import contextlib
import hashlib
import json
import os
import pathlib
import shutil
import socket
import ssl
import stat
import struct
import subprocess
import threading
import unittest

from support import machine
from support.harness import Case, alive
from support.sharing import MIB, PIECE, SharingCase, noise
from support.sharing_accounts import TOPIC, USERS, as_user, start_hosts, use_private_accounts
from support.waiting import PATIENCE, eventually


def can_read(user, path):
    return subprocess.run([*as_user(user), "cat", path], capture_output=True, check=False).returncode == 0


def modes(top):
    return {stat.S_IMODE(path.stat().st_mode) for path in [top, *top.rglob("*")]}


def new_marker():
    return "marker-" + os.urandom(12).hex()


class Guest:
    """Speaks the transfer protocol in the place of a member's service."""

    def __init__(self, folder):
        machine.require("openssl")
        self.pem = f"{folder}/guest-{os.urandom(4).hex()}.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=guest",
                        "-keyout", f"{self.pem}.key", "-out", self.pem], check=True, capture_output=True)
        self.key = hashlib.sha256(ssl.PEM_cert_to_DER_cert(pathlib.Path(self.pem).read_text())).hexdigest()

    def context(self, protocol):
        context = ssl.SSLContext(protocol)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.load_cert_chain(self.pem, f"{self.pem}.key")
        return context

    def verdict(self, host, wanted):
        """Of a request for piece 0; None if the connection is not accepted."""
        [port] = [int(each["value"].split()[0]) for each in host.daemon.call("get", keys=[TOPIC])["values"]
                  if each["host"] == host.key]
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), PATIENCE) as plain, \
                self.context(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(plain) as stream:
            stream.sendall(b"\3" + wanted + struct.pack("<I", 0))
            return next(iter(stream.recv(33)), None)
        return None

    def collect_requests(self, listener, requests):
        """Answers each with "no", until the listener is shut down."""
        context = self.context(ssl.PROTOCOL_TLS_SERVER)
        with contextlib.suppress(OSError):
            while True:
                plain = listener.accept()[0]
                with contextlib.suppress(OSError), plain, context.wrap_socket(plain, server_side=True) as stream:
                    requests.append(stream.recv(37)[1:33])
                    stream.sendall(bytes(33))


def transfer_id(record):
    offer = record["offer"]
    return hashlib.sha256(b"hearsay/v1/sealed-share" + bytes.fromhex(offer["root"] + offer["salt"]) +
                          record["message"].encode()).digest()


class Sealed(unittest.TestCase):
    """One network: alpha sends, beta and gamma receive, and `other` is a member that is no recipient."""

    original = SharingCase.original
    assert_has = SharingCase.assert_has
    assert_refused = SharingCase.assert_refused

    @classmethod
    def setUpClass(cls):
        network = Case()
        network.setUp()
        cls.folder = network.folder
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.addClassCleanup(lambda: [daemon.stop() for daemon in network.daemons])
        network.addCleanup = cls.addClassCleanup
        cls.hosts = cls.alpha, cls.beta, cls.gamma, cls.other = start_hosts(network, "alpha", "beta", "gamma", "other")

    def setUp(self):
        self.name = new_marker()

    def seal(self, original, *hosts, more=()):
        return self.alpha.run("share", original, "--sealed", *(f"--to={host.key}" for host in hosts), *more)

    def share_sealed(self, original, *hosts, more=()):
        done = self.seal(original, *hosts, more=more)
        self.assertEqual(done.returncode, 0, done)
        return done.stdout

    def configure(self, host, **keys):
        self.addCleanup(host.configure, **{key: host.keys.get(key) for key in keys})
        host.configure(**keys)

    def stop_service(self, host):
        host.kill()
        self.addCleanup(lambda: host.service.poll() is None or host.start())
        eventually(lambda: all(each["host"] != host.key for each in host.daemon.call("get", keys=[TOPIC])["values"]),
                   "its value to end")

    def let_guest_be(self, host, guest, port=1):
        self.stop_service(host)
        api = host.daemon.api()
        self.addCleanup(api.close)
        api.call("set", key=TOPIC, value=f"{port} {guest.key}", while_connected=True)

    def wait_until_all_is_relayed(self):
        self.alpha.do("share", self.original(os.urandom(4).hex()), "--to", self.other.key)

    def test_no_bystander_has_the_marker_unless_it_is_unsealed(self):
        image = self.original(self.name, self.name.encode() + noise(3 * PIECE))
        self.assertIn("2 hosts have it", self.share_sealed(image, self.beta, self.gamma))
        for host in (self.beta, self.gamma):
            self.assert_has(host, image)
        root = self.beta.record(self.name)["offer"]["root"]
        self.share_sealed(self.original(self.name, self.name.encode()), self.beta)
        self.assertEqual(self.beta.do("files", "--remove", self.name), f"{self.name}: removed on 1 host\n")
        self.assertIn("removed on 2 hosts, 1 did not", self.alpha.do("files", "--remove", self.name, "--everywhere"))
        self.assertNotIn(self.name, self.gamma.names())
        self.alpha.do("files", "--remove", self.name, "--everywhere")
        self.wait_until_all_is_relayed()
        self.assertEqual(self.other.places_with(self.name) | self.other.places_with(root), set())
        self.assertNotIn("state", self.beta.places_with(self.name))

        self.alpha.do("share", image, "--to", self.beta.key)
        eventually(lambda: self.other.places_with(self.name) == {"state"}, "the plain offer on the bystander's disk")
        self.alpha.do("share", image)
        self.assertEqual(self.other.places_with(self.name), {"state", "files", "log", "replies"})

    def test_a_removal_is_sealed_after_the_sender_has_dropped_its_copy(self):
        self.share_sealed(self.original(self.name, b"secret"), self.beta)
        self.alpha.do("withdraw", self.alpha.file(self.name)["message"])
        eventually(lambda: not self.alpha.file(self.name), "the sender's copy to go")
        self.alpha.kill()
        self.alpha.start()
        self.assert_refused(self.alpha.run("share", self.original(self.name)), "was shared sealed: add --sealed")
        self.assertIn("removed on 1 host", self.alpha.do("files", "--remove", self.name, "--everywhere"))
        self.assertNotIn(self.name, self.beta.names())
        self.wait_until_all_is_relayed()
        self.assertEqual(self.other.places_with(self.name), set())

    def test_a_removal_is_sealed_on_a_recipient_that_has_refused_the_file(self):
        self.configure(self.gamma, senders=None)
        self.assert_refused(self.seal(self.original(self.name), self.beta, self.gamma), "gamma: takes no files")
        self.gamma.do("files", "--remove", self.name, "--everywhere")
        self.assertNotIn(self.name, self.beta.names())
        self.wait_until_all_is_relayed()
        self.assertEqual(self.other.places_with(self.name), set())

    def test_only_recipients_are_served(self):
        self.share_sealed(self.original(self.name, b"secret"), self.beta, self.gamma)
        self.alpha.do("share", self.original("for all", b"plain"))
        record = self.beta.record(self.name)
        plain_root = bytes.fromhex(self.beta.record("for all")["offer"]["root"])
        for member, expected in ((self.other, 0), (self.gamma, 1)):
            guest = Guest(self.folder)
            self.let_guest_be(member, guest)
            for holder in (self.alpha, self.beta):
                eventually(lambda: guest.verdict(holder, plain_root) == 1, "the guest to count as that member")
                self.assertEqual(guest.verdict(holder, transfer_id(record)), expected)
                self.assertEqual(guest.verdict(holder, bytes.fromhex(record["offer"]["root"])), 0)

    def test_only_recipients_are_dialled(self):
        self.stop_service(self.beta)
        self.share_sealed(self.original(self.name, b"secret"), self.beta, more=["--no-wait"])
        self.alpha.do("share", self.original("control", b"plain"), "--to", self.beta.key, "--no-wait")
        self.alpha.wait_for("control")
        self.stop_service(self.alpha)
        guest, requests, listener = Guest(self.folder), [], socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)
        self.addCleanup(listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=guest.collect_requests, args=(listener, requests), daemon=True).start()
        self.let_guest_be(self.other, guest, listener.getsockname()[1])
        self.beta.start()
        self.beta.wait_for(self.name, "coming")
        eventually(lambda: len(requests) >= 4, "requests for the plain share")
        self.assertEqual(set(requests), {bytes.fromhex(self.alpha.record("control")["offer"]["root"])})

    def test_answers_do_not_show_that_it_exists(self):
        self.share_sealed(self.original(self.name, b"secret"), self.beta)
        about = {"message": self.beta.file(self.name)["message"], "name": self.name, "version": 1}
        self.assertEqual(self.alpha.ask(self.beta, about, "ask.sealed")["state"], "whole")
        self.assertEqual(self.other.ask(self.beta, about, "ask.sealed"), {"sealed": True, "state": "unheard"})
        self.assertEqual(self.alpha.ask(self.beta, about), {"state": "unheard"})

        self.configure(self.beta, senders=[self.alpha.key])
        for name in (self.name, "unused"):
            message = self.other.daemon.call("publish", json.dumps(
                {"format": 1, "name": name, "version": 1, "remove": True}).encode(), topic=TOPIC, to=[self.beta.key])
            self.assertEqual(self.other.ask(self.beta, {**about, "name": name, **message})["state"], "refused")

    def test_a_plain_share_of_its_name_lands_open_and_reuses_nothing(self):
        data = noise(4 * PIECE, 7)
        image = self.original(self.name, data)
        self.share_sealed(image, self.beta)
        before = self.alpha.sent()
        self.share_sealed(self.original(self.name, data + b"more"), self.beta)
        self.assertLess(self.alpha.sent() - before, PIECE, "an update for the same hosts reuses blocks")

        self.assert_refused(self.beta.run("share", image), "was shared sealed: add --sealed")
        before = self.other.sent()
        self.other.do("share", image, "--to", self.beta.key)
        self.assertGreater(self.other.sent() - before, 4 * PIECE)
        self.assertEqual(modes(self.beta.folder / self.name), {0o644})
        self.share_sealed(self.original(self.name, b"secret again"), self.beta)
        self.assertEqual(modes(self.beta.folder / self.name), {0o600})

    def test_offers_that_are_not_what_they_claim_get_nothing(self):
        self.share_sealed(self.original(self.name, b"secret"), self.beta, self.gamma)
        offer = {**self.beta.record(self.name)["offer"], "name": "claimed"}

        def send(op, **changes):
            self.other.daemon.call(op, json.dumps({**offer, **changes}).encode(), topic=TOPIC, to=[self.beta.key])
        send("publish")
        send("publish.sealed", format=1)
        # With the right hashes, a recipient could get the pieces from another one and pass them on.
        send("publish", format=1, name="copy")
        send("publish.sealed", name="sealed copy")
        self.beta.wait_for("sealed copy", "coming")
        self.other.do("share", self.original("afterwards"), "--to", self.beta.key)
        self.assertEqual([self.beta.file(name)["bytes_here"] for name in ("copy", "sealed copy")], [0, 0])
        self.assertEqual(self.beta.file("claimed"), {})
        self.assertFalse({"claimed", "copy", "sealed copy"} & set(self.beta.names()))
        self.assertRegex(self.beta.daemon.log, r"offer from other \(key \w{16}, user root\): it is not sealed as")
        for name in ("copy", "sealed copy"):
            self.beta.do("files", "--remove", name)

    def test_it_is_closed_everywhere_and_follows_the_group(self):
        top = self.original(f"{self.name}/deep/key", noise(MIB)).parents[1]
        self.original(f"{self.name}/run").chmod(0o755)
        self.configure(self.beta, rate="128KiB")
        self.share_sealed(top, self.beta, more=["--no-wait"])
        self.beta.wait_for_bytes(self.name, PIECE)
        for host in (self.alpha, self.beta):
            [part] = [part for part in host.parts() if (part / "deep").exists()]
            self.assertEqual(modes(part), {0o600, 0o700})
        self.beta.configure(rate=0)
        self.beta.wait_for(self.name)
        landed = self.beta.folder / self.name
        self.assert_has(self.beta, top)
        self.assertEqual((modes(landed), can_read("ann", landed / "deep/key")), ({0o600, 0o700}, False))

        self.configure(self.beta, group="secrets")
        eventually(lambda: modes(landed) == {0o640, 0o750}, "the group to get access")
        self.assertEqual([can_read(user, landed / "deep/key") for user in ("ann", "bob")], [True, False])
        self.assertRegex(self.beta.run_as("ann", "files").stdout, rf"{self.name} .* whole \(sealed\)")
        listed = self.beta.run_as("bob", "files").stdout
        self.assertIn("shown only to root and files.group", listed)
        self.assertNotIn(self.name, listed)

        self.beta.configure(group="others")
        eventually(lambda: modes(landed) == {0o600, 0o700}, "the former group to lose access")
        self.assert_refused(self.seal(self.original("second", b"2"), self.beta), "usermod -aG others _hearsay-files")
        self.assertNotIn("second", self.beta.names())
        self.beta.configure(group="secrets")
        self.beta.wait_for("second")
        self.assertEqual((modes(self.beta.folder / "second"), can_read("ann", self.beta.folder / "second")),
                         ({0o640}, True))

    def test_an_offline_recipient_gets_it_from_another(self):
        self.gamma.switch_off()
        eventually(lambda: "gamma" not in alive(self.alpha.daemon), "gamma to be gone")
        image = self.original(self.name, noise(2 * PIECE))
        self.assertIn("1 host has it, 1 is off and gets it when back (gamma)",
                      self.share_sealed(image, self.beta, self.gamma))
        self.stop_service(self.alpha)
        self.gamma.switch_on(self.beta)
        self.gamma.wait_for(self.name)
        self.assert_has(self.gamma, image)
        self.assertEqual(modes(self.gamma.folder / self.name), {0o600})
        eventually(lambda: "gamma" in alive(self.alpha.daemon), "gamma to be back")

    def test_recipients_must_be_proved(self):
        image = self.original(self.name)
        self.assert_refused(self.alpha.run("share", image, "--sealed"), "--sealed needs recipients", code=2)
        for word in ("app=web", "other"):
            self.assert_refused(self.alpha.run("share", image, "--sealed", "--to", word), word)
        self.assertEqual(self.alpha.file(self.name), {})

    def test_only_who_may_publish_can_store_or_remove_and_the_log_names_them(self):
        self.alpha.configure_api('publishers = ["ann"]\n')
        self.addCleanup(self.alpha.configure_api, "")
        self.configure(self.gamma, senders=None)
        image = self.original(self.name, b"of ann")
        self.assertIn("2 hosts have it, 1 cannot", self.alpha.run_as(
            "ann", "share", image, "--sealed", *(f"--to={host.key}" for host in self.hosts[:3])).stdout)
        drafts = set(self.alpha.folder.glob(".hearsay/shares/*"))
        for words in (["share", image, "--as", "of bob"], ["files", "--remove", self.name]):
            self.assert_refused(self.alpha.run_as("bob", *words), "publishers")
        for op in ("share", "remove"):
            reply = self.alpha.desk_as("bob", {"op": op, "name": "of bob", "room": MIB, "ticket": "1"})
            self.assertIn("has not confirmed that you may publish", reply["error"])
        self.assertLessEqual(set(self.alpha.folder.glob(".hearsay/shares/*")), drafts)
        done = self.alpha.run_as("ann", "files", "--remove", self.name, "--everywhere")
        self.assertIn("removed on 2 hosts", done.stdout)
        for host, verdict in ((self.beta, "accepted"), (self.gamma, "refused")):
            for what in ("share", "removal"):
                self.assertRegex(host.daemon.log,
                                 rf"sealed {what} \w+/0 from alpha \(key {self.alpha.key[:16]}, user ann\): {verdict}")

    def test_no_log_has_the_name_also_if_there_is_a_problem(self):
        (self.gamma.folder / self.name).touch()
        self.assert_refused(self.seal(self.original(self.name), self.beta, self.gamma), "was not put there by hearsay")
        self.assertIn(f"sealed share {self.gamma.file(self.name)['message']} from alpha", self.gamma.daemon.log)
        self.alpha.run("files", "--remove", self.name, "--everywhere")
        self.assertEqual([host.name for host in self.hosts if self.name in host.daemon.log], [])

    def test_a_removal_reaches_those_who_have_an_earlier_unsealed_version(self):
        image = self.original(self.name, b"shared by mistake")
        self.alpha.do("share", image)
        self.assertIn("the earlier version was not sealed", self.seal(image, self.alpha, self.beta).stderr)
        self.assertNotIn("not sealed", self.seal(image, self.alpha, self.beta).stderr)
        self.assert_refused(self.alpha.run("share", image), "was shared sealed: add --sealed")
        self.alpha.do("files", "--remove", self.name, "--everywhere")
        self.assertEqual([host.name for host in self.hosts if self.name in host.names()], [])

    def test_a_default_acl_of_the_folder_lets_nobody_else_read_it(self):
        entries = [(1, 7, -1), (2, 5, USERS["bob"]), (4, 5, -1), (16, 5, -1), (32, 0, -1)]  # setfacl -d -m u:bob:rx
        acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
        shares = self.beta.folder / ".hearsay/shares"
        try:
            os.setxattr(shares, "system.posix_acl_default", acl)
        except OSError:
            self.skipTest("this file system has no ACLs")
        self.addCleanup(os.removexattr, shares, "system.posix_acl_default")
        self.configure(self.beta, group="secrets")
        self.share_sealed(self.original(self.name, b"secret"), self.beta)
        self.assertEqual([can_read(user, self.beta.folder / self.name) for user in ("ann", "bob")], [True, False])


class SealedAfterBan(SharingCase):
    def test_it_is_removed_from_the_other_recipients(self):
        alpha, beta, gamma = start_hosts(self, "alpha", "beta", "gamma")
        alpha.do("share", self.original("key", b"secret"), "--sealed", "--to", beta.key, "--to", gamma.key)
        alpha.daemon.call("network.ban", member=gamma.key)
        done = alpha.run("files", "--remove", "key", "--everywhere")
        self.assertEqual((done.returncode, beta.names()), (0, []), done)
        self.assertIn(f"{gamma.key} was a recipient and is no longer a member", done.stderr)


if __name__ == "__main__":
    machine.main(prepare=use_private_accounts)
