#!/usr/bin/env python3
"""The lines of JSON that docs/reference/API.md shows: a real daemon takes and sends them."""
import json
import re
import unittest

from support.documents import printed
from support.harness import Case


# Heading, and the requests whose answers its block shows.
ANSWERS = {"status": ["status"], "doctor": ["doctor"], "members and links": ["members", "links"]}
# Of what is null or empty on these hosts: a scan, beacons of others, seeds by name, who was turned
# away, findings, losses, slow hosts.
NOT_HERE = {"running", "tried", "passes", "ranges", "answered", "next_pass", "alive", "linked",
            "host", "short", "for", "count", "seen_ago", "failures", "code", "severity", "text",
            "commands", "age", "batches", "reported_by", "duration", "outrun",
            "subject", "done", "buckets", "kind", "time", "dropped"}


def shown_keys(block):
    """A word in quotes is a key, but behind a colon or at the start of a list."""
    return set(re.findall(r'(?<![:\[])"(\w+)"', block))


def keys_of(value):
    if isinstance(value, list):
        return {key for item in value for key in keys_of(item)}
    if isinstance(value, dict):
        return set(value) | keys_of(list(value.values()))
    return set()


class Answers(Case):
    def setUp(self):
        super().setUp()
        self.alpha, self.beta = self.network_of("alpha", "beta")
        self.alpha.call("tags.set", tags=["app=web"])

    def test_answers_have_the_keys_that_are_shown(self):
        for heading, operations in ANSWERS.items():
            shown = shown_keys(printed("docs/reference/API.md", heading))
            self.assertGreater(len(shown), 20)
            got = {key for op in operations for key in keys_of(self.alpha.call(op))}
            self.assertEqual(shown - got - NOT_HERE, set(), heading)

    def test_events_have_the_keys_that_are_shown(self):
        with self.alpha.api() as api:
            api.call("events")
            api.call("subscribe", topics=["*"])
            self.beta.call("tags.set", tags=["app=web"])
            self.beta.call("publish", b"x", topic="t")
            for heading, kind in (("events", "member_updated"), ("subscribe", "message")):
                event, _ = api.next_event(kind)
                shown = shown_keys(printed("docs/reference/API.md", heading))
                self.assertEqual(shown - set(event), set(), heading)

    def test_requests_that_are_shown_are_understood(self):
        for heading in ("Lines", "since"):
            lines = printed("docs/reference/API.md", heading).splitlines()
            with self.alpha.api() as api:
                said = [line[3:] for line in lines if line.startswith("-> ")]
                api.sock.sendall("\n".join(said).encode() + b"\n" * (len(said) == 1))
                reply, _ = api.read()
            answer = next(line[3:] for line in lines if line.startswith("<- "))
            self.assertEqual((reply["ok"], set(reply)), (True, set(json.loads(answer))))


if __name__ == "__main__":
    unittest.main()
