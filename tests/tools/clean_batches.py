"""Remembers the batches in which clang-tidy found nothing, for all clones of this user.

A batch has an empty file, named by the hash of all that can change its result. Findings are never remembered.
"""
import contextlib
import functools
import hashlib
import os
import pathlib
import shlex
import shutil
import subprocess
import time

TOOLS = pathlib.Path(__file__).resolve().parent
PLUGIN_SOURCE = TOOLS / "skip_system_headers.cc"
UNUSED_SECONDS_MAX = 30 * 24 * 3600


def language_of(file: pathlib.Path) -> list[str]:
    # Not -xc++-header: clang-tidy 14 then drops all flags.
    return ["-xc", "-std=gnu11"] if file.suffix == ".c" else ["-xc++", "-std=c++20"]


@functools.cache
def digest_of(file: pathlib.Path, _changed_ns: int) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()


@functools.cache
def resolved(name: str) -> pathlib.Path:
    return pathlib.Path(name).resolve()


def clang_tidy_program() -> pathlib.Path:
    return resolved(shutil.which("clang-tidy") or "clang-tidy")


class CleanBatches:
    def __init__(self, flags: list[str], new: set[pathlib.Path]) -> None:
        """`new`: the files whose findings count."""
        self.flags, self.new = flags, new
        self.program = clang_tidy_program()
        self.folder = pathlib.Path(os.getenv("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "hearsay/clang-tidy")
        with contextlib.suppress(OSError):  # without a cache, everything is checked
            self.folder.mkdir(parents=True, exist_ok=True)
            for entry in self.folder.iterdir():
                if entry.stat().st_mtime < time.time() - UNUSED_SECONDS_MAX:
                    entry.unlink()

    def inputs_of(self, batch: list[pathlib.Path]) -> list[pathlib.Path]:
        """Its files and all that they include, according to clang-tidy's own clang. Empty if that is unknown."""
        command = [str(self.program.with_name("clang")), *language_of(batch[0]), *self.flags, "-D__clang_analyzer__",
                   "-w", "-M", "-MT", "batch", "-"]
        try:
            rule = subprocess.check_output(command, input="".join(f'#include "{file}"\n' for file in batch), text=True,
                                           stderr=subprocess.DEVNULL)
            return [resolved(name) for name in shlex.split(rule.replace("\\\n", ""))[1:]]
        except (OSError, ValueError, subprocess.CalledProcessError):
            return []

    def key_of(self, inputs: list[pathlib.Path]) -> str | None:
        checker = [self.program, resolved(".clang-tidy"), TOOLS / "clang_tidy.py", TOOLS / "clean_batches.py",
                   TOOLS / "unite.py", PLUGIN_SOURCE]
        try:
            lines = [f"{file} {file in self.new} {digest_of(file, file.stat().st_ctime_ns)}"
                     for file in checker + inputs]
        except OSError:
            return None
        # The order of the flags only decides which headers are found, and those are among the inputs.
        text = "\n".join(lines + sorted(flag.replace(os.getcwd(), ".") for flag in self.flags))
        return hashlib.sha256(text.replace(f"\n{os.getcwd()}/", "\n").encode()).hexdigest() if inputs else None

    def has(self, key: str) -> bool:
        try:
            os.utime(self.folder / key)
        except OSError:
            return False
        return True

    def add(self, key: str) -> None:
        with contextlib.suppress(OSError):
            (self.folder / key).touch()
