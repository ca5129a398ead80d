"""The command at a daemon that gives recorded replies, whole or with one key left out.

HEARSAY_RECORD=1 writes tests/vectors/api/output.txt anew."""
import copy
import json
import os
import pathlib
import socketserver
import subprocess
import tempfile
import threading
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[2]
OUTPUT = TESTS / "vectors/api/output.txt"
# The commands that read each reply.
READERS = {
    "status": ["status", "check", "metrics", "wait --members 1"],
    "members": ["members", "members --to app=web", "complete recipients"],
    "links": ["links", "metrics", "complete neighbours"],
    "network.rules": ["network rules", "complete hosts"],
    "network.keeper": ["network keeper"],
    "get": ["get", "get --raw", "complete keys"],
    "kept": ["kept", "complete kept"],
    "select": ["publish news text --to app=web --dry-run"],
    "runs": ["run --list"],
    "network.show": ["network show"],
    "topics": ["complete topics"],
    "recipients": ["publish news text --to @ops --sealed --dry-run"],
}
AS_JSON = ["check", "members --to app=web", "links", "get", "kept", "run --list"]
# What a key that the daemon sends only when it applies stands for. All others are required.
DEFAULTS = {
    "links": {"links[].behind_nat": False},
    "network.rules": {"untrusted": ""},
    "kept": {"kept[].user": "", "kept[].payload_base64": None},
    "select": {"warnings": []},
}
# Their keys are data.
MAPS = ("tags", "counters", "states")
# `metrics` asks for these, of which programs_test.py has real ones.
NO_PROGRAMS = {"clients": {"ok": True, "hosts": [], "complete": True}}


def recorded_replies():
    lines = (TESTS / "vectors/api/replies.txt").read_text().splitlines()
    replies = {}
    for request, reply in zip(lines[::2], lines[1::2]):
        replies.setdefault(json.loads(request)["op"], json.loads(reply))
    return replies


def keys_in(value, path=""):
    """Yields (path, object, key) for each key of each object; of a list, for its first entry."""
    if isinstance(value, list) and value:
        yield from keys_in(value[0], path + "[]")
    if isinstance(value, dict) and not path.endswith(MAPS):
        for key, member in value.items():
            inner = f"{path}.{key}" if path else key
            yield inner, value, key
            yield from keys_in(member, inner)


class Daemon(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            request = json.loads(line)
            replies = NO_PROGRAMS | self.server.replies
            reply = {"id": request.get("id"), **replies.get(request["op"], {"ok": True})}
            self.wfile.write(json.dumps(reply, separators=(",", ":")).encode() + b"\n")


class Replies(unittest.TestCase):
    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.server = self.enterContext(socketserver.ThreadingUnixStreamServer(f"{folder}/api", Daemon))
        self.server.daemon_threads = True
        self.server.replies = recorded_replies()
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(self.server.shutdown)

    def outcome(self, command):
        ran = subprocess.run([os.environ["HEARSAY"], *command.split(), "--socket", self.server.server_address],
                             capture_output=True, text=True, timeout=20, stdin=subprocess.DEVNULL,
                             env=os.environ | {"TZ": "UTC", "COLUMNS": "100"})
        return ran.returncode, ran.stdout + ran.stderr

    def serve_changed(self, op, path, change):
        reply = copy.deepcopy(recorded_replies()[op])
        change(*next((holder, key) for each, holder, key in keys_in(reply) if each == path))
        self.server.replies[op] = reply

    def test_each_recorded_reply_has_a_reader(self):
        self.assertEqual(READERS.keys(), recorded_replies().keys())

    def test_output_is_as_recorded(self):
        commands = list(dict.fromkeys(sum(READERS.values(), []))) + [each + " --json" for each in AS_JSON]
        text = "".join("$ hearsay {}: exit {}\n{}".format(each, *self.outcome(each)) for each in commands)
        if os.environ.get("HEARSAY_RECORD"):
            OUTPUT.write_text(text)
        self.maxDiff = None
        self.assertEqual(text, OUTPUT.read_text())

    def test_status_shows_a_few_routes(self):
        pi, nas = {"id": "aa", "label": "pi"}, {"id": "bb", "label": "nas"}
        self.assertNotIn("routes ", self.outcome("status")[1])
        self.server.replies["status"]["delivery"]["routes"] = [
            {"topics": ["telemetry/*", "logs"], "readers": [pi, nas], "holders": []},
            *({"topics": [f"t{number}\x1b"], "readers": [], "holders": [nas]} for number in range(6))]
        output = self.outcome("status")[1]
        self.assertRegex(output, r"\nroutes     telemetry/\*, logs: read by pi, nas\n"
                                 r"( {11}t\d[^\x1b\n]*: read by no other host; held by nas\n){4}"
                                 r" {11}and 2 more; --json lists all\n")

    def test_a_key_that_is_left_out_gives_its_default_or_one_error(self):
        for op, commands in READERS.items():
            for path in [path for path, _, _ in keys_in(recorded_replies()[op]) if path != "ok"]:
                with self.subTest(op=op, key=path):
                    self.serve_changed(op, path, dict.pop)
                    if path in DEFAULTS.get(op, {}):
                        self.check_default(op, path, commands)
                    else:
                        self.check_error(op, path, commands)
            self.server.replies = recorded_replies()

    def check_default(self, op, path, commands):
        without = [self.outcome(command) for command in commands]
        self.serve_changed(op, path, lambda holder, key: holder.update({key: DEFAULTS[op][path]}))
        self.assertEqual(without, [self.outcome(command) for command in commands])
        for _, said in without:
            self.assertNotIn("the reply to", said)

    def check_error(self, op, path, commands):
        # All read through one function, so the first key of a reply stands for the rest.
        is_first = path == list(recorded_replies()[op])[1]
        for command in commands if is_first else commands[:1]:
            code, said = self.outcome(command)
            self.assertNotEqual(code, 0, command)
            if not command.startswith("complete"):  # which is silent
                self.assertEqual(said.count(f'the reply to "{op}" lacks the key "{path}"'), 1, f"{command}: {said}")

    def test_every_required_key_is_one_that_the_last_release_sends(self):
        answers = json.loads((TESTS / "compat/released/f330f228/api.json").read_text())["answers"]
        for op in READERS.keys() & answers.keys():
            for path, _, _ in keys_in(recorded_replies()[op]):
                parent = path.rpartition(".")[0]
                if not parent or "object" in answers[op].get(parent, ""):
                    self.assertTrue(path in answers[op] or path in DEFAULTS.get(op, {}), f"{op}: {path}")


if __name__ == "__main__":
    unittest.main()
