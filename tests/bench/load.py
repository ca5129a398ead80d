"""Runs hearsay_load (tests/bench/load) against a system of systems.py or peers/."""
import json
import os
import pathlib
import statistics
import subprocess
import threading

from support.host import BUILD

PROGRAM = BUILD / "tests/bench/hearsay_load"


def family_of(system):
    """A variant, such as nats-tls, has the clients of the system that it is named after."""
    return system.name.partition("-")[0]


def load(system, namespace, plans, timeout=120, at_pauses=(), **options):
    """What the program prints, as a dictionary. `plans`: strings ENDPOINT:RATE:COUNT; options are
    its own, with _ for -, and a list for one that is repeated. `at_pauses`: two functions, called
    when the warm-up is over and when all is delivered."""
    if not PROGRAM.exists():
        raise RuntimeError(f"{PROGRAM} is not built: build it with -DHEARSAY_BENCH=ON")
    prefix = ["ip", "netns", "exec", namespace] if namespace else []
    arguments = prefix + [str(PROGRAM), "--system", family_of(system)]
    arguments += ["--pause"] if at_pauses else []
    for name, values in {"publish": list(plans), **getattr(system, "load_options", {}), **options}.items():
        flag = "--" + name.replace("_", "-")
        for value in values if isinstance(values, list) else [values]:
            arguments += [flag] if value is True else [flag, str(value)]
    arguments += [str(endpoint) for endpoint in system.endpoints()]
    with subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as process:
        watchdog = threading.Timer(timeout, process.kill)
        watchdog.start()
        try:
            for call in at_pauses:
                if process.stdout.readline():
                    call()
                    print(file=process.stdin, flush=True)
            output, errors = process.communicate()
        finally:
            watchdog.cancel()
            process.kill()
    if process.returncode != 0:
        raise RuntimeError(errors.strip().splitlines()[0] if errors.strip() else
                           f"{PROGRAM.name} ended with {process.returncode}; it may take {timeout} s")
    return json.loads(output)


def speaks(system):
    """Whether it was built with what that system's clients need."""
    done = subprocess.run([PROGRAM, "--systems"], capture_output=True, text=True, timeout=10)
    return system in done.stdout.split()


def is_whole(found):
    """Every accepted message is at every subscriber, once."""
    return found["refused"] == 0 and found["accepted"] > 0 and found["ratio_min"] == 1


def memory_mb(pids):
    """The largest RSS of these processes."""
    sizes = [0]
    for pid in pids:
        try:
            pages = pathlib.Path(f"/proc/{pid}/statm").read_text(encoding="ascii").split()[1]
        except OSError:
            continue
        sizes.append(int(pages) * os.sysconf("SC_PAGE_SIZE") / (1 << 20))
    return max(sizes)


def times(name, default):
    """How often, how long: the number of environment variable HEARSAY_BENCH_name, or the default."""
    return type(default)(os.environ.get(f"HEARSAY_BENCH_{name}", default))


def median(values):
    known = [value for value in values if value is not None]
    return statistics.median(known) if known else None


def medians(rows, *spread):
    """One row for all: medians of what is a number, and what the first one says else. Of the keys in
    `spread` also the least and the most, where there are several rows."""
    found = {key: median([row[key] for row in rows]) if isinstance(value, (int, float)) else value
             for key, value in rows[0].items()}
    for key in spread if len(rows) > 1 else ():
        known = [row[key] for row in rows if row[key] is not None]
        ends = [f"{end:,.0f}" if end >= 100 else f"{end:.2g}" for end in (min(known), max(known))] \
            if known else []
        found[f"{key}_spread"] = " to ".join(ends) or None
    return found
