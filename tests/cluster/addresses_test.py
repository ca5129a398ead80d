#!/usr/bin/env python3
"""Virtual machines whose first interface has the same address everywhere, and whose second is the LAN:
`members`, the hosts file and the inventory lead each name to its host, linked or not."""
import sys

from support.host import ROOT
from support.lab import Lab, main_of, run
from support.waiting import eventually

sys.path.insert(0, str(ROOT / "client/python"))
import ansible_inventory  # noqa: E402
import keep_hosts  # noqa: E402

HOSTS = 20  # more than are all linked with each other


def first_address(number):
    """One has no such interface, and one a network of containers that no other has."""
    return {1: None, 2: "172.18.0.1/16"}.get(number, "10.0.2.15/24")


def test():
    with Lab() as lab:
        lab.add_bridge("lan")
        wanted = {f"vm{number}": f"192.168.56.{number}" for number in range(1, HOSTS + 1)}
        for number, (name, address) in enumerate(wanted.items(), 1):
            place = lab.add_namespace(name)
            if first_address(number):
                run("ip", "netns", "exec", place, "sh", "-ec",
                    "ip link add eth0 up type veth peer name nat; ip link set nat up;"
                    f"ip addr add {first_address(number)} dev eth0")
            lab.plug(place, "eth1", "lan", f"p-{name}", f"{address}/24")
            lab.add_host(name, place, discovery={"beacon": False, "seeds": [wanted["vm1"]]})
        lab.start_all()
        unlinked = 0
        for host in lab.hosts.values():
            eventually(lambda: list(host.states().values()) == ["alive"] * HOSTS, f"all on {host.name}", 60)
            members = host.ask(op="members")["members"]
            unlinked += sum(not member["linked"] for member in members[1:])
            in_file = {line.split()[1].split(".")[0]: line.split()[0] for line in keep_hosts.lines_of(members)}
            in_inventory = {member["name"]: ansible_inventory.variables(member)["ansible_host"] for member in members}
            in_table = {row.split()[0]: row.split()[1].split(":")[0]
                        for row in host.command("members").stdout.splitlines() if row.startswith("vm")}
            for shown in (in_file, in_inventory, in_table):
                assert shown == wanted, f"on {host.name}: {sorted(shown.items() - wanted.items())}"
        assert unlinked > 0, "all are linked with all"


if __name__ == "__main__":
    main_of(test)
