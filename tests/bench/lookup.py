"""lookup: getaddrinfo() through the NSS module, 100 services on each of 3 hosts; also while the daemon hangs."""
import signal
import sys
import time

from support.serving import ZONE, lines_of, machines_on_a_lan, until

TIMING = """import socket, sys, time
took = []
for number in range(5000):
    name = sys.argv[1].format(number % 100).encode()
    begun = time.perf_counter()
    socket.getaddrinfo(name, 80, type=socket.SOCK_STREAM)
    took.append(1000 * (time.perf_counter() - begun))
    time.sleep(0.001)
took.sort()
print(took[2500], took[4950])"""


def measure(machine, what, name, goal_ms=None):
    median, p99 = map(float, machine.run(*machine.with_module(sys.executable, "-c", TIMING, name)).stdout.split())
    return {"name": "lookup", "what": what, "median_ms": median, "p99_ms": p99, "goal_ms": goal_ms}


def run(lab, _):
    first, *_ = machines = machines_on_a_lan(lab, 3)
    try:
        lab.start_all()
        for machine in machines:
            for number in range(100):
                machine.offer(f"s{number}")
            machine.serve()
        until(lambda: len(lines_of(first.names)) == 301, "all have names")
        rows = [measure(first, "/etc/hosts", "localhost"), measure(first, "a service", "s{}." + ZONE, 1)]
        first.host.process.send_signal(signal.SIGSTOP)
        time.sleep(3)
        return rows + [measure(first, "the daemon hangs", "s{}." + ZONE, 5)]
    finally:
        for machine in machines:
            machine.kill()


def targets(rows):
    for row in rows[1:]:
        yield f"{row['what']}: p99 below {row['goal_ms']} ms: {row['p99_ms']:.2f} ms", row["p99_ms"] < row["goal_ms"]
