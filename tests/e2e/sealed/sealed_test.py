"""What is sent sealed reaches its recipients, and no file, log or API reply of another member has it."""
import asyncio
import json
import os
import pathlib
import re
import shutil
import subprocess
import unittest

from support import sanitizer_runtime
from support.background import Background
from support.documents import ROOT, printed
from support.harness import HEARSAY
from support.host import BUILD
from support.python_client import hearsay
from support.sealing import Bystander, SharedNetwork, new_marker, places_with
from support.subscriber import Subscriber
from support.waiting import PATIENCE, eventually


class Sealed(SharedNetwork):
    """alpha sends to db1, which has the role db. web1 is the bystander, and has no role."""

    NAMES = ("alpha", "db1", "web1")

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.db1, cls.web1 = cls.hosts["db1"], cls.hosts["web1"]
        cls.give_role("db", "db1")
        cls.give_role("pair", "alpha", "db1")
        cls.services = cls.allow_runs(*cls.NAMES)
        cls.bystander = Bystander(cls.web1, cls.keeper)
        cls.addClassCleanup(cls.bystander.close)

    def seen(self, *markers):
        contents = self.bystander.contents()
        return {place for marker in markers for place in places_with(marker, contents)}

    def answer_with(self, host, topic, *command):
        Background(self, *host.command_line("answer", topic, "--exec", *command))
        eventually(lambda: self.keeper.command("ask", topic, "--to", host.name).returncode == 0, "the responder")

    def test_a_message_is_read_live_and_with_since_and_is_marked(self):
        secret, plain = new_marker(), new_marker()
        live = Subscriber(self, self.db1, "live")
        self.typed("publish", "live", secret, "--sealed", "--to", "@db")
        eventually(live.lines, "the sealed message")
        self.typed("publish", "live", plain)
        eventually(lambda: len(live.lines()) == 2, "the plain one")
        self.assertEqual([line.split(" ", 1)[1] for line in live.lines()],
                         [f"(sealed) alpha live {secret}", f"alpha live {plain}"])
        since = ("subscribe", "live", "--since", "1min", "--count", "2")
        replayed = map(json.loads, self.typed(*since, "--json", at=self.db1).stdout.splitlines())
        self.assertEqual([(one["payload"], one.get("sealed")) for one in replayed], [(secret, True), (plain, None)])
        told = self.typed(*since, "--exec-jobs", "1", "--exec", "printenv HEARSAY_SEALED", at=self.db1)
        self.assertEqual(told.stdout, "1\n0\n")
        self.assertEqual(self.typed(*since[:-1], "1", "--raw", at=self.web1).stdout, plain)
        self.assertEqual(self.seen(secret), set())
        self.assertEqual(self.seen(plain), {"api: subscribe"})

    def test_a_question_and_its_answer(self):
        question, answer, plain = new_marker(), new_marker(), new_marker()
        self.answer_with(self.db1, "echo", "sh", "-c", f"cat; echo ' {answer}' $HEARSAY_SEALED")
        self.answer_with(self.web1, "echo", "sh", "-c", f"cat >> {self.web1.folder}/asked")
        asked = self.typed("ask", "echo", question, "--sealed", "--to", "db1")
        self.assertEqual(asked.stdout, f"db1: {question} {answer} 1\n")
        self.assertEqual(self.seen(question, answer), set())
        self.assertIn(f"db1: {plain} {answer} 0\n", self.typed("ask", "echo", plain).stdout)
        self.assertEqual(self.seen(plain), {"asked"})

    def test_a_kept_message_is_read_by_who_was_offline(self):
        secret, plain = new_marker(), new_marker()
        self.give_role("vault", "db1")
        follow = ("subscribe", "kept", "--follow=reader", "--lines")
        self.typed(*follow, "--timeout", "100ms", at=self.db1)
        self.switch_off(self.db1)
        sent = self.typed("publish", "kept", secret, "--sealed", "--to", "@vault", "--lifetime", "7d")
        self.assertEqual(sent.stderr, "hearsay: offline, will get it later: db1\n")
        self.typed("publish", "kept", plain, "--to", "db1", "--lifetime", "7d")
        self.assertRegex(self.typed("kept", "kept").stdout, r"\n\w+ +kept \(sealed\) .* db1\n\w+ +kept  .* db1\n$")
        self.switch_on(self.db1)
        self.assertCountEqual(self.typed(*follow, "--count", "2", at=self.db1).stdout.split(), [secret, plain])
        with hearsay.Client(f"{self.db1.folder}/api") as client:
            self.assertEqual([(one.sealed, one.payload.decode()) for one in client.kept("kept", payloads=True)],
                             [(True, secret), (False, plain)])
        self.assertEqual(self.seen(secret), set())
        self.assertEqual(self.seen(plain), {"state/kept"})

    def test_a_recipient_that_is_offline_and_may_miss_a_message_is_named(self):
        self.switch_off(self.db1)
        self.addCleanup(self.switch_on, self.db1)
        for role in ("@pair", "@db"):
            self.assertEqual(self.typed("publish", "missed", "x", "--sealed", "--to", role).stderr,
                             "hearsay: offline, and may miss it: db1; --lifetime 7d keeps it for them\n")

    def test_a_secret_in_the_first_word_of_a_command_is_refused_and_not_logged(self):
        secret = new_marker()
        for words in ([f"PGPASSWORD={secret}", "psql"], [f"/usr/bin/mysqladmin password {secret}"]):
            self.assertIn("first word", self.typed("run", "--sealed", "--to", "@db", "--", *words, code=1).stderr)
            with self.assertRaisesRegex(ValueError, "first word"):
                hearsay.run(words, to="@db", sealed=True, path=self.path)
        self.typed("run", "--sealed", "--to", "@db", "--", "env", f"PGPASSWORD={secret}", "true")
        self.assertNotIn(secret, self.keeper.log + self.services["db1"].log)

    def test_the_flag_behind_the_command_is_refused(self):
        done = self.typed("run", "--to", "@db", "--", "echo", "--sealed", code=2)
        self.assertEqual(done.stdout, "")
        self.assertIn("this would not be sealed", done.stderr)

    def test_the_command_and_output_of_a_run(self):
        for later in ([], ["--later", "7d"]):
            with self.subTest(later=later):
                command, output, plain = new_marker(), new_marker(), new_marker()
                file = self.db1.folder / "output"
                file.write_text(output)
                done = self.typed("run", "--sealed", "--to", "@db", *later, "--", "sh", "-c", f"cat {file} # {command}")
                self.assertEqual(done.stdout, f"db1: exit 0\n  {output}\n")
                if later:
                    report = "hearsay/ran/" + re.search(r"--results (\S+)", done.stderr)[1]
                    eventually(lambda: self.keeper.call("kept", topics=[report])["kept"], "the report")
                self.assertEqual(self.seen(command, output), set())
                self.typed("run", "--to", "@db" if later else "web1", *later, "--", "echo", plain)
                self.assertIn("state/kept" if later else "handlers.log", self.seen(plain))

    def test_lines_go_to_those_who_had_the_role_at_the_start(self):
        markers = [new_marker(), new_marker()]
        self.give_role("log", "db1")
        here, there = Subscriber(self, self.keeper, "lines", "--lines"), Subscriber(self, self.db1, "lines", "--lines")
        with subprocess.Popen(self.keeper.command_line("publish", "lines", "--lines", "--sealed", "--to", "@log"),
                              stdin=subprocess.PIPE, text=True) as stream:
            print(markers[0], file=stream.stdin, flush=True)
            eventually(there.lines, "the first line")
            self.give_role("log", "alpha")
            stream.communicate(markers[1] + "\n", PATIENCE)
        self.assertEqual(stream.returncode, 0)
        eventually(lambda: there.lines() == markers, "the second line")
        self.typed("publish", "lines", "end", "--sealed", "--to", "@log")
        eventually(here.lines, "what is sent after the role was given")
        self.assertEqual(here.lines(), ["end"])
        self.assertEqual(self.seen(*markers), set())

    def test_tags_self_chosen_names_and_no_recipients_are_refused(self):
        secret = new_marker()
        self.web1.call("tags.set", tags=["app=web"])
        eventually(lambda: self.keeper.members()["web1"]["tags"], "the tag")
        for verb in (["publish", "t", secret], ["publish", "t", secret, "--lifetime", "7d"], ["ask", "t", secret],
                     ["run", "--", "echo", secret], ["run", "--later", "7d", "--", "echo", secret]):
            for word in ("app=web", "web1", "@nobody"):
                refused = self.typed(verb[0], "--sealed", "--to", "db1", "--to", word, *verb[1:], code=1)
                self.assertIn(word.lstrip("@"), refused.stderr)
                self.assertEqual(refused.stdout, "")
            self.assertIn("--sealed needs recipients", self.typed(verb[0], "--sealed", *verb[1:], code=2).stderr)
        for flag in ("--sealed=0", "--sealed=false"):
            self.typed("publish", "t", secret, flag, "--to", "web1", code=2)
        self.assertEqual(self.seen(secret), set())

    def test_python(self):
        secret = new_marker()
        path = f"{self.db1.folder}/api"

        async def receive():
            async with hearsay.subscribe_async("python", path=path) as messages:
                await asyncio.to_thread(client.publish, "python", secret, to="@db", sealed=True)
                return await messages.receive(PATIENCE)

        with hearsay.Client(self.path) as client, hearsay.questions("python", path=path) as questions:
            message = asyncio.run(receive())
            self.assertEqual((message.text(), message.sealed, message.to), (secret, True, (self.keys["db1"],)))
            self.assertEqual([one["label"] for one in client.recipients("@db")], ["db1"])
            answers = hearsay.ask("python", secret, to=self.keys["db1"], sealed=True, path=self.path)
            question = questions.receive(PATIENCE)
            self.assertEqual((question.text(), question.sealed), (secret, True))
            questions.reply(question, secret)
            self.assertEqual([(answer.label, answer.text()) for answer in answers], [("db1", secret)])
            with self.assertRaises(hearsay.Refused) as caught:
                client.publish("python", secret, to="web1", sealed=True)
            self.assertEqual(caught.exception.code, "bad_recipient")
            self.assertRaises(ValueError, client.publish, "python", secret, sealed=True)
        self.assertRaises(ValueError, hearsay.ask, "python", secret, sealed=True, path=self.path)
        self.assertRaises(ValueError, hearsay.run, ["echo", secret], sealed=True, path=self.path)
        for later in (None, 86400):
            results = hearsay.run(["echo", secret], to="@db", later=later, sealed=True, path=self.path)
            self.assertEqual([(one.label, one.text()) for one in results], [("db1", secret + "\n")])
        self.assertEqual(self.seen(secret), set())

    @unittest.skipUnless(shutil.which("cc"), "no C compiler")
    def test_c(self):
        secret = new_marker()
        library = pathlib.Path(os.environ.setdefault("HEARSAY_LIBRARY", str(BUILD / "client/libhearsay.so")))
        program = f"{self.folder}/sealed_client"
        subprocess.run(["cc", "-std=c11", "-Wall", "-Werror", "-I", ROOT / "client",
                        ROOT / "tests/e2e/sealed/sealed_client.c",
                        library, f"-Wl,-rpath,{library.parent}", "-o", program], check=True)

        def output(word):
            return subprocess.run([program, self.path, word, secret], env={**os.environ, **sanitizer_runtime.preload()},
                                  stdout=subprocess.PIPE, text=True, timeout=3 * PATIENCE).stdout

        self.assertEqual(output("@pair").splitlines(), [f"message sealed=1 {secret}", "question sealed=1",
                                                        f"answer {secret}", *2 * [f"run ok {secret}"]])
        self.assertRegex(output("app=web"), "^bad_recipient: ")
        self.assertEqual(self.seen(secret), set())

    def test_the_manual_sends_a_secret_as_printed(self):
        secret = new_marker()
        (self.keeper.folder / "password.txt").write_text(secret)
        example = printed("docs/use/MESSAGING.md", "Send a secret to one host", "sh")
        parts = re.split(r"^# on (\w+).*\n", example, flags=re.M)
        for name, lines in zip(parts[1::2], parts[2::2]):
            host = self.hosts[name]
            subprocess.run(["sh", "-ec", 'sudo() { "$@"; }\n' + lines], cwd=host.folder, check=True, timeout=PATIENCE,
                           stdout=subprocess.DEVNULL, env={"PATH": f"{os.path.dirname(HEARSAY)}:{os.defpath}",
                                                           "HEARSAY_SOCKET": f"{host.folder}/api"})
        received = self.db1.folder / "password.txt"
        self.assertEqual((received.read_text(), received.stat().st_mode & 0o777), (secret, 0o600))
        self.assertEqual(self.seen(secret), set())


if __name__ == "__main__":
    unittest.main(verbosity=2)
