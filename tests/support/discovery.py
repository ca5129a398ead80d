"""Settings and checks for tests of how hosts find each other."""
import contextlib
import pathlib
import shutil
import time

# No way in but the one under test.
ALONE = {"beacon": False, "remember": False}
BEACONS = {"beacon": True, "remember": False, "beacon_interval": "1s"}
SMALL_BUFFERS = {"receive_buffer": "128KiB", "send_buffer": "128KiB"}


def are_linked(*hosts):
    """Every one of them with every other."""
    names = {host.name for host in hosts}
    return all({link["name"] for link in host.ask(op="links")["links"]} >= names - {host.name}
               for host in hosts)


def require_none(seconds, *hosts):
    """The test itself must be able to fail: without the way under test they do not meet."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        assert all(not host.ask(op="links")["links"] for host in hosts), "linked by another way"
        time.sleep(0.2)


@contextlib.contextmanager
def names_of(namespace, text):
    """What `ip netns exec` shows as /etc/hosts within the namespace."""
    folder = pathlib.Path("/etc/netns") / namespace
    folder.mkdir(parents=True)
    try:
        (folder / "hosts").write_text(text)
        yield
    finally:
        shutil.rmtree(folder)
        with contextlib.suppress(OSError):
            folder.parent.rmdir()  # ours if nobody else has one
