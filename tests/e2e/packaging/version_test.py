"""A build knows its version and commit, wherever its source came from."""
import json
import os
import pathlib
import shutil
import subprocess
import unittest

from support.harness import Case
from support.host import BUILD

ROOT = pathlib.Path(__file__).resolve().parents[3]
VERSION = (ROOT / "config/version.txt").read_text().strip()


def output(*words, **options):
    return subprocess.check_output(words, text=True, timeout=60, **options).strip()


class Programs(Case):
    def test_the_commit_follows_the_lines_that_scripts_read(self):
        commit = (BUILD / "generated/config/commit.cc").read_text().split('"')[-2] or None
        alpha = self.daemon("alpha").start()
        self.assertEqual(alpha.command("version").stdout.splitlines(),
                         [f"hearsay   {VERSION}", f"hearsayd  {VERSION} (API 1)", f"commit    {commit or 'unknown'}"])
        told = json.loads(alpha.command("version", "--json").stdout)
        self.assertEqual([told[key] for key in ("client", "daemon", "client_commit", "daemon_commit")],
                         [VERSION, VERSION, commit, commit])


class Sources(Case):
    def setUp(self):
        super().setUp()
        self.clone = pathlib.Path(self.folder, "a clone")
        for name in ("config", "packaging"):
            shutil.copytree(ROOT / name, self.clone / name)
        shutil.copy(ROOT / ".gitattributes", self.clone)
        (self.clone / "config/commit.txt").write_text("$Format:%H$\n")  # ROOT itself may be an archive
        (self.clone / ".gitignore").write_text("/build/\n")
        self.git("init", "--quiet")
        self.git("add", "--all")
        self.first = self.commit("2027-01-09")

    def git(self, *words, **options):
        return output("git", "-C", self.clone, "-c", "user.name=test", "-c", "user.email=test@localhost",
                      "-c", "commit.gpgsign=false", *words, **options)

    def commit(self, day):
        self.git("commit", "--allow-empty", "-m", day, env={**os.environ, "GIT_COMMITTER_DATE": f"{day}T09:00:00Z"})
        return self.git("rev-parse", "HEAD")[:12]

    def packaged(self, source):
        """Version and commit."""
        tree = source / "build/deb/tree"
        shutil.rmtree(tree, ignore_errors=True)
        output("env", "-u", "SOURCE_DATE_EPOCH", source / "packaging/stage_source.sh", tree)
        return (tree / "debian/changelog").read_text().split()[1].strip("()"), output(tree / "config/commit.sh")

    def test_the_generated_file_changes_with_the_commit_and_only_then(self):
        file = pathlib.Path(self.folder, "commit.cc")

        def generate():
            output("cmake", f"-DOUTPUT={file}", "-P", self.clone / "config/commit.cmake")
            return file.read_text().split('"')[-2]
        self.assertEqual(generate(), self.first)
        os.utime(file, (1, 1))
        self.assertEqual((generate(), file.stat().st_mtime), (self.first, 1))
        second = self.commit("2027-01-10")
        self.assertEqual(generate(), second)
        (self.clone / "config/commit.h").write_text("")
        self.assertEqual(generate(), f"{second}-modified")

    def test_a_copy_inside_another_repository_claims_no_commit(self):
        shutil.copytree(self.clone / "config", self.clone / "vendor/config")
        self.assertEqual(output(self.clone / "vendor/config/commit.sh"), "")

    def test_an_archive_knows_its_commit_and_gives_the_same_package_version(self):
        self.git("archive", "--prefix=unpacked/", "--output", f"{self.folder}/source.tar", "HEAD")
        output("tar", "--warning=no-timestamp", "-xf", "source.tar", cwd=self.folder)
        unpacked = pathlib.Path(self.folder, "unpacked")
        self.assertEqual(output(unpacked / "config/commit.sh"), self.first)
        self.assertEqual(self.packaged(unpacked), self.packaged(self.clone))

    def test_a_package_sorts_above_all_earlier_ones(self):
        version, commit = self.packaged(self.clone)
        self.assertEqual((version.split("+")[0], commit), (VERSION, self.first))
        self.commit("2027-01-10")
        order = ["0.1.0", "0.1.0+20991231.235959~debian13", "0.2.0+20991231.235959~debian13",
                 "0.3.0+20991231.235959~debian13", "0.4.0+20991231.235959~debian13",
                 "0.5.0+20991231.235959~debian13", version, self.packaged(self.clone)[0]]
        for earlier, later in zip(order, order[1:]):
            self.assertEqual(subprocess.call(["dpkg", "--compare-versions", earlier, "lt", later]), 0, order)


if __name__ == "__main__":
    unittest.main(verbosity=2)
