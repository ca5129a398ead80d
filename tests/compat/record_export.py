"""Records what `hearsay network export` prints, and the network that the release creates from it."""
import json
import pathlib
import tempfile

from full_host import FullHost, network


def rules_from(build, place, plan: pathlib.Path):
    """The hosts and ACLs of a network that is created from the file, without its new keeper."""
    with FullHost(build, place, "keeper") as keeper:
        keeper.start().run("network", "create", "second", "--from", plan)
        rules, own = keeper.call("network.rules"), keeper.call("key")["node"]
    hosts = {host["id"]: {key: host.get(key) for key in ("standing", "roles", "listed_name", "confirmed")}
             for host in rules["hosts"] if host["id"] != own}
    return {"closed": rules["closed"], "hosts": hosts, "topics": rules["topics"]}


def record_export(build, folder: pathlib.Path) -> None:
    folder.mkdir()
    with tempfile.TemporaryDirectory() as place, \
            network(place, alpha=build, web=build, plain=build, banned=build) as (alpha, *_):
        for role in ("front", "ops"):
            alpha.call("network.role", member="web", name=role)
        alpha.call("network.accept", member="web")
        alpha.call("network.ban", member="banned")
        alpha.call("network.allow", topic="deploy*", roles=["front", "ops"])
        (folder / "plan.toml").write_text(alpha.run("network", "export"))
        rules = rules_from(build, place, folder / "plan.toml")
    (folder / "rules.json").write_text(json.dumps(rules, indent=1) + "\n")
