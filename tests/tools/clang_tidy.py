#!/usr/bin/env python3
"""clang-tidy on the C and C++ files that release fa1f5ea did not have. Any finding in one of them fails."""
import argparse
import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys

from lint_new import C_SUFFIXES, added_since, has_commit

EXEMPT = "fa1f5ea"
DIAGNOSTIC = re.compile(r"^(?=(?:\S.*:\d+:\d+: )?(?:warning|error): )", re.MULTILINE)


def preprocessor_flags(build: pathlib.Path) -> list[str]:
    """Those of all targets together: the compilation database lists no header and no part of a unity build."""
    flags: dict[str, str] = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        for word in shlex.split(entry["command"].replace(" -isystem ", " -isystem")):
            if word.startswith(("-D", "-I", "-isystem")):
                flags.setdefault(word.partition("=")[0], word)
    return [*flags.values(), f"-I{build}/client/include"]  # the examples include <hearsay.h>


def generate_headers(build: pathlib.Path) -> None:
    outputs = subprocess.check_output(["ninja", "-t", "targets", "rule", "CUSTOM_COMMAND"], cwd=build, text=True)
    if headers := [name for name in outputs.splitlines() if name.endswith(".h")]:
        subprocess.run(["ninja", "--quiet", *headers], cwd=build, check=True)


def without_included(files: set[pathlib.Path]) -> set[pathlib.Path]:
    """A header is checked with a source that includes it. Each run costs 20 s, mostly for the standard library."""
    return files - {pathlib.Path(name).resolve() for file in files if file.suffix not in (".h", ".hpp")
                    for name in re.findall(r'^#include "(.+)"', file.read_text(), re.MULTILINE)}


def findings_in(file: pathlib.Path, flags: list[str], new: set[pathlib.Path]) -> list[str]:
    command = ["clang-tidy", "--quiet", "--use-color=false", "--config-file=.clang-tidy", str(file)]
    if file.suffix in (".h", ".hpp"):  # what a header declares is used elsewhere
        command.append("--checks=-misc-unused-using-decls,-misc-unused-alias-decls,"
                       "-clang-diagnostic-pragma-once-outside-header")
    # Not -xc++-header: clang-tidy 14 then drops all flags.
    language = ["-std=gnu11"] if file.suffix == ".c" else ["-xc++", "-std=c++20"]
    done = subprocess.run([*command, "--", *language, *flags], capture_output=True, text=True, errors="replace")
    if done.returncode or "Running without flags" in done.stderr:
        return [f"{file}: clang-tidy could not check it\n{done.stdout}{done.stderr}"]
    return [text for text in DIAGNOSTIC.split(done.stdout) if pathlib.Path(text.partition(":")[0]).resolve() in new]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="a folder that CMake has configured")
    parser.add_argument("files", nargs="*", type=pathlib.Path, help="only the new ones among these")
    parser.add_argument("--exempt", default=EXEMPT, help="the commit whose files are left alone")
    options = parser.parse_intermixed_args()
    for file in options.files:
        if not file.is_file():
            sys.exit(f"clang-tidy: '{file}' is not a file")
    if not has_commit(options.exempt):
        sys.exit(f"clang-tidy: commit {options.exempt} is needed to tell new files from old (git fetch --unshallow)")
    new = {pathlib.Path(name).resolve() for name in added_since(options.exempt) if name.endswith(C_SUFFIXES)}
    files = new & {file.resolve() for file in options.files} if options.files else new
    generate_headers(options.build)
    flags = preprocessor_flags(options.build)
    seen: set[str] = set()  # a header's findings come again with each file that includes it
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for findings in pool.map(lambda file: findings_in(file, flags, new), sorted(without_included(files))):
            print("".join(text for text in findings if text not in seen), end="", flush=True)
            seen.update(findings)
    print(f"clang-tidy: {len(seen)} findings in {len(files)} new files")
    return bool(seen)


if __name__ == "__main__":
    sys.exit(main())
