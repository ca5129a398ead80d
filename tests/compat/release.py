"""A released commit, built once from the git history: in build/releases, or in $HEARSAY_RELEASES,
which several clones may share."""
import fcntl
import os
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
GOLDEN = pathlib.Path(__file__).resolve().parent / "released"
TARGETS = ["hearsayd", "hearsay", "hearsay_shared", "hearsay-handlers", "hearsay-services", "hearsay-files"]


class Build:
    """Where the programs of one source tree are. `commit`: of a release, as its golden files are named."""

    def __init__(self, source, build, commit=None):
        self.commit = commit
        self.source = pathlib.Path(source)
        self.build = pathlib.Path(build)
        self.daemon = self.build / "daemon/hearsayd"
        self.command = self.build / "client/hearsay"
        self.handlers = self.build / "handlers/hearsay-handlers"
        self.services = self.build / "services/hearsay-services"
        self.files = self.build / "files/hearsay-files"
        self.library = self.build / "client/libhearsay.so"
        self.headers = self.source / "client"
        self.python = self.source / "client/python"


def this_tree():
    return Build(ROOT, os.environ.get("HEARSAY_BUILD", ROOT / "build/dev"))


def run(*arguments, cwd=ROOT):
    done = subprocess.run([str(argument) for argument in arguments], cwd=cwd, text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, arguments))}: ended with {done.returncode}\n"
                           + done.stdout[-3000:])
    return done.stdout


def require_history(commit):
    """Ends the program in words where git does not have the commit."""
    if not (ROOT / ".git").exists():
        sys.exit("compat: releases are built from the git history; run this in a clone")
    if subprocess.run(["git", "cat-file", "-e", f"{commit}^{{commit}}"], cwd=ROOT, check=False,
                      stderr=subprocess.DEVNULL).returncode == 0:
        return
    remedy = ("this clone is shallow; get the rest of it with `git fetch --unshallow`"
              if (ROOT / run("git", "rev-parse", "--git-path", "shallow").strip()).exists() else
              "get it with `git fetch origin`")
    sys.exit(f"compat: the git history lacks the release {commit}: {remedy}")


def newest_release(commits: list[str]) -> str:
    for commit in commits:
        require_history(commit)
    return max(commits, key=lambda commit: int(run("git", "rev-list", "--count", commit)))


def unpack(commit: str, folder: pathlib.Path) -> None:
    """Files get the time of the commit, so an interrupted build resumes."""
    require_history(commit)
    archive = folder / "source.tar"
    run("git", "archive", "--output", archive, commit)
    run("tar", "--extract", "--file", archive, cwd=folder)
    archive.unlink()


def compile_release(built: Build) -> None:
    unpack(built.commit, built.source)
    run("cmake", "--preset", "dev", "-B", built.build, "-DHEARSAY_TESTS=OFF", cwd=built.source)
    run("cmake", "--build", built.build, "--target", *TARGETS, cwd=built.source)


def release(commit):
    """Building its programs takes minutes the first time."""
    source = pathlib.Path(os.environ.get("HEARSAY_RELEASES") or ROOT / "build/releases").resolve() / commit
    built = Build(source, source / "build/dev", commit)
    built.build.mkdir(parents=True, exist_ok=True)
    with open(source / "build/lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (built.build / "complete").exists():
            compile_release(built)
            (built.build / "complete").touch()
    return built
