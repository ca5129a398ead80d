"""Every command line of the newest release, which together have every verb and option, is still understood."""
import unittest

from breaks import REFUSED_SLIPS, REMOVED_COMMANDS
from golden import Promises
from record_command import WAITS, run
from support.harness import HEARSAY, HEARSAYD

PROGRAMS = {"hearsay": HEARSAY, "hearsayd": HEARSAYD}


class Command(Promises):
    def test_every_line_is_understood(self):
        for file in self.recorded("command.txt"):
            broken = []
            for line in file.read_text().splitlines():
                promised, name, *words = line.split(" ")
                if " ".join(words[:2]) in REMOVED_COMMANDS:
                    continue
                done = run(PROGRAMS[name], words, 0.3 if int(promised) == WAITS else 20)
                if any(refusal in done.stderr for refusal in REFUSED_SLIPS):
                    continue
                # Some verbs have another use for the 2 of a line not understood: ALSO_END_WITH_2.
                if done.returncode != int(promised) or promised == "2" and "See: " in done.stderr:
                    broken.append(f"`{name} {' '.join(words)}` ended with {promised} without a "
                                  f"daemon, now with {done.returncode}: {done.stderr.strip()}")
            self.keep(file.parent, broken)


if __name__ == "__main__":
    unittest.main(verbosity=2)
