"""One list of scenarios for the libraries of all languages, against real daemons.

Usage: scenarios_test.py c|python|asyncio|go|node|page|./PROGRAM. The language's program in drivers/ uses its library
with default options, and answers each of these lines with one: `ok`, `refused CODE`, `cancelled`, or `TOPIC SIZE` of a
message.

    subscribe PATTERN [NAME]    NAME makes it durable
    publish TOPIC SIZE
    next                        waits for a message
    confirm                     the last message, and waits until that is saved
    cancel                      waits for a message, and cancels that as the language does
    work PATTERN GROUP          joins a queue group that gives a job up after two attempts
    hurry PATTERN GROUP         the same, with 100 ms to confirm each
    job                         waits for a job: `TOPIC ATTEMPT REPEAT TRACEPARENT`, with 0 or 1, and - for none
    done, fail                  confirms that job, or ends it as a failed attempt
    drain                       leaves the group in order
    request TOPIC TRACEPARENT   asks one responder: `PAYLOAD TRACEPARENT` of its answer
    call TOPIC MS [wait]        asks one responder within that time, and with `wait` waits for one:
                                `STATUS_CODE TEXT WHY`, the last from the reply's header `why`; - for none
    insist TOPIC                asks one responder, and waits for one, again and again until the answer is `stop`
    send TOPIC COUNT MS         opens so many requests to one responder, each with that deadline, and does not wait
    collect TOPIC               waits for those: how many were `ANSWERED RETRYABLE FAILED`
    abandon TOPIC               cancels those, and keeps the client open
    answer TOPIC LIMIT          responds in the background, with so many handlers at once
    leave                       drains that responder
    queue PATTERN NAME          works on a durable queue; the error of `fail` is `as told`
    extend queue|group NAME MS  works on t/* with 3 s to confirm, which the library extends for so long
    overdue                     waits until the library has cancelled the job's handler, which then fails
    limit N                     changes how many jobs the worker takes; `done` is for the last one given
    last                        the job's handler drains its own worker and returns; waits until the worker has ended
    enqueue TOPIC MS ID COPIES  publishes with a delay, a job id and copies; 0, - and 0 for none
    create NAME PATTERN, delete NAME
    retry NAME, purge NAME      the number of jobs
    revoke NAME                 cancels the first job, likewise
    jobs NAME, queues           their topics or names; - for none
    join NAME [MS]              works on a queue by its name alone; with that grace, and a cut-off wait without end
    state                       `running` while the last job is this worker's, else `cancelled`
    doom                        fails that job for good
    wind                        begins to drain, and does not wait
    put NAME TOPIC              publishes into that queue, with the topic as job id: `ok` or `duplicate`
    set NAME PATTERN ATTEMPTS, pause NAME, resume NAME
    now NAME, stop NAME ID      retries at once; cancels a job and its handler: the number of jobs
    retryable TOPIC             publishes, and says whether the refusal is retryable: 1 or 0
    crowd COUNT                 so many subscriptions, to u/0, u/1 and so on
    hear N                      waits for a message of one of them: its topic
    hold KEY VALUE, watch KEY
    get KEY                     its value; - if it has none
    change                      waits for the watch's next value; - if it is deleted
    spawn                       starts a child as a process pool would, which lives for a minute: its pid
    post TOPIC COUNT            publishes without waiting for each, flushes, and closes the client
    pour TOPIC COUNT SIZE       posts the numbers from 0, padded to that size; a # in the topic is 0, 1 and 2 in turn
    flush, close                of that client: `ok`, or `failed COUNT CODE`; the code may be `disconnected`

The payload of a request tells the handler of `answer` what to do:

    sleep MS                    sleeps whatever happens, and answers `done`
    deadline                    answers the seconds that are left
    wait                        waits until the request is cancelled or past its deadline
    ask TOPIC                   asks one responder in turn, and passes its answer on
    relay TOPIC                 likewise, with the rest of its own deadline
    nest                        asks `gate` and `backend`, publishes on t/nested, enqueues into q, and answers `done`
    fail CODE [HEADER]          fails with that status code, or none for 0, the text `as told` and the header why=told
    who                         answers `USER ROLES` of the caller; the roles have commas between them, or are -

With --routed after the language, every topic is routed, and each network has idle hosts for the routes to spare.
"""
import collections
import contextlib
import json
import os
import pwd
import re
import select
import signal
import socket
import sys
import threading
import time
import unittest

from support import machine
from support.api import Api
from support.drivers import Program, build_driver
from support.harness import HEARSAYD
from support.proxy import CountingDaemon, Proxy
from support.python_client import hearsay
from support.routes import await_route, routed_count
from support.waiting import PATIENCE, SLACK, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

LANGUAGE = sys.argv.pop(1)
IS_ROUTED = sys.argv[1:2] == ["--routed"] and bool(sys.argv.pop(1))
IDLE_HOSTS = 3 if IS_ROUTED else 0  # a queue has three holders, so this leaves one host without a part
WAYS = collections.Counter()  # of the calls of Hosts.publish()
LARGE = 500_000  # 24 of these overflow the daemon's queue for one subscriber
HOUR_MS = 3_600_000


class Peer(Api):
    """The other side of a program's requests. It uses no library, so that each is tested alone."""

    def send(self, payload=b"", **request):
        self.sock.sendall(json.dumps({**request, "size": len(payload)}).encode() + b"\n" + payload)

    def request(self, topic, text, timeout=3600):
        self.send(text.encode(), op="ask", topic=topic, one=True, timeout=timeout)

    def outcome(self):
        """Of the next request that ends: its status or the code of its refusal, its text, and the line."""
        while True:
            line, payload = self.read_event()
            if line.get("event") == "answer" or "error" in line:
                return line.get("status") or line["error"]["code"], payload.decode(), line

    def questions(self, count):
        return [self.next_event("question")[0] for _ in range(count)]

    def reply(self, questions, text=""):
        for question in questions:
            self.send(text.encode(), op="reply", question=question["question"])


class IgnorantDaemon(Proxy):
    """It refuses some operations and keys as unknown."""

    def request(self, data):
        return re.sub(rb'(?<!"id":)"(short|channel|channel.open|recall|sync)"', rb'"\1_"', data)


class LaterDaemon(Proxy):
    """It has a retryable error that no library knows, and records the requests."""
    requests = b""

    def request(self, data):
        self.requests += data
        return data

    def reply(self, data):
        return data.replace(b"bad_topic", b"new_error").replace(b'"retryable":false', b'"retryable":true')


class DeafDaemon(Proxy):
    """Once it `is_deaf` it drops all requests, so only the library can end a call."""
    is_deaf = False

    def request(self, data):
        return b"" if self.is_deaf else data


class UnreadingDaemon(Proxy):
    """Like a daemon that stops: it closes so many new connections without reading them."""
    closings = 0

    def finish_request(self, program, address):
        if self.closings == 0:
            return super().finish_request(program, address)
        self.closings -= 1
        select.select([program], [], [], PATIENCE)


class BootingDaemon(LaterDaemon):
    """It has not caught up, and so cannot say that a queue does not exist."""
    refusals = 0

    def reply(self, data):
        self.refusals += data.count(b"no_such_queue")
        return super().reply(data).replace(b"no_such_queue", b"busy")


class StoppingDaemon(Proxy):
    """It stops in place of reading the next request of the operation `fatal`."""
    fatal = None

    def __init__(self, host):
        self.host, self.stopped = host, threading.Event()
        super().__init__(host)

    def request(self, data):
        if self.fatal and f'"{self.fatal}"'.encode() in data:
            self.fatal = None
            self.host.stop()
            self.stopped.set()
        return data


class ClosingDaemon(Proxy):
    """Like a daemon that stops: after the first request with the topic t/last, that connection takes no more bytes.
    It gets its reply when `may_reply` is set, and is closed a moment later."""

    def __init__(self, host):
        self.is_closing, self.may_reply = threading.Event(), threading.Event()
        super().__init__(host)

    def finish_request(self, program, _):
        with socket.socket(socket.AF_UNIX) as daemon, contextlib.suppress(OSError):
            daemon.connect(self.target)
            while data := (source := select.select([program, daemon], [], [])[0][0]).recv(1 << 16):
                (daemon if source is program else program).sendall(data)
                if b'"t/last"' in data and not self.is_closing.is_set():
                    program.shutdown(socket.SHUT_RD)
                    self.is_closing.set()
                    self.may_reply.wait(PATIENCE)
                    program.sendall(daemon.recv(1 << 16))
                    time.sleep(0.2)
                    return


class CuttingDaemon(Proxy):
    """Like a daemon that stops under load: after 2 MB it lets the socket fill up, and takes no more than that holds."""
    bytes_left = 2_000_000

    def finish_request(self, program, _):
        with socket.socket(socket.AF_UNIX) as daemon, contextlib.suppress(OSError):
            daemon.connect(self.target)
            sources = [program, daemon]
            while True:
                source = select.select(sources, [], [])[0][0]
                data = source.recv(1 << 16)
                if source is daemon and not data:
                    return
                (daemon if source is program else program).sendall(data)
                if not data:
                    sources.remove(program)
                    time.sleep(0.3 * SLACK)  # for the replies to the whole requests
                    daemon.shutdown(socket.SHUT_WR)
                elif source is program and self.bytes_left > 0:
                    self.bytes_left -= len(data)
                    if self.bytes_left <= 0:
                        time.sleep(0.3 * SLACK)
                        program.shutdown(socket.SHUT_RD)


def setUpModule():
    build_driver(LANGUAGE)


def tearDownModule():
    """A host floods for a second after its start, and when a link is slow to come."""
    if IS_ROUTED:
        print(f"published: {dict(WAYS)}", file=sys.stderr)
        assert WAYS["routed"] >= 3 * WAYS["flooded"], WAYS


def start_network(case, hosts, config="", idle=IDLE_HOSTS):
    """Returns the hosts that are not idle."""
    config += '\n[flood]\nrouted = ["*"]\n' * IS_ROUTED
    return case.enterContext(testing.Network(hosts + idle, config=config)).hosts[:hosts]


class Hosts(unittest.TestCase):
    def obeying(self, host, *lines):
        program = Program(self, host)
        self.assertEqual([program(line) for line in lines], ["ok"] * len(lines))
        return program

    def proxy(self, kind):
        proxy = self.enterContext(kind(self.host))
        self.addCleanup(proxy.shutdown)
        return proxy

    def start_hosts(self, hosts, config="", idle=IDLE_HOSTS):
        """Programs run on `self.host`. Messages are published on `self.last`."""
        started = start_network(self, hosts, config, idle)
        self.host, self.last = started[0], started[-1]
        for host in started if idle else ():
            with Api(host.path, timeout=PATIENCE) as api:
                await_route(api, "probe")
        self.publisher = self.enterContext(hearsay.Client(self.last.path))

    def worker(self, host):
        return self.obeying(host, "work t/* workers")

    def begin(self, subscription, hosts=1, config=""):
        self.start_hosts(hosts, config)
        self.publish("t/earlier")  # no subscriber is to get this
        with hearsay.subscribe("t/earlier", path=self.host.path, since=60) as earlier:
            self.assertTrue(earlier.receive(PATIENCE))
        return self.subscribed(subscription)

    def subscribed(self, subscription):
        return self.obeying(self.host, f"subscribe {subscription}")

    def routed_count(self):
        with Api(self.last.path, timeout=PATIENCE) as api:
            return routed_count(api)

    def publish(self, *topics, size=1):
        before = IS_ROUTED and self.routed_count()
        for topic in topics:
            self.publisher.publish(topic, bytes(size))
        if IS_ROUTED:
            WAYS["routed" if self.routed_count() > before else "flooded"] += 1
        return list(topics)

    def restart_unnoticed(self, program, end, *topics):
        """The messages come to the new daemon before the program can reconnect."""
        program.process.send_signal(signal.SIGSTOP)
        end()
        self.publish(*topics)
        self.host.start()
        with hearsay.subscribe(topics[-1], path=self.host.path, since=60) as witness:
            self.assertTrue(witness.receive(PATIENCE))
        program.process.send_signal(signal.SIGCONT)


class Scenarios(Hosts):
    def test_restart_before_the_first_message(self):
        program = self.begin("t/*", hosts=2)
        self.restart_unnoticed(program, self.host.stop, "t/during")
        self.assertEqual(program.topics(1), ["t/during"])
        self.assertEqual((program("publish t/own 3"), program("next")), ("ok", "t/own 3"))
        self.assertFalse(program.has_reported_loss(), program.log)

    def test_restart_repeats_nothing(self):
        for subscription in ("t/*", "t/* durable"):
            with self.subTest(subscription):
                program = self.begin(subscription, hosts=2)
                for round_number in range(2):
                    self.assertEqual(self.publish(f"t/before{round_number}"), program.topics(1))  # not confirmed
                    self.restart_unnoticed(program, self.host.stop, f"t/during{round_number}")
                    self.assertEqual(program.topics(1), [f"t/during{round_number}"])
                self.assertEqual(self.publish("t/after"), program.topics(1))

    @unittest.skipIf(LANGUAGE == "c", "its driver follows under a name, so the unit tests have this")
    def test_reader_that_resumes_says_when_it_began(self):
        self.start_hosts(2)
        daemon, before = self.proxy(CountingDaemon), time.clock_gettime(time.CLOCK_BOOTTIME)
        program, after = self.obeying(daemon, "subscribe t/*"), time.clock_gettime(time.CLOCK_BOOTTIME)
        self.assertEqual(self.publish("t/before"), program.topics(1))
        self.restart_unnoticed(program, self.host.stop, "t/during")
        self.assertEqual(program.topics(1), ["t/during"])
        began = float(re.findall(rb'"began": ?([\d.]+)', daemon.requests)[-1])
        self.assertTrue(before - 0.01 <= began <= after, (before, began, after))  # /proc/uptime has two decimals
        self.assertEqual(self.publish("t/after"), program.topics(1))

    def test_crash_of_the_daemon_loses_nothing(self):
        for subscription in ("t/*", "t/* durable"):
            with self.subTest(subscription):
                program = self.begin(subscription, hosts=2)
                self.assertEqual(self.publish("t/before"), program.topics(1))
                if "durable" in subscription:
                    self.assertEqual(program("confirm"), "ok")
                self.restart_unnoticed(program, self.host.kill, "t/during")
                repeated = list(iter(lambda p=program: p.topics(1)[0], "t/during"))
                self.assertLessEqual(set(repeated), set() if "durable" in subscription else {"t/earlier", "t/before"})
                eventually(program.has_reported_loss, "a gap: neighbours may not have everything")

    def test_crash_of_the_program_repeats_only_what_is_not_confirmed(self):
        program = self.begin("t/* durable")
        self.publish("t/1", "t/2")
        self.assertEqual([program("next"), program("confirm"), program("next")], ["t/1 1", "ok", "t/2 1"])
        program.process.kill()
        program.process.wait()
        self.publish("t/3")
        self.assertEqual(self.subscribed("t/* durable").topics(2), ["t/2", "t/3"])

    def test_slow_reader_gets_a_whole_burst(self):
        program = self.begin("t/*")
        burst = self.publish(*(f"t/{number}" for number in range(30)), size=LARGE)
        self.assertEqual([program("next") for _ in burst], [f"{topic} {LARGE}" for topic in burst])
        self.assertEqual(self.publish("t/after"), program.topics(1))
        self.assertFalse(program.has_reported_loss(), program.log)

    def test_messages_come_in_order_by_default(self):
        program = self.begin("t/*", hosts=2)
        topics = [f"t/{number}" for number in range(12)]
        for number, topic in enumerate(topics):  # a small message arrives before the large one ahead of it
            self.publisher.post(topic, bytes(1 if number % 2 else LARGE))
        self.publisher.flush()
        self.assertEqual(program.topics(len(topics)), topics)

    def test_durable_subscription_keeps_its_messages_over_eviction_and_a_restart(self):
        self.begin("t/* durable", hosts=2, config='[limits]\nstore = "8MiB"').kill()
        topics = [f"t/{number}" for number in range(20)]
        with hearsay.subscribe("t/*", path=self.host.path) as witness:
            for topic in topics:
                self.publish(topic, size=LARGE)
                self.assertTrue(witness.receive(PATIENCE))
        self.host.stop()
        self.host.start()
        program = self.subscribed("t/* durable")
        self.assertEqual(program.topics(len(topics)), topics)
        self.assertEqual(self.publish("t/after"), program.topics(1))
        self.assertFalse(program.has_reported_loss(), program.log)

    def test_gap_is_reported(self):
        # C's driver follows under a name, whose backlog would take the whole burst if the disk keeps up.
        program = self.begin("t/*", config='[limits]\nstore = "8MiB"\n[api]\nbacklog = "1MiB"')
        burst = self.publish(*(f"t/{number}" for number in range(60)), size=LARGE)
        got = list(iter(lambda: program.topics(1)[0], burst[-1]))
        self.assertLess(len(got), len(burst) - 1)
        self.assertEqual(got, [topic for topic in burst if topic in got])
        eventually(program.has_reported_loss, "the loss to be reported")

    def test_confirmed_gap_is_not_reported_again(self):
        self.begin("t/* durable").kill()
        self.publish("t/first", "t/second")
        self.publisher.publish("t/expired", b"", lifetime=1)
        time.sleep(2)  # nothing shows that a message has expired behind one that still waits
        program = self.subscribed("t/* durable")
        self.assertEqual(program.topics(1), ["t/first"])
        # The gap has been sent, but the program has not had it.
        self.assertEqual(program("confirm"), "ok")
        self.assertFalse(program.has_reported_loss(), program.log)
        program.kill()
        program = self.subscribed("t/* durable")
        self.assertEqual(program.topics(1), ["t/second"])
        eventually(lambda: program("cancel") == "cancelled" and program.has_reported_loss(), "the gap")
        self.assertEqual(program("confirm"), "ok")
        program.kill()
        self.publish("t/last")
        program = self.subscribed("t/* durable")
        self.assertEqual(program.topics(1), ["t/last"])
        self.assertFalse(program.has_reported_loss(), program.log)

    def test_refusal_has_a_code_and_the_client_goes_on(self):
        first = self.begin("t/* durable")
        second = Program(self, self.host)
        self.assertEqual(second("subscribe t/* durable"), "refused name_taken")
        self.assertEqual(second("publish t/\x01 1"), "refused bad_topic")
        self.assertEqual(second(f"publish t/large {(1 << 20) + 1}"), "refused payload_too_large")
        self.assertEqual((second("publish t/empty 0"), first("next")), ("ok", "t/empty 0"))

    def test_cancellation_ends_the_wait_and_loses_nothing(self):
        for is_daemon_away in (False, True):
            with self.subTest(is_daemon_away=is_daemon_away):
                program = self.begin("t/* durable")
                if is_daemon_away:
                    self.host.stop()
                self.assertEqual(program("cancel"), "cancelled")
                program.process.stdin.close()
                self.assertEqual(program.process.wait(PATIENCE), 0)
                self.host.start()
                self.assertEqual(self.publish("t/later"), self.subscribed("t/* durable").topics(1))

    def test_group_shares_jobs_with_their_headers(self):
        self.start_hosts(2)
        workers = [self.worker(self.host), self.worker(self.last)]
        for number in range(6):
            self.publisher.publish(f"t/{number}", "", headers={"Traceparent": f"trace{number}"})
        got = []
        for _ in range(3):
            got += [worker("job") for worker in workers]
            self.assertEqual([worker("done") for worker in workers], ["ok", "ok"])
        self.assertEqual(sorted(got), [f"t/{number} 1 0 trace{number}" for number in range(6)])

    def test_group_gives_the_job_of_a_crashed_worker_to_another(self):
        self.start_hosts(2)
        first = self.worker(self.host)
        self.publish("t/1")
        self.assertEqual(first("job"), "t/1 1 0 -")
        second = self.worker(self.last)
        first.process.kill()
        self.assertRegex(second("job"), "^t/1 . 1 -$")

    def test_group_reports_a_job_that_keeps_failing(self):
        self.start_hosts(1)
        worker = self.worker(self.host)
        self.publish("t/bad")
        for attempt in (1, 2):
            self.assertRegex(worker("job"), f"^t/bad {attempt} ")
            self.assertEqual(worker("fail"), "ok")
        eventually(lambda: self.publisher.groups()[0]["failed"], "the job to be given up")
        self.publish("t/good")
        self.assertEqual(worker("job"), "t/good 1 0 -")
        self.assertRegex(worker.log, "job_failed.*t/bad")

    def test_group_runs_each_job_of_a_slow_worker_once(self):
        self.start_hosts(1)
        worker = Program(self, self.host)
        self.assertEqual(worker("hurry t/* workers"), "ok")
        topics = self.publish("t/0", "t/1", "t/2")
        self.assertEqual(worker("job"), "t/0 1 0 -")
        time.sleep(1)  # longer than both attempts of all three jobs
        self.assertEqual(worker("done"), "ok")
        got = [(worker("job").split()[0], worker("done")) for _ in topics[1:]]
        self.assertEqual(sorted(got), [("t/1", "ok"), ("t/2", "ok")])
        self.publish("t/last")
        self.assertEqual((worker("job").split()[0], worker("done")), ("t/last", "ok"))
        eventually(lambda: self.publisher.groups()[0]["confirmed"] == 4, "all jobs to be confirmed")
        self.assertEqual(self.publisher.groups()[0]["failed"], 0)

    def test_group_is_joined_again_after_a_restart(self):
        self.start_hosts(2)
        worker = self.worker(self.host)
        self.restart_unnoticed(worker, self.host.stop, "t/during")
        self.assertEqual((worker("job").split()[0], worker("done")), ("t/during", "ok"))
        self.publish("t/after")
        self.assertEqual(worker("job"), "t/after 1 0 -")

    def test_group_is_left_without_a_repeat(self):
        self.start_hosts(1)
        first = self.worker(self.host)
        self.publish("t/1")
        self.assertEqual([first("job"), first("done"), first("drain")], ["t/1 1 0 -", "ok", "ok"])
        self.publish("t/2")
        self.assertEqual((self.worker(self.host)("job"), first.log), ("t/2 1 0 -", ""))

    def test_request_to_one_has_an_answer_or_is_refused(self):
        def respond():
            for question in questions:
                question.reply_headers["traceparent"] = question.headers["traceparent"] + "-back"
                questions.reply(question, "3.50")

        self.start_hosts(1)
        program = Program(self, self.host)
        self.assertEqual(program("request price trace"), "refused no_responders")
        questions = self.enterContext(hearsay.questions("price", path=self.host.path))
        threading.Thread(target=respond).start()
        self.assertEqual(program("request price trace"), "3.50 trace-back")
        self.assertRegex(program(f"request price {'x' * 2048}"), "refused bad_headers|at most 16 headers")  # C checks


@unittest.skipIf(LANGUAGE == "c", "a handle is one connection")
class Crowds(Hosts):
    """Programs with so many subscriptions that they share a connection."""

    def connections(self):
        with Api(self.host.path) as api:
            return api.call("status")["api"]["clients"]

    def test_10000_subscriptions_leave_room_for_others_and_outlast_a_restart(self):
        self.start_hosts(2)
        program = self.obeying(self.host, "crowd 10000", "publish u/9999 1")
        self.assertEqual(program("hear 9999"), "u/9999")
        self.assertLess(self.connections(), 20)
        self.restart_unnoticed(program, self.host.stop, "u/0", "u/5000", "u/9999")
        self.assertEqual([program(f"hear {number}") for number in (0, 5000, 9999)], ["u/0", "u/5000", "u/9999"])
        self.assertLess(len(program.log.splitlines()), 100, "a warning for each subscription")

    def test_slow_reader_holds_up_no_other_and_loses_nothing(self):
        self.start_hosts(1)
        program = self.obeying(self.host, "crowd 50", "subscribe t/*")
        burst = self.publish(*(f"t/{number}" for number in range(30)), size=LARGE)
        self.assertEqual(self.publish("u/49"), [program("hear 49")])
        self.assertEqual([program("next") for _ in burst], [f"{topic} {LARGE}" for topic in burst])

    def test_durable_reader_and_worker_share_the_connection(self):
        self.start_hosts(2)
        for lines, first in ((("subscribe t/* durable", "next", "confirm"), "t/0 1"),
                             (("work t/* workers", "job", "done"), "t/0 1 0 -")):
            with self.subTest(lines[0]):
                program = self.obeying(self.host, "crowd 50", lines[0])
                self.publish("t/0")
                self.assertEqual((program(lines[1]), program(lines[2])), (first, "ok"))
                self.restart_unnoticed(program, self.host.stop, "t/1")
                topic = program(lines[1]).split()[0]
                if topic == "t/0" and lines[1] == "job":  # `done` does not wait for the daemon
                    topic = program("done") and program("job").split()[0]
                self.assertEqual(topic, "t/1")
                program.kill()


class Faults(Hosts):
    """Situations that client libraries are known to get wrong."""

    def values(self, key):
        return [value.value for value in self.publisher.values(key)]

    def test_request_waits_for_a_restart(self):
        self.start_hosts(1)
        program = Program(self, self.host)
        self.assertEqual(program("request price trace"), "refused no_responders")
        self.host.stop()
        time.sleep(0.1 * SLACK)  # a request that is sent before the library notices may have been done, and so fails
        program.tell("request price trace")
        self.assertFalse(program.has_answer(0.5))
        self.host.start()
        self.assertEqual(program.answer(), "refused no_responders")

    def test_publish_that_a_stopping_daemon_does_not_take_goes_to_the_next(self):
        self.start_hosts(1)
        reader = self.subscribed("t/*")
        closing = self.proxy(ClosingDaemon)
        closing.may_reply.set()
        self.obeying(closing, "publish t/last 1", "publish t/a 1", "publish t/b 1")
        self.assertEqual(reader.topics(3), ["t/last", "t/a", "t/b"])

    def test_publish_that_a_stop_cuts_off_goes_to_the_next_daemon(self):
        self.start_hosts(1)
        reader = self.subscribed("t/*")
        topics = [f"t/{number}" for number in range(4)]
        self.obeying(self.proxy(CuttingDaemon), *(f"publish {topic} 950000" for topic in topics))
        self.assertEqual(reader.topics(4), topics)

    def test_requests_that_a_stopping_daemon_does_not_take_go_to_the_next(self):
        self.start_hosts(1)
        self.obeying(self.host, "answer t/* 8")
        closing = self.proxy(ClosingDaemon)
        program = self.obeying(closing, "send t/a 2 30000")
        self.assertEqual(program("collect t/a"), "2 0 0")
        program.tell("send t/last 1 30000")
        self.assertTrue(closing.is_closing.wait(PATIENCE))
        if not program.has_answer(0.3 * SLACK):  # C waits for the reply, and the others do not
            closing.may_reply.set()
        self.assertEqual([program.answer(), program("send t/b 5 30000")], ["ok", "ok"])
        closing.may_reply.set()
        self.assertEqual([program("collect t/last"), program("collect t/b")], ["1 0 0", "5 0 0"])

    @unittest.skipIf(LANGUAGE == "c", "its released order is newest first, and each item has its time")
    def test_watch_ends_on_the_newer_of_two_values(self):
        self.start_hosts(2)
        for hosts in ((self.host, self.last), (self.last, self.host)):
            key = hosts[0].name
            for host, value in zip(hosts, ("older", "newer")):
                self.obeying(host, f"hold {key} {value}")
                eventually(lambda k=key, v=value: v in self.values(k), "the value")
                time.sleep(0.01)  # times have milliseconds
            program = self.obeying(self.last, f"watch {key}")
            self.assertEqual([program("change"), program("change")], ["older", "newer"])

    def test_get_gives_no_superseded_value_and_fails_before_the_host_has_caught_up(self):
        self.start_hosts(2)
        program = Program(self, self.host)
        for host, value in ((self.host, "db1"), (self.last, "db2")):
            with Api(host.path, PATIENCE) as api:
                api.call("set", key="key", value=value)
            eventually(lambda v=value: v in self.values("key") and program("get key") == v, "the value")
        with Api(self.last.path, PATIENCE) as api:
            api.call("unset", key="key")
        eventually(lambda: program("get key") == "-", "the key to have no value")
        if IS_ROUTED:
            return  # the host would catch up with the idle ones
        self.last.stop()
        self.host.stop()
        self.host.start()
        self.assertEqual(Program(self, self.host)("get key"), "refused not_synced")

    def test_value_stays_when_the_newer_of_two_holders_ends(self):
        self.start_hosts(1)
        older, newer = (self.obeying(self.host, f"hold key {value}") for value in ("older", "newer"))
        watcher = self.obeying(self.host, "watch key")
        self.assertEqual(watcher("change"), "newer")
        newer.kill()
        self.assertEqual(watcher("change"), "older")
        older.kill()
        self.assertEqual(watcher("change"), "-")

    @unittest.skipIf(LANGUAGE == "c", "a child takes over from a parent that has ended, as a daemon needs")
    def test_child_that_outlives_the_program_keeps_nothing(self):
        self.start_hosts(1)
        reader = self.obeying(self.host, "hold key value", "subscribe t/* durable")
        worker = self.worker(self.host)
        self.publish("t/1")
        self.assertEqual(worker("job"), "t/1 1 0 -")
        for program in (reader, worker):
            self.addCleanup(os.kill, int(program("spawn")), signal.SIGKILL)
            program.kill()
        eventually(lambda: not self.values("key"), "the value to end")
        self.assertEqual(self.subscribed("t/* durable").topics(1), ["t/1"])
        self.assertRegex(self.worker(self.host)("job"), "^t/1 . 1 -$")

    def test_reader_with_a_backlog_repeats_nothing_after_a_restart(self):
        self.start_hosts(2)
        program = self.subscribed("t/* durable")
        backlog = self.publish(*(f"t/{number}" for number in range(400)))
        got = program.topics(100)
        self.host.stop()
        self.host.start()
        got += program.topics(300)
        self.assertEqual(sorted(got), sorted(backlog))
        self.assertEqual(self.publish("t/after"), program.topics(1))

    @unittest.skipIf(LANGUAGE == "c", "it has no handlers")
    def test_handler_drains_its_own_worker(self):
        self.start_hosts(1)
        first = self.worker(self.host)
        self.publish("t/1")
        self.assertEqual([first("job"), first("last")], ["t/1 1 0 -", "ok"])
        first.kill()
        self.publish("t/2")
        self.assertEqual((self.worker(self.host)("job"), first.log), ("t/2 1 0 -", ""))

    @unittest.skipUnless(LANGUAGE == "node", "elsewhere a publish is awaited")
    def test_flush_before_close_loses_nothing(self):
        self.start_hosts(1)
        reader = self.subscribed("t/*")
        self.obeying(self.host, "post t/posted 3000").kill()
        self.assertEqual(reader.topics(3000), ["t/posted"] * 3000)

    @unittest.skipIf(LANGUAGE == "c", "it has no handlers")
    def test_group_extends_a_running_job_if_asked_to(self):
        self.start_hosts(1)
        worker = self.obeying(self.host, f"extend group workers {HOUR_MS}")
        self.publish("t/long")
        self.assertEqual(worker("job"), "t/long 1 0 -")
        other = self.worker(self.host)
        other.tell("job")
        self.assertFalse(other.has_answer(4.5))

    def test_limit_is_changed_and_outlasts_a_restart(self):
        self.start_hosts(2)
        worker = self.obeying(self.host, "work t/* workers", "limit 3")
        self.restart_unnoticed(worker, self.host.stop, "t/0", "t/1", "t/2")
        self.assertEqual(sorted(worker("job").split()[0] for _ in range(3)), ["t/0", "t/1", "t/2"])
        self.assertEqual((worker("limit 1"), worker("done")), ("ok", "ok"))
        with Api(self.host.path) as api:
            eventually(lambda: api.call("groups")["groups"][0]["confirmed"] == 1, "the confirmation")
        self.publish("t/3")  # it still has two
        self.assertEqual(self.worker(self.host)("job"), "t/3 1 0 -")


class Posts(Hosts):
    """A publish that does not wait."""

    def setUp(self):
        self.start_hosts(1)

    def published(self, count):
        """All so far, which must be so many: the topic and number of each."""
        self.publish("t/end")
        with hearsay.subscribe("t/*", path=self.host.path, since=60, ordered=True) as messages:
            *all, end = (messages.receive(PATIENCE) for _ in range(count + 1))
        self.assertEqual(end.topic, "t/end")
        return [(message.topic, int(message.payload or -1)) for message in all]

    @contextlib.contextmanager
    def frozen_daemon(self):
        with socket.socket(socket.AF_UNIX) as sock:
            sock.connect(self.host.path)
            pid = sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED)  # its first member
        os.kill(pid, signal.SIGSTOP)
        try:
            yield pid
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)

    def test_messages_keep_their_order_also_with_a_publish(self):
        self.obeying(self.host, "pour t/a 20000 8", "publish t/b 0", "pour t/# 300 8", "close").kill()
        self.assertEqual(self.published(20_301), [*(("t/a", number) for number in range(20_000)), ("t/b", -1),
                                                  *((f"t/{number % 3}", number) for number in range(300))])

    def test_lone_message_needs_no_flush(self):
        reader = self.subscribed("t/*")
        self.obeying(self.host, "pour t/a 1 5")
        self.assertEqual(reader("next"), "t/a 5")

    @unittest.skipIf(LANGUAGE == "go", "a program in Go ends without a word to its libraries")
    def test_program_that_ends_without_a_flush_loses_nothing(self):
        program = self.obeying(self.host, "pour t/a 5000 8")
        program.process.stdin.close()
        self.assertEqual(program.process.wait(PATIENCE), 0)
        with hearsay.subscribe("t/*", path=self.host.path, since=60) as messages:
            self.assertEqual([int(messages.receive(PATIENCE).payload) for _ in range(5000)], list(range(5000)))

    def test_refusals_are_counted_and_reported_once(self):
        program = self.obeying(self.host, "pour t/a 2 8", "pour t/\x01 1500 8", "pour t/b 1 8")
        self.assertEqual([program("flush"), program("flush")], ["failed 1500 bad_topic", "ok"])
        logged = int(LANGUAGE != "c")  # it has no log
        eventually(lambda: program.log.count("may not have been published") == logged, "one line in the log")
        self.assertEqual([program("pour t/\x01 1 8"), program("close")], ["ok", "failed 1 bad_topic"])
        self.assertEqual(self.published(3), [("t/a", 0), ("t/a", 1), ("t/b", 0)])

    def test_buffer_is_bounded_by_count_and_by_size(self):
        program = self.obeying(self.host, "publish u 0")
        for line in "pour t/a 20000 8", "pour u 20 1000000":
            with self.frozen_daemon():
                program.tell(line)
                self.assertFalse(program.has_answer(0.7))
            self.assertEqual([program.answer(), program("flush")], ["ok", "ok"])
        self.assertEqual(self.published(20_000), [("t/a", number) for number in range(20_000)])

    def test_messages_that_a_crash_cuts_off_are_reported_and_not_sent_again(self):
        program = self.obeying(self.host, "publish u 0")
        with self.frozen_daemon():
            self.assertEqual(program("pour t/a 1 8"), "ok")
            program.tell("flush")
            self.assertFalse(program.has_answer(0.3 * SLACK))
            self.host.kill()
        self.assertEqual(program.answer(), "failed 1 disconnected")
        self.host.start()
        self.assertEqual([program("pour t/b 1 8"), program("flush")], ["ok", "ok"])
        self.assertEqual(self.published(1), [("t/b", 0)])

    def test_messages_wait_for_a_restart(self):
        program = self.obeying(self.host, "pour u 1 8", "flush")
        self.host.stop()
        time.sleep(0.1 * SLACK)  # as for a request
        program.tell("pour t/a 3000 8")
        time.sleep(0.3)
        self.host.start()
        self.assertEqual([program.answer(), program("flush")], ["ok", "ok"])
        self.assertEqual(self.published(3000), [("t/a", number) for number in range(3000)])

    def test_messages_that_a_stopping_daemon_does_not_take_go_to_the_next(self):
        closing = self.proxy(ClosingDaemon)
        program = self.obeying(closing, "pour t/last 1 8")
        self.assertTrue(closing.is_closing.wait(PATIENCE))
        program.tell("pour t/# 30 8")
        program.has_answer(0.3 * SLACK)  # C waits for the reply, and the others do not
        closing.may_reply.set()
        self.assertEqual([program.answer(), program("flush")], ["ok", "ok"])
        self.assertEqual(self.published(31), [("t/last", 0), *((f"t/{number % 3}", number) for number in range(30))])

    def test_stop_that_finds_the_socket_full_cuts_no_message_off(self):
        cutting = self.proxy(CuttingDaemon)
        program = self.obeying(cutting, "pour t/a 6000 1000", "flush")
        self.assertLessEqual(cutting.bytes_left, 0)
        self.assertEqual(self.published(6000), [("t/a", number) for number in range(6000)])
        self.assertNotIn("may not have been published", program.log)

    def test_restart_in_the_middle_of_a_loop_loses_and_repeats_nothing(self):
        for topic, count, size in ("t/a", 40_000, 8), ("t/#", 20_000, 8), ("t/a", 10_000, 1000), ("t/a", 60, 300_000):
            with self.subTest(topic=topic, size=size):
                self.start_hosts(2)
                messages = self.enterContext(hearsay.subscribe("t/*", path=self.last.path, since=60, ordered=True))
                program = self.obeying(self.host, "publish u 0")
                with self.frozen_daemon() as pid:  # so that it stops with a full socket
                    program.tell(f"pour {topic} {count} {size}")
                    self.assertFalse(program.has_answer(0.3 * SLACK))
                    os.kill(pid, signal.SIGTERM)
                eventually(lambda: not os.path.exists(f"/proc/{pid}/fd/0"), "the end of the daemon")
                self.host.stop()
                self.host.start()
                self.assertEqual([program.answer(), program("flush"), program("publish t/end 0")], ["ok"] * 3)
                numbers = list(map(int, iter(lambda: messages.receive(PATIENCE).payload, b"")))
                self.assertEqual(len(numbers), count)
                self.assertTrue(numbers == list(range(count)))

    @unittest.skipIf(LANGUAGE == "c", "it writes each message at once, unless it is told of more: see counts_test.py")
    def test_messages_share_requests(self):
        counting = self.proxy(CountingDaemon)
        program = self.obeying(counting, "publish u 0")
        with self.frozen_daemon():
            self.assertEqual(program("pour t/a 8000 8"), "ok")
        self.assertEqual(program("flush"), "ok")
        self.assertLessEqual(counting.requests.count(b'"t/a"'), 9)
        self.assertNotIn(b'"messages"', counting.replies)  # the ids are of no use to the program


class Queues(Hosts):
    def stored(self):
        with Api(self.host.path, timeout=PATIENCE) as api:
            return api.call("queue.jobs", queue="q")["jobs"]

    def test_job_outlasts_a_crash_before_there_is_a_worker(self):
        self.start_hosts(1)
        program = self.obeying(self.host, "create q t/*", "publish t/1 1")
        self.host.kill()
        self.host.start()
        self.assertEqual([program("queue t/* q"), program("job").split()[0], program("done")], ["ok", "t/1", "ok"])
        self.assertEqual(program("drain"), "ok")
        eventually(lambda: not self.stored(), "the job to be done")

    def test_failed_job_keeps_its_error_and_backs_off(self):
        self.start_hosts(1)
        worker = self.obeying(self.host, "create q t/*", "queue t/* q", "publish t/bad 1")
        for attempt in (1, 2):
            self.assertRegex(worker("job"), f"^t/bad {attempt} ")
            failed = time.monotonic()
            self.assertEqual(worker("fail"), "ok")
        eventually(lambda: "as told" in self.stored()[0].get("error", ""), "the error")
        self.assertRegex(worker("job"), "^t/bad 3 ")
        self.assertGreater(time.monotonic() - failed, 1.4, "the second pause is about two seconds")

    @unittest.skipIf(LANGUAGE == "c", "it has no handlers")
    def test_running_job_is_extended_until_its_handler_is_cancelled(self):
        self.start_hosts(1)
        worker = self.obeying(self.host, "create q t/*", "extend queue q 5000")
        began = time.monotonic()
        self.publish("t/long")
        self.assertEqual(worker("job"), "t/long 1 0 -")
        other = self.obeying(self.host, "queue t/* q")
        other.tell("job")
        self.assertFalse(other.has_answer(4) and time.monotonic() < began + 5)
        self.assertEqual(worker("overdue"), "ok")
        self.assertGreater(time.monotonic() - began, 5)
        self.assertRegex(other.answer(), "^t/long 2 ")

    def test_delay_and_job_id(self):
        self.start_hosts(1)
        began = time.monotonic()
        worker = self.obeying(self.host, "create q t/*", "queue t/* q", "enqueue t/later 1000 - 0",
                              *["enqueue t/once 0 id 0"] * 2)
        got = [(worker("job").split()[0], worker("done")) for _ in range(2)]
        self.assertGreater(time.monotonic() - began, 0.99)
        self.assertEqual(sorted(got), [("t/later", "ok"), ("t/once", "ok")])
        eventually(lambda: not self.stored(), "no job to be left")

    def test_job_that_cannot_be_stored_as_asked_is_refused(self):
        self.start_hosts(1, idle=0)  # they would take the second copy
        program = self.obeying(self.host, "create q t/*", "enqueue t/1 0 - 1")
        self.assertEqual(program("enqueue t/2 0 - 2"), "refused too_few_copies")
        for options in ("1000 - 0", "0 id 0", "0 - 1"):
            self.assertEqual(program(f"enqueue other {options}"), "refused no_queue")

    def test_operations(self):
        self.start_hosts(1)
        program = self.obeying(self.host, "create q t/*", "publish t/1 1", "publish t/2 1", "publish t/3 1")
        # A holder lists jobs as they have reached it, which among several hosts may be in any order.
        comparable = sorted if IS_ROUTED else list
        listed = program("jobs q").split()
        self.assertEqual(comparable(listed), ["t/1", "t/2", "t/3"])
        self.assertEqual(program("revoke q"), "1")
        self.assertEqual(comparable(program("jobs q").split()), comparable(listed[1:]))
        for line, answer in (("queues", "q"), ("retry q", "0"), ("purge q", "2"), ("jobs q", "-"), ("delete q", "ok"),
                             ("queues", "-"), ("delete q", "refused no_such_queue")):
            self.assertEqual(program(line), answer, line)


class WithQueue(Hosts):
    stored = Queues.stored

    def call(self, op, **keys):
        with Api(self.host.path, timeout=PATIENCE) as api:
            return api.call(op, **keys)

    def create_queue(self):
        self.start_hosts(1)
        self.call("queue.create", queue="q", topics=["t/*"])

    def busy_worker(self):
        self.create_queue()
        worker = self.obeying(self.host, "join q", "publish t/1 1")
        self.assertEqual(worker("job"), "t/1 1 0 -")
        return worker

    def restart(self):
        self.host.stop()
        self.host.start()

    def assert_done_once(self, worker):
        eventually(lambda: not self.stored(), "the job to be done")
        self.publish("t/last")
        self.assertRegex(worker("job"), "^t/last 1 ")


class Outcomes(WithQueue):
    """What the simplest worker does, which looks at its connection only between jobs."""

    def test_success_counts_after_a_restart(self):
        worker = self.busy_worker()
        self.restart()
        self.assertEqual(worker("done"), "ok")
        self.assert_done_once(worker)

    def test_success_counts_while_the_daemon_is_away(self):
        worker = self.busy_worker()
        self.host.stop()
        worker.tell("done")
        worker.has_answer(0.2)  # some libraries wait for the daemon
        self.host.start()
        self.assertEqual(worker.answer(), "ok")
        self.assert_done_once(worker)

    def test_failure_counts_after_a_restart(self):
        worker = self.busy_worker()
        self.restart()
        self.assertEqual(worker("fail"), "ok")
        self.assertRegex(worker("job"), "^t/1 2 ")
        self.assertIn("as told", self.stored()[0]["error"])


class Leases(WithQueue):
    def await_workers(self, count):
        eventually(lambda: self.call("queues")["queues"][0]["workers"] == count, f"{count} workers")

    def test_running_job_outlives_restarts(self):
        worker = self.busy_worker()
        other = self.obeying(self.host, "join q")
        other.tell("job")
        for _ in range(3):
            self.restart()
            self.assertEqual(worker("state"), "running")
            self.await_workers(2)
        self.assertEqual([worker("state"), worker("done"), worker("drain")], ["running", "ok", "ok"])
        eventually(lambda: not self.stored(), "the job to be done")
        self.assertFalse(other.has_answer())

    def test_request_that_a_stop_cuts_off_is_sent_again(self):
        self.create_queue()
        daemon = self.proxy(StoppingDaemon)
        worker = self.obeying(daemon, "join q", "publish t/1 1")
        self.assertEqual(worker("job"), "t/1 1 0 -")
        by_hand = [("extend", "state", "running")] if LANGUAGE == "c" else []
        for daemon.fatal, line, answer in [*by_hand, ("confirm", "done", "ok")]:
            daemon.stopped.clear()
            worker.tell(line)
            self.assertTrue(daemon.stopped.wait(PATIENCE))
            self.host.start()
            self.assertEqual(worker.answer(), answer)
        self.assert_done_once(worker)

    def test_more_jobs_are_resumed_than_one_request_can_name(self):
        self.create_queue()
        worker = self.obeying(self.host, "join q", "limit 2100")
        self.publisher.publish_many("t/1", [b""] * 2100)
        self.assertEqual({worker("job") for _ in range(2100)}, {"t/1 1 0 -"})
        self.restart()
        self.assertEqual(worker("state"), "running")
        self.await_workers(1)
        other = self.obeying(self.host, "join q", "publish t/last 1")
        self.assertRegex(other("job"), "^t/last 1 ")
        self.assertEqual(worker("state"), "running")

    def test_draining_worker_finishes_its_job_after_a_restart_and_takes_no_other(self):
        worker = self.busy_worker()
        self.assertEqual([worker("limit 2"), worker("wind")], ["ok", "ok"])
        self.await_workers(0)
        self.publish("t/2")
        self.restart()
        self.assertEqual([worker("state"), worker("done"), worker("drain")], ["running", "ok", "ok"])
        worker.kill()
        eventually(lambda: [job["topic"] for job in self.stored()] == ["t/2"], "the first job to be done")
        self.assertRegex(self.obeying(self.host, "join q")("job"), "^t/2 1 ")

    @unittest.skipUnless(LANGUAGE in ("go", "node"), "only these cancel the handler of a lost job")
    def test_handler_is_cancelled_if_the_daemon_stays_away_and_its_return_confirms_nothing(self):
        self.create_queue()
        worker = self.obeying(self.host, f"extend queue q {HOUR_MS}", "publish t/1 1")
        self.assertEqual(worker("job"), "t/1 1 0 -")
        self.host.stop()
        eventually(lambda: worker("state") == "cancelled", "the handler to be cancelled")
        self.assertEqual(worker("done"), "ok")
        self.host.start()
        self.assertRegex(worker("job"), "^t/1 . 1 ")

    def test_cancellation_ends_the_handler(self):
        worker = self.busy_worker()
        job = self.stored()[0]["id"]
        if LANGUAGE == "c":
            self.call("queue.cancel", queue="q", messages=[job], stop=True)
        else:
            self.assertEqual(worker(f"stop q {job}"), "1")
        self.assertEqual(worker("overdue"), "ok")
        self.assert_done_once(worker)

    def test_permanent_failure_is_the_last_attempt(self):
        self.assertEqual(self.busy_worker()("doom"), "ok")
        eventually(lambda: self.stored()[0]["state"] == "failed", "the job to fail")
        self.assertRegex("{attempts} {error}".format_map(self.stored()[0]), "^1 .*as told")

    def test_worker_creates_and_widens_nothing(self):
        self.create_queue()
        for line in "join qq", "queue t/* qq":
            self.assertEqual(Program(self, self.host)(line), "refused no_such_queue")
        narrow = self.obeying(self.host, "queue t/b q", "publish t/a 1", "publish t/b 1")
        self.assertRegex(narrow("job"), "^t/b 1 ")
        wide = self.obeying(self.host, "queue * q", "publish payroll 1")
        self.assertRegex(wide("job"), "^t/a 1 ")
        self.assertCountEqual([job["topic"] for job in self.stored()], ["t/a", "t/b"])
        self.assertEqual([(one["name"], one["topics"]) for one in self.call("queues")["queues"]], [("q", ["t/*"])])

    def test_worker_waits_until_the_host_has_caught_up(self):
        self.create_queue()
        daemon = self.proxy(BootingDaemon)
        for name, line in ("later", "join later"), ("filtered", "queue u/* filtered"):
            worker, daemon.refusals = Program(self, daemon), 0
            worker.tell(line)
            if LANGUAGE == "c":  # it waits in the next call, as a program may have an event loop
                self.assertEqual(worker.answer(), "ok")
                worker.tell("job")
            eventually(lambda: daemon.refusals > 1, "a second try")
            self.call("queue.create", queue=name, topics=["u/*"])
            if LANGUAGE != "c":
                self.assertEqual(worker.answer(), "ok")
            eventually(lambda n=name: any(one["name"] == n and one["workers"] for one in self.call("queues")["queues"]),
                       "the worker")

    def test_grace_and_cut_off_wait_are_sent(self):
        self.create_queue()
        daemon = self.proxy(LaterDaemon)
        self.obeying(daemon, "join q 1500")
        (request,) = (json.loads(line) for line in daemon.requests.splitlines() if b'"subscribe"' in line)
        self.assertEqual((request["grace"], request["cut_off_wait"]), (1.5, "forever"))
        self.assertEqual(request.get("blocking", False), LANGUAGE == "c")

    def test_worker_waits_five_minutes_by_default_when_its_host_is_cut_off(self):
        self.create_queue()
        daemon = self.proxy(LaterDaemon)
        self.obeying(daemon, "join q")
        (request,) = (json.loads(line) for line in daemon.requests.splitlines() if b'"subscribe"' in line)
        self.assertEqual(request.get("cut_off_wait", 300), 300)

    def test_job_goes_into_its_queue_or_is_refused(self):
        self.create_queue()
        program = Program(self, self.host)
        self.assertEqual([program(f"put {words}") for words in ("q t/1", "q t/1", "qq t/2", "q other")],
                         ["ok", "duplicate", "refused no_such_queue", "refused no_queue"])
        # Another holder lists the duplicate until it has heard the decision.
        eventually(lambda: [job["topic"] for job in self.stored()] == ["t/1"], "one job")

    @unittest.skipIf(LANGUAGE == "c", "it manages queues with hearsay_request()")
    def test_set_pause_resume_and_retry_now(self):
        self.create_queue()
        program = self.obeying(self.host, "set q * 7", "pause q", "publish u/1 1")
        (queue,) = self.call("queues")["queues"]
        self.assertEqual((queue["topics"], queue["attempts"], queue["paused"]), (["*"], 7, True))
        self.assertEqual(program("resume q"), "ok")
        with Api(self.host.path, timeout=PATIENCE) as api:
            api.call("subscribe", queue="q")
            api.call("release", message=api.next_event("message")[0]["id"], failed=True, delay=3600)
        eventually(lambda: self.stored()[0]["state"] == "delayed", "the pause")
        self.assertEqual([program("retry q"), program("now q")], ["0", "1"])

    def test_what_the_daemon_does_not_know_is_an_error(self):
        self.create_queue()
        daemon = self.proxy(IgnorantDaemon)
        for line in "join q", "work t/* workers", "watch key":
            self.assertEqual(Program(self, daemon)(line), "refused bad_request", line)
        for line in () if LANGUAGE == "c" else ("request service -", "answer service 1", "crowd 50"):
            self.assertEqual(Program(self, daemon)(line), "refused unknown_op", line)

    def test_daemon_says_what_is_retryable(self):
        self.start_hosts(1)
        daemons = (self.host, self.proxy(LaterDaemon))
        self.assertEqual([Program(self, daemon)("retryable \x01") for daemon in daemons], ["0", "1"])


class WithPeers(unittest.TestCase):
    """The program runs on one host, and its peers on the other."""

    def setUp(self):
        self.here, self.there = start_network(self, 2)
        self.program = Program(self, self.here)

    def peer(self):
        return self.enterContext(Peer(self.there.path, timeout=PATIENCE * SLACK))

    def await_responder(self, host, topic):
        with hearsay.Client(host.path) as client:
            eventually(lambda: any(topic in value.value for value in client.values("hearsay/answers")), "a responder")

    def responder(self, topic, limit=16_384):
        peer = self.peer()
        peer.call("answer", topics=[topic], limit=limit)
        self.await_responder(self.here, topic)
        return peer

    def asker(self, limit):
        self.assertEqual(self.program(f"answer service {limit}"), "ok")
        self.await_responder(self.there, "service")
        return self.peer()


class Requests(WithPeers):
    def test_hanging_requests_hold_up_no_other(self):
        hanging, healthy = self.responder("hanging"), self.responder("healthy")
        self.assertEqual(self.program(f"send hanging 64 {HOUR_MS}"), "ok")
        questions = hanging.questions(64)
        self.assertEqual(self.program(f"send healthy 1 {HOUR_MS}"), "ok")
        healthy.reply(healthy.questions(1))
        self.assertEqual(self.program("collect healthy"), "1 0 0")
        hanging.reply(questions)
        self.assertEqual(self.program("collect hanging"), "64 0 0")

    @unittest.skipIf(LANGUAGE == "c", "its calls return the id of the request, and so need the long form")
    def test_request_is_one_line_in_each_direction_on_each_host(self):
        asking, answering = (self.enterContext(CountingDaemon(host)) for host in (self.here, self.there))
        self.addCleanup(asking.shutdown)
        self.addCleanup(answering.shutdown)
        asker, responder = Program(self, asking), Program(self, answering)
        self.assertEqual(responder("answer service 4"), "ok")
        self.await_responder(self.here, "service")
        self.assertEqual([asker(f"send service 200 {HOUR_MS}"), asker("collect service")], ["ok", "200 0 0"])
        for daemon in asking, answering:
            self.assertLessEqual(daemon.accepted, 2)
            self.assertLessEqual(max(daemon.requests.count(b"\n"), daemon.replies.count(b"\n")), 210)
            self.assertEqual(daemon.replies.count(b'"label"'), 1)

    def test_10000_requests_are_open_at_once(self):
        responder = self.responder("service")
        self.assertEqual(self.program(f"send service 10000 {HOUR_MS}"), "ok")
        responder.reply(reversed(responder.questions(10_000)))
        self.assertEqual(self.program("collect service"), "10000 0 0")

    def test_32_large_answers_wait_for_a_busy_asker(self):
        responder = self.enterContext(Peer(self.here.path, timeout=PATIENCE * SLACK))
        responder.call("answer", topics=["service"])
        self.assertEqual(self.program(f"send service 32 {HOUR_MS}"), "ok")
        questions = responder.questions(32)
        self.program.process.send_signal(signal.SIGSTOP)
        for question in questions:
            responder.call("reply", bytes(1 << 20), question=question["question"])
        self.program.process.send_signal(signal.SIGCONT)
        self.assertEqual(self.program("collect service"), "32 0 0")

    def test_300_requests_at_once_wait_for_a_handler(self):
        asker = self.asker(limit=64)
        for _ in range(300):
            asker.request("service", "sleep 20")
        self.assertEqual([asker.outcome()[:2] for _ in range(300)], [("ok", "done")] * 300)

    def test_40_handlers_ask_in_turn(self):
        backend, asker = self.responder("backend"), self.asker(limit=64)
        for _ in range(40):
            asker.request("service", "ask backend")
        backend.reply(backend.questions(40), "3.50")
        self.assertEqual([asker.outcome()[:2] for _ in range(40)], [("ok", "3.50")] * 40)

    def test_deadline_of_20_seconds_is_sent(self):
        responder = self.responder("service")
        began = time.monotonic()
        self.assertEqual(self.program("send service 1 20000"), "ok")
        left = responder.questions(1)[0]["timeout"]
        self.assertTrue(19.99 - (time.monotonic() - began) <= left <= 20, left)

    def test_deadline_of_20_seconds_reaches_the_handler(self):
        asker = self.asker(limit=1)
        began = time.monotonic()
        asker.request("service", "deadline", timeout=20)
        left = float(asker.outcome()[1])
        self.assertTrue(19.98 - (time.monotonic() - began) <= left <= 20.01, left)

    def test_asker_that_gives_up_tells_the_responder(self):
        responder = self.responder("service")
        for give_up in (lambda: self.program("abandon service"), self.program.process.kill):
            self.assertEqual(self.program(f"send service 3 {HOUR_MS}"), "ok")
            asked = {question["question"] for question in responder.questions(3)}
            give_up()
            self.assertEqual({responder.next_event("cancelled")[0]["question"] for _ in asked}, asked)

    def test_handler_is_told_when_the_asker_gives_up_or_the_deadline_passes(self):
        asker = self.asker(limit=1)
        question = asker.call("ask", b"wait", topic="service", one=True, timeout=3600)["question"]
        asker.call("ask", b"sleep 0", topic="service", one=True, timeout=3600)
        self.assertTrue(asker.is_silent(0.3), "the only handler is busy")
        asker.call("cancel", question=question)
        self.assertEqual(asker.outcome()[:2], ("ok", "done"))
        asker.request("service", "wait", timeout=0.3)
        asker.outcome()
        asker.request("service", "sleep 0")
        self.assertEqual(asker.outcome()[:2], ("ok", "done"))

    def test_request_that_no_handler_has_started_is_retryable(self):
        responder = self.responder("service", limit=1)
        self.assertEqual(self.program(f"send service 5 {HOUR_MS}"), "ok")
        started = responder.questions(1)
        responder.call("answer", topics=[])
        responder.reply(started)
        self.assertEqual(self.program("collect service"), "1 4 0")

    def test_one_of_two_responders_drains_without_a_failure(self):
        asker = self.asker(limit=4)
        self.assertEqual(Program(self, self.there)("answer service 4"), "ok")
        for _ in range(24):
            asker.request("service", "sleep 200")
        outcomes = [asker.outcome()[:2]]
        self.assertEqual(self.program("leave"), "ok")
        self.program.process.kill()
        outcomes += [asker.outcome()[:2] for _ in range(23)]
        self.assertEqual((outcomes, self.program.log), ([("ok", "done")] * 24, ""))

    def test_overloaded_responder_works_at_its_capacity(self):
        """It can do 20 requests a second, and gets 30. After two seconds a plain queue would be too long for all.

        The three missed deadlines that prove the overload take until the third second, so the count begins there."""
        asker = self.asker(limit=4)
        began = time.monotonic()
        for number in range(180):
            time.sleep(max(0, began + number / 30 - time.monotonic()))
            asker.send(b"sleep 200", op="ask", id=number, topic="service", one=True, timeout=1)
        numbers, questions, replies, ended = {}, [], 0, 0
        while ended < 180 or replies < 180:  # an answer can overtake the reply that names its question
            line, _ = asker.read()
            ended += line.get("event") == "answer" or "error" in line
            if "id" in line:
                numbers[line.get("question")] = line["id"]
                replies += 1
            elif line.get("status") == "ok":
                questions.append(line["question"])
        answered = [numbers[question] for question in questions]
        self.assertGreaterEqual(sum(number >= 90 for number in answered), 0.9 * 60 / SLACK, answered)


class Calls(WithPeers):
    """Status codes, deadlines, the caller's identity, and restarts."""

    def proxy(self, kind):
        proxy = self.enterContext(kind(self.here))
        self.addCleanup(proxy.shutdown)
        return proxy

    def test_error_reply_reaches_the_caller_with_code_text_and_headers(self):
        responder = self.responder("service")
        for sent, code in ("5", 5), ("16", 16), (None, 2), ("0", 2), ("17", 2), ("five", 2):
            self.program.tell(f"call service {HOUR_MS}")
            responder.send(b"no cake", op="reply", question=responder.questions(1)[0]["question"], failed=True,
                           headers={"why": "sold", **({"grpc-status": sent} if sent else {})})
            self.assertEqual(self.program.answer(), f"{code} no cake sold")

    def test_failure_that_no_responder_has_made_has_a_code(self):
        self.assertEqual(self.program("call service 5000"), "14 - -")
        responder = self.responder("service")
        self.assertEqual(self.program("call service 300"), "4 - -")
        responder.questions(1)
        self.program.tell(f"call service {HOUR_MS}")
        responder.questions(1)
        self.here.kill()
        self.assertEqual(self.program.answer(), "14 - -")

    def test_handler_fails_with_code_text_and_headers(self):
        asker = self.asker(limit=1)
        for given, code in (5, "5"), (0, "2"):
            asker.request("service", f"fail {given}")
            status, text, line = asker.outcome()
            self.assertEqual((status, {"grpc-status": "2", **line["headers"]}),
                             ("error", {"why": "told", "grpc-status": code}))
            self.assertRegex(text, "^as told$" if given else "as told")

    @unittest.skipIf(LANGUAGE == "c", "it refuses the header when that is set")
    def test_error_whose_headers_are_refused_still_ends_the_request(self):
        asker = self.asker(limit=1)
        asker.request("service", "fail 5 no/name")
        self.assertEqual(asker.outcome()[0], "error")

    def test_code_of_a_nested_request_is_not_passed_on(self):
        backend, asker = self.responder("backend"), self.asker(limit=1)
        asker.request("service", "ask backend")
        backend.send(op="reply", question=backend.questions(1)[0]["question"], failed=True,
                     headers={"grpc-status": "3"})
        status, _, line = asker.outcome()
        self.assertEqual((status, line.get("headers", {}).get("grpc-status", "2")), ("error", "2"))

    def test_deadline_below_the_minimum_of_the_daemon_works_and_is_enforced(self):
        daemon = self.proxy(DeafDaemon)
        self.assertEqual(Program(self, self.here)("answer service 4"), "ok")
        program = Program(self, daemon)
        eventually(lambda: program("call service 90") == "0 done -", "an answer within 90 ms")
        daemon.is_deaf = True
        self.assertEqual(program("call service 50"), "4 - -")

    def test_request_that_times_out_is_not_cancelled(self):
        """The daemon would count that as the caller's choice, and not as a service that hangs."""
        responder, program = self.responder("service"), Program(self, daemon := self.proxy(CountingDaemon))
        self.assertEqual([program("send service 3 300"), program("collect service")], ["ok", "0 0 3"])
        responder.questions(3)
        eventually(lambda: daemon.replies.count(b'"silent"') == 3, "three timeouts")
        self.assertNotIn(b'"cancel"', daemon.requests)

    def test_expired_deadline_fails_without_a_request(self):
        responder = self.responder("service")
        self.assertEqual([self.program(f"call service {left}") for left in ("0", "-5", "-5 wait")], ["4 - -"] * 3)
        self.program.tell(f"call service {HOUR_MS}")
        first, = responder.questions(1)
        self.assertGreater(first["timeout"], 3000)

    def test_handler_hands_on_its_deadline(self):
        backend, asker = self.responder("backend"), self.asker(limit=1)
        asker.request("service", "relay backend", timeout=500)
        self.assertTrue(400 < backend.questions(1)[0]["timeout"] <= 500)

    def test_handler_learns_the_user_and_the_roles_of_its_caller(self):
        def caller():
            asker.request("service", "who")
            return asker.outcome()[1]

        asker, user = self.asker(limit=1), pwd.getpwuid(os.geteuid()).pw_name
        self.assertEqual(caller(), f"{user} -")
        with hearsay.Client(self.here.path) as admin:
            for role in "db", "web":
                admin.call("network.role", member=self.there.name, name=role)
        eventually(lambda: caller() == f"{user} db,web", "the roles")

    def test_caller_waits_for_a_responder_until_its_deadline(self):
        self.assertEqual(self.program("call service 500 wait"), "14 - -")
        self.program.tell(f"call service {HOUR_MS} wait")
        self.assertFalse(self.program.has_answer(0.3))
        responder = self.responder("service")
        responder.reply(responder.questions(1), "3.50")
        self.assertEqual(self.program.answer(), "0 3.50 -")

    def test_caller_waits_for_its_daemon_until_its_deadline(self):
        responder = self.responder("service")
        self.program.tell(f"call absent {HOUR_MS} wait")
        self.assertFalse(self.program.has_answer(0.5 * SLACK))
        self.here.stop()
        self.here.start()
        responder.call("answer", topics=["absent"])
        question, = responder.questions(1)
        self.assertLess(question["timeout"], 3599.9)
        responder.reply([question], "3.50")
        self.assertEqual(self.program.answer(), "0 3.50 -")
        self.here.stop()
        began = time.monotonic()
        self.assertEqual(self.program("call service 500 wait"), "14 - -")
        self.assertLess(time.monotonic() - began, 25, "the usual wait for a daemon is 30 seconds")

    @unittest.skipIf(LANGUAGE == "c", "a handle is one connection")
    def test_caller_that_waits_outlasts_connections_that_are_closed_unread(self):
        responder, program = self.responder("service"), Program(self, daemon := self.proxy(UnreadingDaemon))
        self.assertEqual(program("queues"), "-")
        daemon.closings = 3
        program.tell(f"call service {HOUR_MS} wait")
        responder.reply(responder.questions(1), "3.50")
        self.assertEqual((program.answer(), daemon.closings), ("0 3.50 -", 0))

    def test_caller_that_waits_loses_no_call_while_its_daemon_restarts(self):
        def count(question):
            calls.append(question.id)
            return said

        calls, said = [], "again"
        self.enterContext(hearsay.Client(self.there.path)).answer("service", count)
        self.program.tell("insist service")
        for _ in range(3):
            before = len(calls)
            eventually(lambda: len(calls) > before + 3 or self.program.has_answer(), "some calls")
            self.here.stop()
            self.here.start()
        said = "stop"
        self.assertEqual(self.program.answer(), "ok")

    def test_handler_asks_publishes_and_enqueues_while_its_daemon_stops(self):
        far = self.enterContext(hearsay.Client(self.there.path))
        far.create_queue("q")
        far.answer("backend", lambda _: "")
        messages = far.subscribe("t/nested")
        self.await_responder(self.here, "backend")
        near = self.enterContext(hearsay.Client(self.here.path))
        eventually(near.queues, "the queue")
        gate, asker = self.responder("gate"), self.asker(limit=1)
        asker.request("service", "nest")
        held = gate.questions(1)
        (stopping := threading.Thread(target=self.here.stop)).start()
        eventually(lambda: near.status().get("stopping"), "the daemon to stop")
        gate.reply(held)
        self.assertEqual(asker.outcome()[:2], ("ok", "done"))
        self.assertTrue(messages.receive(PATIENCE))
        stopping.join()
        self.here.start()
        eventually(lambda: far.queue_jobs("q"), "the job")


if __name__ == "__main__":
    machine.main(*{LANGUAGE} & {"go", "node"})
