"""The recorded conversation of each release, said again: each reply and event, and what the command
prints with --json, still has every field, and of the kind it had."""
import json

from conversation import broken_answers
from golden import Promises
from support import machine


class LocalApi(Promises):
    def test_every_answer_has_what_it_had(self):
        for release in self.releases():
            recorded = json.loads((release / "api.json").read_text())
            self.keep(release, broken_answers(recorded))


if __name__ == "__main__":
    machine.gain_namespaces()
    machine.main(machine.NAMESPACES)  # doctor adds a note unless it may read the firewall
