#!/usr/bin/env python3
"""Makes the links of the installed documents lead somewhere. Run it at the root of the source, after dh_installdocs.

Usage: relink_docs.py DIRECTORY, which has a tree for each package, as debian/ does.

The packages have only a part of the source, and not all of it in its place. A link goes to the copy in its own package,
or else to the one in the package hearsay. A link to what no package has becomes its path in the source.
"""
import os
import pathlib
import re
import sys

DOCUMENTS = pathlib.Path("usr/share/doc")
MAIN = "hearsay"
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


def main(trees: pathlib.Path) -> None:
    # dh_installchangelogs and dh_compress give the changelog this name later.
    shared = {**installed(trees, MAIN), pathlib.Path("CHANGELOG.md"): pathlib.Path(MAIN, "changelog.gz")}
    for listing in pathlib.Path("packaging/debian").glob("*.docs"):
        own = installed(trees, listing.stem)
        for source, place in own.items():
            if source.suffix == ".md":
                text = relinked(source.read_text(encoding="utf-8"), source, {**shared, **own})
                (trees / listing.stem / DOCUMENTS / place).write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
