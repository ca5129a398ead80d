"""Each exemption of the simulator rests on words that the manual still has."""
import json
import pathlib
import re
import unittest

SIM = pathlib.Path(__file__).resolve().parent
DOCS = SIM.parent.parent / "docs"
TABLE = SIM / "load" / "exemptions.cc"


def rows():
    """Yields the identifier, page and ground of each row."""
    for name, rest in re.findall(r"\{Check::\w+,\s+Exemption::(\w+),(.*?\")\},", TABLE.read_text(), re.DOTALL):
        _, page, *ground = map(json.loads, re.findall(r'"(?:[^"\\]|\\.)*"', rest))
        yield name, page, "".join(ground)


class Exemptions(unittest.TestCase):
    def test_the_table_has_each_exemption_that_a_rule_applies_and_no_other(self):
        sources = "".join(path.read_text() for path in SIM.rglob("*.cc") if path != TABLE)
        applied = set(re.findall(r"\bExemption::(\w+)", sources)) - {"none"}
        self.assertTrue(applied)
        self.assertCountEqual([name for name, _, _ in rows()], applied)

    def test_each_quotes_the_manual_or_names_its_harm(self):
        for name, page, ground in rows():
            with self.subTest(name):
                self.assertGreaterEqual(len(ground.split()), 5)
                if page != "harm" and ground not in " ".join(next(DOCS.glob(f"*/{page}")).read_text().split()):
                    self.fail(f"{page} no longer says: {ground}")


if __name__ == "__main__":
    unittest.main()
