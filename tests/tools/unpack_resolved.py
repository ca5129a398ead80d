#!/usr/bin/env python3
"""Unpacks Debian's systemd-resolved into build/resolved, for tests/cluster/service_names_test.py.

Installing the package would replace this machine's /etc/resolv.conf and start a resolver.
"""
import pathlib
import subprocess
import sys
import tempfile

TARGET = pathlib.Path("build/resolved")
PACKAGES = ["systemd-resolved", "libsystemd-shared"]  # the private library must be of the same version


def main() -> None:
    if TARGET.exists():
        return
    TARGET.parent.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=TARGET.parent) as name:
        work = pathlib.Path(name)
        done = subprocess.run(["apt-get", "-qq", "download", *PACKAGES], cwd=work, stderr=subprocess.PIPE, text=True)
        if done.returncode:
            sys.exit(f"{done.stderr}cannot download systemd-resolved; check the network and try apt-get update")
        for package in sorted(work.glob("*.deb")):
            subprocess.run(["dpkg-deb", "--extract", package, work / "root"], check=True)
        (work / "root").rename(TARGET)


if __name__ == "__main__":
    main()
