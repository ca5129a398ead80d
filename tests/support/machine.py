"""What this machine lets a test do. A case that needs more is skipped by name, with the reason.

A right is tried and not deduced from the uid: root in a container may make no namespace, and root in a user namespace
cannot become another user.
"""
import dataclasses
import os
import shutil
import subprocess
import sys
import unittest

Skip = unittest.SkipTest


def succeeds(*words):
    return bool(shutil.which(words[0])) and subprocess.run(words, capture_output=True, check=False).returncode == 0


@dataclasses.dataclass(frozen=True)
class Need:
    text: str
    trial: tuple[str, ...]  # a command that succeeds where the need is met


def module(name):
    """One that Debian installs for its own Python."""
    return Need(f"python3-{name}", ("/usr/bin/python3", "-c", f"import {name}"))


def namespaces(text, *options):
    return Need(text, ("unshare", "--mount", *options, "mount", "-n", "-t", "tmpfs", "none", "/run"))


OTHER_USERS = Need("root, to act as other users",
                   ("setpriv", "--reuid=54321", "--regid=54321", "--clear-groups", "true"))
NAMESPACES = namespaces("root with the right to make namespaces", "--net")
USER_NAMESPACES = namespaces("the right to make namespaces", "--net", "--map-root-user")


def is_met(need):
    """`need` is a Need or the name of a program."""
    return succeeds(*need.trial) if isinstance(need, Need) else bool(shutil.which(need))


def lacking(*wanted):
    """The reason for a skip, or nothing."""
    return next((f"needs {getattr(need, 'text', need)}" for need in wanted if not is_met(need)), "")


def require(*wanted):
    if reason := lacking(*wanted):
        raise Skip(reason)


def needs(*wanted):
    """Decorates a case or a class of cases."""
    reason = lacking(*wanted)
    return unittest.skipIf(reason, reason)


def unshare(*options):
    """The words before a command that give it these namespaces, within a user namespace if it takes one."""
    if is_met(NAMESPACES):
        return ["unshare", *options]
    require(USER_NAMESPACES)
    return ["unshare", "--map-root-user", *options]


def gain_namespaces():
    """Where only a user namespace may make namespaces, starts this script again as root of one, with a /run and a
    network of its own."""
    if not is_met(NAMESPACES) and not lacking("ip", USER_NAMESPACES):
        sys.stdout.flush()
        os.execvpe("unshare", ["unshare", "--map-root-user", "--mount", "--net", "sh", "-ec",
                               'mount -n -t tmpfs none /run; ip link set lo up; exec "$@"', "sh",
                               sys.executable, *sys.orig_argv[1:]], {**os.environ, "USER": "root", "LOGNAME": "root"})


def become_root():
    """For main(), where the cases compare with what was recorded as root."""
    if os.geteuid() != 0:
        require("ip", USER_NAMESPACES)
        gain_namespaces()


def main(*wanted, prepare=lambda: None):
    """unittest.main() for a script whose cases all have these needs, or all need what `prepare` does.

    A skip in setUpModule() would count as one case and name none."""
    try:
        require(*wanted)
        prepare()
    except Skip as skip:
        for each in vars(sys.modules["__main__"]).values():
            if isinstance(each, type) and issubclass(each, unittest.TestCase):
                unittest.skip(str(skip))(each)
    unittest.main(verbosity=2)
