#!/usr/bin/env python3
"""Unpacks Debian packages that must not be installed into a folder, unless that folder exists."""
import argparse
import pathlib
import subprocess
import sys
import tempfile


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=pathlib.Path)
    parser.add_argument("packages", nargs="+")
    options = parser.parse_args()
    if options.folder.exists():
        return
    options.folder.parent.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=options.folder.parent.resolve()) as name:
        work = pathlib.Path(name)
        done = subprocess.run(["apt-get", "-qq", "download", *options.packages], cwd=work, stderr=subprocess.PIPE,
                              text=True)
        if done.returncode:
            sys.exit(f"{done.stderr}cannot download {options.packages[0]}; check the network and try apt-get update")
        for package in sorted(work.glob("*.deb")):
            subprocess.run(["dpkg-deb", "--extract", package, work / "root"], check=True)
        (work / "root").rename(options.folder)


if __name__ == "__main__":
    main()
