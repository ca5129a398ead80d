"""`hearsay share` in one network with a host of a release."""
import random
import tempfile

from full_host import network
from release import Build


def shared_files(old: Build, new: Build) -> str:
    with tempfile.TemporaryDirectory() as place, network(place, new=new, old=old) as hosts:
        able = [host for host in hosts if host.build.keeps_messages]
        for host in able:
            host.start_files()
        for sender in able:
            data = random.Random(sender.name).randbytes(1 << 20)  # several pieces
            folder = sender.folder / f"from-{sender.name}"
            folder.mkdir()
            (folder / "data").write_bytes(data)
            done = sender.command("share", folder)
            assert done.returncode == (0 if old.keeps_messages else 1), done
            assert old.keeps_messages or "old: its hearsay is too old" in done.stderr, done
            for host in able:
                assert (host.folder / "files" / folder.name / "data").read_bytes() == data, host.name
    return "a folder went each way" if old.keeps_messages else "the old host was named as too old"
