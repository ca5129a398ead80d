"""What `hearsay share` makes of odd names, odd kinds of files, and offers and listings that are wrong."""
import json
import os
import pathlib
import random
import struct
import subprocess
import unittest

from support.sharing import MIB, PIECE, SharingCase, noise, overwrite
from support.waiting import eventually

SEED = int(os.environ.get("HEARSAY_SEED", "1"))
FILE, FOLDER, LINK = 0, 2, 3


def entry(kind, path, target=""):
    return b"e" + struct.pack("<BQ", kind, 0) + b"".join(
        struct.pack("<H", len(text)) + text.encode() for text in (path, target))


class Names(SharingCase):
    def test_a_deeply_nested_answer_is_taken_for_that_of_another_program(self):
        alpha, beta = self.hosts(alpha={}, beta=None)
        nested = b'{"a":' + b"[" * 200_000 + b"]" * 200_000 + b',"b":1}'
        answering = subprocess.Popen(
            beta.daemon.command_line("answer", "hearsay/files", "--exec", "cat", self.original("answer", nested)))
        self.addCleanup(answering.wait)
        self.addCleanup(answering.kill)
        eventually(beta.answers, "the other program to answer")
        done = alpha.run("share", self.original("file", b"x"))
        self.assertEqual(done.returncode, 1, done)
        self.assertRegex(done.stdout + done.stderr, "beta.*hearsay-files")

    def test_a_name_that_reorders_text_is_kept_over_a_restart_and_shown_escaped(self):
        alpha, beta = self.hosts(alpha={}, beta={})
        file = self.original("\u202areport.txt", b"x")
        alpha.do("share", file)
        beta.kill()
        beta.start()
        beta.wait_for(file.name)
        self.assert_has(beta, file)
        self.assertIn(r"\xe2\x80\xaareport.txt", beta.run("files").stdout)

    def test_a_folder_comes_as_it_is(self):
        alpha, beta = self.hosts(alpha={}, beta={})
        names = ["CON", "a:b", "dots...", "two\nlines", "\u00e4", "a\u0308", "..\\up", "-rf", "latin\udce4", "x" * 255,
                 ".hearsay/socket", "deep/er/file"] + [f"many/{number}" for number in range(300)]
        for number, name in enumerate(names):
            self.original(f"top/{name}", noise(number * 7 % 1500, number))
        top = self.original("top/empty").parent
        (top / "nothing").mkdir()
        self.original("top/run", b"#!/bin/sh\n").chmod(0o4777)
        overwrite(self.original("top/sparse", b"x"), 5 * MIB + 1, bytes(PIECE) + b"y" + bytes(3 * PIECE))
        (top / "deep/up").symlink_to("../run")
        (top / "dangling").symlink_to("./not/there")
        alpha.do("share", top)
        self.assert_has(beta, top)
        self.assertEqual((beta.folder / "top/run").stat().st_mode & 0o7777, 0o755)
        self.assertLess(alpha.sent(), MIB)
        for name in ("empty", "nothing", "run", "CON", "a:b", "dots...", "x" * 255):
            alpha.do("share", top / name)
            self.assert_has(beta, top / name)
        alpha.do("share", top / "deep/up")
        self.assert_has(beta, top / "run", "up")

    def test_both_forms_of_an_umlaut_are_one_name(self):
        [alpha] = self.hosts(alpha={})
        alpha.do("share", self.original("gr\u00fcn", b"1"))
        alpha.do("share", self.original("gru\u0308n", b"2"))
        self.assertEqual((alpha.names(), (alpha.folder / "gr\u00fcn").read_bytes()), (["gr\u00fcn"], b"2"))
        alpha.do("files", "--remove", "gru\u0308n")
        self.assertEqual(alpha.names(), [])

    def test_what_cannot_be_shared_is_refused_in_a_line(self):
        [alpha] = self.hosts(alpha={})
        file = self.original("top/file")
        for name in ("../up", f"{self.folder}/x", "..", ".hearsay", "two\nlines", "x" * 256, "latin\udce4"):
            self.assert_refused(alpha.run("share", file, "--as", name), "--as NAME")
        self.assert_refused(alpha.run("share", file.parent / "missing"), "No such file")
        self.assert_refused(alpha.run("share", "/dev/null"), "is a device")
        odd = file.parent / "odd"
        os.mkfifo(odd)
        self.assert_refused(alpha.run("share", file.parent), "odd is a device, a pipe")
        for target in (file, "../other", "here/.."):
            odd.unlink()
            odd.symlink_to(target)
            self.assert_refused(alpha.run("share", file.parent), "the link odd may point outside the directory")
        os.truncate(file, (1 << 40) + 1)
        self.assert_refused(alpha.run("share", file), "larger than 1TiB")
        self.assertEqual(alpha.names(), [])

    def test_what_somebody_else_has_put_there_is_left_alone(self):
        alpha, beta = self.hosts(alpha={}, beta={})
        (beta.folder / "mine").write_text("mine")
        self.assert_refused(alpha.run("share", self.original("mine")), "was not put there by hearsay")
        alpha.do("files", "--remove", "mine", "--everywhere")
        self.assertEqual((beta.folder / "mine").read_text(), "mine")

    def test_no_listing_makes_or_names_anything_outside(self):
        [alpha] = self.hosts(alpha={})
        chance = random.Random(SEED)

        def path():
            return "/".join(chance.choices(["a", "b", "c", "..", ".", ""], [4, 4, 4, 3, 1, 1], k=chance.randint(1, 2)))
        verdicts = set()
        for _ in range(400):
            entries = [entry(chance.choice([FILE, FOLDER, LINK]), name, path())
                       for name in sorted("/" + path() for _ in range(chance.randint(1, 3)))]
            if chance.random() < 0.2:
                entries[-1] = entries[-1][:chance.randrange(16)] + chance.randbytes(chance.randrange(4))
            reply = alpha.desk(b'{"op":"share","name":"x","room":0}', entry(FOLDER, ""), *entries, b".")
            verdicts.add("error" in reply)
            if "offer" in reply:
                work = (alpha.folder / ".hearsay/shares" / reply["offer"]["draft"]).resolve()
                self.assertEqual(sorted(os.listdir(work)), ["index", "part"], (SEED, entries))
                for made in (work / "part").rglob("*"):
                    self.assertTrue(pathlib.Path(os.path.realpath(made)).is_relative_to(work / "part"), (SEED, entries))
        self.assertEqual(verdicts, {True, False})

    def test_wrong_offers_land_nothing_and_hold_up_nobody(self):
        alpha, beta = self.hosts(alpha={}, beta={})
        good = self.original("good", noise(PIECE + 1))
        with alpha.daemon.api() as api:
            api.call("subscribe", topics=["hearsay/files"])
            alpha.do("share", good)
            offer = json.loads(api.next_event("message")[1])
            wrong = [{key: value} for key in ("format", "root", "size", "stored", "entries", "listing_size")
                     for value in (None, -1, 0, 1.5, 1 << 63, "zz", [])]
            wrong += [{"name": name} for name in ("../out", "", ".", "a\0b", ".hearsay", 7)] + [{"entries": 2}]
            for number, change in enumerate(wrong):
                api.call("publish", json.dumps({**offer, "name": f"n{number}", **change}).encode(),
                         topic="hearsay/files", to=["beta"])
            for text in (b"", b"[" * 1000 + b"]" * 1000, b"\xff"):
                api.call("publish", text, topic="hearsay/files")
        beta.wait_for(f"n{len(wrong) - 1}", "stuck")
        alpha.do("share", good, "--as", "later")
        self.assertEqual(beta.names(), ["good", "later"])
        self.assertFalse((beta.folder / "../out").exists())


if __name__ == "__main__":
    unittest.main(verbosity=2)
