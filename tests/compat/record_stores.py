"""Records what a host stores beside its membership: kept messages, the file `hosts`, runs and their reports,
file offers and the file store, service and duty records, and the names file."""
import getpass
import json
import pathlib
import tempfile
import time

from full_host import network
from release import run
from support.waiting import eventually

WEEK = 7 * 86400
SHARED = {"notes.txt": "one file\n", "site/index.html": "<p>a folder</p>\n", "site/é/empty": ""}


def share_files(host):
    for name, text in SHARED.items():
        file = host.folder / "originals" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    for top in sorted((host.folder / "originals").iterdir()):
        host.run("share", top)


def results_in(done):
    return [line for line in map(json.loads, done.stdout.splitlines()) if line["event"] == "result"]


def record_messages(alpha, beta):
    alpha.call("publish", bytes(range(256)) * 12, topic="kept.chunks", lifetime=WEEK)
    alpha.call("publish", b"for two", topic="kept.some", lifetime=WEEK, to=["beta", "role=db"])
    beta.call("publish", b"its own", topic="kept.own", lifetime=WEEK)
    withdrawn = alpha.call("publish", b"never mind", topic="kept.withdrawn", lifetime=WEEK)["message"]
    eventually(lambda: beta.call("kept", topics=["kept.*"])["count"] == 4, "all messages")
    alpha.call("withdraw", message=withdrawn)
    eventually(lambda: [one["waiting"] for one in beta.call("kept", topics=["kept.*"])["kept"]] == [["gamma"]] * 3,
               "the withdrawal and the receipts")


def record_runs(alpha, beta):
    """Two have ended, with an output that a second run would not repeat; one waits for beta's service."""
    keys = [host.call("key")["node"] for host in (alpha, beta)]
    beta.start_runs(*keys)
    ended = [results_in(beta.command("run", "--json", "--to", "beta", *later, "--", "sh", "-c", "date +%N; exit 3"))[0]
             for later in ([], ["--later", "7d"])]
    assert [result["exit"] for result in ended] == [3, 3], ended
    alpha.start_runs(*keys)
    reported, = results_in(beta.command("run", "--json", "--to", "alpha", "--later", "7d", "--", "echo", "reported"))
    eventually(lambda: beta.call("kept", topics=["hearsay/ran/*"])["count"] == 2, "the reports")
    beta.processes[-1].terminate()
    beta.processes[-1].wait(20)
    waiting, = results_in(alpha.command("run", "--json", "--to", "beta", "--later", "7d", "--", "echo", "at last"))
    return {"from": keys, "ended": ended, "reported": reported, "waiting": waiting["run"]}


def offer_service(host):
    (host.folder / "services.d/web.toml").write_text(
        f'port = 8080\ncheck = ["true"]\ninterval = "1h"\nuser = "{getpass.getuser()}"\n')
    host.start_services()
    eventually(lambda: host.names()[1:], "the name of the service")


def record_services(beta):
    offer_service(beta)
    beta.run("once", "backup", "--within", "1d", "--", "true")
    beta.spawn(beta.build.command, "hold", "leader", "--", "sleep", "60")
    eventually(lambda: any(duty["state"] == "holds" for duty in beta.listed("duties")), "the duty to be held")
    return {"services": beta.listed("services"), "duties": beta.listed("duties"), "names": beta.names(),
            "values": {one["key"]: one["value"] for one in beta.call("get")["values"] if one["name"] == "beta"}}


def record_stores(build, folder: pathlib.Path) -> None:
    """folder/beta.tar.gz has the folders of a clean stop, folder/holds.json what they must give back."""
    with tempfile.TemporaryDirectory() as place, network(place, alpha=build, beta=build, gamma=build) as hosts:
        alpha, beta, gamma = hosts
        gamma.call("tags.set", tags=["role=db"])
        eventually(lambda: all(host.daemon.members()["gamma"]["tags"] for host in hosts), "the tag")
        for host in (alpha, beta):
            host.call("kept")  # notes gamma for the file `hosts`
            host.start_files()
        gamma.stop()
        for host in (alpha, beta):
            host.wait_for(gamma, "left")
        share_files(alpha)
        record_messages(alpha, beta)
        holds = {"runs": record_runs(alpha, beta), **record_services(beta), "files": beta.listed("files"),
                 "contents": SHARED, "kept": beta.call("kept", payloads=True)["kept"]}
        for file in holds["files"]:
            del file["path"]
        beta.stop()
        holds.update(time=int(time.time()), token=alpha.call("network.token")["token"])
        folder.mkdir()
        # An archive keeps modes, times and empty folders. Without addresses, the host dials nobody.
        run("tar", "--create", "--gzip", "--format=posix", "--exclude=state/members", "--exclude=state/seeds",
            "--file", folder / "beta.tar.gz", "state", "runs", "files", cwd=beta.folder)
        (folder / "holds.json").write_text(json.dumps(holds, indent=1) + "\n")
