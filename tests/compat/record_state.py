"""Records the state folder of a host that has been in use, and join tokens, with real daemons."""
import json
import pathlib
import shutil
import tempfile

from support import harness
from support.waiting import eventually


def joined(folder, name, first, token):
    daemon = harness.Daemon(folder, name).start()
    daemon.call("network.join", token=token, seeds=[first.address()])
    return daemon


def use(daemons):
    """Until everybody has what everybody said."""
    for daemon in daemons:
        eventually(lambda d=daemon: len(harness.alive(d)) == len(daemons), "all members")
        for number in range(20):
            daemon.call("publish", b"%d" % number, topic="compat", lifetime=3600)
    for daemon in daemons:
        eventually(lambda d=daemon: d.call("status")["counters"]["messages_delivered"]
                   == 20 * len(daemons), "all messages")


def what_it_holds(daemon, others):
    status = daemon.call("status")
    return {
        "node": daemon.call("key")["node"],
        "network": daemon.call("network.show")["network"],
        "token": daemon.call("network.token")["token"],
        "epoch": status["self"]["epoch"],
        "streams": status["tables"]["streams"],
        "addresses": sorted(other.address() for other in others),
        "seeds": [others[0].address()],
    }


def record_state(folder: pathlib.Path) -> None:
    """folder/files is the state folder of a clean stop, folder/holds.json what it must give back."""
    with tempfile.TemporaryDirectory() as place:
        alpha = harness.Daemon(place, "alpha").start()
        try:
            token = alpha.call("network.create", name="office")["token"]
            beta, gamma = [joined(place, name, alpha, token) for name in ("beta", "gamma")]
            use([alpha, beta, gamma])
            holds = what_it_holds(beta, [alpha, gamma])
            assert beta.stop() == 0
            shutil.copytree(beta.state, folder / "files")
            (folder / "holds.json").write_text(json.dumps(holds, indent=1) + "\n")
        finally:
            for daemon in (alpha, beta, gamma):
                daemon.stop(harness.signal.SIGKILL)


def record_tokens(file: pathlib.Path) -> None:
    """Each token with the network that it stands for."""
    tokens = []
    with tempfile.TemporaryDirectory() as place:
        alpha = harness.Daemon(place, "alpha").start()

        def note():
            tokens.append({"token": alpha.call("network.token")["token"],
                           "network": alpha.call("network.show")["network"]})
        try:
            alpha.call("network.create", name="office")
            note()
            for _ in range(2):
                alpha.call("network.rotate", step="add")
                note()
            alpha.call("network.leave")
            eventually(lambda: not alpha.call("network.show")["leaving"], "the goodbye")
            alpha.call("network.open", name="fair")
            note()
        finally:
            alpha.stop(harness.signal.SIGKILL)
    file.write_text(json.dumps(tokens, indent=1) + "\n")
