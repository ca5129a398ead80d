#!/usr/bin/env python3
"""Fails when a document names what does not exist, or leaves out what it promises to list."""
import functools
import pathlib
import re
import subprocess
import sys

import tidy
from support.links import CODE, anchors, local_links, without_dumps

ROOT = pathlib.Path(__file__).resolve().parents[1]
# What looks like a configuration key or section, but is an operation of the API, a member of its
# status reply, a file or a tag of Catch2.
NOT_KEYS = {"network.create", "network.plan", "network.join", "network.open", "network.token", "network.leave",
            "network.show", "network.rotate", "network.secret", "network.ban",
            "network.accept", "network.rules", "network.role", "network.allow", "network.invite",
            "network.apply", "network.replace", "network.pin", "network.trust", "api.lagged",
            "api.missed", "api.py", "[sim]"}
FILE_ENDS = ["c", "cc", "fbs", "h", "hpp", "md", "proto", "py", "sh", "toml", "txt"]
NOT_OF_THE_TREE = {
    "tests/fuzz/corpus",  # made when there is something to put into it
}


def read(path):
    return (ROOT / path).read_text(encoding="utf-8")


def documents():
    """Every Markdown file that git knows or would add."""
    listed = subprocess.run(
        ["git", "ls-files", "--cached", "--others", "--exclude-standard", "*.md"], cwd=ROOT,
        capture_output=True, text=True, check=False)
    names = listed.stdout.split() if listed.returncode == 0 else []
    if not names:  # a tree without git, as the package is built from
        names = [str(path.relative_to(ROOT)) for path in ROOT.rglob("*.md")
                 if path.relative_to(ROOT).parts[0] not in {"build", "debian"}
                 and not path.relative_to(ROOT).parts[0].startswith("obj-")]
    return sorted(name for name in names if (ROOT / name).exists())


def pages():
    """The pages of the manual."""
    return [name for name in documents() if re.fullmatch(r"docs/(?!decisions/|examples/|proofs/)[a-z-]+/[^/]+", name)]


# ---- the checks: each yields sentences about what is wrong

def check_counters():
    counters = re.findall(r'\{Counter::(\w+), "\1"\}', read("daemon/gossip/types/counters.cc"))
    if len(counters) < 20:
        yield "counters.cc: its table cannot be read any more; mend this test"
    table = read("docs/reference/COUNTERS.md")
    rows = [line.split("|")[1] for line in table.splitlines() if line.startswith("| `")]
    listed = [name for row in rows for name in CODE.findall(row)]
    for name in counters:
        if name not in listed:
            yield f"docs/reference/COUNTERS.md: the table of counters lacks {name}"
    for name in listed:
        if name not in counters:
            yield f"docs/reference/COUNTERS.md: there is no counter {name}"
        if listed.count(name) > 1:
            yield f"docs/reference/COUNTERS.md: {name} stands twice"


def configuration_keys():
    rows = re.findall(r'^    \{"(\w+)", "(\w+)", Kind::', read("config/keys.cc"), flags=re.M)
    return {f"{section}.{name}" for section, name in rows}


def check_keys():
    keys = configuration_keys()
    if len(keys) < 20:
        yield "keys.cc: its table cannot be read any more; mend this test"
    sections = {key.split(".")[0] for key in keys}
    for document in documents():
        for code in CODE.findall(read(document)):
            for dotted in re.findall(r"^(\w+\.\w+)(?: = .*)?$", code):
                if dotted.split(".")[0] in sections and dotted not in keys | NOT_KEYS:
                    yield f"{document}: there is no configuration key {dotted}"
            for section, name in re.findall(r"^\[(\w+)\](?: (\w+))?$", code):
                if code in NOT_KEYS:
                    continue
                if section not in sections or name and f"{section}.{name}" not in keys:
                    yield f"{document}: there is no configuration key {code}"


def check_links():
    for document in documents():
        for link in local_links(document):
            path, _, anchor = link.partition("#")
            target = (ROOT / document).parent / path if path else ROOT / document
            if not target.exists():
                yield f"{document}: {link} leads nowhere"
            elif anchor and (target.suffix != ".md" or anchor not in anchors(read(target))):
                yield f"{document}: {link}: there is no such heading"


def check_index():
    """The index lists every page, and no page lies beside it."""
    linked = local_links("docs/README.md")
    for page in pages():
        if page.removeprefix("docs/") not in linked:
            yield f"docs/README.md: the index lacks {page}"
    for document in documents():
        if re.fullmatch(r"docs/(?!README)[^/]+", document):
            yield f"{document}: a page belongs into the folder of its readers"


def check_releases():
    """The manual describes today's product, which works with the last release. Only printed output may show an earlier one."""
    compatibility = "docs/reference/COMPATIBILITY.md"
    releases = re.findall(r"^## (\d+\.\d+\.\d+).* \([\d-]+, ([0-9a-f]{7})", read("CHANGELOG.md"), flags=re.M)
    if len(releases) < 8:
        yield "CHANGELOG.md: the headings of its releases cannot be read any more; mend this test"
        return
    names = "|".join(re.escape(name) for release in releases[1:] for name in release)
    for document in sorted(set(documents()) - {compatibility, "CHANGELOG.md"}):
        for name in sorted(set(re.findall(rf"(?<![\w.])({names})(?!\.\d)", without_dumps(read(document))))):
            yield f"{document}: only {compatibility} and the changelog name a release before the last one, such as {name}"


def check_page_names():
    """Pages that are named without a link: in prose, man pages, units, messages and comments."""
    known = {pathlib.Path(document).name for document in documents()} | {"OPERATIONS.md"}  # the package makes it
    for path, text in {**sources(), **{document: read(document) for document in documents()}}.items():
        if str(path).startswith("tests/compat/released/"):
            continue  # frozen, so they name the pages of their own release
        for name in sorted(set(re.findall(r"\b[A-Z][A-Z-]+\.md\b", text.replace("\\-", "-"))) - known):
            yield f"{path}: there is no page {name}"


def check_decisions():
    """The index names every design note, and comments name only sections that exist."""
    linked = local_links("docs/decisions/README.md")
    for note in sorted((ROOT / "docs/decisions").glob("[a-z]*.md")):
        if note.name not in linked:
            yield f"docs/decisions/README.md: the table lacks {note.name}"
    for path, text in sources().items():
        if str(path).startswith("tests/compat/released/"):
            continue
        for note, anchor in re.findall(r"(docs/decisions/[a-z-]+\.md)#([\w-]+)", text):
            if not (ROOT / note).exists() or anchor not in anchors(read(note)):
                yield f"{path}: there is no {note}#{anchor}"


def check_man_references():
    manuals = {page.name: read(page).replace("\\-", "-") for page in (ROOT / "packaging/man").iterdir()}
    for name, text in sorted(manuals.items()):
        for title, section in re.findall(r"(hearsay[\w.-]*) ?\((\d)\)", text):
            if f"{title}.{section}" not in manuals:
                yield f"packaging/man/{name}: there is no man page {title}({section})"
        if name != "hearsay.1" and f"{name[:-2]} ({name[-1]})" not in manuals["hearsay.1"].split(".SH SEE ALSO")[1]:
            yield f"packaging/man/hearsay.1: SEE ALSO lacks {name}"


@functools.cache
def sources():
    """Every file of the tree that is no document: path -> text."""
    tops = ["addons", "api", "base", "cli", "client", "config", "crypto", "daemon", "os", "packaging", "platform",
            "tests", "wire"]
    paths = [path for top in tops for path in (ROOT / top).rglob("*") if path.is_file()]
    return {path.relative_to(ROOT): path.read_text(encoding="utf-8", errors="replace")
            for path in [*paths, ROOT / "dev", ROOT / "CMakeLists.txt"]
            if "__pycache__" not in path.parts and path.suffix != ".md"}


def check_paths():
    """Files and folders of the tree that documents name in code: as a path from the root, or by the
    end of their path where the text has named the folder. `NAME_fuzz.cc` stands for many."""
    tops = r"(?:api|base|crypto|wire|config|os|daemon|client|platform|addons|cli|tests|packaging|docs)/[\w./-]+"
    files = rf"(?:[\w.-]+/)*[\w-]+\.(?:{'|'.join(FILE_ENDS)}|\*)"
    known = ["/" + str(path) for path in sources()]
    known += [path.rsplit(".", 1)[0] + ".*" for path in known]
    for document in documents():
        for code in CODE.findall(without_dumps(read(document))):
            is_pattern = re.search(r"[A-Z]{4,}", code) and not code.endswith((".md", ".txt"))
            if is_pattern or code in NOT_OF_THE_TREE or not re.fullmatch(f"{tops}|{files}", code):
                continue
            if not (ROOT / code).exists() and not any(path.endswith("/" + code) for path in known):
                yield f"{document}: there is no {code}"
    for document in documents():
        for number in re.findall(r"\bdecisions/(\d{4})\b(?!-)", read(document)):
            if not list((ROOT / "docs/decisions").glob(f"{number}-*.md")):
                yield f"{document}: there is no decision {number}"


def check_comments():
    """Files that comments in C and C++ name, by the end of their path."""
    known = ["/" + str(path) for path in [*sources(), *documents()]]
    for path, text in sources().items():
        if path.suffix not in {".h", ".hpp", ".c", ".cc"}:
            continue
        for comment in re.findall(r"//(.*)", text):
            for name in re.findall(r"(?<![\w./*-])[a-z][\w/-]*\.(?:h|cc|fbs|md|py|sh)\b", comment):
                if name != "sysexits.h" and not any(each.endswith("/" + name) for each in known):
                    yield f"{path}: there is no {name}"


def check_names():
    """Members of classes that documents name, also in the ways they draw: `Links::drop`. A file that
    defines such a class must name them."""
    members = {}
    for path, text in sources().items():
        if path.suffix in {".h", ".hpp", ".cc"}:
            words = set(re.findall(r"\w+", text))
            for owner in re.findall(r"^ *(?:class|struct|enum|enum class) [^;{=]*?(\w+)(?: final)?"
                                    r"(?: : [^;{]*)? \{", text, flags=re.M):
                members.setdefault(owner, set()).update(words)
    for document in documents():
        for owner, member in re.findall(r"\b([A-Z]\w+)::(\w+)\b(?!\*)", read(document)):
            if member not in members.get(owner, set()):
                yield f"{document}: there is no {owner}::{member}"


def check_rooms():
    """The table of modules in ARCHITECTURE.md names each folder of C++, and none above those it includes."""
    table = read("docs/internals/ARCHITECTURE.md").split("## Modules", 1)[-1].split("\n## ", 1)[0]
    rows = [{name.rstrip("/") for name in CODE.findall(row)} for row in table.splitlines() if row.startswith("| `")]
    place = {name: number for number, names in reversed(list(enumerate(rows))) for name in names}
    folders = {str(path.parent) for path in sources() if path.suffix == ".cc" and path.parts[0] != "tests"}
    for room in sorted(folders | set(tidy.MAY_INCLUDE)):
        if room not in place:
            yield f"docs/internals/ARCHITECTURE.md: the table of modules lacks {room}"
            continue
        for other in tidy.MAY_INCLUDE.get(room, ()):
            if place.get(other, 0) > place[room]:
                yield f"docs/internals/ARCHITECTURE.md: {room} may include {other}, which stands below it"


def verbs():
    sources = "".join(path.read_text(encoding="utf-8")
                      for path in sorted((ROOT / "cli").glob("*.cc")))
    found = set(re.findall(r'add_subcommand\(\s*"([\w-]+)"', sources))
    inner = set(re.findall(r'add(?:_verb)?\((?:parent|network),\s+globals, "(\w+)"', sources))
    return found, inner | found


def check_verbs():
    outer, inner = verbs()
    if not outer:
        yield "cli: no verbs are found any more; mend this test"
    for document in ("README.md", *pages()):
        commands = re.findall(r"(?:^|[|`(\s])(?:sudo )?hearsay ([a-z]+(?:-[a-z]+)*)(?: ([a-z]+))?\b",
                              "\n".join(shown_commands(read(document))))
        for verb, second in commands:
            if verb not in outer:
                yield f"{document}: there is no verb `hearsay {verb}`"
            if verb in {"network", "config", "key"} and second not in inner:
                yield f"{document}: there is no verb `hearsay {verb} {second}`"


def shown_commands(text):
    """Lines of code blocks and code in sentences; comments left out."""
    for block in re.findall(r"^```\w*\n(.*?)^```", text, flags=re.M | re.S):
        for line in block.splitlines():
            yield line.split("  #")[0]
    yield from (code for code in CODE.findall(without_dumps(text)) if "hearsay " in code)


def check_chores():
    chores = set(re.findall(r"^  ([\w-]+) ", read("dev").split("cat <<'EOF'")[1].split("\nEOF")[0],
                            flags=re.M))
    for document in documents():
        for chore in re.findall(r"\./dev ([a-z][a-z-]*)", read(document)):
            if chore not in chores | {"help"}:
                yield f"{document}: there is no ./dev {chore}"


def check_manual():
    """The line below .TP is the whole heading: a bracket that it leaves open ends in the text."""
    for page in sorted((ROOT / "packaging/man").iterdir()):
        for heading in re.findall(r"^\.TP.*\n(.*)", page.read_text(encoding="utf-8"), flags=re.M):
            if heading.count("[") != heading.count("]"):
                yield f"packaging/man/{page.name}: the heading goes on below its line: {heading}"


def check_options():
    """Every option that the command defines is in one of its man pages."""
    manuals = "".join(read(f"packaging/man/{name}.1") for name in ("hearsay", "hearsay-once", "hearsay-hold"))
    known = set(re.findall(r"--[a-z][a-z-]*", manuals.replace("\\-", "-")))
    for path, text in sources().items():
        if path.parts[0] == "cli":
            for option in re.findall(r'add_(?:option|flag)\w*(?:<[^(]*>)?\(\s*"(--[a-z-]+)', text):
                if option not in known:
                    yield f"packaging/man/hearsay.1 lacks the option {option} of {path}"


def check_quotes():
    """Readers search the troubleshooting page for what a program has printed. In its quotations, "..." and
    words in capitals stand for the parts that vary."""
    foreign = {"Temporary failure in name resolution"}  # glibc's
    code = "".join(text for path, text in sources().items()
                   if path.suffix in {".h", ".cc"} and path.parts[0] != "tests")
    joined = re.sub(r'"\s+"', "", re.sub(r"^ *//.*", "", code, flags=re.M))
    for quote in re.findall(r'"([^"\n]+)"', CODE.sub("", without_dumps(read("docs/operate/TROUBLESHOOTING.md")))):
        parts = re.split(r"\.\.\.|\b[A-Z]{4,}\b", quote)
        if quote not in foreign and not all(part.strip(" :") in joined for part in parts):
            yield f'docs/operate/TROUBLESHOOTING.md: no program prints "{quote}"'


def main():
    checks = [check_counters, check_keys, check_links, check_paths, check_comments,
              check_names, check_rooms, check_verbs, check_chores, check_manual,
              check_index, check_page_names, check_decisions, check_man_references, check_options, check_quotes,
              check_releases]
    errors = [error for check in checks for error in check()]
    print("\n".join(errors) or f"{len(documents())} documents say what is so")
    return bool(errors)


if __name__ == "__main__":
    sys.exit(main())
