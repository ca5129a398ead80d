#!/usr/bin/env python3
"""The linters on every file that release 25bfaef did not have; mypy on those that are no tests.

Also refuses, in old files too, any import of a test file and a test file that does not end with its main block.
"""
import ast
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator

EXEMPT = "25bfaef"
GOLDEN = "tests/compat/released/"
GIT = ["git", "-c", f"safe.directory={pathlib.Path.cwd()}"]  # root may run this in somebody's clone
MAIN_BLOCK = "if __name__ == '__main__':"
C_SUFFIXES = (".h", ".hpp", ".c", ".cc", ".cpp")
MYPY = ["mypy", "--disallow-untyped-defs", "--follow-imports=silent", "--ignore-missing-imports",
        "--scripts-are-modules", "--no-error-summary", "--cache-dir=build/mypy"]
# Each file without what it includes: clang-tidy, which reads all that, takes as long as the compiler.
CPPCHECK = ["cppcheck", "--quiet", "--language=c++", "--std=c++20", "--enable=warning,portability",
            "--inline-suppr", "--error-exitcode=1", "--template=gcc", "-DNDEBUG",
            # What it cannot read is no fault of the file: the compiler can.
            "--suppress=syntaxError", "--suppress=unknownMacro", "--suppress=internalAstError",
            "--suppress=cppcheckError"]


def git(*words: str) -> list[str]:
    return subprocess.check_output([*GIT, *words, "-z"], text=True).split("\0")[:-1]


def is_script(name: str, suffix: str, interpreter: bytes) -> bool:
    return name.endswith(suffix) or bool(re.match(rb"#!.*\b" + interpreter, pathlib.Path(name).read_bytes()))


def has_commit(commit: str) -> bool:
    return subprocess.run([*GIT, "cat-file", "-e", commit], capture_output=True).returncode == 0


def added_since(commit: str) -> list[str]:
    """Committed or not. A file that was moved is not new."""
    added = git("diff", "--name-only", "--find-renames", "--diff-filter=A", commit)
    return [name for name in added + git("ls-files", "--others", "--exclude-standard")
            if not name.startswith(GOLDEN) and pathlib.Path(name).is_file()]


def test_file_faults() -> Iterator[str]:
    paths = sorted(pathlib.Path("tests").rglob("*.py"))
    tests = {path.stem for path in paths if path.stem.endswith("_test")}
    for path in paths:
        tree = ast.parse(path.read_bytes(), str(path))
        # Cases defined below the main block never run.
        if path.stem in tests and not (tree.body and ast.unparse(tree.body[-1]).startswith(MAIN_BLOCK)):
            yield f"{path}: must end with the block `{MAIN_BLOCK}` that runs its cases"
        for node in ast.walk(tree):
            if isinstance(node, (ast.Import, ast.ImportFrom)):
                for name in sorted(tests.intersection(re.findall(r"\w+", ast.unparse(node)))):
                    yield f"{path}:{node.lineno}: imports {name}.py; move the shared code to tests/support"


def main(exempt: str = EXEMPT) -> int:
    if faults := list(test_file_faults()):
        print(*faults, sep="\n")
        return 1
    if not has_commit(exempt):
        print(f"skipped: without commit {exempt} new files cannot be told from old ones (git fetch --unshallow)")
        return 77
    new = added_since(exempt)
    python = [name for name in new if is_script(name, ".py", b"python")]
    source = [name for name in python if not re.match(r"tests/(?!tools/)|.*_test\.py$", name)]
    checks = [(["flake8", "--jobs=1"], python),
              *((MYPY, [name]) for name in source),  # one by one: two scripts may have one name
              (["shellcheck", "--severity=warning", "--external-sources"],
               [name for name in new if is_script(name, ".sh", rb"(ba)?sh\b")]),
              (CPPCHECK, [name for name in new if name.endswith(C_SUFFIXES)])]
    missing = {command[0] for command, _ in checks if not shutil.which(command[0])}
    for program in sorted(missing):
        print(f"skipped: needs {program}")
    failed = {command[0] for command, names in checks
              if names and command[0] not in missing and subprocess.run(command + names).returncode}
    if missing and not failed:
        return 77
    print(f"not clean: {', '.join(sorted(failed))}" if failed else f"{len(new)} new files are clean")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
