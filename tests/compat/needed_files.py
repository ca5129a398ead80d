"""Commands that need shared files, between this tree and a release."""
import json
import tempfile
import traceback

from full_host import network
from release import Build
from support.waiting import WaitTimeout, eventually


def results_in(done):
    return [line for line in map(json.loads, done.stdout.splitlines()) if line["event"] == "result"]


def share(sender, target, text):
    (sender.folder / "step").write_text(text + "\n")
    sender.run("share", sender.folder / "step", "--to", target.name)


def applying(target):
    return ["--to", target.name, "--", "sh", "-c", f"cat {target.folder}/files/step >> {target.folder}/applied"]


def queue(sender, target, *options):
    result, = results_in(sender.command("run", "--json", "--later", "7d", *options, *applying(target)))
    assert result["status"] == "later", result
    return result["run"]


def outcome(sender, run):
    def ended():
        result, = results_in(sender.command("run", "--json", "--results", run))
        seen[:] = [result]
        return result["status"] in ("ok", "failed") and result
    seen = []
    try:
        return eventually(ended, f"run {run} to end")
    except WaitTimeout as timeout:
        raise WaitTimeout(f"{timeout}: {seen}") from None


def switch_off(target, sender):
    target.stop()
    sender.wait_for(target, "left")


def switch_on(target, sender):
    target.start().start_files()
    target.start_runs(sender.call("key")["node"])


def check_stated_file(sender, target):
    switch_off(target, sender)
    runs = []
    for text in ("first", "replaced"):
        share(sender, target, text)
        runs.append(queue(sender, target, "--needs", "step"))
    switch_on(target, sender)
    assert [outcome(sender, run)["status"] for run in runs] == ["failed", "ok"]
    assert (target.folder / "applied").read_text() == "replaced\n"


def check_old_sender(sender, target):
    switch_off(target, sender)
    runs = []
    for text in ("first", "second"):
        share(sender, target, text)
        runs.append(queue(sender, target))
    switch_on(target, sender)
    statuses = [outcome(sender, run)["status"] for run in runs]
    assert (statuses, (target.folder / "applied").read_text()) == (["failed", "ok"], "second\n"), statuses


def check_same_content(sender, target):
    """Twice what the target has, and then new content that is shared again behind its only command."""
    for text, count in (("second", 2), ("third", 1)):
        switch_off(target, sender)
        runs = []
        for _ in range(count):
            share(sender, target, text)
            runs.append(queue(sender, target))
        share(sender, target, text)
        switch_on(target, sender)
        assert [outcome(sender, run)["status"] for run in runs] == ["ok"] * count, text


def needed_files(old: Build, new: Build) -> str:
    """Across versions, a queued command gets its own version of a file."""
    with tempfile.TemporaryDirectory() as place, network(place, new=new, old=old) as hosts:
        for host, other in (hosts, reversed(hosts)):
            host.start_files()
            host.start_runs(other.call("key")["node"])
        try:
            check_stated_file(*hosts)
            check_old_sender(*reversed(hosts))
            check_same_content(*reversed(hosts))
        except AssertionError as failure:  # the logs tell why a command was refused, and go with the folder
            logs = "".join(f"---- log of {host.name}\n{host.daemon.log}" for host in hosts)
            raise AssertionError(traceback.format_exc() + logs) from failure
    return "the old host ran no wrong version with --needs, and the new one its orders with the right version"
