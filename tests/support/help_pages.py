"""The pages of `hearsay --help`, as a reader sees them."""
import functools
import re
import subprocess

from support.harness import HEARSAY
from support.waiting import PATIENCE


def sections_of(page):
    return dict(re.findall(r"^(\w[\w -]*):\n((?:  .*\n)+)", page, re.M))


@functools.cache
def help_pages(path=""):
    """The page of a command such as "queue", and those of all commands below it, by their paths."""
    page = subprocess.check_output([HEARSAY, *path.split(), "--help"], text=True, timeout=PATIENCE)
    pages = {path: page}
    for title, rows in sections_of(page).items():
        if title not in ("Arguments", "Options", "Examples"):
            for name in re.findall(r"^  (\S+)", rows, re.M):
                pages |= help_pages(f"{path} {name}".strip())
    return pages


def examples_of(path):
    """For each example its commands, as they are copied: with their indentation and continuation lines."""
    examples = re.split(r"(?:^  #.*\n)+", sections_of(help_pages()[path]).get("Examples", ""), flags=re.M)
    return [re.findall(r"(?:'[^']*'|\\\n|[^'\n])+", example) for example in examples if example]
