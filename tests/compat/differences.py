"""The verdict on one test of a release: which of its cases fail with this tree, and whether
expected_differences.toml excuses them."""
import dataclasses
import pathlib
import re
import tomllib
from typing import Any

from release import run

LIST = pathlib.Path(__file__).with_name("expected_differences.toml")
KINDS = ("corrected result", "sentence", "internals")
ROUTED_KINDS = (*KINDS, "routing")  # routes are not the default, so only their own tables may have this one
KEYS = {"cases", "kind", "reason", "fails_with"}
OPTIONAL_KEYS = {"by_chance", "promise", "harm"}
CITATION_WORDS_MIN = 6  # fewer make no statement, and are found in any page


@dataclasses.dataclass(frozen=True)
class Difference:
    case: str
    kind: str
    reason: str
    fails_with: str
    by_chance: bool = False  # it fails in some runs only

    def excuses(self, case: str, failure: str) -> bool:
        """A listed case that fails in another way is a break like any other."""
        return case == self.case and re.search(self.fails_with, failure) is not None


@dataclasses.dataclass
class Outcome:
    """Of one test. Only one with none of these is kept."""
    broken: dict[str, str] = dataclasses.field(default_factory=dict)  # how each case failed
    expected: list[Difference] = dataclasses.field(default_factory=list)
    outdated: list[Difference] = dataclasses.field(default_factory=list)
    retried: list[str] = dataclasses.field(default_factory=list)
    skipped: int = 0

    @property
    def verdict(self) -> str:
        words = {"BROKEN": self.broken, "OUTDATED": self.outdated, "skipped": self.skipped, "retried": self.retried,
                 "differs": self.expected}
        return next((word for word, applies in words.items() if applies), "kept")


def is_justified(commit: str, entry: dict[str, Any]) -> bool:
    """A promise has to stand word for word in the release's own manual, which git has."""
    if "promise" not in entry:
        return len(entry.get("harm", "").split()) >= CITATION_WORDS_MIN and entry["harm"] != entry["reason"]
    page, _, quotation = entry["promise"].partition(": ")
    words = quotation.split()
    if len(words) < CITATION_WORDS_MIN or not re.fullmatch(r"README\.md|(docs|packaging/man)/[\w./-]+", page):
        return False
    try:
        run("git", "cat-file", "-e", commit)
    except (RuntimeError, FileNotFoundError):
        return True  # a source archive or a shallow clone, in which `./dev compat` does not run
    return page in run("git", "ls-tree", "--name-only", commit, page) and \
        " ".join(words) in " ".join(run("git", "show", f"{commit}:{page}").split())


def differences_of(commit: str, file: pathlib.Path = LIST) -> list[Difference]:
    found = []
    kinds = ROUTED_KINDS if commit.endswith("-routed") else KINDS
    for entry in tomllib.loads(file.read_text()).get(commit, []):
        if entry.keys() - OPTIONAL_KEYS != KEYS or not all(entry.values()) or entry["kind"] not in kinds:
            raise ValueError(f"{file.name}: an entry needs {', '.join(sorted(KEYS))}, and one of the kinds "
                             f"{', '.join(kinds)}: {entry}")
        if entry["kind"] == "corrected result" and not is_justified(commit, entry):
            raise ValueError(f"{file.name}: a corrected result needs a `promise`, as \"PAGE: a sentence of it\" from "
                             f"the manual of {commit}, or a sentence about the `harm` that it did: {entry}")
        found += [Difference(case, entry["kind"], entry["reason"], entry["fails_with"], "by_chance" in entry)
                  for case in entry["cases"]]
    return found


def is_within(case: str, name: str) -> bool:
    return f"{case}.".startswith(f"{name}.")


def failures_in(script: str, output: str) -> list[tuple[str, str]]:
    """Each failure that unittest reports, with its case as SCRIPT.CLASS.METHOD. Nothing unless they are all there."""
    found = []
    for method, dotted, text in re.findall(r"^={70}\n(?:FAIL|ERROR): (\w+) \(([\w.]+)\)(.*?)(?=^={70}$|^-{70}\nRan )",
                                           output, re.M | re.S):
        owner = dotted.removesuffix(f".{method}").rpartition(".")[2]
        found.append((f"{script}.{owner}" + ("" if method.endswith("Class") else f".{method}"), text))
    summary = re.search(r"^FAILED \((.*)\)$", output, re.M)
    counted = sum(map(int, re.findall(r"(?:failures|errors|successes)=(\d+)", summary[1]))) if summary else 0
    return found if len(found) == counted else []


def outcome_of(name: str, verdict: str, skipped: int, output: str, listed: list[Difference]) -> Outcome:
    """`name`: SCRIPT, or a part of one. `verdict` and `skipped` are those of tests/tools/run.py."""
    outcome = Outcome(skipped=skipped)
    if verdict == "FAILED":
        for case, failure in failures_in(name.partition(".")[0], output) or [(name, output)]:
            if excuse := next((each for each in listed if each.excuses(case, failure)), None):
                outcome.expected += [excuse] * (excuse not in outcome.expected)
            else:
                outcome.broken[case] = outcome.broken.get(case, "") + failure
    if not skipped:  # or a listed case may not have run
        outcome.outdated = [each for each in listed if is_within(each.case, name) and each not in outcome.expected
                            and not each.by_chance and not any(is_within(each.case, case) for case in outcome.broken)]
    return outcome
