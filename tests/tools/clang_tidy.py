#!/usr/bin/env python3
"""clang-tidy on the C and C++ files that release fa1f5ea did not have. Any finding in one of them fails."""
import argparse
import bisect
import concurrent.futures
import hashlib
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import typing

from clean_batches import PLUGIN_SOURCE, CleanBatches, clang_tidy_program, language_of
from lint_new import C_SUFFIXES, added_since, git, has_commit
from unite import set_apart

EXEMPT = "fa1f5ea"
DIAGNOSTIC = re.compile(r"^(?=(?:\S.*:\d+:\d+: )?(?:warning|error): )", re.MULTILINE)
BATCH_SIZE_MAX = 40
# The analyzer's default of 225,000 steps a function takes ten times as long, nearly all in the standard library.
ANALYZER_FLAGS = ["-Xclang", "-analyzer-config", "-Xclang", "max-nodes=15000"]


class Call(typing.NamedTuple):
    options: list[str]  # for clang-tidy
    flags: list[str]  # for its compiler


class Batch(typing.NamedTuple):
    files: list[pathlib.Path]
    inputs: list[pathlib.Path]  # with all that they include; empty if that is unknown


def preprocessor_flags(build: pathlib.Path) -> list[str]:
    """Those of all targets together: the compilation database lists no header and no part of a unity build."""
    flags: dict[str, str] = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        for word in shlex.split(entry["command"].replace(" -isystem ", " -isystem")):
            if word.startswith(("-D", "-I", "-isystem")):
                flags.setdefault(word.partition("=")[0], word)
    # The examples include <hearsay.h>, and the plugin includes clang's headers.
    return [*flags.values(), f"-I{build}/client/include", f"-idirafter{llvm_headers()}"]


def llvm_headers() -> pathlib.Path:
    return clang_tidy_program().parents[1] / "include"


def build_plugin(build: pathlib.Path) -> list[str]:
    """The options with which clang-tidy loads it. Without it the checks only take longer."""
    plugin = build.resolve() / "skip_system_headers.so"
    program = clang_tidy_program()
    if not plugin.exists() or plugin.stat().st_mtime < max(PLUGIN_SOURCE.stat().st_ctime, program.stat().st_ctime):
        command = [str(program.with_name("clang++")), "-std=c++17", "-DNDEBUG", "-shared", "-fPIC",
                   f"-isystem{llvm_headers()}", str(PLUGIN_SOURCE), "-o", str(plugin)]
        if subprocess.run(command).returncode != 0:
            print("clang-tidy: the plugin does not compile, so the system headers are checked too")
            return []
    return [f"--load={plugin}"]


def generate_headers(build: pathlib.Path) -> None:
    outputs = subprocess.check_output(["ninja", "-t", "targets", "rule", "CUSTOM_COMMAND"], cwd=build, text=True)
    if headers := [name for name in outputs.splitlines() if name.endswith(".h")]:
        subprocess.run(["ninja", "--quiet", *headers], cwd=build, check=True)


def without_included(files: set[pathlib.Path]) -> set[pathlib.Path]:
    """A header is checked with a file that includes it. Includes form no cycle (tests/tidy.py)."""
    return files - {pathlib.Path(name).resolve() for file in files
                    for name in re.findall(r'^#include "(.+)"', file.read_text(), re.MULTILINE)}


def halved(files: list[pathlib.Path], bit: int = 0) -> list[list[pathlib.Path]]:
    """By the hash of each path, so that a file that is added or removed leaves the other batches as they were."""
    if len(files) <= BATCH_SIZE_MAX:
        return [files] if files else []
    halves: list[list[pathlib.Path]] = [[], []]
    for file in files:
        halves[int(hashlib.sha256(os.fsencode(os.path.relpath(file))).hexdigest(), 16) >> bit & 1].append(file)
    return [batch for half in halves for batch in halved(half, bit + 1)]


def batches_of(files: set[pathlib.Path]) -> list[list[pathlib.Path]]:
    """Sources that the build compiles as one are checked as one: most of a run goes into others' headers."""
    groups: dict[tuple[str, ...], list[pathlib.Path]] = {}
    for file in sorted(files):
        parts = file.relative_to(pathlib.Path.cwd().resolve()).parts
        is_test, is_simulator = file.name.endswith("_test.cc"), parts[:2] == ("tests", "sim")
        is_program = file.name == "main.cc" or (parts[0] == "tests" and not is_test and not is_simulator)
        depth = {"cli": 1, "tests": 3, "daemon": 2, "addons": 2}.get(parts[0], len(parts))
        group = (*parts[:-1][:depth], "tests" if is_test else "sources")
        groups.setdefault(parts if is_program or file.suffix != ".cc" else group, []).append(file)
    return [batch for group in groups.values() for batch in halved(group)]


def covering(batches: list[Batch], changed: set[pathlib.Path]) -> list[Batch]:
    """Those with a changed file, and for each changed header that these leave out, the smallest that includes it."""
    chosen = [batch for batch in batches if changed.intersection(batch.files) or not batch.inputs]
    left = changed.difference(*(batch.inputs for batch in chosen))
    for batch in sorted(batches, key=lambda batch: len(batch.files)):
        if left.intersection(batch.inputs):
            chosen.append(batch)
            left.difference_update(batch.inputs)
    return chosen


def diagnostics_of(file: pathlib.Path, call: Call) -> tuple[bool, str]:
    """Whether it could be checked, and what was said."""
    command = ["clang-tidy", "--quiet", "--use-color=false", "--config-file=.clang-tidy", *call.options, str(file)]
    if file.suffix in (".h", ".hpp"):  # what a header declares is used elsewhere
        command.append("--checks=-misc-unused-using-decls,-misc-unused-alias-decls,"
                       "-clang-diagnostic-pragma-once-outside-header")
    done = subprocess.run([*command, "--", *language_of(file), *ANALYZER_FLAGS, *call.flags], capture_output=True,
                          text=True, errors="replace", env={"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1", **os.environ})
    is_checked = done.returncode == 0 and "Running without flags" not in done.stderr
    return is_checked, done.stdout if is_checked else done.stdout + done.stderr


def diagnostics_of_batch(files: list[pathlib.Path], call: Call) -> tuple[bool, str]:
    """The texts are joined, since the analyzer and some checks skip what is only included."""
    texts = [set_apart(file.read_text("utf-8"), f"file_{number}") if file.name.endswith("_test.cc")
             else file.read_text("utf-8") for number, file in enumerate(files)]
    lines_before = [sum(text.count("\n") + 1 for text in texts[:number]) for number in range(len(texts))]

    def place(match: re.Match[str]) -> str:
        number = bisect.bisect_left(lines_before, int(match[1])) - 1
        return f"{files[number]}:{int(match[1]) - lines_before[number]}:"

    with tempfile.TemporaryDirectory() as folder:
        joined = pathlib.Path(folder, "joined.cc")
        joined.write_text("\n".join(texts), "utf-8")
        is_checked, said = diagnostics_of(joined, call)
    return is_checked, re.sub(rf"{re.escape(str(joined))}:(\d+):", place, said)


def findings_in(files: list[pathlib.Path], call: Call, new: set[pathlib.Path]) -> list[str]:
    is_checked, said = diagnostics_of_batch(files, call) if len(files) > 1 else diagnostics_of(files[0], call)
    if is_checked:
        return [text for text in DIAGNOSTIC.split(said) if pathlib.Path(text.partition(":")[0]).resolve() in new]
    if len(files) > 1:  # two of them use one name, or one is broken
        middle = len(files) // 2
        return findings_in(files[:middle], call, new) + findings_in(files[middle:], call, new)
    return [f"{files[0]}: clang-tidy could not check it\n{said}"]


def check(batch: Batch, call: Call, clean: CleanBatches) -> list[str] | None:
    """Its findings, or None if it is known to be clean."""
    key = clean.key_of(batch.inputs)
    if key and clean.has(key):
        return None
    findings = findings_in(batch.files, call, clean.new)
    if key and not findings and key == clean.key_of(batch.inputs):  # a file may have been edited meanwhile
        clean.add(key)
    return findings


def changed_since(commit: str) -> set[pathlib.Path]:
    names = git("diff", "--name-only", commit) + git("ls-files", "--others", "--exclude-standard")
    return {pathlib.Path(name).resolve() for name in names}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="a folder that CMake has configured")
    parser.add_argument("files", nargs="*", type=pathlib.Path, help="only the new ones among these")
    parser.add_argument("--exempt", default=EXEMPT, help="the commit whose files are left alone")
    parser.add_argument("--since", metavar="COMMIT", help="only the batches with a file that has changed since")
    parser.add_argument("--skip-system-headers", action="store_true", help="quicker, but first compiles a plugin")
    options = parser.parse_intermixed_args()
    for file in options.files:
        if not file.is_file():
            sys.exit(f"clang-tidy: '{file}' is not a file")
    if not has_commit(options.exempt):
        sys.exit(f"clang-tidy: commit {options.exempt} is needed to tell new files from old (git fetch --unshallow)")
    if options.since and not has_commit(options.since):
        sys.exit(f"clang-tidy: '{options.since}' is not a commit")
    new = {pathlib.Path(name).resolve() for name in added_since(options.exempt) if name.endswith(C_SUFFIXES)}
    files = new & {file.resolve() for file in options.files} if options.files else new
    generate_headers(options.build)
    clean = CleanBatches(preprocessor_flags(options.build), new)
    call = Call(build_plugin(options.build) if options.skip_system_headers else [], clean.flags)
    remembered = 0
    seen: set[str] = set()  # a header's findings come again with each file that includes it
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        groups = sorted(batches_of(without_included(files)), key=len, reverse=True)
        batches = list(map(Batch, groups, pool.map(clean.inputs_of, groups)))
        if options.since:
            files = files & changed_since(options.since)
            batches = covering(batches, files)
        for findings in pool.map(lambda batch: check(batch, call, clean), batches):
            if findings is None:
                remembered += 1
                continue
            print("".join(text for text in findings if text not in seen), end="", flush=True)
            seen.update(findings)
    print(f"clang-tidy: {remembered} of {len(batches)} batches from the cache, {sum(os.times()[:4]):.0f} core-seconds")
    print(f"clang-tidy: {len(seen)} findings in {len(files)} new files")
    return bool(seen)


if __name__ == "__main__":
    sys.exit(main())
