"""Connections as uids that have no name, as those of containers. They take root."""
import contextlib
import os


@contextlib.contextmanager
def api_as(uid, daemon, gid=None):
    for path in (daemon.folder.parent, daemon.folder, daemon.folder / "api"):
        path.chmod(0o777)
    os.setegid(gid or uid)
    os.seteuid(uid)
    try:
        api = daemon.api()
    finally:
        os.seteuid(0)
        os.setegid(0)
    with api:
        yield api


def call_as(uid, daemon, op, payload=None, /, **keys):
    with api_as(uid, daemon) as api:
        return api.call(op, payload, **keys)
