"""The manual's recipes for maintenance and backup, taken from its pages and typed beside a running and a failed job.

tests/examples/recipes_test.py follows them on loopback, and tests/guest on Debian under systemd. A machine has `name`,
`address` and `run(line)`, which returns the output and fails unless the exit code is 0.
"""
import json
import re

from support.documents import blocks
from support.waiting import eventually

MAINTENANCE, BACKUP = "docs/operate/MAINTENANCE.md", "docs/operate/BACKUP-UPGRADE.md"
QUEUE = "resize"
# The worker's command. A job fails or runs until the file in its payload exists.
JOB = """#!/bin/sh
read -r job
echo "started $job"
[ "$job" != fail ] || { echo "no such picture" >&2; exit 1; }
until [ -e "$job" ]; do sleep 0.5; done
echo "finished $job"
"""


class Recipes:
    """`admin` has created the network, and runs the worker."""

    def __init__(self, admin, seconds):
        self.admin, self.seconds = admin, seconds
        self.followed = set()

    def follow(self, page, heading, machine=None, places=None, words=None, block=0):
        """Types a block of the page. `places` has the machine for each comment that begins with "on"; `words` has
        what a reader would put in the place of the example's."""
        self.followed.add((page, heading, block))
        for line in blocks(page, heading)[block][1].splitlines():
            if line.startswith("# on "):
                machine = next(each for words_of_place, each in places.items() if words_of_place in line)()
            elif not line.startswith("#"):
                for example, own in (words or {}).items():
                    line = line.replace(example, own)
                machine.run(re.sub(r" +#.*", "", line))

    def require_all_followed(self):
        """A recipe that is added to these pages has to be added here. Cloning has tests/package/trust.sh."""
        for page in (MAINTENANCE, BACKUP):
            unfollowed = {text for _, text in blocks(page) if "prepare-image" not in text}
            unfollowed -= {blocks(page, heading)[block][1] for own, heading, block in self.followed if own == page}
            assert not unfollowed, unfollowed

    def queue_on(self, machine):
        return next(iter(json.loads(machine.run("sudo hearsay queue list --json"))["queues"]), {})

    def require_work(self, *machines):
        """The running job is in its first attempt, and the failed one is kept."""
        def is_there(machine):
            queue = self.queue_on(machine)
            return queue.get("running") == 1 and (queue["counts"] or {}).get("failed") == 1
        for machine in machines:
            eventually(lambda: is_there(machine), f"one running and one failed job on {machine.name}", self.seconds)

    def begin_work(self, start_worker, gate):
        self.admin.run(f"sudo hearsay queue create {QUEUE} 'jobs/*' && sudo hearsay queue set {QUEUE} --attempts 1")
        start_worker()
        self.admin.run(f"sudo hearsay publish jobs/resize fail && sudo hearsay publish jobs/resize {gate}")
        self.require_work(self.admin)

    def add(self, new):
        def with_token():
            new.run(f"echo {self.admin.run('cat token').strip()} > token")
            return new
        self.follow(MAINTENANCE, "Add a host", places={"admin host": lambda: self.admin, "new host": with_token},
                    words={"10.0.0.5": self.admin.address})

    def restart(self, machine):
        self.follow(MAINTENANCE, "Restart or upgrade the daemons", machine)
        queue = self.queue_on(machine)
        assert queue["copies"] == 3, queue

    def reboot(self, machine):
        self.follow(MAINTENANCE, "Reboot a host", machine)

    def change_access(self):
        self.admin.run("sudo hearsay network role web web1 web2")
        self.follow(MAINTENANCE, "Change an ACL", self.admin)
        self.admin.run("sudo hearsay network rotate")

    def back_up_and_restore(self, machine, lose_disk, words=None):
        self.follow(BACKUP, "Example", machine, words=words)
        key = machine.run("sudo hearsay key show")
        lose_disk()
        self.follow(BACKUP, "Restore", machine, words=words)
        self.follow(BACKUP, "Restore", machine, block=1)
        assert machine.run("sudo hearsay key show") == key
        backup = (words or {}).get("/var/backups", "/var/backups") + "/hearsay.backup"
        machine.run(f"sudo cat {backup} | gzip > hearsay.backup.gz")
        # The last line of this block names a damaged database, and there is none.
        self.follow(BACKUP, "Import jobs", machine, words={
            "/var/lib/hearsay/jobs/NETWORK/mail.db.damaged": f"/var/backups/hearsay.backup --queue {QUEUE}",
            **(words or {})})

    def remove(self, old):
        self.follow(MAINTENANCE, "Remove or replace a host", words={"OLD_HOST": old.name},
                    places={"old host": lambda: old, "other host": lambda: self.admin})
        self.admin.run(f"sudo hearsay network ban {old.name}")
