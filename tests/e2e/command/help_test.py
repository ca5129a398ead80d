"""The help of commands and metrics, and the hints for words that the command does not know."""
import re
import subprocess
import unittest

from support.harness import HEARSAY, Case
from support.help_pages import help_pages, sections_of
from support.waiting import PATIENCE

NOTATION = r"\b(U?INT|FLOAT|Excludes|Needs|REQUIRED|Positionals)\b|:\{| in \[|9007199254740992|[A-Z] TEXT\b"
HINTS = {"pub t x": '"publish"', "sub t": '"subscribe"', "req t": '"ask --one"', "request t": '"ask --one"',
         "reply t": '"answer"', "queue ls": '"queue list"', "queue info mail": '"queue show"',
         "lpush mail x": '"enqueue', "queue add mail x": '"enqueue', "stream ls": '"queue"', "del k": '"unset"',
         "publish t x --countdown 5": '"--delay"', "set k v --ex 10": '"--for"',
         "queue work mail": "--queue NAME --exec", "queues mail": "hearsay queue show NAME",
         "publish t x --dealy 5s": 'did you mean "--delay"', "publish t --dealy=5s x": 'did you mean "--delay"',
         "subscribe t -queue mail": 'did you mean "--queue"', "--sokcet x status": 'did you mean "--socket"',
         "subscribe t --retries 3": 'did you mean "--attempts"', "queue show mail --failed": '"--state failed"',
         "queue set mail --since 1h": "an option of `hearsay queue create`",
         "subscribe --topic t": "give TOPIC without --topic", "events --once pager --exec true": "--once=NAME",
         "subscribe t --exec python3 -u worker.py": "in quotes", "events --exec echo hello": "in quotes",
         "queue purge mail failed --yes": '"--state failed"', "wait --members 2 --timeout 1 min": '"--timeout 1min"',
         "members web1": "write --to before each one", "once job --prefer a b -- ls": "one word as its value",
         "once job ls -l": "put -- before the command", "publish t x --signed-off": "starts with a dash last"}


class Help(unittest.TestCase):
    def test_no_page_shows_the_notation_of_the_parser(self):
        self.assertGreaterEqual(len(help_pages()), 84)
        for path, page in help_pages().items():
            self.assertIsNone(re.search(NOTATION, page), path)

    def test_what_the_notation_said_is_said_in_words(self):
        self.assertRegex(help_pages()["subscribe"], r"--exec-jobs N .*\. N is 1 to 256\. Only with --exec\n")
        self.assertRegex(help_pages()["subscribe"], r"--raw .*\. Not with --exec or --lines\n")
        self.assertIn("--follow[=NAME] ", help_pages()["subscribe"])
        self.assertIn("WHEN is auto, always or never", help_pages()[""])
        self.assertIn("Usage: hearsay answer [OPTIONS] TOPIC... --exec COMMAND [ARGUMENT]...\n", help_pages()["answer"])

    def test_each_description_can_be_read_alone(self):
        for path, page in help_pages().items():
            sections = sections_of(page)
            for text in re.findall(r"\S\s{2,}(\S.*)", sections.get("Arguments", "") + sections["Options"]):
                self.assertRegex(text, r"^[A-Z]\S* \S+ \S", path)
                self.assertNotRegex(text, r"^(Its|It|Then|Likewise|Like|Only|With)\b|so many|\(\d\w*\)", path)

    def test_examples_fit_a_narrow_terminal(self):
        for path, page in help_pages().items():
            self.assertLessEqual(max(map(len, sections_of(page).get("Examples", " ").splitlines())), 80, path)

    def test_an_unknown_word_gets_a_hint(self):
        for line, hint in HINTS.items():
            done = subprocess.run([HEARSAY, *line.split()], env={"HEARSAY_SOCKET": "/nowhere"}, text=True,
                                  capture_output=True, timeout=PATIENCE, check=False)
            self.assertEqual((done.returncode, done.stdout), (2, ""), line)
            self.assertIn(hint, done.stderr, line)


class Metrics(Case):
    def test_the_help_of_each_metric_names_what_is_measured_and_its_unit(self):
        [alpha] = self.network_of("alpha")
        alpha.call("queue.create", queue="mail", topics=["mail/*"])
        for words in ("t", "--group", "workers"), ("--queue", "mail"):
            alpha.command("subscribe", *words, "--exec", "cat", "--timeout", "100ms")
        texts = dict(re.findall(r"^# HELP hearsay_(\S+) (.*)", alpha.command("metrics").stdout, re.M))
        self.assertGreater(len(texts), 100)
        self.assertEqual(len(set(texts.values())), len(texts))
        for name, text in texts.items():
            self.assertRegex(text, r"^(Number of|Maximum|Size of|Memory|Time|Age of|Duration|1 if|Always 1|"
                                   r"[A-Z][a-z-]+ .* in (seconds|bytes)).*\.$", name)
            self.assertNotRegex(text, r"^(Counter|Of these|How )|\b\w+_\w+ of ", name)
            for unit in {"bytes", "seconds"} & set(name.split("_")):
                self.assertIn(f"in {unit}", text, name)


if __name__ == "__main__":
    unittest.main()
