"""This tree's `network create --from` at the daemon of a release."""
import tempfile

from full_host import FullHost
from release import Build

KEY = "a" * 52
PLAN = f'[[host]]\nkey = "{KEY}"\nname = "web"\nroles = ["ops"]\n[[acl]]\ntopic = "deploy*"\nroles = ["ops"]\n'


def planned_network(old: Build, new: Build) -> str:
    """This tree's command creates a network from a file at the release's daemon."""
    with tempfile.TemporaryDirectory() as place, FullHost(old, place, "keeper") as keeper:
        plan = keeper.folder / "plan.toml"
        plan.write_text(PLAN)
        done = keeper.start().command("network", "create", "second", "--from", plan, build=new)
        assert done.returncode == 0, done
        rules = keeper.call("network.rules")
    roles = {host["id"]: host["roles"] for host in rules["hosts"]}
    assert (rules["closed"], roles[KEY], len(rules["topics"])) == (True, ["ops"], 1), rules
    return "the new command created the whole network at the old daemon"
