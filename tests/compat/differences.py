"""The verdict on one test of a release: which of its cases fail with this tree, and whether
expected_differences.toml excuses them."""
import dataclasses
import pathlib
import re
import tomllib

from release import ROOT

LIST = pathlib.Path(__file__).with_name("expected_differences.toml")
CHANGELOG = ROOT / "CHANGELOG.md"
KINDS = ("break", "sentence", "internals")
KEYS = {"cases", "kind", "reason", "fails_with"}
KEYS_IF_NOT_RUN = {"not_run", "kind", "reason"}
OPTIONAL_KEYS = {"by_chance", "changelog"}
QUOTATION_WORDS_MIN = 4  # fewer make no statement, and are found in any page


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


def is_in_changelog(quotation: str) -> bool:
    words = quotation.split()
    return len(words) >= QUOTATION_WORDS_MIN and " ".join(words) in " ".join(CHANGELOG.read_text().split())


def entries_of(commit: str, file: pathlib.Path) -> list[dict]:
    entries = tomllib.loads(file.read_text()).get(commit, [])
    for entry in entries:
        keys = KEYS_IF_NOT_RUN if "not_run" in entry else KEYS
        if entry.keys() - OPTIONAL_KEYS != keys or not all(entry.values()) or entry["kind"] not in KINDS:
            raise ValueError(f"{file.name}: an entry needs {', '.join(sorted(keys))}, and one of the kinds "
                             f"{', '.join(KINDS)}: {entry}")
        if entry["kind"] == "break" and not is_in_changelog(entry.get("changelog", "")):
            raise ValueError(f"{file.name}: a break needs `changelog`, a quotation of at least {QUOTATION_WORDS_MIN} "
                             f"words from CHANGELOG.md: {entry}")
    return entries


def differences_of(commit: str, file: pathlib.Path = LIST) -> list[Difference]:
    return [Difference(case, entry["kind"], entry["reason"], entry["fails_with"], "by_chance" in entry)
            for entry in entries_of(commit, file) for case in entry.get("cases", [])]


def not_run_of(commit: str, file: pathlib.Path = LIST) -> dict[str, str]:
    """Returns the reason for each test or method that is not run with this tree's libraries."""
    return {name: entry["reason"] for entry in entries_of(commit, file) for name in entry.get("not_run", [])}


def remove_methods(folder: pathlib.Path, methods: set[str]) -> None:
    """Renames those test methods in a copy of the release's tests, so that unittest does not find them."""
    missing = set(methods)
    for file in folder.rglob("*.py"):
        text = file.read_text()
        for method in (each for each in methods if f"def {each}(" in text):
            file.write_text(file.read_text().replace(f"def {method}(", f"def not_run_{method}("))
            missing.discard(method)
    if missing:
        raise ValueError(f"{LIST.name}: the release has no test method {', '.join(sorted(missing))}")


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
