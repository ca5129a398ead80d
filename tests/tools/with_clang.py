#!/usr/bin/env python3
"""with_clang.py CLANG GCC COMMAND...: runs a compile command with CLANG in place of GCC.

CMake has one C++ compiler for a build, so this is the compiler launcher of the targets that use the other.
clang is only there to save time (docs/decisions/building.md#compile-time). It gives no warnings, and g++ gets what it
cannot compile.
"""
import hashlib
import os
import pathlib
import subprocess
import sys

GCC_ONLY = ("--param=", "-W", "-fpch-preprocess")
# Some libraries add -pthread, and a precompiled header must agree with its users on that.
CLANG_ONLY = ["-w", "-pthread"]


def take_option(words: list[str], option: str) -> str:
    """Removes it with its value, and returns the value."""
    at = words.index(option)
    words.pop(at)
    return words.pop(at)


def precompile(header: str, command: list[str]) -> None:
    """The result names this clone's files, so it stays out of ccache, which is given a checksum of the text instead."""
    take_option(command, "-c")
    output = take_option(command, "-o")
    text = subprocess.check_output([*command, "-E", "-P", "-dD", header])
    pathlib.Path(f"{output}.sum").write_text(hashlib.sha256(text).hexdigest())
    subprocess.check_call([*command, "-fpch-instantiate-templates", header, "-o", output])


def main(clang: str, gcc: str, *original: str) -> int:
    at = original.index(gcc)
    command = [clang, *CLANG_ONLY, *(word for word in original[at + 1:] if not word.startswith(GCC_ONLY))]
    header = take_option(command, "-include")
    try:
        if "c++-header" in command:
            precompile(header, command)
        else:
            subprocess.check_call([*original[:at], *command, "-include-pch", f"{header}.gch"],
                                  env={**os.environ, "CCACHE_PCH_EXTSUM": "1"})
    except (subprocess.CalledProcessError, FileNotFoundError):
        print(f"{clang} failed; trying {gcc}", flush=True)
        return subprocess.call([*original, "-Wno-invalid-pch"])
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
