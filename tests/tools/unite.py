#!/usr/bin/env python3
"""unite.py OUTPUT FILE...: test files as one source, each in a namespace of its own.

Compiled one by one, each makes the same templates again. Merely included, their names would meet.
"""
import pathlib
import re
import sys


def set_apart(text: str, name: str) -> str:
    """Every line keeps its number."""
    text, count = re.subn(r"^(namespace hearsay[\w:]*) \{", rf"\1::{name} {{", text, flags=re.MULTILINE)
    if count:
        return text
    body = text.index("\n", text.rindex("\n#include ") + 1) + 1
    return f"{text[:body]}namespace {name} {{ {text[body:]}}}\n"


if __name__ == "__main__":
    output, *files = map(pathlib.Path, sys.argv[1:])
    output.write_text("".join(f'#line 1 "{file}"\n{set_apart(file.read_text("utf-8"), f"file_{number}")}\n'
                              for number, file in enumerate(files)), "utf-8")
