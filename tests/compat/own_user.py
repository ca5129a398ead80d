"""A hearsay-files.service that an administrator has given a `User=` of its own."""
import copy
import os
import pathlib
import shlex
import subprocess
import tempfile

from full_host import network
from release import Build

OWN_USER = 61004  # no account has it


def with_state_directory(build: Build, place: str) -> Build:
    """Its daemon sees a /var/lib as systemd leaves it for a hearsay-files.service with User=OWN_USER."""
    wrapped = copy.copy(build)
    wrapped.daemon = pathlib.Path(place, "hearsayd")
    wrapped.daemon.write_text(
        "#!/bin/sh\nexec unshare --mount sh -ec 'mount -t tmpfs tmpfs /var/lib; "
        f"install -d -o {OWN_USER} /var/lib/hearsay-files; exec \"$@\"' sh {shlex.quote(str(build.daemon))} \"$@\"\n")
    wrapped.daemon.chmod(0o755)
    return wrapped


def files_under_own_user(old: Build, new: Build) -> str:
    """`hearsay-files` under a user of its own takes a file from the release."""
    with tempfile.TemporaryDirectory() as place, \
            network(place, a=old, b=with_state_directory(new, place)) as (a, b):
        a.start_files()
        folder = b.folder / "files"
        folder.mkdir()
        os.chown(folder, OWN_USER, OWN_USER)
        b.daemon.write_config(f'[files]\nfolder = "{folder}"\nport = 0\nsenders = ["*"]\n')
        b.call("reload")
        os.chmod(place, 0o755)
        os.chmod(b.socket, 0o666)
        b.processes.append(subprocess.Popen(
            ["setpriv", f"--reuid={OWN_USER}", f"--regid={OWN_USER}", "--clear-groups", new.files, "--socket",
             b.socket]))
        b.wait_until_it_answers("hearsay/files")
        a.run("share", "/etc/os-release", "--to", "b", "--as", "release")
        assert (folder / "release").exists()
    return "hearsay-files under a user of its own took a file from the release"
