#!/usr/bin/env python3
"""`hearsay doctor` judges rules of iptables-legacy and chains of single devices as the kernel does, and
what it advises lets the port in."""
import json
import os
import random
import select
import socket

from support.lab import Skip, run, run_in_one_lab

SEED = int(os.environ.get("HEARSAY_SEED", "1"))
CONDITIONS = [["-i eth0", "! -i eth0", "-i eth+", "-i lo"], ["-s 10.89.0.0/16", "! -s 10.0.0.0/8", "-d 10.89.0.1"],
              ["-p udp", "-p tcp --dport 4327", "! -p tcp", "-p icmp", "-p udp --dport 4000:5000",
               "-p udp ! --dport 4327", "-p udp -m multiport --dports 53,4327"],
              ["-m conntrack --ctstate ESTABLISHED,RELATED", "-m comment --comment 'not -j ACCEPT'",
               "-m comment --comment -j"]]
TARGETS = ["-j ACCEPT", "-j DROP", "-j REJECT", "-j RETURN", ""]


class Gate:
    """A host behind a filter, and another in its LAN."""

    def __init__(self, lab):
        self.lab = lab
        lab.add_bridge("br")
        self.place, self.other = (lab.add_place(name, "br", f"10.89.0.{n}/24") for n, name in enumerate("ab", 1))
        self.host = lab.add_host("a", self.place, discovery={"beacon": False})
        lab.start_all()

    def type(self, line):
        return run("ip", "netns", "exec", self.place, "sh", "-ec", line.removeprefix("sudo "))

    def finding(self):
        found = json.loads(self.host.command("doctor", "--json").stdout)["findings"]
        return next((one for one in found if one["code"] == "port_blocked"), None)

    def lets_in(self, patience):
        """A raw socket gets a copy of what has passed the filter."""
        with self.lab.inside(self.place):
            ear = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP)
        with ear, self.lab.inside(self.other), socket.socket(type=socket.SOCK_DGRAM) as mouth:
            mouth.sendto(b"x", ("10.89.0.1", 4327))
            return bool(select.select([ear], [], [], patience)[0])

    def check(self, rules):
        """What the doctor has said of them; "" for nothing."""
        self.type(rules)
        finding = self.finding()
        if finding:
            assert not self.lets_in(0.1), f"the kernel lets in: {rules}: {finding}"
            self.type(finding["commands"][0])
            assert not self.finding(), f"not mended: {rules}: {finding}"
        assert self.lets_in(5), f"the kernel does not let in (seed {SEED}): {rules}: {finding}"
        return finding["text"] if finding else ""


def test_devices(gate):
    for family, devices in (("netdev", "device eth0"), ("netdev", "devices = { lo, eth0 }"), ("netdev", "device lo"),
                            ("inet", "device eth0")):
        said = gate.check(f"nft 'table {family} edge {{ chain early {{ type filter hook ingress {devices} priority 0;"
                          " udp dport 4327 drop; }; }'")
        assert (f"chain {family} edge early" in said) == ("eth0" in devices), (devices, said)
        gate.type(f"nft delete table {family} edge")


def test_legacy(gate):
    try:
        gate.type("iptables-legacy -N own")
    except RuntimeError as error:
        raise Skip(str(error)) from None
    assert "rule 1 of the chain PREROUTING of iptables-legacy -t raw" in gate.check(
        "iptables-legacy -t raw -A PREROUTING -p udp -j DROP")
    assert "policy of the chain INPUT of iptables-legacy is drop" in gate.check("iptables-legacy -P INPUT DROP")
    draw = random.Random(SEED)
    for _ in range(20):
        rules = ["-F", f"-P INPUT {draw.choice(['ACCEPT', 'DROP'])}"]
        for chain, targets in 2 * [("own", TARGETS), ("INPUT", TARGETS + ["-j own", "-g own"])]:
            conditions = " ".join(map(draw.choice, draw.sample(CONDITIONS, draw.randint(1, 2))))
            rules.append(f"-A {chain} {conditions} {draw.choice(targets)}")
        gate.check("; ".join(f"iptables-legacy {rule}" for rule in rules))


if __name__ == "__main__":
    run_in_one_lab(test_devices, test_legacy, ground=Gate)
