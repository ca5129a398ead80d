"""The same words, given to everything that selects hosts."""
import getpass
import json
import unittest

from support.background import Background, start_service, write_toml
from support.api import Refused
from support.bad_days import come_back
from support.sharing import FileHost, SharingCase
from support.waiting import eventually

USER = getpass.getuser()
WARNING = "both a role and a host"
REFUSED = "refused"
# The host web has the roles deploy and ops, and the tag kind=web; {key} is its key. The host ops has no role.
# The host twin has the same name as the one that judges, and so a {label}.
SELECTORS = ("on", "run", "senders", "to", "prefer")
TABLE = {
    "web":       ("web", REFUSED, "", "web", "web"),
    "WEB":       ("", REFUSED, REFUSED, "web", "web"),
    "{label}":   ("twin", REFUSED, REFUSED, "twin", "twin"),
    "{key}":     ("web", "web", "web", "web", "web"),
    "{key:.16}": ("web", "web", "web", "web", "web"),
    "{key:.15}": ("", REFUSED, "", "web", "web"),
    "{key:.8}":  ("", REFUSED, "", "web", "web"),
    "{key:.4}":  ("", REFUSED, "", "web", ""),
    "kind=web":  (REFUSED, REFUSED, REFUSED, "web", ""),
    "*":         ("ops twin web", REFUSED, "ops twin web", "ops twin twin web", ""),
    "deploy":    ("web", REFUSED, "web", "web", ""),
    "@deploy":   ("web", "web", "web", "web", "web"),
    "@web":      ("", "", "", REFUSED, ""),
    "@ops":      ("web", "web", "web", "web", "web"),
    "ops":       ("web", REFUSED, "web", REFUSED, "ops"),
}


def key_of(daemon):
    return daemon.call("key")["node"]


class Selectors(SharingCase):
    def setUp(self):
        super().setUp()
        *self.others, self.judge = web, _, twin, _ = self.network_of("web", "ops", "twin", "judge")
        self.judge.name = "twin"
        self.judge.write_config()
        come_back(self.judge, *self.others)
        web.call("tags.set", tags=["kind=web"])
        for role in ("deploy", "ops"):
            web.call("network.role", member="web", name=role)
        for host in self.daemons:
            eventually(lambda: "judge" not in host.members() and host.members()["web"]["tags"] and
                       any(len(one["roles"]) == 2 for one in host.call("network.rules")["hosts"]), "all to be known")
        label = twin.call("members")["members"][0]["label"]
        self.words = {row: row.format(key=key_of(web), label=label) for row in TABLE}
        self.judge_key = key_of(self.judge)

    def check(self, selector, select):
        """`select(word, name)` returns the selected hosts or REFUSED, and the output. `name` is unique to the row."""
        for number, (row, word) in enumerate(self.words.items()):
            with self.subTest(row):
                hosts, output = select(word, f"row{number}")
                names = hosts if hosts == REFUSED else " ".join(sorted(host.name for host in hosts))
                self.assertEqual(names, TABLE[row][SELECTORS.index(selector)], output)
                if row == "ops" and hosts != REFUSED:
                    self.assert_warns(output)
                elif row != "ops":
                    self.assertNotIn(WARNING, output)

    def assert_warns(self, output):
        self.assertRegex(output, f"{WARNING}.*@ops|@ops.*{WARNING}")

    def assert_refuses(self, *words):
        done = self.judge.command(*words)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assert_warns(done.stderr)

    def check_handlers(self, selector, topic, is_accepted, /, **keys):
        """Each host puts a question. The judge has a rule of its own, which shows that the service is ready."""
        def asks(host):
            with host.api() as api:
                api.call("ask", b'{"step":"look","run":"0123456789abcdef"}\n', topic=topic, to=[self.judge_key])
                answer, payload = api.next_event("answer")
            self.assertIn(answer["status"], ("ok", "error", "nobody"))
            return answer["status"] == "ok" and is_accepted(payload)

        def write(name, word):
            file = self.judge.folder / f"handlers.d/{name}.toml"
            return write_toml(file, f"[[{selector}]]", from_=[word], user=USER, **keys)

        def select(word, name):
            is_valid = self.judge.command("config", "check", str(write("word", word))).returncode == 0
            state = self.judge.folder / name  # without the last good version of the row before
            state.mkdir()
            service = start_service(self, self.judge, "handlers", state=state)
            eventually(lambda: asks(self.judge), "hearsay-handlers to answer")
            hosts = list(filter(asks, self.others))
            service.stop()
            return hosts if hosts or is_valid else REFUSED, service.output()

        write("judge", self.judge_key)
        self.check(selector, select)

    def test_on_from(self):
        self.check_handlers("on", "t", lambda payload: payload.startswith(b"ran"),
                            topic="t", answer=True, run=["/bin/echo", "ran"])

    def test_run_from(self):
        self.check_handlers("run", "hearsay/run", lambda payload: json.loads(payload)["status"] == "new")

    def test_files_senders(self):
        *_, receiver = self.file_hosts = [FileHost(daemon) for daemon in self.daemons]
        for host in self.file_hosts:
            host.name = key_of(host.daemon)
            host.configure()
            host.start()

        def select(word, name):
            receiver.kill()
            before = len(self.judge.log)
            try:
                receiver.configure(senders=[word])
            except Refused as error:
                return REFUSED, error.message
            receiver.start()
            shares = {host: Background(self, *host.command_line(
                "share", "--to", self.judge_key, self.original(f"{name}-{host.name}", b"x"))) for host in self.others}
            for share in shares.values():
                self.assertEqual(share.wait() != 0, "takes no files" in share.output(), share.output())
            return [host for host in shares if f"{name}-{host.name}" in receiver.names()], self.judge.log[before:]

        self.check("senders", select)
        with self.subTest("share --to ops"):
            self.assert_refuses("share", "--no-wait", "--to", "ops", self.original("file"))

    def test_to(self):
        def select(word, _):
            done = self.judge.command("ask", "--json", "--to", word, "t")
            hosts = [host for host in self.daemons if f'"host":"{key_of(host)}"' in done.stdout]
            is_refused = "no host and no role" in done.stderr or WARNING in done.stderr and not hosts
            return REFUSED if is_refused else hosts, done.stderr

        self.check("to", select)
        for words in ("publish --to ops t x", "publish --to ops --lifetime 2h t x", "run --to ops true"):
            with self.subTest(words):
                self.assert_refuses(*words.split())
        self.others[0].call("network.role", member="web", name="web")
        eventually(lambda: self.judge.command("publish", "--to", "@web", "t", "x").returncode == 0, "the role")
        done = self.judge.command("publish", "--to", "web", "t", "x")
        self.assertEqual((done.returncode, done.stderr), (0, ""), "the role and the name mean the same host")

    def test_prefer(self):
        def preference(host, name):
            def own():
                values = host.call("get", keys=[f"duty/{name}"])["values"]
                return [json.loads(one["value"]) for one in values if one["host"] == key_of(host)]
            return eventually(own, "the host to contend")[0]["preference"]

        def select(word, name):
            hosts = [host for host in self.others if preference(host, name) > 0]
            for verb in verbs[word]:
                verb.stop()
            output = "".join(verb.output() for verb in verbs[word])
            if hosts:
                self.assertNotIn("no such host", output)
            return hosts, output

        verbs = {word: [Background(self, *host.command_line("hold", f"row{number}", "--prefer", word, "sleep", "600"))
                        for host in self.others] for number, word in enumerate(self.words.values())}
        self.check("prefer", select)
        with self.subTest("once --prefer ops"):
            self.assert_warns(self.judge.command("once", "job", "--prefer", "ops", "--", "true").stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
