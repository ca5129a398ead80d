"""The libraries as a package would install them, for programs from outside this tree."""
import os
import pathlib
import subprocess


def install(folder, *parts):
    """Installs these parts below the folder; returns the environment in which they are found."""
    prefix = pathlib.Path(folder) / "usr"
    for part in parts:
        subprocess.run(["cmake", "--install", f"{os.environ['HEARSAY_BUILD']}/{part}",
                        "--prefix", str(prefix)], check=True, stdout=subprocess.DEVNULL)
    described, = prefix.rglob("pkgconfig")
    return {**os.environ, "PKG_CONFIG_PATH": str(described),
            "LD_LIBRARY_PATH": str(described.parent), "PATH": f"{prefix}/bin:{os.environ['PATH']}"}
