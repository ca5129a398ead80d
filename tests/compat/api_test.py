"""The recorded conversation of the newest release, said again: each reply and event, and what the command
prints with --json, still has every field, and of the kind it had."""
import json

from conversation import broken_answers
from golden import Promises
from support import machine


class LocalApi(Promises):
    def test_every_answer_has_what_it_had(self):
        for file in self.recorded("api.json"):
            self.keep(file.parent, broken_answers(json.loads(file.read_text())))


if __name__ == "__main__":
    machine.gain_namespaces()
    machine.main(machine.NAMESPACES)  # doctor adds a note unless it may read the firewall
