"""What other hosts send reaches a handler's environment unmixed, and its log in bounded lines."""
import json
import re
import unittest

from support.bad_days import DAY
from support.harness import key_of
from support.runs import RunCase
from support.waiting import eventually

W3C = {"tracestate": "a=1,\tb=" + "2" * 500, "baggage": "k=" + "v" * 8190, "other": "x" * 2000}


class Input(RunCase):
    def test_no_other_spelling_replaces_a_header(self):
        a, = self.network_of("alpha")
        service = self.handlers_at(a)
        service.write("log", 'echo "$HEARSAY_HEADER_X_USER $HEARSAY_HEADERS" >> $OUT')
        service.start()
        sent = ({"x-user": "ann", "x_user": "root", "x.user": "root"}, {"x_user": "root", "x-user": "ann"},
                {"x_user": "ann"})
        for headers in sent:
            a.call("publish", b"", topic="t", headers=headers)
        eventually(lambda: len(service.lines()) == len(sent), "the handler")
        self.assertEqual([(line[:3], json.loads(line[4:])) for line in service.lines()], [("ann", one) for one in sent])

    def test_trace_headers_as_large_as_the_w3c_allows_arrive(self):
        a, b = self.network_of("alpha", "beta")
        words = [word for name, value in W3C.items() for word in ("--header", f"{name}={value}")]
        with b.api() as reader:
            reader.call("subscribe", topics=["t"])
            reader.call("answer", topics=["t"])
            self.assertEqual(a.command("publish", "t", "x", *words).returncode, 0)
            self.assertEqual(reader.next_event("message")[0]["headers"], W3C)
            for op, size, keys in (("publish", 1 << 20, {}), ("publish", 1, {"lifetime": DAY}),
                                   ("publish.sealed", 1, {}), ("ask", 1 << 20, {})):
                a.call(op, bytes(size), topic="t", to=[key_of(b)], headers=W3C, **keys)
                self.assertEqual(reader.next_event("question" if op == "ask" else "message")[0]["headers"], W3C)
        refused = a.command("publish", "t", "x", "--header", "baggage=" + "v" * 12288)
        self.assertEqual(refused.returncode, 2)
        self.assertIn("12288", refused.stderr)

    def test_a_long_command_is_audited_in_parts(self):
        self.hosts("web")
        argument = "x" * 60_000
        self.assertEqual(self.on_web("true", argument).returncode, 0)
        lines = [line for line in self.services["web"].log.splitlines() if "xxxx" in line]
        self.assertLessEqual(max(map(len, lines)), 4096)
        self.assertIn(argument, "".join(re.fullmatch(r"audit: part=\d+/\d+ (.*)", line)[1] for line in lines))


if __name__ == "__main__":
    unittest.main(verbosity=2)
