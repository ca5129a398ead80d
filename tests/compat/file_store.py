"""The store of a release under this tree's hearsay-files, and offers of both versions."""
import tempfile

from full_host import network
from release import Build
from support.waiting import eventually


def file_store(old: Build, new: Build) -> str:
    """This tree takes over the release's store of files."""
    with tempfile.TemporaryDirectory() as place, network(place, new=new, old=old) as (ours, theirs):
        for host in (ours, theirs):
            host.start_files()
        site, landed = ours.folder / "site", theirs.folder / "files/site/page"
        site.mkdir()
        for sender, text, words in ((theirs, "1", []), (ours, "2", ["--lifetime", "5min"]), (ours, "2", ["--force"]),
                                    (theirs, "3", [])):
            (site / "page").write_text(text)
            sender.run("share", site, *words)
            assert [(host.folder / "files/site/page").read_text() for host in (ours, theirs)] == [text, text]
        ours.run("files", "--remove", "site")
        theirs.run("share", site)
        assert (ours.folder / "files/site/page").read_text() == "3", "the removal outranks a later share"

        inode = landed.stat().st_ino
        theirs.processes[-1].terminate()
        theirs.processes.pop().wait()
        theirs.spawn(new.files)
        eventually(lambda: theirs.command("files").returncode == 0, "the upgraded service")
        theirs.wait_until_it_answers("hearsay/files")
        assert [file["state"] for file in theirs.listed("files")] == ["whole"]
        assert "2 had it already" in ours.run("share", site)
        assert landed.stat().st_ino == inode
        (site / "page").write_text("4")
        theirs.run("share", site)
        assert landed.read_text() == "4"
        theirs.run("files", "--remove", "site", "--everywhere")
        assert not landed.exists() and not (ours.folder / "files/site").exists()
    return "versions went each way, and its store was taken over"
