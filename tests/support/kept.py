"""Publishes, lists and reads kept messages."""
import resource

from support.api import Refused
from support.bad_days import DAY
from support.harness import Case
from support.waiting import eventually


def keep(daemon, payload, topic="t", lifetime=14 * DAY, **more):
    return daemon.call("publish", payload, topic=topic, lifetime=lifetime, **more)["message"]


def kept(daemon):
    return daemon.call("kept")["kept"]


def limit_files(daemon, size):
    resource.prlimit(daemon.process.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))


def holds(daemon, *ids):
    eventually(lambda: [one["id"] for one in kept(daemon)] == list(ids), f"{daemon.name} to hold {ids}")


def read(daemon, last, confirm=True, **how):
    """Payloads up to that one: for the reader with a name, unless `how` says otherwise."""
    with daemon.api() as api:
        api.call("subscribe", topics=["t"], **(how or {"name": "reader", "since": 30 * DAY}))
        got = []
        while last not in got:
            head, payload = api.next_event("message")
            got.append(payload)
        if confirm and not how:
            api.call("confirm", message=head["id"])
        return got


class KeptCase(Case):
    def refused(self, code, call, *arguments, **keys):
        with self.assertRaises(Refused) as caught:
            call(*arguments, **keys)
        self.assertEqual(caught.exception.code, code)
