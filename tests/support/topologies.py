"""Networks with slow links, leaves, sites and NAT, and what tests ask of their hosts."""
import json
import time

from support.lab import Lab, Skip, named_cases, run, run_cases
from support.waiting import eventually

BRIDGE = "br"
SEED = "10.83.0.1"
# Counters that show where a message went missing.
LOSS_COUNTERS = ("_evicted", "_given_up", "_dropped", "_doubted", "_missed", "_outrun", "_expired", "links_lost")


def leaf(*topics):
    """The [flood] section of a leaf."""
    return {"leaf": True, "topics": list(topics)}


def add_lan_host(lab, name, is_behind_nat=False, **sections):
    if not lab.hosts:
        lab.add_bridge(BRIDGE)
    add_place = lab.add_place_behind_nat if is_behind_nat else lab.add_place
    place = add_place(name, BRIDGE, f"10.83.0.{len(lab.hosts) + 1}/24")
    return lab.add_host(name, place, discovery={"seeds": [SEED] if lab.hosts else []}, **sections)


def add_fast_hosts(lab, count, **sections):
    return [add_lan_host(lab, f"fast{number}", **sections) for number in range(count)]


def wait_until_all_know_all(lab):
    eventually(lambda: all(host.ask(op="status")["members"]["alive"] == len(lab.hosts) for host in lab.hosts.values()),
               "all hosts know each other", 60)


def start(lab):
    lab.start_all()
    wait_until_all_know_all(lab)
    time.sleep(2)  # the overlay closes surplus links after a second


def lan_with_slow_host(lab, fast_count, mbit, flood=None, delay_ms=0):
    """The fast hosts, and the one behind `mbit`, whose [flood] section is `flood`."""
    fast = add_fast_hosts(lab, fast_count)
    slow = add_lan_host(lab, "kiosk", flood=flood or {})
    lab.set_cable(slow.name, mbit)
    if delay_ms:
        lab.add_delay(f"p-{slow.name}", BRIDGE, delay_ms)
    start(lab)
    return fast, slow


def add_sites(lab, sizes, flood=None, mbit=1000):
    """A list of hosts for each site of `sizes`, tagged with their site, and the router. Site N has the subnet
    10.83.N.0/24 behind the router's ethN."""
    subnets = {site: f"10.83.{number}" for number, site in enumerate(sizes)}
    hosts = {site: [] for site in sizes}
    for site, subnet in subnets.items():
        lab.add_bridge(site)
        for number in range(1, sizes[site] + 1):
            place = lab.add_place(f"{site}{number}", site, f"{subnet}.{number}/24", gateway=f"{subnet}.254")
            # The router is to queue, drop and count single datagrams, as a real one does.
            run("ip", "-n", place, "link", "set", "eth0", "gso_max_segs", 1)
            hosts[site].append(lab.add_host(f"{site}{number}", place, discovery={"seeds": [SEED] if lab.hosts else []},
                                            flood=flood or {}, **{"node.tags": {"site": site}}))
    router = lab.add_router("r", {site: f"{subnet}.254/24" for site, subnet in subnets.items()})
    for number in range(len(sizes)):
        lab.limit_bandwidth(router, f"eth{number}", mbit)
    return list(hosts.values()), router


def two_sites(lab, size, mbit, flood=None, delay_ms=0, is_one_firewalled=False):
    """The hosts of east and then of west, tagged with their site, and the router, whose eth1 leads west."""
    _, router = add_sites(lab, {"east": size, "west": size}, flood, mbit)
    if is_one_firewalled:
        run("ip", "netns", "exec", router, "nft", "add table ip firewall;"
            "add chain ip firewall between { type filter hook forward priority 0; };"
            "add rule ip firewall between ip saddr 10.83.0.2 drop")
    if delay_ms:
        lab.add_delay("p-r1", "west", delay_ms)
    start(lab)
    return list(lab.hosts.values()), router


def neighbours(host):
    return {link["name"] for link in host.ask(op="links")["links"]}


def counter(host, name):
    return host.ask(op="status")["counters"][name]


def has_finding(host, *words):
    """Whether one health finding has all these words."""
    return any(all(word in json.dumps(finding) for word in words) for finding in host.ask(op="status")["findings"])


def diagnosis(lab):
    """A line for each running daemon: its links, findings and counters of loss."""
    lines = []
    for host in lab.hosts.values():
        if host.process and host.process.poll() is None:
            status = host.ask(op="status")
            counters = {name: n for name, n in status["counters"].items() if n and name.endswith(LOSS_COUNTERS)}
            lines.append(f"    {host.name}: links {' '.join(sorted(neighbours(host)))}; {counters}; "
                         f"findings {[finding['code'] for finding in status['findings']]}")
        elif host.process:
            lines.append(f"    {host.name}: ended with {host.process.returncode}\n{host.log_tail(5)}")
    return "\n".join(lines)


def run_tests(*tests):
    """Each in a Lab of its own. Names on the command line choose among them."""
    def run_one(test):
        with Lab() as lab:
            try:
                test(lab)
            except Skip:
                raise
            except Exception:
                print(diagnosis(lab))
                raise

    run_cases(named_cases(tests, run_one))
