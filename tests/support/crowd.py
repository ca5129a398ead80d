#!/usr/bin/env python3
"""Stands between hearsay-web and a daemon, and lets a small network look like a large one.

What the daemon answers goes through as it is, but the members it knows come many times over, under
other names, some of them without a link and some of them gone, and each says whom it is linked with.
So pages and times for hundreds of hosts can be tried on one.

    PYTHONPATH=tests python3 -m support.crowd SOCKET_OF_THE_DAEMON NEW_SOCKET MEMBERS
"""
import json
import random
import socketserver
import sys
import threading
import time

from support.api import Api
from support.waiting import PATIENCE

LINKS = 11
ROLES = ("web", "db", "cache", "build")


def many(members, wanted):
    this, *others = members
    model = others[0] if others else this
    out = [this]
    for number in range(1, wanted):
        role = ROLES[number % len(ROLES)]
        state = {20: "suspect", 37: "failed", 63: "left"}.get(number, "alive")
        linked = (number - 1) % (wanted // LINKS + 1) == 0 and state == "alive"
        out.append({**model, "id": f"{number:052}", "short": f"{number:08}", "self": False,
                    "name": f"{role}-{number}", "label": f"{role}-{number}", "state": state,
                    "linked": linked, "rtt": 0.0002 + number / 1e5 if linked else None,
                    "addresses": [f"10.20.{number // 250}.{number % 250 + 1}:4327"],
                    "tags": {"role": role, "rack": str(number % 12)}, "age": 40.0 * number})
    return out


def links(members):
    """{id: short keys of its neighbours}, the same each time."""
    alive = [m for m in members if m["state"] == "alive"]
    linked = {m["id"]: set() for m in alive}
    dice = random.Random(len(members))
    for one in alive:
        wanted = [m for m in alive if m["linked"]] if one["self"] else dice.sample(
            alive[1:], min(LINKS // 2, len(alive) - 1))
        for other in wanted:
            if other is not one:
                linked[one["id"]].add(other["short"])
                linked[other["id"]].add(one["short"])
    return linked


class Crowd:
    def __init__(self, daemon, path, members, when_asked="answers"):
        self.daemon = daemon
        self.members = members
        self.when_asked = when_asked  # or "refuses", or "hangs"
        self.questions = []  # when hosts were asked whom they are linked with
        crowd = self

        class Handler(socketserver.StreamRequestHandler):
            def handle(self):
                behind = Api(crowd.daemon, PATIENCE, retry=False)
                try:
                    for line in self.rfile:
                        for reply, payload in crowd.answer(behind, json.loads(line)):
                            self.wfile.write(json.dumps(reply).encode() + b"\n" + payload)
                except ConnectionError:
                    pass  # hearsay-web has ended, and did not read all
                finally:
                    behind.close()

        class Server(socketserver.ThreadingUnixStreamServer):
            daemon_threads = True

        self.server = Server(str(path), Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def known(self):
        behind = Api(self.daemon, PATIENCE, retry=False)
        try:
            return many(behind.call("members")["members"], self.members)
        finally:
            behind.close()

    def answer(self, behind, request):
        """Lines, each with its payload."""
        known = request.pop("id", None)
        if request["op"] == "ask":
            self.questions.append(time.monotonic())
            if self.when_asked == "refuses":
                yield {"ok": False, "id": known, "error": {"code": "forbidden", "message": "not allowed"}}, b""
            if self.when_asked != "answers":
                return
            yield {"ok": True, "id": known, "question": "1/0", "hosts": self.members, "too_old": []}, b""
            for host, keys in links(self.known()).items():
                said = " ".join(sorted(keys)).encode()
                yield {"event": "answer", "question": "1/0", "status": "ok", "host": host,
                       "size": len(said)}, said
            yield {"event": "asked", "question": "1/0", "missing": []}, b""
            return
        reply = behind.call(**request)
        if request["op"] == "members":
            reply["members"] = many(reply["members"], self.members)
        if request["op"] == "select":
            reply["hosts"] = [{**reply["hosts"][0], **{key: member[key] for key in ("id", "label", "name", "state")}}
                              for member in self.known()]
        yield {**reply, "id": known}, b""

    def close(self):
        self.server.shutdown()
        self.server.server_close()


if __name__ == "__main__":
    Crowd(sys.argv[1], sys.argv[2], int(sys.argv[3]))
    threading.Event().wait()
