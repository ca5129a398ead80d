"""A job is stored in the queue that was meant, or its publisher fails: with the command and with each library."""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

from support import machine, sanitizer_runtime
from support.documents import ROOT
from support.harness import alive
from support.host import BUILD
from support.installed import GO_CACHE
from support.jobs import JobsCase, count_on, publish, queue_on
from support.waiting import PATIENCE, eventually

PLAIN_PUBLISH = b'{"op":"publish","topic":"jobs/a","size":1}\n1'
FOLDER = pathlib.Path(tempfile.mkdtemp())
CPP = [FOLDER / "enqueue_client"]
GO_MODULE = "hearsay.invalid/hearsay.git/client/go"
GO_PROGRAM = f"""package main
import ("context"; "log"; "os"; "{GO_MODULE}/hearsay")
func main() {{
    client, err := hearsay.Connect(context.Background(), nil)
    for i := 0; len(os.Args) > 2 && i < 30 && err == nil; i++ {{
        err = client.Post(context.Background(), os.Args[2], nil, nil)
    }}
    if err == nil && len(os.Args) == 2 {{
        _, err = client.Enqueue(context.Background(), os.Args[1], "", []byte("1"), nil)
    }}
    if err != nil {{ log.Fatal(err) }}
}}"""
# Each adds the job "1" to the queue whose name follows.
LIBRARIES = {"python": [sys.executable, "-c", "import hearsay, sys; hearsay.Client().enqueue(sys.argv[1], '1')"],
             "c": [*CPP, "c"], "c++": [*CPP, "c++"]}


def setUpModule():
    unittest.addModuleCleanup(shutil.rmtree, FOLDER)
    library = pathlib.Path(os.environ.get("HEARSAY_LIBRARY", BUILD / "client/libhearsay.so"))
    subprocess.run(["c++", "-std=c++17", "-Wall", "-Werror", "-I", ROOT / "client", "-o", *CPP,
                    ROOT / "tests/e2e/queues/enqueue_client.cc", library, f"-Wl,-rpath,{library.parent}"], check=True)
    if not machine.lacking("node"):
        LIBRARIES["node"] = ["node", "-e", f"require('{ROOT}/client/node').connect().then(async (client) => {{"
                             "await client.queues.enqueue(process.argv[1], '1', {copies: 1}); await client.close() })"]
    if not machine.lacking("go"):
        (FOLDER / "go").mkdir()
        (FOLDER / "go/main.go").write_text(GO_PROGRAM)
        (FOLDER / "go/go.mod").write_text(
            f'module enqueue\ngo 1.19\nrequire {GO_MODULE} v0.0.0\nreplace {GO_MODULE} => "{ROOT}/client/go"\n')
        subprocess.run(["go", "build", "-buildvcs=false"], cwd=FOLDER / "go", check=True,
                       env={**os.environ, "GOCACHE": GO_CACHE, "GOPATH": f"{FOLDER}/path", "GOPROXY": "off"})
        LIBRARIES["go"] = [FOLDER / "go/enqueue"]


def run(host, *command, lines=""):
    environment = {"HEARSAY_SOCKET": str(host.socket), "PYTHONPATH": str(ROOT / "client/python")}
    preloaded = sanitizer_runtime.preload() if command[0] == CPP[0] else {}
    return subprocess.run(command, env={**os.environ, **environment, **preloaded}, text=True, capture_output=True,
                          input=lines, timeout=3 * PATIENCE, check=False)


def enqueue_lines(host, lines, *words):
    return run(host, *host.command_line("enqueue", "work", "--lines", *words), lines=lines)


def enqueue_with_each(host, queue):
    return [host.command("enqueue", queue, "1"), *(run(host, *command, queue) for command in LIBRARIES.values())]


def topics_in(host, queue):
    return [job["topic"] for job in host.call("queue.jobs", queue=queue)["jobs"]]


@contextlib.contextmanager
def frozen(host):
    host.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        host.process.send_signal(signal.SIGCONT)


class Case(JobsCase):
    def assert_refused(self, results, cause):
        for result in results:
            self.assertEqual(result.returncode, 1, result)
            self.assertIn(cause, result.stderr, result)

    def assert_accepted(self, results):
        self.assertEqual([result for result in results if result.returncode != 0], [])
        return len(results)

    def begin(self, host, *words):
        process = self.enterContext(subprocess.Popen(host.command_line(*words), text=True, stdin=subprocess.PIPE,
                                                     stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process


class NamedQueues(Case):
    def test_a_job_goes_to_its_queue_alone_and_is_refused_without_it(self):
        a, = self.network_of("a")
        self.assert_refused(enqueue_with_each(a, "resize"), "there is no queue resize")
        a.command("queue", "create", "all", "*", check=True)
        for _ in range(2):
            a.command("queue", "create", "resize", check=True)
        count = self.assert_accepted(enqueue_with_each(a, "resize"))
        self.assert_refused(enqueue_with_each(a, "resise"), "did you mean")
        self.assertEqual((topics_in(a, "resize"), topics_in(a, "all")), (["hearsay-jobs/resize"] * count, []))
        worked = a.command("subscribe", "--queue", "resize", "--count", str(count), "--exec", "cat")
        self.assertEqual(worked.stdout, "1" * count)
        eventually(lambda: a.command("queue", "delete", "resize", "--yes").returncode == 0, "the deletion")
        self.assert_refused(enqueue_with_each(a, "resize"), "there is no queue resize")

    def test_a_queue_with_patterns_needs_a_topic_only_where_the_choice_matters(self):
        a, = self.network_of("a")
        for name, *patterns in (("work", "jobs/*"), ("one", "plain"), ("mail", "send", "bounce"), ("twin", "plain")):
            a.command("queue", "create", name, *patterns, check=True)
            if name in ("work", "one"):
                a.command("enqueue", name, "1", check=True)
        self.assert_refused([a.command("enqueue", "mail", "1")], "--topic")
        self.assert_refused(enqueue_with_each(a, "one"), "would also run in the queue twin")
        self.assert_refused([a.command("enqueue", "mail", "1", "--topic", "jobs/a")], "takes only")
        a.command("enqueue", "mail", "1", "--topic", "send", check=True)
        self.assertEqual([topics_in(a, name) for name in ("work", "one", "mail", "twin")],
                         [["jobs/work"], ["plain"], ["send"], []])

    def test_a_keyed_queue_refuses_a_job_without_a_key(self):
        a, = self.queue_network("a", keyed=True)
        self.assert_refused([*enqueue_with_each(a, "work"), a.command("publish", "jobs/a", "1"),
                             enqueue_lines(a, "1\n")], "without a key")
        a.command("enqueue", "work", "1", "--job-key", "k", check=True)
        self.assertEqual(topics_in(a, "work"), ["jobs/work"])


class NewHosts(Case):
    def test_a_publish_right_after_a_join_waits_for_the_queues(self):
        a, = self.queue_network("a")
        new, token, seeds = self.daemon("new").start(), a.call("network.token")["token"], [a.address()]
        with new.api() as api:
            with frozen(a):
                new.call("network.join", token=token, seeds=seeds)
                api.sock.sendall(PLAIN_PUBLISH)
                self.assertEqual(new.call("queues")["queues"], [])
            self.assertEqual(api.read()[0].get("queues"), ["work"])

    def test_a_host_that_has_never_met_its_network_refuses(self):
        a, = self.queue_network("a")
        new, token, seeds = self.daemon("new").start(), a.call("network.token")["token"], [a.address()]
        with frozen(a):
            new.call("network.join", token=token, seeds=seeds)
            self.assert_refused([new.command("publish", "jobs/a", "1")], "has not met its network")
            self.assert_refused(enqueue_with_each(new, "work"), "has not caught up")
            self.assertEqual(run(new, *CPP, "free", "jobs/a").returncode, 120)
            lines = self.begin(new, "publish", "jobs/a", "--lines")
            print("2", file=lines.stdin, flush=True)
            self.assertIn("waiting", lines.stderr.readline())
        lines.communicate(timeout=3 * PATIENCE)
        self.assertEqual((lines.returncode, topics_in(a, "work")), (0, ["jobs/a"]))

    def test_a_host_that_waits_for_admission_refuses(self):
        a, = self.queue_network("a")
        new, token, seeds = self.daemon("new").start(), a.call("network.token")["token"], [a.address()]
        a.call("network.invite")
        with new.api() as api:
            with frozen(a):
                new.call("network.join", token=token, seeds=seeds)
                api.sock.sendall(PLAIN_PUBLISH)
            self.assertEqual(api.read()[0].get("error", {}).get("code"), "not_in")
        self.restart(new)
        self.assert_refused([new.command("publish", "jobs/a", "1")], "admit")
        self.assertEqual({ended.returncode for ended in enqueue_with_each(new, "work")}, {1})

    def test_a_host_that_was_off_waits_for_the_queues_and_goes_on_if_it_is_alone(self):
        self.keeps_ports = True
        a, b = self.network_of("a", "b")
        b.stop()
        a.call("queue.create", queue="work", topics=["jobs/*"])
        with frozen(a):
            api = self.enterContext(b.start().api())
            api.sock.sendall(PLAIN_PUBLISH)
            self.assertEqual(b.call("queues")["queues"], [])
        self.assertEqual(api.read()[0].get("queues"), ["work"])
        a.stop()
        self.restart(b)
        self.assert_accepted([b.command("publish", "news", "1"), b.command("enqueue", "work", "2")])

    def test_an_ephemeral_host_accepts_only_jobs_that_another_host_has(self):
        a, = self.queue_network("a")
        laptop = self.join("laptop", a, passing=True)
        self.await_holders([a, laptop], 2)
        count = self.assert_accepted(enqueue_with_each(laptop, "work"))
        with frozen(a):
            self.assert_refused([laptop.command("publish", "jobs/a", "1")], "ephemeral host")
            eventually(lambda: "a" not in alive(laptop), "the outage to be noticed")
            self.assert_refused(enqueue_with_each(laptop, "work"), "would be lost with this ephemeral host")
            self.assertLessEqual(len(topics_in(laptop, "work")), count + 1)
        eventually(lambda: laptop.command("enqueue", "work", "1").returncode == 0, "the end of the outage")


class FullQueues(Case):
    def test_lines_wait_for_room(self):
        a, = self.queue_network("a", max_jobs=50, max_bytes=2000)
        # A short line fits where the long one before it has not.
        text = "".join(f"{number:<{600 if number % 10 == 0 else 1}}\n" for number in range(120))
        lines = self.begin(a, "enqueue", "work", "--lines", "--json")
        print(text, end="", file=lines.stdin, flush=True)
        self.assertRegex(lines.stderr.readline(), "waiting: .* is full")
        worker = self.worker(a, limit=16)
        self.assertEqual(json.loads(lines.communicate(timeout=3 * PATIENCE)[0])["accepted"], 120)
        self.assertEqual(lines.returncode, 0)
        self.assert_done([worker], range(120))

    def test_lines_end_at_a_refusal_that_no_wait_would_mend(self):
        a, = self.queue_network("a", max_jobs=2, max_bytes=100)
        endless = self.begin(a, "enqueue", "work", "--lines")
        print("x" * 101, file=endless.stdin, flush=True)
        self.assertEqual(endless.wait(PATIENCE), 1)
        self.assertIn("larger than the 100 bytes", endless.stderr.read())
        self.assert_refused([enqueue_lines(a, "1\n2\n3\n", "--no-wait")], "1 of 3")

    def test_a_single_job_is_refused_with_the_command_and_each_library(self):
        a, = self.queue_network("a", max_jobs=1)
        publish(a, [0])
        self.assert_refused(enqueue_with_each(a, "work"), "is full")

    def test_a_refused_post_in_c_reaches_a_flush_or_the_exit_code(self):
        a, = self.queue_network("a", max_jobs=20)
        for ending, code in (("free", 120), ("close", 120), ("exit", 120), ("fork", 120), ("flush", 0)):
            with self.subTest(ending):
                ended = run(a, *CPP, ending, "jobs/a")
                self.assertEqual((ended.returncode, "before flush(): 10 posted" in ended.stderr), (code, code > 0))
                self.assertIn("exit handler", ended.stdout)
                self.assertEqual("child 0" in ended.stdout, ending == "fork")
                a.call("queue.purge", queue="work")
                eventually(lambda: count_on(a, "waiting") == 0 and not queue_on(a)["full"], "room")
                self.assert_accepted([run(a, *CPP, ending, "news")])

    @machine.needs("go")
    def test_a_program_in_go_that_posts_jobs_and_ends_has_stored_them_or_fails(self):
        a, = self.queue_network("a", max_jobs=50)
        self.assert_accepted([run(a, *LIBRARIES["go"], "post", "jobs/a")])
        self.assertEqual(len(topics_in(a, "work")), 30)
        self.assert_refused([run(a, *LIBRARIES["go"], "post", "jobs/a")], "is full")

    def test_a_call_for_many_in_cpp_throws_if_some_are_refused(self):
        a, = self.queue_network("a", max_jobs=21)
        publish(a, [0])
        self.assert_refused([run(a, *CPP, "many", "work")], "accepted 20")


if __name__ == "__main__":
    unittest.main(verbosity=2)
