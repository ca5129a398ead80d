"""at_once: 300 hosts on one LAN, all started within ten seconds, and then left at rest.

It reports the time from the last start until all know all, the processor time of all daemons until then, and how often
their logs call a member failed, also in the half minute after. hearsay's hosts find each other by multicast, and Serf's
have a seed. HEARSAY_BENCH_HOSTS sets the number of hosts, HEARSAY_BENCH_ROUNDS that of the runs (default 3), and
HEARSAY_BENCH_CASES=hearsay leaves Serf out."""
import concurrent.futures
import os
import signal
import time

from lan import Lan, address_of, alive_at, row
from meters import processor_seconds
from support.lab import require_neighbour_entries
from systems import Serf, SerfAgent

HOSTS = int(os.environ.get("HEARSAY_BENCH_HOSTS", 300))
ROUNDS = int(os.environ.get("HEARSAY_BENCH_ROUNDS", 3))
START_SECONDS = HOSTS / 30
LIMIT = 120
REST_SECONDS = 30
PAUSE = 0.25


def start(hosts):
    """One after the other, spread over the time; how long it took. On a busy machine it takes long to make a process,
    so all are made first, and stopped at once."""
    for host in hosts:
        host.start()
        host.process.send_signal(signal.SIGSTOP)
    started = time.monotonic()
    for number, host in enumerate(hosts):
        time.sleep(max(0, started + 0.9 * START_SECONDS * number / HOSTS - time.monotonic()))
        host.process.send_signal(signal.SIGCONT)
    return time.monotonic() - started


def seconds_until_known(hosts, count_alive):
    """Each question costs a daemon time, so only one host is asked until it knows all. Then all that are left are."""
    started, left = time.monotonic(), hosts[::-1]
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        while time.monotonic() - started < LIMIT:
            if count_alive(left[0]) == HOSTS:
                left = [host for host, count in zip(left[1:], pool.map(count_alive, left[1:])) if count != HOSTS]
            if not left:
                return time.monotonic() - started
            time.sleep(PAUSE)
    return None


def measure(system, hosts, count_alive):
    start_seconds = start(hosts)
    known = seconds_until_known(hosts, count_alive)
    pids = [host.process.pid for host in hosts]
    cpu = processor_seconds(pids)
    time.sleep(REST_SECONDS)
    return row("at_once", HOSTS, system=system, start_seconds=start_seconds, known_after=known, cpu_seconds=cpu,
               cores_at_rest=(processor_seconds(pids) - cpu) / REST_SECONDS)


def run_hearsay(lan):
    found = measure("hearsay", lan.hosts, alive_at)
    found["false_failures"] = sum(host.log.count(" has failed") for host in lan.hosts)
    if found["known_after"] is None:
        return found  # such hosts may not answer
    counters = [host.ask(op="status")["counters"] for host in lan.hosts]
    for name in ("links_opened", "batches_verified", "datagrams_received"):
        found[f"{name}_per_host"] = sum(each[name] for each in counters) / HOSTS
    return found


def run_serf(lan):
    agents = [SerfAgent(lan.lab, host.name, host.namespace, address_of(number), address_of(1) if number > 1 else None,
                        log_level="info") for number, host in enumerate(lan.hosts, 1)]
    found = measure("serf", agents, SerfAgent.count_alive)
    found["false_failures"] = sum(agent.log_file.read_text().count("EventMemberFailed") for agent in agents)
    for agent in agents:
        agent.kill()
    return found


def run(lab, _):
    require_neighbour_entries(HOSTS * HOSTS)  # each of Serf's agents talks to all others
    has_serf = Serf.is_installed() and "serf" in os.environ.get("HEARSAY_BENCH_CASES", "serf")
    rows = []
    for system in ([run_hearsay, run_serf] if has_serf else [run_hearsay]) * ROUNDS:
        lan = Lan(lab, f"m{len(rows)}", HOSTS)
        rows.append(system(lan))
        print(f"  {rows[-1]['system']}: all known after {rows[-1]['known_after']} s, "
              f"{rows[-1]['false_failures']} false failures", flush=True)
        lan.remove()
    return rows


def targets(rows):
    for found in (each for each in rows if each["system"] == "hearsay"):
        known = found["known_after"]
        yield (f"all {HOSTS} know all within 30 s of the last start: {known and round(known, 1)}",
               known is not None and known <= 30)
        yield f"no false failure: {found['false_failures']}", found["false_failures"] == 0
