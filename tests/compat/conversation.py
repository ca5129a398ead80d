"""Replays a conversation with real daemons on loopback, and hands on what each step was answered.

A conversation is a list of steps, each a dict:

    {"start": "alpha", "config": TOML}                a daemon with a state folder of its own; "key_of":
                                                      "beta" gives it the identity of another
    {"configure": "alpha", "config": TOML}            its file is written anew
    {"stop": "beta"}, {"kill": "beta"}
    {"quiet": [ADDRESS...], "port_of": "alpha"}       hosts that answer nothing; $quiet is their port
    {"at": "alpha", "ask": REQUEST, "payload": TEXT}  a request; the payload stands "times" times
    {"at": "alpha", "send": REQUEST}                  a request in a channel, whose reply is an event
    {"at": "alpha/x", "hear": "link_up"}              the next event of that kind; x is a connection
    {"at": "alpha", "run": [WORD...]}                 the hearsay command; "meanwhile": a step that is
                                                      taken again and again until it ends, as $turn

"until": {PATH: VALUE} repeats a request until its reply has that value ("*": any), "keep": {NAME: PATH} puts a
field aside, and $NAME in a later step is what was kept; $beta is the address of beta. A repeated request
can have "meanwhile" too.
"""
import contextlib
import copy
import json
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time

from breaks import ADDED_KEYS, CHANGED_ANSWERS, CHANGED_STEPS, IGNORED_KEYS
from shape import broken
from support import harness

PATIENCE = 15.0  # seconds for any one step


class Line:
    """One connection: lines of JSON, each with its payloads."""

    def __init__(self, path):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(PATIENCE)
        self.socket.connect(str(path))
        self.file = self.socket.makefile("rb")
        self.events = []

    def read(self):
        text = self.file.readline()
        if not text:
            raise EOFError("the daemon closed the connection")
        line = json.loads(text)
        for size in [line["size"]] if "size" in line else line.get("sizes", []):
            self.file.read(size)
        return line

    def ask(self, request, payload):
        self.socket.sendall(json.dumps(request).encode() + b"\n" + payload)
        while "event" in (line := self.read()):
            self.events.append(line)
        return line

    def hear(self, kind):
        """The next event of a kind, whatever comes before it: some come in either order."""
        while True:
            for line in self.events:
                if line["event"] == kind:
                    self.events.remove(line)
                    return line
            self.events.append(self.read())

    def close(self):
        self.file.close()
        self.socket.close()


def objects_in(text):
    """What stands one behind the other: --json prints one object, or one for each message."""
    found, decoder = [], json.JSONDecoder()
    while text := text.strip():
        value, end = decoder.raw_decode(text)
        found.append(value)
        text = text[end:]
    return found


def at_path(value, path):
    """members.0.name"""
    for key in path.split("."):
        value = value[int(key)] if isinstance(value, list) else (value or {}).get(key)
    return value


def name_of(step, answer):
    """Answers of one name have the same fields: "members", "publish refused: busy"."""
    if "run" in step:
        return f"hearsay {' '.join(step['run'])}: {answer['exit']}"
    if "hear" in step:
        return f"event {step['hear']}"
    return step["ask"]["op"] + ("" if answer["ok"] else f" refused: {answer['error']['code']}")


class Conversation:
    def __init__(self, steps):
        self.steps = steps
        self.daemons = {}
        self.lines = {}
        self.quiet = []
        self.complaint = ""  # what the last command wrote to standard error
        self.kept = {}

    def run(self, note):
        """note(step, answer) for each step that is answered: a reply, an event, or what the
        command did: {"exit", "json" or "columns"}."""
        with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder, \
                contextlib.ExitStack() as stack:
            stack.callback(self.end)
            self.folder = pathlib.Path(folder)
            for number, step in enumerate(self.steps):
                try:
                    answer = self.take(step)
                except (AssertionError, OSError, EOFError, LookupError, ValueError) as error:
                    logs = "".join(f"---- log of {d.name}\n{d.log}" for d in self.daemons.values())
                    raise AssertionError(f"step {number}, {json.dumps(step)[:300]}: "
                                         f"{type(error).__name__} {error}\n{logs}") from error
                if answer is not None:
                    note(step, answer)

    def end(self):
        for line in [*self.lines.values(), *self.quiet]:
            line.close()
        for daemon in self.daemons.values():
            daemon.stop(signal.SIGKILL)

    def take(self, step):
        if name := step.get("start"):
            daemon = self.daemons[name] = harness.Daemon(self.folder, name)
            if other := step.get("key_of"):
                daemon.state.mkdir(mode=0o700)
                shutil.copy(self.daemons[other].state / "identity", daemon.state)
            self.configure(name, step)
            self.daemons[name].start()
            self.kept[name] = self.daemons[name].address()
        elif name := step.get("configure"):
            self.configure(name, step)
        elif name := step.get("stop") or step.get("kill"):
            self.daemons[name].stop(signal.SIGTERM if "stop" in step else signal.SIGKILL)
        elif "quiet" in step:
            self.kept["quiet"] = self.kept[step["port_of"]].rpartition(":")[2]
            self.quiet += [self.silence(address) for address in step["quiet"]]
        elif "ask" in step:
            return self.ask(step)
        elif "send" in step:
            self.line_to(step["at"]).socket.sendall(json.dumps(step["send"]).encode() + b"\n")
        elif "hear" in step:
            return self.line_to(step["at"]).hear(step["hear"])
        elif "run" in step:
            return self.command(step)
        return None

    def configure(self, name, step):
        more = self.daemons[name].folder / "conf.d"
        more.mkdir(exist_ok=True)
        (more / "more.toml").write_text(self.filled(step.get("config", "")))

    def silence(self, address):
        """A socket of our own, so that a daemon told to look there reaches nobody else's."""
        quiet = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        quiet.bind((address, int(self.kept["quiet"])))
        return quiet

    def line_to(self, name):
        if name not in self.lines:
            self.lines[name] = Line(self.daemons[name.partition("/")[0]].folder / "api")
        return self.lines[name]

    def filled(self, value):
        """With $NAME replaced by what was kept; the whole of a string may be a number then."""
        if isinstance(value, dict):
            return {key: self.filled(entry) for key, entry in value.items()}
        if isinstance(value, list):
            return [self.filled(entry) for entry in value]
        if not isinstance(value, str):
            return value
        return re.sub(r"\$(\w+)", lambda match: str(self.kept[match[1]]), value)

    def ask(self, step):
        payload = step.get("payload", "").encode() * step.get("times", 1)
        deadline = time.monotonic() + PATIENCE
        while True:
            reply = self.line_to(step["at"]).ask(self.filled(step["ask"]), payload)
            wanted = step.get("until", {})
            there = {path: at_path(reply, path) for path in wanted}
            if all(there[path] == value or value == "*" and there[path]
                   for path, value in wanted.items()):
                break
            assert time.monotonic() < deadline, f"never {wanted}, but {json.dumps(reply)[:500]}"
            if "meanwhile" in step:
                self.take(step["meanwhile"])
            time.sleep(0.02)
        self.kept.update({name: at_path(reply, path) for name, path in step.get("keep", {}).items()})
        return reply

    def command(self, step):
        words = self.filled(step["run"])
        process = subprocess.Popen(self.daemons[step["at"]].command_line(*words), text=True,
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                   stderr=subprocess.PIPE)
        with process:
            for self.kept["turn"] in range(100):
                if "meanwhile" in step:
                    self.take(step["meanwhile"])
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(PATIENCE / 100)
                    break
            process.kill()  # unless it has ended
            output, errors = process.stdout.read(), process.stderr.read()
        self.complaint = errors.strip()
        answer = {"exit": process.returncode}
        if "--json" in words:
            answer["json"] = objects_in(output)
        elif output:  # the heading of a table, which scripts count by
            answer["columns"] = dict(enumerate(output.splitlines()[0].split(), 1))
        return answer


def broken_answers(recorded, is_upgraded=True):
    """What the daemon and command of the harness no longer answer of a recorded conversation."""
    found = []

    def compare(step, answer):
        promised, name = step["answer"], name_of(step, answer)
        if name != promised:
            found.append(f"\"{promised}\" is now \"{name}\": {json.dumps(answer)[:300]} "
                         + conversation.complaint * ("run" in step))
        else:
            fields = {path: kinds for path, kinds in recorded["answers"][name].items()
                      if path.removeprefix("json[].config.") not in IGNORED_KEYS}
            found.extend(f"{name}: {what}" for what in broken(fields, answer))
    changed = CHANGED_STEPS if is_upgraded else {}
    steps = copy.deepcopy([changed.get(index, step) for index, step in enumerate(recorded["steps"])])
    for request in (step["ask"] for step in steps if "ask" in step and is_upgraded):
        request.update(ADDED_KEYS.get(request.get("op"), {}))
    conversation = Conversation(steps)
    conversation.run(compare)
    return [each for each in found if not each.startswith(CHANGED_ANSWERS)]
