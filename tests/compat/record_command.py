"""Records command lines of a release: each verb alone and with each of its options, as --help lists
them, with the exit code where no daemon runs. One that is no longer understood ends with 2."""
import pathlib
import re
import subprocess
from collections.abc import Iterator

from release import Build

# What stands for a value of that type, as --help names it.
SAMPLES = {"DURATION": "1s", "N": "1", "ID|DURATION": "1min", "COMMAND": "true", "PATH": "/nothing",
           "FILE": "/nothing/hearsay.toml", "KEY=VALUE": "role=web", "TAG": "role=web"}
WAITS = 124  # stands for the exit code of a line that waits for a daemon, as in timeout(1)
# Options on every line of a verb that would wait for long, or change this machine without a daemon.
ALWAYS = {"wait": [["--members", "1"], ["--timeout", "100ms"]],
          **dict.fromkeys(("setup", "prepare-image"), [["--dry-run"]])}
# These also end with 2 for a line that they understand: "critical", or a socket that is not their configuration's.
ALSO_END_WITH_2 = ("check", "setup", "prepare-image", "restore")
OTHER_LINES = [["--version"], ["--help"], ["help"], ["help", "subscribe"],
               ["--socket", "/nothing", "--color", "never", "status"],
               ["status", "--socket=/nothing", "--color=always"],
               # Options that need another one, or a value that SAMPLES does not have.
               ["subscribe", "something", "--since", "1min"], ["run", "--later", "7d", "true"],
               ["answer", "something", "--exec-jobs", "1", "--exec", "true"],
               ["files", "--remove", "something", "--everywhere"],
               ["network", "token", "--new", "--role", "web", "--expires", "1h", "--passing"],
               *([verb, *options, "--", *places]
                 for verb, *places in (["publish", "t", "x"], ["ask", "t"], ["run", "true"], ["share", "/nothing"])
                 for options in (["--sealed", "--to", "@ops"], ["--to-file", "/dev/null", "--to", "web1"])),
               ["run", "--at-once", "25%", "--pause", "1s", "--max-failures", "1", "--wait-reboot",
                "--wait-timeout", "1s", "true"],
               ["members", "--to-file", "/dev/null", "--to", "web1"],
               ["setup", "--dry-run", "--allow-run", "@ops", "--run-as", "nobody"],
               ["subscribe", "t", "--group", "workers", "--attempts", "2", "--confirm-timeout", "1s", "--exec", "true"],
               ["publish", "t", "x", "--header", "a=b"], ["ask", "t", "--one", "--retry", "--header", "a=b"],
               ["answer", "t", "--header", "a=b", "--exec", "true"],
               ["subscribe", "t", "--queue", "work", "--attempts", "2", "--exec", "true"],
               ["answer", "t", "--drain-timeout", "1s", "--exec", "true"],
               ["setup", "--dry-run", "--add", "--allow-run", "@ops"],
               ["queue", "create", "work", "t", "--max-bytes", "1GiB", "--since", "1min"],
               ["subscribe", "--queue", "work", "--grace", "1s", "--cut-off-wait", "forever", "--final-exit-code", "65",
                "--exec", "true"],
               ["queue", "set", "work", "--max-bytes", "1GiB"], ["clients", "--to-file", "/dev/null", "--to", "web1"],
               ["config", "check", "/nothing/hearsay.toml", "--as", "handlers"],
               *(["queue", verb, "work", "--max-rate", rate]
                 for verb, rate in (("create", "10/s"), ("set", "100/15min"), ("set", "0"))),
               *(["queue", verb, "work", "--job-id", "17", "--topic", "t"] for verb in ("show", "retry", "cancel")),
               *(["queue", verb, "work", "--state", "running"] for verb in ("show", "purge"))]
DAEMON_LINES = [["--version"], ["--help"], ["--check", "--config", "/nothing"],
                ["--config=/nothing", "--check"], ["--no-such-option"]]


def sample(kind: str, row: str) -> str:
    """A value for the option or argument that this row of --help describes."""
    choice = re.search(r"\. [A-Z]+ is ([a-z]+)(?:,| or) ", row)
    return choice[1] if choice else SAMPLES.get(kind, "something")


def rows_of(section: str) -> list[str]:
    return re.findall(r"^  (\S.*(?:\n   .*)*)", section, re.M)


class Verb:
    """One page of --help."""

    def __init__(self, command: pathlib.Path, words: list[str]) -> None:
        self.words = words
        text = subprocess.run([command, *words, "--help"], text=True, check=True,
                              capture_output=True).stdout
        sections = dict(re.findall(r"^(\w[\w -]*):\n((?:  .*\n)+)", text, re.M))
        self.verbs = [row.split()[0] for title, rows in sections.items()
                      if title not in ("Options", "Arguments", "Examples") for row in rows_of(rows)]
        usage = re.findall(r"^Usage: .*", text, re.M)[0]
        self.is_half = usage.endswith(" SUBCOMMAND")
        self.demanded, self.places = [], []
        for row in rows_of(sections.get("Arguments", "")):
            name = row.split()[0].removesuffix("...")
            self.places.append(sample(name, row))
            if f" {name}" in usage:
                self.demanded.append(self.places[-1])
        self.options = [self.option(row) for row in rows_of(sections.get("Options", ""))]

    @staticmethod
    def option(row: str) -> list[str]:
        """["--count", "1"], with what it needs beside it."""
        name, kind = re.findall(r"^(?:\S+, ?)?([\w-]+)(?: ([^\s:]+))?", row)[0]
        needs = re.findall(r"Only with (--[\w-]+)", row)
        return ([name, sample(kind, row)] if kind else [name]) + (
            ["--exec", "true"] * ("--exec" in needs) + ["--watch"] * ("--watch" in needs))

    def lines(self) -> Iterator[list[list[str]]]:
        """For each option the lines that may be right: some verbs want a place filled that --help
        does not call required."""
        if self.is_half:
            return
        always = ALWAYS.get(self.words[-1] if self.words else "", [])
        for option in [[], *self.options]:
            others = [word for other in always if other[0] not in option for word in other]
            yield [[*self.words, *places, *others, *option]
                   for places in (self.demanded, self.places)] + [[*self.words, *others, *option, *self.places]]
        yield [[*self.words, *(word for other in always for word in other), *self.places]]


def lines_of(command: pathlib.Path, words: list[str]) -> Iterator[list[str]]:
    verb = Verb(command, words)
    for lines in verb.lines():
        understood = next((line for line in lines if is_understood(command, line)), None)
        if understood is None:
            print("refused by the release, so left to OTHER_LINES:", *lines[0])
        else:
            yield understood
    for name in verb.verbs:
        yield from lines_of(command, [*words, name])


def run(program: pathlib.Path | str, words: list[str], seconds: float = 3) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run([str(program), *words], stdin=subprocess.DEVNULL, capture_output=True,
                              env={"HEARSAY_SOCKET": "/nothing", "PATH": "/usr/bin:/bin"}, timeout=seconds,
                              text=True, check=False)
    except subprocess.TimeoutExpired:
        return subprocess.CompletedProcess(words, WAITS, "", "it waits")


def is_understood(command: pathlib.Path, words: list[str]) -> bool:
    done = run(command, words, 1)
    return done.returncode != 2 or words[0] in ALSO_END_WITH_2 and "See: " not in done.stderr


def record_command(build: Build, file: pathlib.Path) -> None:
    lines = [(build.command, "hearsay", words) for words in lines_of(build.command, [])]
    refused = [words for words in OTHER_LINES if not is_understood(build.command, words)]
    assert not refused, f"the release does not understand these of OTHER_LINES: {refused}"
    lines += [(build.command, "hearsay", words) for words in OTHER_LINES]
    lines += [(build.daemon, "hearsayd", words) for words in DAEMON_LINES]
    file.write_text("".join(dict.fromkeys(
        f"{run(program, words).returncode} {name} {' '.join(words)}".rstrip() + "\n"
        for program, name, words in lines)))
