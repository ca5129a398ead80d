"""Whatever could narrow or change the targets of `run` and `share` is honoured or refused."""
import json
import os
import pathlib
import random
import unittest

from support.runs import RunCase
from support.sharing import FileHost
from support.waiting import eventually

SEED = int(os.environ.get("HEARSAY_SEED", "1"))
TAGS = {"db1": "env=prod", "db2": "env=test", "web1": "env=test"}
# The hosts that each selector means. alpha, which sends, has no tag.
MEANS = {"db1": {"db1"}, "db2": {"db2"}, "web1": {"web1"}, "alpha": {"alpha"}, "DB2": {"db2"}, "db*": {"db1", "db2"},
         "db[1-2]": {"db1", "db2"}, "env=test": {"db2", "web1"}, "env=prod": {"db1"}, "@ops": {"alpha"}}


class CommandLine(RunCase):
    def setUp(self):
        super().setUp()
        self.others = self.hosts(*TAGS)
        for host in self.others:
            host.call("tags.set", tags=[TAGS[host.name]])
        eventually(lambda: all("env" in self.a.members()[name]["tags"] for name in TAGS), "the tags")
        self.up = self.file("up.sh", '#!/bin/sh\necho "$@"\n')
        os.chmod(self.up, 0o755)

    def file(self, name, text):
        path = pathlib.Path(self.folder, name)
        path.write_text(text)
        return str(path)

    def run_line(self, *words):
        """The exit code, and the output of each host that the run was for."""
        done = self.a.command("run", "--json", *words)
        lines = [json.loads(line) for line in done.stdout.splitlines()]
        return done.returncode, {line["label"]: line["output"] for line in lines if line["event"] == "result"}

    def test_a_selection_behind_the_command_and_a_host_in_its_place_are_refused(self):
        hosts = self.file("hosts.txt", "web1\n")
        for words in ([self.up, "--to-file", hosts], [self.up, f"--to-file={hosts}"], [self.up, "--where=env=test"],
                      [self.up, "\u2014except", "db1"], [self.up, " --to", "web1"], [self.up, "--to web1"],
                      ["--to", "db*", self.up, "--where=env=staging"], [self.up, "--where=id=5"],
                      ["--to", "web1", self.up, "--dry-run"], ["--chdir", "--to=web1", self.up],
                      ["--except", "db1", "db2", "true"],
                      ["--dry-run", "--except", "db1", "db2", "true"],
                      *(["--script", self.up, *line.split()] for line in (
                          "--except db1 db2", "--except=db1 db2 -- now", "--except db1 forgotten db2",
                          "--except db1 db2,web1", "--to db1 db2", "--where env=test db*",
                          "--where db* env=staging", f"--to-file {hosts} db2",
                          f"--to-file {hosts} {self.file('more.txt', 'db1')}", "--except-exactly db1 db2"))):
            self.assertEqual(self.run_line(*words), (2, {}), words)
        self.assertEqual(self.a.call("runs")["runs"], [])

    def test_arguments_that_change_no_target_reach_the_command(self):
        for line, said in (("--to web1 -- UP --dry-run", "--dry-run"), ("--to web1 UP -to 5 db1", "-to 5 db1"),
                           ("--to web1 -- UP --where=env=prod", "--where=env=prod"),
                           ("--to env=test --except db2 UP web1", "web1"),
                           ("--script UP --to web1 now db1", "now db1"), ("--script UP --to web1 web1", "web1"),
                           ("--script UP --to env=test --except db2 db1", "db1"),
                           ("--script UP --where web1 VERSION=3 *.log", "VERSION=3 *.log"),
                           ("--script UP --to env=test --except db2 -- web1", "web1"),
                           ("--to web1 --script UP db1", "db1")):
            self.assertEqual(self.run_line(*line.replace("UP", self.up).split()), (0, {"web1": said + "\n"}), line)

    def test_a_host_may_be_called_like_the_program(self):
        for name in ("echo", "true"):
            host = self.daemon(name).start()
            host.call("network.join", token=self.a.call("network.token")["token"], seeds=[self.a.address()])
            eventually(lambda: name in self.a.members() and host.call("network.rules")["hosts"], name)
            self.allow(host)
        for line, said in (("echo -n", ""), ("echo restart web", "restart web\n"), ("true", ""),
                           ("echo web1", "web1\n")):
            hosts = ("--to", "echo", "--to", "true", "--to", "db1", "--except", "db1")
            self.assertEqual(self.run_line(*hosts, *line.split()), (0, {"echo": said, "true": said}), line)
        self.assertEqual(self.run_line("--where", "env=test", "echo", "-n"), (0, {"db2": "", "web1": ""}))
        for line in ("echo uname", "echo db2 uname", "echo ./up.sh", "echo -- restart", "echo --chdir / restart",
                     "db2 restart"):
            self.assertEqual(self.run_line("--except", "db1", *line.split()), (2, {}), line)
        self.assertEqual(self.run_line("--dry-run", "--except", "db1", "db2"), (2, {}))

    def test_an_exception_that_matches_nobody_is_refused_unless_it_is_exact(self):
        self.others[0].call("tags.set", tags=["pool=cpu", "app=web"])
        eventually(lambda: "app" in self.a.members()["db1"]["tags"], "the tags")
        for word in ("pool=gpu", "app=webmail", "webmail*", "pool=CPU", "pool=cpu ", "db* web*", "forgotten"):
            self.assertEqual(self.run_line("--to", "db1", "--except", word, "true"), (1, {}), word)
            self.assertEqual(self.run_line("--to", "db1", "--except-exactly", word, "true"), (0, {"db1": ""}), word)
        self.assertEqual(self.run_line("--to", "db*", "--except-exactly", "pool=cpu", "true"), (0, {"db2": ""}))

    def test_a_topic_or_payload_that_could_narrow_the_selection_is_refused(self):
        for line, taken_as in (("t --except db1 db2", "payload"), ("t --except=db1 db*", "payload"),
                               ("t --where env=test db*", "payload"), ("--except db1 db2 text", "topic"),
                               ("t --except db1 db1", None), ("t --except db1 now", None),
                               ("t db2 --except db1", None), ("t --except db1 -- db2", None)):
            sent, asked = (self.a.command(verb, *line.split()) for verb in ("publish", "ask"))
            self.assertEqual((sent.returncode, asked.returncode == 2), (2, True) if taken_as else (0, False), line)
            self.assertEqual(f"would be the {taken_as}" in sent.stderr, bool(taken_as), sent.stderr)

    def selection(self, draw):
        """Groups of words to put anywhere in a line, and the hosts that they leave."""
        groups, added, left = [], set(), {"alpha", *TAGS}
        for option in draw.sample(["--to", "--to-file", "--where", "--except", "--except"], draw.randint(1, 2)):
            selectors = draw.sample(sorted(MEANS), draw.choice([1, 1, 2]))
            for hosts in map(MEANS.get, selectors):
                if option == "--where":
                    left &= hosts
                elif option == "--except":
                    left -= hosts
                else:
                    added |= hosts
            if option == "--to-file":
                selectors[0] = self.file("hosts.txt", selectors[0])
            groups.append(draw.choice([[option, *selectors], [f"{option}={selectors[0]}", *selectors[1:]]]))
        return groups, left & (added or left)

    def check_lines(self, count, rests, reach):
        """`reach` types a line, and returns its exit code and the hosts that it was sent to."""
        draw = random.Random(SEED)
        sent = 0
        for number in range(count):
            groups, allowed = self.selection(draw)
            groups += draw.choice(rests(number))
            draw.shuffle(groups)
            words = [word for group in groups for word in group]
            code, reached = reach(number, words)
            what = f"HEARSAY_SEED={SEED}: {words}"
            self.assertLessEqual(reached, allowed, what)
            if code == 0:
                self.assertEqual(reached, allowed, what)
                sent += 1
        self.assertGreater(sent, count // 10, "refusing everything is no solution")

    def test_run_reaches_no_host_that_its_line_excludes(self):
        self.allow(self.a)

        def reach(_, words):
            code, outputs = self.run_line(*words)
            return code, set(outputs)

        self.check_lines(80, lambda _: [[[self.up]], [[self.up, "now"], ["--timeout", "1min"]],
                                        [["--script", self.up]], [["--script", self.up], ["--chdir=/"]]], reach)

    def test_share_reaches_no_host_that_its_line_excludes(self):
        hosts = [FileHost(daemon) for daemon in (self.a, *self.others)]
        for host in hosts:
            self.addCleanup(host.kill)
            host.configure()
            host.start()

        def reach(number, words):
            code = self.a.command("share", *words).returncode
            if code != 0:
                self.assertEqual(hosts[0].file(f"file{number}"), {}, words)
            return code, {host.name for host in hosts if f"file{number}" in host.names()}

        self.check_lines(24, lambda number: [[[self.file(f"file{number}", "text")]],
                                             [[self.up], ["--as", f"file{number}"]]], reach)
        self.assertEqual(self.a.command("share", self.up, "--as", "--to=web1").returncode, 2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
