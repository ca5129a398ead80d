"""The libraries as a package would install them, for programs from outside this tree."""
import hashlib
import os
import pathlib
import shutil
import subprocess

from support.documents import ROOT

GO_CACHE = str(ROOT / "build/go-cache")  # shared, since each test would compile the same again
SOCKET_IO = ("socket.io@4.8.1", "socket.io-adapter@2.5.5", "socket.io-client@4.8.1")


def npm_modules(*packages):
    """For NODE_PATH: a folder with these packages of the npm registry, which is fetched once."""
    prefix = ROOT / "build/npm" / hashlib.sha256(" ".join(packages).encode()).hexdigest()[:12]
    if not (prefix / "package-lock.json").exists():  # npm writes it last
        subprocess.run(["npm", "install", "--silent", "--ignore-scripts", "--no-audit", "--prefix", prefix, *packages],
                       check=True)
    return str(prefix / "node_modules")


def install(folder, *parts):
    """Installs these parts below the folder; returns the environment in which they are found."""
    prefix = pathlib.Path(folder) / "usr"
    for part in parts:
        subprocess.run(["cmake", "--install", f"{os.environ['HEARSAY_BUILD']}/{part}",
                        "--prefix", str(prefix)], check=True, stdout=subprocess.DEVNULL)
    described, = prefix.rglob("pkgconfig")
    return {**os.environ, "PKG_CONFIG_PATH": str(described),
            "LD_LIBRARY_PATH": str(described.parent), "PATH": f"{prefix}/bin:{os.environ['PATH']}"}


def commit_checkout(folder):
    """Makes the folder a repository that has this checkout, as it stands, committed."""
    repository = pathlib.Path(folder)
    listed = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
                            cwd=ROOT, check=True, capture_output=True)
    for name in listed.stdout.decode().split("\0"):
        if (ROOT / name).is_file():
            (repository / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, repository / name)
    for words in (["init", "-b", "main"], ["add", "--all"],
                  ["-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-m", "all"]):
        subprocess.run(["git", "-C", str(repository), *words], check=True, capture_output=True)
    return repository
