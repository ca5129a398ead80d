"""failover: the holder among 5 hosts is killed, 20 times; until its name and its duty are elsewhere, beside keepalived.

All on the same hosts and from the same kill, with their defaults. The name counts when the last host has changed it."""
import random
import shutil
import signal
import time

from support.serving import lines_of, machines_on_a_lan, until

HOSTS = 5
KILLS = 20
KEEPALIVED = shutil.which("keepalived")


def boot(machine, notes):
    (machine.folder / "said").write_text("")
    machine.host.start()
    machine.offer("web")
    machine.serve()
    machine.host.wait_ready()
    machine.host.command("unset", "duty/job/tries")  # or a host that is killed again and again backs off
    machine.hold(notes, "--prefer", "h1")
    if not KEEPALIVED:
        return
    config = machine.folder / "keepalived.conf"
    config.write_text(f"vrrp_instance job {{\ninterface eth0\nvirtual_router_id 7\n"
                      f"priority {255 - 5 * int(machine.name[1:])}\nvirtual_ipaddress {{\n10.82.0.1\n}}\n}}\n")
    # In a namespace for processes, so that its child dies with it and says no goodbye.
    machine.start("unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", 'mount -t tmpfs none /run; exec "$@"',
                  "sh", KEEPALIVED, "--dont-fork", "--log-console", "--no-syslog", "--vrrp", "-f", config)


def is_master(machine):
    said = machine.said()
    return said.rfind("Entering MASTER") > said.rfind("Entering BACKUP")


def kill_and_wait(first, others, notes):
    claims = {"name": lambda: all(first.address not in other.leads("web") for other in others),
              "duty": lambda: lines_of(notes)[-1] in [f"+{other.name}" for other in others]}
    if KEEPALIVED:
        claims["keepalived"] = lambda: any(map(is_master, others))
    until(lambda: lines_of(notes)[-1:] == ["+h1"] and all(len(other.leads("web")) == HOSTS for other in others)
          and (not KEEPALIVED or is_master(first) and not claims["keepalived"]()), "h1 has it all")
    time.sleep(random.uniform(2, 3))
    took = {}
    killed = time.monotonic()
    first.signal(signal.SIGKILL)
    while len(took) < len(claims):
        assert time.monotonic() - killed < 30, f"only {took}"
        took |= {what: time.monotonic() - killed for what, claim in claims.items() if what not in took and claim()}
        time.sleep(0.02)
    first.kill()
    first.run("ip", "address", "del", "10.82.0.1/32", "dev", "eth0")
    return took


def run(lab, _):
    first, *others = machines = machines_on_a_lan(lab, HOSTS)
    notes = lab.folder / "notes"
    rounds = []
    try:
        for machine in others:
            boot(machine, notes)
        for _ in range(KILLS):
            boot(first, notes)
            rounds.append(kill_and_wait(first, others, notes))
    finally:
        for machine in machines:
            machine.kill()
    times = {what: sorted(took[what] for took in rounds) for what in rounds[0]}
    return [{"name": "failover", "what": what, "median_s": each[KILLS // 2], "worst_s": each[-1]}
            for what, each in times.items()]


def targets(rows):
    for row in rows:
        if row["what"] != "keepalived":
            yield f"{row['what']}: 2.5 s at worst of {KILLS}: {row['worst_s']:.2f} s", row["worst_s"] <= 2.5
