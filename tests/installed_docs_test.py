#!/usr/bin/env python3
"""Lays out /usr/share/doc as the packages do, and follows every link and every path that this tree ships."""
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from support.documents import ROOT
from support.links import anchors, local_links

# What reaches users as text: man pages, units, alert rules, recipes, the console, libraries, headers and schemas.
SHIPPED = ["packaging", ":!packaging/debian/*.docs", "addons/web/page", "client/hearsay.h", "client/hearsay.hpp",
           "client/python", "client/go", "client/node", "wire"]
PATH = r"(/usr/share/doc/[a-z0-9\\-]+/|docs/)([a-z\\-]+/)*[A-Z\\-]+\.md"


def git(*words):
    return subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=False)


def shipped_paths():
    """In shipped files, and in the strings of all programs."""
    shipped = git("grep", "-ohIE", PATH, "--", *SHIPPED).stdout
    printed = git("grep", "-ohE", f'^[^/]*"[^"]*{PATH}', "--", "*.cc", ":!tests").stdout
    return {found[0].replace("\\", "") for found in re.finditer(PATH, shipped + printed)}


class InstalledDocs(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        """Does what dh_installdocs does, then debian/rules' own step, then what dpkg does."""
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        trees, cls.root = folder / "debian", folder / "root"
        for listing in (ROOT / "packaging/debian").glob("*.docs"):
            place = trees / listing.stem / "usr/share/doc" / listing.stem
            place.mkdir(parents=True)
            subprocess.run(["cp", "-r", *listing.read_text().split(), place], cwd=ROOT, check=True)
        rules = (ROOT / "packaging/debian/rules").read_text()
        step = re.search(r"^execute_after_dh_installdocs:\n((?:\t.*\n)+)", rules, re.M)[1]
        subprocess.run(["sh", "-ec", step.replace(" debian", f" {trees}")], cwd=ROOT, check=True)
        for tree in trees.iterdir():
            shutil.copytree(tree, cls.root, dirs_exist_ok=True)
        (cls.root / "usr/share/doc/hearsay/changelog.gz").touch()

    def assert_exist(self, paths):
        self.assertTrue(paths)
        for path in sorted(paths):
            with self.subTest(path):
                if path.startswith("/"):
                    self.assertTrue((self.root / path[1:]).is_file())
                    continue
                top = ROOT if path.startswith("docs/decisions/") else self.root / "usr/share/doc/hearsay"
                self.assertTrue((top / path).is_file())

    def test_every_link_leads_to_an_installed_file_and_heading(self):
        links = [(page, link) for page in self.root.rglob("*.md") for link in local_links(page)]
        self.assertGreater(len(links), 500)
        headings = {page.resolve(): anchors(page.read_text()) for page in self.root.rglob("*.md")}
        for page, link in links:
            path, _, anchor = link.partition("#")
            target = (page.parent / path if path else page).resolve()
            with self.subTest(f"{page.relative_to(self.root)}: {link}"):
                self.assertTrue(target.exists())
                if anchor and target.name != "changelog.gz":
                    self.assertIn(anchor, headings[target])

    def test_what_this_tree_ships_names_pages_that_exist(self):
        if git("rev-parse", "HEAD").returncode:
            self.skipTest("this is no clone")
        paths = shipped_paths()
        self.assert_exist(paths)
        self.assertEqual([path for path in paths if path.startswith("docs/") and not (ROOT / path).is_file()], [])


if __name__ == "__main__":
    unittest.main()
