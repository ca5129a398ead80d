"""Settings and checks for tests of how hosts find each other."""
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


def give_names(host, text):
    """From its next start on, the daemon sees the returned file as /etc/hosts."""
    file = host.folder / "hosts"
    file.write_text(text)
    arguments = host.daemon_arguments()
    host.daemon_arguments = lambda: ["unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /etc/hosts; exec "$@"', file,
                                     *arguments]
    return file
