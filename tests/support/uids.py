"""Connections as uids that have no name, as those of containers. They take root."""
import contextlib
import hashlib
import os


@contextlib.contextmanager
def api_as(uid, daemon, gid=None):
    for path, mode in ((daemon.folder.parent, 0o755), (daemon.folder, 0o755), (daemon.folder / "api", 0o666)):
        path.chmod(mode)
    os.setegid(gid or uid)
    os.seteuid(uid)
    try:
        api = daemon.api()
    finally:
        os.seteuid(0)
        os.setegid(0)
    with api:
        yield api


def note_untrusted_change(state, user, is_pinned=True):
    """Leaves in a stopped daemon's directory what 0.6.0 wrote when a plain user had changed the network."""
    content = f"{user}{'' if is_pinned else ' (before any grant)'}".encode()
    checksum = hashlib.blake2b(content, digest_size=32).hexdigest()[:16]
    (state / "trust").write_bytes(f"hearsay-state-1 trust {len(content)} {checksum}\n".encode() + content)


def call_as(uid, daemon, op, payload=None, /, **keys):
    with api_as(uid, daemon) as api:
        return api.call(op, payload, **keys)
