"""Every error says whether it is retryable, and no code is added without that decision."""
import json
import re
import unittest

from support.documents import ROOT, section
from support.harness import Case

# A code stands before its message, behind the name of a type or function for errors.
CODE = re.compile(r'(?:Refusal \w+|ApiError|ApiProblem|_error|\.error|\.refuse|\.fail)[({](?:[^";]|"",)*"([a-z_]+)",')


def documented():
    """The codes of the two tables: the retryable ones, and the others."""
    tables = re.findall(r"(?:^\|.*\n)+", section("docs/reference/API.md", "Errors"), re.M)
    return [{code for row in table.splitlines() for code in re.findall(r"`(\w+)`", row.split("|")[1])}
            for table in tables]


class ErrorCodes(Case):
    def test_each_code_is_in_the_table_that_the_daemon_agrees_with(self):
        retryable, others = documented()
        source = "".join(file.read_text() for file in (ROOT / "daemon").rglob("*") if file.suffix in (".cc", ".h"))
        used = set(CODE.findall(source))
        self.assertGreater(len(used), 55)
        self.assertEqual((used - retryable - others, retryable & others), (set(), set()))
        self.assertEqual(set(re.findall(r'"(\w+)"', re.search(r"kRetryableCodes =[^;]*", source)[0])), retryable)

    def test_refusals_of_each_layer_say_it(self):
        retryable, _ = documented()
        requests = {"bad_json": "nonsense", "unknown_op": {"op": "nonsense"}, "bad_request": {"op": "set"},
                    "no_network": {"op": "publish", "topic": "t", "sizes": [0, 0]},
                    "no_such_channel": {"op": "ping", "channel": 7}}
        with self.daemon("a").start().api() as api:
            for code, request in requests.items():
                api.sock.sendall(json.dumps(request).encode() + b"\n")
                error = api.read()[0]["error"]
                self.assertEqual((error["code"], error["retryable"]), (code, code in retryable))


if __name__ == "__main__":
    unittest.main()
