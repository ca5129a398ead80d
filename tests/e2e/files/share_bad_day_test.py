"""`hearsay share` when disks, hosts and files fail on the way."""
import contextlib
import hashlib
import json
import os
import pathlib
import signal
import socket
import ssl
import struct
import subprocess
import threading
import time
import unittest

from support import machine
from support.sharing import MIB, PIECE, SharingCase, noise, overwrite
from support.waiting import PATIENCE, eventually

SLOW = {"rate": "512KiB"}


class BadDay(SharingCase):
    def test_a_share_survives_a_crash_of_the_sender_right_after_the_command(self):
        alpha, beta = self.hosts(alpha={}, beta={})
        key = beta.daemon.call("key")["node"]
        beta.switch_off()
        eventually(lambda: alpha.daemon.members()["beta"]["state"] != "alive", "beta to be missed")
        originals = []
        for words in (["--to", "beta"], ["--to", "beta", "--no-wait"], ["--no-wait"], ["--sealed", "--to", key]):
            originals.append(self.original(f"file{len(originals)}", noise(4 * MIB, len(originals))))
            alpha.do("share", originals[-1], *words)
            alpha.kill()
            records = [json.loads(path.read_text()) for path in alpha.folder.glob(".hearsay/shares/*/record")]
            self.assertEqual([record["state"] for record in records], ["whole"] * len(originals), words)
            alpha.start()
        beta.switch_on(alpha)
        for original in originals:
            beta.wait_for(original.name)
            self.assert_has(beta, original)

    def test_after_a_loss_of_power_the_old_one_stands_and_what_is_sound_is_used(self):
        alpha, beta = self.hosts(alpha={}, beta={"rate": "1MiB"})
        alpha.do("share", self.original("a", b"old"))
        image = self.original("a", noise(8 * MIB))
        began = time.monotonic()
        alpha.do("share", image, "--no-wait")
        eventually(lambda: beta.file("a")["bytes_here"] >= 2 * MIB, "a quarter")
        beta.kill()
        self.assertGreater(time.monotonic() - began, 1.5, "files.rate does not hold")
        self.assertEqual((beta.folder / "a").read_bytes(), b"old")
        [part] = beta.parts()  # what had not reached the disk:
        overwrite(part, PIECE + 5, bytes(4096))
        os.truncate(part, 2 * MIB - 1)
        os.truncate(part.parent / "index", PIECE + 10)
        beta.configure(rate=0)
        before = alpha.sent()
        beta.start()
        beta.wait_for("a")
        self.assert_has(beta, image)
        self.assertLess(alpha.sent() - before, 7 * MIB)

    def test_sharing_again_uses_what_had_come(self):
        alpha, beta = self.hosts(alpha={}, beta={"rate": "1MiB"})
        image = self.original("a", noise(8 * MIB))
        alpha.do("share", image, "--no-wait")
        beta.wait_for_bytes("a", MIB)
        beta.kill()
        overwrite(image, 7 * MIB, b"new")
        alpha.do("share", image, "--no-wait")
        before = alpha.sent()
        beta.configure(rate=0)
        beta.start()
        beta.wait_for("a")
        self.assert_has(beta, image)
        self.assertLess(alpha.sent() - before, 7.5 * MIB)

    def test_the_only_one_who_has_the_rest_dies_and_comes_back(self):
        alpha, beta, gamma = self.hosts(alpha=SLOW, beta={}, gamma={})
        image = self.original("a", noise(4 * MIB))
        alpha.do("share", image, "--no-wait")
        beta.wait_for_bytes("a", PIECE)
        alpha.kill()
        eventually(lambda: time.sleep(0.5) or beta.file("a")["state"] == "stuck", "beta to say so", 3 * PATIENCE)
        self.assertIn("a: no online host has the rest", beta.do("files"))
        self.assertEqual(beta.names(), [])
        alpha.configure(rate=0)
        alpha.start()
        for host in (beta, gamma):
            host.wait_for("a")
            self.assert_has(host, image)

    def test_two_damaged_copies_make_a_good_one_and_who_is_found_out_mends_its_own(self):
        alpha, beta, gamma = self.hosts(alpha={}, beta={}, gamma={"senders": None})
        image = self.original("a", noise(MIB))
        alpha.run("share", image)
        overwrite(alpha.folder / "a", 2 * PIECE, b"rot")
        overwrite(beta.folder / "a", 5 * PIECE, b"rot")
        gamma.configure(senders=["*"])  # by now alpha knows its service, so gamma begins there
        gamma.wait_for("a")
        for host in (gamma, alpha, beta):
            host.wait_for("a")
        self.assert_has(gamma, image)
        self.assert_has(alpha, image)
        self.assertIn("damaged or changed on this disk", alpha.daemon.log)

    def test_a_file_that_changes_is_refused_while_it_is_read_and_harmless_later(self):
        alpha, beta = self.hosts(alpha={}, beta=None)
        image = self.original("a", noise(MIB))
        # The command has looked at the file when it asks who is there, and reads it when all have said.
        with beta.daemon.api() as api:
            api.call("answer", topics=["hearsay/files"])
            done = []
            command = threading.Thread(target=lambda: done.append(alpha.run("share", image)))
            command.start()
            question = api.next_event("question")[0]["question"]
            overwrite(image, 0, b"meanwhile")
            api.call("reply", b"", question=question)
        command.join()
        self.assert_refused(done[0], "changed while it was being read")
        eventually(lambda: not alpha.parts(), "the draft to go")
        shared = image.read_bytes()
        alpha.do("share", image, "--no-wait")
        image.write_bytes(b"later")
        beta.start()
        beta.wait_for("a")
        self.assertTrue((beta.folder / "a").read_bytes() == shared)

    def test_a_disk_that_fills_is_told_and_it_goes_on_when_there_is_room(self):
        apart = machine.unshare("--mount")
        alpha, beta = self.hosts(alpha=SLOW, beta=None)
        beta.folder.mkdir()
        beta.start(*apart, "sh", "-c", 'mount -t tmpfs -o size=6m none "$0" && exec "$@"', beta.folder)
        beta.folder = pathlib.Path(f"/proc/{beta.service.pid}/root{beta.folder}")
        image = self.original("a", noise(4 * MIB))
        alpha.do("share", image, "--no-wait")
        beta.wait_for_bytes("a", PIECE)
        with contextlib.suppress(OSError):
            (beta.folder / "other").write_bytes(bytes(6 * MIB))
        alpha.configure(rate=0)
        beta.wait_for("a", "stuck")
        self.assertIn("the disk is full", beta.file("a")["problem"])
        self.assert_refused(alpha.run("share", self.original("b", b"b")), "beta: the disk is full")
        self.assertEqual(beta.names(), ["other"])
        (beta.folder / "other").unlink()
        beta.wait_for("a")
        beta.wait_for("b")
        self.assert_has(beta, image)

    def test_a_banned_host_gets_nothing_more(self):
        alpha, beta = self.hosts(alpha=SLOW, beta={})
        alpha.do("share", self.original("a", noise(16 * MIB)), "--no-wait")
        beta.wait_for_bytes("a", PIECE)
        beta.daemon.process.send_signal(signal.SIGSTOP)  # so its service does not stop by itself
        alpha.daemon.call("network.ban", member="beta")
        alpha.answers()  # it has heard what came before
        sent = alpha.sent()
        time.sleep(1.5)
        self.assertLessEqual(alpha.sent(), sent + PIECE + 1)

    @machine.needs("openssl")
    def test_a_key_is_served_only_once_a_member_has_named_it(self):
        alpha, beta = self.hosts(alpha={}, beta=None)
        pem = f"{self.folder}/guest.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=guest",
                        "-keyout", f"{pem}.key", "-out", pem], check=True, capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.load_cert_chain(pem, f"{pem}.key")
        context.set_alpn_protocols(["hearsay-files/2"])
        with alpha.daemon.api() as api:
            api.call("subscribe", topics=["hearsay/files"])
            alpha.run("share", self.original("a", b"for members"))
            root = bytes.fromhex(json.loads(api.next_event("message")[1])["root"])
            port = int(api.call("get", keys=["hearsay/files"])["values"][0]["value"].split()[0])

        def fetch(piece):
            """As PROTOCOL.md has it: knock anyway, then ask."""
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), PATIENCE) as plain, \
                    context.wrap_socket(plain) as stream:
                stream.sendall(b"\3" + root + struct.pack("<IIB", 0, piece, 0))
                self.assertEqual(stream.selected_alpn_protocol(), "hearsay-files/2")
                return stream.recv(33)[:1] + stream.recv(100)
            return b""
        self.assertEqual(fetch(2), b"")
        key = hashlib.sha256(ssl.PEM_cert_to_DER_cert(pathlib.Path(pem).read_text())).hexdigest()
        beta.daemon.call("set", key="hearsay/files", value=f"{port} {key}")
        eventually(lambda: fetch(2) == b"\1for members\0", "the piece")
        self.assertLessEqual(len(fetch(0xffffffff)), 1)
        self.assertTrue(alpha.answers())


if __name__ == "__main__":
    unittest.main(verbosity=2)
