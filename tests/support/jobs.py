"""Workers and publishers of durable queues and groups, on real daemons."""
import collections
import contextlib
import json
import signal
import socket
import threading
import time

from support.api import Refused
from support.harness import Case, alive, key_of
from support.waiting import PATIENCE, eventually

Start = collections.namedtuple("Start", "number head at")


class Crash(Exception):
    """Ends the worker's connection, as a segmentation fault would."""


class Worker(threading.Thread):
    """Does each job with work(number), which may raise. It connects again whenever it has lost its daemon.
    As a program would, it first creates a queue that its host does not know."""

    def __init__(self, host, work=lambda number: None, **options):
        super().__init__(daemon=True)
        self.host, self.work = host, work
        self.options = {"topics": ["jobs/*"], **({} if "group" in options else {"queue": "work"}), **options}
        self.starts, self.done, self.events = [], [], []
        self.is_stopped = False
        self.confirming = threading.Lock()  # stop() must not cut off the confirmation of what counts as done
        try:
            self.api = self.connect()
        except Refused as error:
            if error.code not in ("no_such_queue", "busy"):
                raise
            host.call("queue.create", queue=self.options["queue"], topics=self.options["topics"])
            self.api = self.connect()
        self.start()

    def connect(self):
        api = self.host.api()
        try:
            api.call("subscribe", **self.options)
        except Exception:
            api.close()
            raise
        api.sock.settimeout(None)
        return api

    def send(self, **request):
        self.api.sock.sendall(json.dumps(request).encode() + b"\n")

    def serve(self):
        while event := self.api.read_event():
            head, payload = event
            if head.get("event") != "message":
                self.events += [head] if "event" in head else []
                continue
            number = int(payload.split()[0])
            self.starts.append(Start(number, head, time.monotonic()))
            try:
                self.work(number)
            except RuntimeError as error:
                cause = {"error": str(error)} if "queue" in self.options else {"delay": 0.05}
                self.send(op="release", message=head["id"], failed=True, **cause)
            else:
                with self.confirming:
                    self.done.append(number)
                    self.send(op="confirm", message=head["id"])

    def run(self):
        while not self.is_stopped:
            try:
                self.api = self.api or self.connect()
                self.serve()
            except (Crash, OSError, Refused):
                time.sleep(0.05)
            api, self.api = self.api, None
            if api:
                api.close()

    def stop(self):
        self.is_stopped = True
        is_locked = self.confirming.acquire(timeout=1)  # a stopped daemon may block it
        with contextlib.suppress(AttributeError, OSError):  # it has no connection just now
            self.api.sock.shutdown(socket.SHUT_RDWR)
        if is_locked:
            self.confirming.release()
        self.join(PATIENCE)


def fail(_):
    raise RuntimeError("the database is down")


def publish(host, numbers, size=0, topic="jobs/a", **options):
    """Returns the last reply."""
    payloads = [(b"%d" % number).ljust(size) for number in numbers]
    with host.api() as api:
        for begin in range(0, len(payloads), 250):
            part = payloads[begin:begin + 250]
            reply = api.ask(b"".join(part), op="publish", topic=topic, sizes=[len(each) for each in part], **options)
    return reply


def done_by(*workers):
    return sorted(number for worker in workers for number in list(worker.done))


def queue_on(host):
    return next(iter(host.call("queues")["queues"]), {})


def is_admitted(host):
    return any(one["standing"] == "in" for one in host.call("network.rules", member=key_of(host))["hosts"])


def count_on(host, key):
    return (queue_on(host).get("counts") or {}).get(key)


class JobsCase(Case):
    def tearDown(self):
        for worker in getattr(self, "workers", []):
            worker.stop()
        super().tearDown()

    def worker(self, host, *arguments, **options):
        self.workers = [*getattr(self, "workers", []), Worker(host, *arguments, **options)]
        return self.workers[-1]

    def queue_network(self, *names, config="", **options):
        """The hosts keep their ports, so they find each other again after a restart."""
        self.keeps_ports = True
        hosts = self.network_of(*names, config=config)
        hosts[0].call("queue.create", queue="work", topics=["jobs/*"], **options)
        self.await_holders(hosts, len(options.get("holders", hosts[:3])))
        return hosts

    def join(self, name, member, **invitation):
        host = self.daemon(name).start()
        host.call("network.join", token=member.call("network.invite", **invitation)["token"],
                  seeds=[member.address()])
        eventually(lambda: name in alive(member) and queue_on(host) and is_admitted(host), f"{name} to know the queue")
        return host

    def await_holders(self, hosts, count):
        for host in hosts:
            eventually(lambda h=host: [one["state"] for one in queue_on(h).get("holders", [])].count("ok") == count,
                       f"{host.name} to see {count} holders")

    def await_count(self, hosts, **counts):
        for host in hosts:
            eventually(lambda h=host: all(count_on(h, key) == count for key, count in counts.items()),
                       f"{counts} on {host.name}")

    def assert_done(self, workers, numbers, once=True):
        eventually(lambda: set(done_by(*workers)) >= set(numbers), "all jobs to be done")
        done = done_by(*workers)
        self.assertEqual(done if once else sorted(set(done)), list(numbers))

    def stop_when_confirmed(self, worker):
        """A Worker does not wait for replies, and the daemon drops the unread requests of a closed connection."""
        self.await_count([worker.host], waiting=0)
        worker.stop()

    def restart(self, *hosts, number=signal.SIGTERM):
        for host in hosts:
            host.process.send_signal(number)
        for host in hosts:
            host.stop(number)
        for host in hosts:
            host.start()
