"""Every way by which a payload reaches a program or a person, against every change of access (SECURITY.md)."""
import contextlib
import json
import pathlib
import socket
import threading
import time

from support import machine
from support.api import Refused
from support.bad_days import DAY
from support.harness import key_of
from support.jobs import JobsCase, publish
from support.sealing import files_below, new_marker, places_with
from support.uids import api_as, call_as
from support.viewed import Web
from support.waiting import eventually

USER, OTHER = 10001, 10002
CHANGES = ("none", "ban", "role", "acl", "forget", "allow_list", "topic_table", "sealing")
# Whether the user gets the payload. The first letter of a cell is for a change before the item is sent, and the second
# for a change while it waits. A live message never waits.
TABLE = {
    #            none  ban   role  acl   forget list  table sealing
    "live":     "yy    ny    ny    ny    yy     ny    ny    ny",
    "replayed": "yy    nn    nn    nn    yy     nn    nn    nn",
    "durable":  "yy    nn    nn    nn    yy     nn    nn    nn",
    "kept":     "yy    nn    nn    nn    yy     nn    nn    nn",
    "routed":   "yy    nn    nn    nn    yy     nn    nn    nn",
    "request":  "yy    nn    nn    nn    yy     nn    nn    nn",
    # A reply is judged by its request, and is for whoever may ask. A host that was forgotten has lost the request.
    "reply":    "yy    nn    yy    yy    yn     nn    nn    yy",
    "group":    "yy    nn    nn    nn    yy     nn    nn    nn",
    "queue":    "yy    nn    nn    nn    yy     nn    nn    nn",
    "value":    "yy    nn    nn    nn    yn     nn    nn    yy",  # it cannot be sealed, and goes with its host
    # What a queue has stored stays listed, so that an operator can decide whether to release it.
    "listing":  "yy    ny    ny    ny    yy     nn    nn    nn",
    "error":    "yy    ny    ny    ny    yy     nn    nn    nn",
    "console":  "yy    ny    ny    ny    yy     nn    nn    nn",
    "log":      "nn    nn    nn    nn    nn     nn    nn    nn",
    "metric":   "nn    nn    nn    nn    nn     nn    nn    nn",
}
# The row "error" holds for each of these.
ERROR_SOURCES = {"error": ("queue.jobs", {"queue": "error"}), "queues": ("queues", {}), "status": ("status", {}),
                 "doctor": ("doctor", {}), "state": ("get", {"keys": ["hearsay/queue/error/state"]}),
                 "clients": ("clients", {"errors": True, "local": True})}
TABLE.update(dict.fromkeys(ERROR_SOURCES, TABLE["error"]))
ROUTED = '[flood]\nrouted = ["t/routed"]\n'


def table_for(*users):
    return f'[[api.topic]]\nmatch = "t/*"\nread = {list(users)}\nwrite = {list(users)}\n'


class Tap(threading.Thread):
    """Keeps all that a connection gets from now on."""

    def __init__(self, api):
        super().__init__(daemon=True)
        self.api, self.data = api, b"".join(payload for _, payload in api.events)
        api.sock.settimeout(None)
        self.start()

    def run(self):
        with contextlib.suppress(OSError, ValueError):
            while part := self.api.file.read1():
                self.data += part

    def send(self, **request):
        with contextlib.suppress(OSError):  # a reload has closed it
            self.api.sock.sendall(json.dumps(request).encode() + b"\n")

    def close(self):
        with contextlib.suppress(OSError):
            self.api.sock.shutdown(socket.SHUT_RDWR)
        self.join()


class GateCase(JobsCase):
    def configure(self, host, text):
        (host.folder / "conf.d").mkdir(exist_ok=True)
        (host.folder / "conf.d/rights.toml").write_text(text)
        host.call("reload")

    def connect(self, host, uid=USER):
        return self.enterContext(api_as(uid, host))


class Gate(GateCase):
    """The host `sender` sends to the programs of USER on `receiver`."""

    def tap(self, api):
        tap = Tap(api)
        self.addCleanup(tap.close)
        return tap

    def listen(self, op, **keys):
        """None if that is refused."""
        api = self.connect(self.receiver)
        try:
            api.call(op, **keys)
        except Refused:
            return None
        return self.tap(api)

    def read(self, op, **keys):
        try:
            return json.dumps(call_as(USER, self.receiver, op, **keys)).encode()
        except Refused:
            return b""

    def decide(self, op, **keys):
        """Returns once the hosts have the decision. The sender may be cut off by it."""
        def rules(host):
            listed = host.call("network.rules")
            return listed["topics"], {one["id"]: (one["standing"], one["roles"]) for one in listed["hosts"]}
        self.admin.call(op, **keys)
        for host in [self.receiver] if op == "network.ban" else [self.receiver, self.sender]:
            eventually(lambda h=host: rules(h) == rules(self.admin), f"{op} on {host.name}")

    def prepare(self, change):
        self.keeps_ports = True
        self.admin, self.sender, self.receiver = hosts = self.network_of("admin", "sender", "receiver", config=ROUTED)
        for name in ("admin", "receiver", *["sender"] * (change != "acl")):
            self.decide("network.role", member=name, name="ops")
        if change != "acl":
            self.decide("network.allow", topic="t/*", roles=["ops"])
        if change == "sealing":
            self.configure(self.receiver, table_for(USER))
        for name in ("queue", "listing", "error"):
            self.admin.call("queue.create", queue=name, topics=[f"t/{name}"], holders=["admin"])
        for host in hosts:
            eventually(lambda h=host: [one["holders"][0]["state"] for one in h.call("queues")["queues"]] == ["ok"] * 3,
                       "the queues")
        self.markers = {way: new_marker() for way in TABLE}
        self.markers.update(dict.fromkeys(("console", "log", "metric", *ERROR_SOURCES), self.markers["error"]))
        self.taps = {"live": self.listen("subscribe", topics=["t/live"])}
        for way in ("durable", "kept", "routed"):
            call_as(USER, self.receiver, "subscribe", topics=[f"t/{way}"], name=way)
        # The responder and the worker have one place each, which something from the admin host takes.
        responder, worker = self.connect(self.receiver), self.connect(self.receiver)
        responder.call("answer", topics=["t/request"], limit=1)
        self.admin.call("ask", b"", topic="t/request", to=["receiver"], timeout=600)
        worker.call("subscribe", topics=["t/group"], group="g", limit=1, timeout=600)
        self.admin.call("publish", b"", topic="t/group")
        question = responder.next_event("question")[0]["question"]
        self.unblock = {"request": {"op": "reply", "size": 0, "question": question},
                        "group": {"op": "confirm", "message": worker.next_event("message")[0]["id"]}}
        self.taps.update(request=self.tap(responder), group=self.tap(worker))
        self.failing = self.enterContext(self.receiver.api())
        self.failing.call("subscribe", queue="error", attempts=1)

    def change(self, change):
        if change == "ban":
            self.decide("network.ban", member="sender")
        elif change == "role":
            self.decide("network.role", member="sender", name="ops", on=False)
        elif change == "acl":
            self.decide("network.allow", topic="t/*", roles=["ops"])
        elif change == "forget":
            self.sender.stop()
            eventually(lambda: self.receiver.states()["sender"] == "left", "the sender to be gone")
            self.receiver.call("member.forget", member="sender")
        elif change != "none":
            self.configure(self.receiver, {"allow_list": f'[[api.account]]\nusers = [{USER}]\nread = ["other"]\n',
                                           "topic_table": table_for(OTHER), "sealing": ""}[change])

    def ask_sender(self, sealed):
        self.replier, self.question = self.enterContext(self.sender.api()), None
        self.replier.call("answer", topics=["t/reply"])
        asker = self.connect(self.receiver)
        with contextlib.suppress(Refused):
            if asker.call("ask", b"", topic="t/reply", to=["sender"], timeout=600, sealed=sealed)["hosts"]:
                self.question = self.replier.next_event("question")[0]["question"]
        self.taps["reply"] = self.tap(asker)

    def send(self, sealed, is_heard):
        keys = {"to": [key_of(self.receiver)], "sealed": True} if sealed else {}
        sender = self.enterContext(self.sender.api())
        more = {"kept": {"lifetime": DAY}, "listing": {"delay": 1800, "lifetime": 3600},
                "request": {"lifetime": None, "timeout": 600, "to": ["receiver"]}}
        for way in ("request", "live", "replayed", "durable", "kept", "routed", "group", "queue", "listing", "error"):
            request = {"op": "ask" if way == "request" else "publish", "topic": f"t/{way}", "lifetime": 600,
                       **more.get(way, {}), **keys, "size": len(self.markers[way])}
            if is_heard:
                sender.ask(self.markers[way].encode(), **request)
            else:  # a host that is cut off may keep it waiting
                sender.sock.sendall(json.dumps(request).encode() + b"\n" + self.markers[way].encode())
        with contextlib.suppress(Refused):
            self.sender.call("set", key="t/value", value=self.markers["value"])
        if not is_heard:
            return
        head, payload = self.failing.next_event("message")
        self.failing.call("release", message=head["id"], failed=True, error=f"invalid literal: {payload.decode()}")
        call = self.receiver.call
        eventually(lambda: call("get", keys=["t/value"])["values"] and call("kept")["kept"] and
                   call("queues")["queues"][0]["counts"]["causes"], "all to have arrived")

    def release(self):
        """Lets all that waits go on."""
        for way, request in self.unblock.items():
            self.taps[way].send(**request)
        with contextlib.suppress(Refused, OSError):
            self.replier.call("reply", self.markers["reply"].encode(), question=self.question or "")
        self.taps["replayed"] = self.listen("subscribe", topics=["t/replayed"], since=600)
        for way in ("durable", "kept", "routed"):
            self.taps[way] = self.listen("subscribe", topics=[f"t/{way}"], name=way)
        self.taps["queue"] = self.listen("subscribe", queue="queue")
        self.web = Web(self.receiver.socket, pathlib.Path(self.folder) / "web.log", user=USER)
        self.addCleanup(self.web.stop)

    def ways_with_payload(self):
        seen = {way: tap.data if tap else b"" for way, tap in self.taps.items()}
        seen["kept"] += self.read("kept", payloads=True)
        seen["value"] = self.read("get")
        seen["listing"] = b"".join(self.read("queue.jobs", queue="listing", message=job["id"])
                                   for job in self.admin.call("queue.jobs", queue="listing")["jobs"])
        for name, (op, keys) in ERROR_SOURCES.items():
            seen[name] = self.read(op, **keys)
        key = call_as(USER, self.receiver, "console.link")["key"]
        seen["console"] = self.web.get("/state", Hearsay_Key=key)[1].encode()
        seen["metric"] = "".join(self.web.get(path)[1] for path in ("/state", "/metrics")).encode()
        seen["log"] = "".join(host.log for host in self.daemons).encode()
        return {way for way, data in seen.items() if places_with(self.markers[way], {way: data})}

    def check(self, change, is_before):
        self.prepare(change)
        is_barred = is_before and change in ("ban", "role", "acl")
        if is_before and change == "ban":
            self.ask_sender(sealed=False)  # nobody can ask it afterwards
        if is_before:
            self.change(change)
        if is_before and change == "forget":
            self.sender.start()
            eventually(lambda: self.receiver.states().get("sender") == "alive", "the sender to be back")
            self.sender.command("wait", "--synced")
        if not (is_before and change == "ban"):
            self.ask_sender(sealed=change == "sealing")
        self.send(sealed=change == "sealing", is_heard=not is_barred)
        if not is_before:
            self.change(change)
        self.release()
        expected = {way for way, row in TABLE.items() if row.split()[CHANGES.index(change)][not is_before] == "y"}
        with contextlib.suppress(AssertionError):  # the comparison below says what is missing
            eventually(lambda: self.ways_with_payload() >= expected, "what is allowed")
        time.sleep(1.5)  # for what should not come
        self.assertEqual(self.ways_with_payload(), expected)
        if change == "sealing":
            for host in (self.admin, self.receiver):
                self.assertEqual(places_with(self.markers["error"], files_below(host.state)), set())


for _change in CHANGES:
    setattr(Gate, f"test_{_change}_while_it_waits", lambda self, change=_change: self.check(change, False))
    if _change != "none":
        setattr(Gate, f"test_{_change}_before", lambda self, change=_change: self.check(change, True))


class Groups(GateCase):
    def test_a_pattern_makes_no_jobs_of_what_its_worker_may_not_read(self):
        self.keeps_ports = True
        a, b = self.network_of("a", "b")
        self.configure(a, table_for(OTHER))
        self.worker(b, group="g", topics=["other"])
        call_as(USER, a, "subscribe", topics=["*"], group="g")
        eventually(lambda: "*" in b.call("groups")["groups"][0]["topics"], "the pattern")
        for number in (0, 1):
            publish(b, range(50), topic="t/pay", lifetime=600)
            publish(b, [number], topic="open", lifetime=600)
            for host in (a, b):
                eventually(lambda h=host: h.call("groups")["groups"][0]["waiting"] > number, "the open job")
                self.assertEqual(host.call("groups")["groups"][0]["waiting"], number + 1)
            self.restart(a)
        reader = self.worker(a, group="g", topics=["*"])
        eventually(lambda: len(reader.done) == 102, "a worker that may read them to get them all")

    def test_a_reload_hides_nothing_from_a_worker_that_is_away(self):
        a, = self.network_of("a")
        a.call("subscribe", topics=["*"], group="g")
        self.connect(a).call("subscribe", topics=["*"], group="g")
        self.configure(a, table_for(OTHER))
        publish(a, range(5), topic="t/pay", lifetime=600)
        eventually(lambda: a.call("groups")["groups"][0]["waiting"] == 5, "the jobs of root's pattern")


class FormerHosts(GateCase):
    def test_a_passing_host_that_has_gone_is_judged_by_the_roles_of_its_invitation(self):
        a, _ = self.queue_network("a", "b")
        host = self.join("passing", a, passing=True, roles=["shop"])
        for number, topic in enumerate(("jobs/shop", "jobs/pay", "jobs/open")):
            publish(host, [number], topic=topic)
        host.stop()
        eventually(lambda: "passing" not in a.states(), "the host to be gone")
        a.call("network.allow", topic="jobs/shop", roles=["shop"])
        a.call("network.allow", topic="jobs/pay", roles=["payer"])
        late = self.join("late", a)
        worker = self.worker(late)
        self.await_count([a], failed=1, waiting=0)
        self.assertEqual(sorted(worker.done), [0, 2])


class Leaving(GateCase):
    def test_it_says_where_payloads_stay(self):
        a, = self.queue_network("a")
        publish(a, [1])
        self.stop_when_confirmed(self.worker(a))
        folder, = (a.state / "jobs").iterdir()
        self.assertIn(str(folder), a.command("network", "leave", "--yes").stderr)

    def test_it_is_refused_until_another_host_has_the_jobs(self):
        a, = self.queue_network("a")
        publish(a, range(50))
        refused = a.command("network", "leave")
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stderr, "only copy of jobs of the queue work.*queue retire.*network leave --yes")
        b = self.join("b", a)
        a.command("queue", "retire", check=True)
        a.command("network", "leave", check=True)
        self.assert_done([self.worker(b)], range(50))

    def test_a_payload_cannot_reorder_the_terminal(self):
        a, = self.network_of("a")
        a.call("publish", "\u202eevil\u2066".encode(), topic="t")
        printed = a.command("subscribe", "t", "--since", "1min", "--count", "1").stdout
        self.assertIn(r"\xe2\x80\xaeevil\xe2\x81\xa6", printed)


if __name__ == "__main__":
    machine.main(machine.OTHER_USERS)
