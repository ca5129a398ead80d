"""relay_ceiling: how many signed batches one node can take, check, deliver and pass on in a second.

Datagrams as a publisher's neighbour sends them are fed to one engine with its codec, sessions and
verify pool (hearsay_relay, tests/bench/relay), as fast as it takes them; a second neighbour
acknowledges what is passed on. No socket is between them. Beside it stands what the verify pool alone
does in the same run: single messages cannot be faster than that."""
import json
import subprocess

from support.host import BUILD

PROGRAM = BUILD / "tests/bench/hearsay_relay"


def run(_lab, _namespace):
    done = subprocess.run([PROGRAM], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=170)
    if done.returncode != 0:
        raise RuntimeError(done.stderr.strip() or f"{PROGRAM.name} ended with {done.returncode}")
    rows = []
    for line in done.stdout.splitlines():
        found = json.loads(line)
        rows.append({"name": "relay_ceiling", "system": "hearsay", "nodes": 1, **found,
                     "of_pool": found["batches_per_s"] / found["pool_per_s"]})
    return rows


def targets(rows):
    single, many = rows
    yield (f"single messages: at least 80% of the verify pool's rate: {single['of_pool']:.0%}",
           single["of_pool"] >= 0.8)
    yield (f"batches of {many['messages_per_batch']}: at least 300,000 messages a second: "
           f"{many['messages_per_s']:.0f}", many["messages_per_s"] >= 300_000)
