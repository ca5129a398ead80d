"""`hearsay share` in one network with a host of a release."""
import random
import tempfile

from full_host import network
from release import Build


def update(sender, folder, hosts):
    """The data has moved, which makes it a delta transfer."""
    data = b"x" + (folder / "data").read_bytes()
    (folder / "data").unlink()
    (folder / "moved").write_bytes(data)
    sender.run("share", folder)
    for host in hosts:
        arrived = host.folder / "files" / folder.name
        assert {file.name: file.read_bytes() for file in arrived.iterdir()} == {"moved": data}, host.name


def shared_files(old: Build, new: Build) -> str:
    """Files go each way between the two versions."""
    with tempfile.TemporaryDirectory() as place, network(place, new=new, old=old) as hosts:
        for host in hosts:
            host.start_files()
        for sender in hosts:
            data = random.Random(sender.name).randbytes(1 << 20)  # several pieces
            folder = sender.folder / f"from-{sender.name}"
            folder.mkdir()
            (folder / "data").write_bytes(data)
            sender.run("share", folder)
            for host in hosts:
                assert (host.folder / "files" / folder.name / "data").read_bytes() == data, host.name
            update(sender, folder, hosts)
    return "a folder and its update went each way"
