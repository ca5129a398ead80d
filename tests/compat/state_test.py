"""A state folder and join tokens of each release are read, whole."""
import json
import shutil
import unittest

from golden import Promises
from support.waiting import eventually


def is_network(daemon, told):
    """Whether it is in that network, as a release told it: later ones may tell more."""
    return told.items() <= daemon.call("network.show")["network"].items()


class State(Promises):
    def opened(self, release):
        """A daemon on a copy of the folder, as the release has left it."""
        daemon = self.daemon(f"beta-{release.name}")
        shutil.copytree(release / "state/files", daemon.state)
        daemon.state.chmod(0o700)
        for file in daemon.state.iterdir():
            file.chmod(0o600)  # git keeps no modes
        return daemon.start()

    def test_a_state_folder_opens_whole(self):
        for release in self.releases():
            holds = json.loads((release / "state/holds.json").read_text())
            daemon = self.opened(release)
            self.keep(release, self.lost(daemon, holds))
            self.assertEqual(daemon.stop(), 0)

    @staticmethod
    def lost(daemon, holds):
        if daemon.call("key")["node"] != holds["node"]:
            yield "state folder: the file identity gives another key"
        if not is_network(daemon, holds["network"]):
            yield "state folder: the file network gives another network"
        if daemon.call("network.token")["token"] != holds["token"]:
            yield "state folder: the token of the network has changed"
        status = daemon.call("status")
        if status["self"]["epoch"] <= holds["epoch"]:
            yield "state folder: the epoch has not risen"
        if status["tables"]["streams"] < holds["streams"]:
            yield "state folder: of what was delivered (the file settled) something is forgotten"
        candidates = daemon.call("links")["candidates"]
        for kind, addresses in (("remembered", holds["addresses"]), ("seed", holds["seeds"])):
            known = {at["address"] for at in candidates if at["learnt_from"] == kind}
            known |= {at["address"] for at in candidates if at["learnt_from"] == "seed"}
            for address in addresses:
                if address not in known:
                    yield f"state folder: the {kind} address {address} is forgotten"
        if "state" in daemon.log:
            yield "state folder: the log complains: " + daemon.log

    def test_a_token_is_read_and_given_back(self):
        for release in self.releases():
            daemon, broken = self.daemon(f"joins-{release.name}").start(), []
            for entry in json.loads((release / "tokens.json").read_text()):
                daemon.call("network.join", token=entry["token"])
                if not is_network(daemon, entry["network"]):
                    broken.append(f"the token {entry['token']} leads to another network")
                if daemon.call("network.token")["token"] != entry["token"]:
                    broken.append(f"the token {entry['token']} comes back as another one, which "
                                  "hosts of the release may not read")
                daemon.call("network.leave")
                eventually(lambda d=daemon: not d.call("network.show")["leaving"], "the goodbye")
            self.keep(release, broken)


if __name__ == "__main__":
    unittest.main(verbosity=2)
