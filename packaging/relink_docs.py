#!/usr/bin/env python3
"""Makes the links of the installed documents lead somewhere. Run it at the root of the source, after dh_installdocs.

Usage: relink_docs.py DIRECTORY, which has a tree for each package, as debian/ does.

The packages have only a part of the source, and not all of it in its place. A link goes to the copy in its own package,
or else to the one in the package hearsay. A link to what no package has becomes its path in the source.
Earlier releases installed some pages at the top of docs/, so each of those paths gets a pointer to the page.
"""
import os
import pathlib
import re
import sys

DOCUMENTS = pathlib.Path("usr/share/doc")
MAIN = "hearsay"
# Released programs, units and alert rules name these pages without their folder.
MOVED_PAGES = (
    "internals/CODECS.md", "internals/PROTOCOL.md", "internals/RUN-PROTOCOL.md", "operate/ACCESS-CONTROL.md",
    "operate/CONFIGURATION.md", "operate/MEMBERSHIP.md", "operate/MONITORING.md", "add-ons/REMOTE-EXECUTION.md",
    "reference/API.md", "start/INSTALLATION.md", "use/CELERY.md", "use/LIBRARIES.md", "use/SOCKET-IO.md")
SPLIT_PAGES = {
    "OPERATIONS.md": "See [Installation](start/INSTALLATION.md), or [the pages for operators](README.md#operate).",
}
# Blocks and spans of code come first, so that what looks like a link in them is left alone.
CODE_OR_LINK = re.compile(
    r"^```.*?^```|`[^`\n]*`|!?\[(?P<text>(?:`[^`\n]*`|[^][`])*)\]\((?!\w+:)(?P<path>[^)#\s]+)[^)]*\)", re.M | re.S)


def installed(trees: pathlib.Path, package: str) -> dict[pathlib.Path, pathlib.Path]:
    """Where each file of the source is below /usr/share/doc. dh_installdocs drops the folders of a listed path."""
    places = {}
    for listed in map(pathlib.Path, pathlib.Path(f"packaging/debian/{package}.docs").read_text().split()):
        for source in (listed, *listed.rglob("*")):
            place = package / source.relative_to(listed.parent)
            if (trees / package / DOCUMENTS / place).exists():
                places[source] = place
    return places


def relinked(text: str, source: pathlib.Path, places: dict[pathlib.Path, pathlib.Path]) -> str:
    def replace(found: re.Match[str]) -> str:
        if not found["path"]:
            return found[0]
        target = pathlib.Path(os.path.normpath(source.parent / found["path"]))
        if target not in places:
            return f"{found['text']} (`{target}` in the source)"
        path = os.path.relpath(places[target], places[source].parent)
        return found[0].replace(f"]({found['path']}", f"]({path}")
    return CODE_OR_LINK.sub(replace, text)


def write_pointers(folder: pathlib.Path) -> None:
    moved = {pathlib.Path(page).name: f"This page is at [{page}]({page})." for page in MOVED_PAGES}
    for name, sentence in {**moved, **SPLIT_PAGES}.items():
        (folder / name).write_text(f"{sentence}\n", encoding="utf-8")


def main(trees: pathlib.Path) -> None:
    # dh_installchangelogs and dh_compress give the changelog this name later.
    shared = {**installed(trees, MAIN), pathlib.Path("CHANGELOG.md"): pathlib.Path(MAIN, "changelog.gz")}
    for listing in pathlib.Path("packaging/debian").glob("*.docs"):
        own = installed(trees, listing.stem)
        for source, place in own.items():
            if source.suffix == ".md":
                text = relinked(source.read_text(encoding="utf-8"), source, {**shared, **own})
                (trees / listing.stem / DOCUMENTS / place).write_text(text, encoding="utf-8")
    write_pointers(trees / MAIN / DOCUMENTS / MAIN / "docs")


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
