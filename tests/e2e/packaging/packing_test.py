"""What packs hearsay for others goes on working: the second time, and with tools of other ages."""
import importlib.util
import os
import pathlib
import shutil
import subprocess
import sys
import tarfile
import tomllib
import unittest
import zipfile

from support import machine
from support.harness import Case

ROOT = pathlib.Path(__file__).resolve().parents[3]


class Packing(Case):
    def copy(self, *names):
        tree = pathlib.Path(self.folder)
        for name in names:
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, tree / name)
        return tree

    def succeed(self, *command, **environment):
        done = subprocess.run(command, cwd=self.folder, env={**os.environ, **environment}, capture_output=True,
                              text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done

    def test_the_licence_is_no_table_which_setuptools_gives_up(self):
        self.assertNotIsInstance(tomllib.loads((ROOT / "pyproject.toml").read_text())["project"].get("license"), dict)

    @unittest.skipUnless(all(map(importlib.util.find_spec, ("setuptools", "wheel"))), "needs setuptools and wheel")
    def test_the_wheel_has_the_module_and_its_licence(self):
        tree = self.copy("pyproject.toml", "LICENSE", "config/version.txt",
                         "client/python/hearsay/__init__.py", "client/python/hearsay/py.typed")
        built = self.succeed(sys.executable, "-c", "from setuptools import build_meta; build_meta.build_wheel('.')")
        self.assertNotIn("project.license", built.stderr)
        version = (ROOT / "config/version.txt").read_text().strip()
        with zipfile.ZipFile(tree / f"hearsay-{version}-py3-none-any.whl") as wheel:
            self.assertLessEqual({"__init__.py", "py.typed", "LICENSE"},
                                 set(map(os.path.basename, wheel.namelist())))

    @machine.needs("podman", machine.NAMESPACES)
    def test_the_image_is_made_twice(self):
        """By podman, with a store of its own; one file stands for Debian."""
        tree = self.copy("packaging/image/image.sh", "config/version.txt")
        (tree / "build/deb").mkdir(parents=True)
        (tree / "build/deb/hearsay_0.deb").touch()
        for name, script in {
                "docker": "exit 1", "mmdebstrap": "tar c content",
                "podman": f"exec {shutil.which('podman')} --root {tree}/store --runroot {tree}/run --tmpdir {tree}/tmp "
                          f'--network-config-dir {tree}/net --storage-driver vfs --events-backend none "$@"'}.items():
            (tree / name).write_text(f"#!/bin/sh\n{script}\n")
            (tree / name).chmod(0o755)
        for content in (b"the first time", b"the second time"):
            (tree / "content").write_bytes(content)
            self.succeed("packaging/image/image.sh", PATH=f"{tree}:{os.environ['PATH']}")
            self.assertTrue(tarfile.is_tarfile(tree / "build/hearsay-image.tar"))
            self.assertIn(content, (tree / "build/hearsay-image.tar").read_bytes())


if __name__ == "__main__":
    unittest.main(verbosity=2)
