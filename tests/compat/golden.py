"""What the tests of golden files share. Each folder below released/ is of one release, named after
its commit. All have stored data, and only the newest has its API, commands, libraries and programs."""
import os
import pathlib
import subprocess

from support.harness import Case

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
RELEASES = sorted(path for path in (HERE / "released").iterdir() if path.is_dir())


class Promises(Case):
    """for release in self.releases(): self.keep(release, sentences)"""

    def releases(self, having="state"):
        """The folders of the releases that have that file or folder."""
        releases = [release for release in RELEASES if (release / having).exists()]
        self.assertTrue(releases, f"no release has {having}: see make_released.py")
        return releases

    def recorded(self, name):
        """That file or folder of each release that has it."""
        return [release / name for release in self.releases(having=name)]

    def keep(self, release, broken):
        """Fails when there is any sentence about what is broken."""
        broken = list(dict.fromkeys(broken))
        if broken:
            self.fail(f"release {release.name} promised what this tree breaks "
                      "(docs/reference/COMPATIBILITY.md):\n  " + "\n  ".join(broken))


def as_recorded(value, recorded):
    """`value` without the keys that it has gained since the recording."""
    if isinstance(value, dict) and isinstance(recorded, dict):
        return {key: as_recorded(value[key], recorded[key]) for key in recorded if key in value}
    if isinstance(value, list) and isinstance(recorded, list) and len(value) == len(recorded):
        return [as_recorded(*pair) for pair in zip(value, recorded)]
    return value


def output_of(*words, **options):
    """Exit code and everything that was printed."""
    done = subprocess.run([str(word) for word in words], stdin=subprocess.DEVNULL, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, timeout=60,
                          **options)
    return done.returncode, done.stdout


def compiler(language):
    """The one that has built the tree, with its sanitizers."""
    name = os.environ.get("CC", "cc") if language == "c" else os.environ.get("CXX", "c++")
    sanitizers = os.environ.get("HEARSAY_SANITIZE")
    return [name, *([f"-fsanitize={sanitizers}"] if sanitizers else [])]
