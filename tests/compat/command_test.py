"""Every command line of each release, which together have every verb and option, is still understood."""
import unittest

from golden import Promises
from record_command import WAITS, run
from support.harness import HEARSAY, HEARSAYD

PROGRAMS = {"hearsay": HEARSAY, "hearsayd": HEARSAYD}
# Wrong results of a release, which the upgrade notes list: (release, line) -> the right exit code.
CORRECTED = {
    ("351572f3", "hearsay run true --to-file something"): 2,  # it ran the command on every host
}


class Command(Promises):
    def test_every_line_is_understood(self):
        for release in self.releases():
            broken = []
            for line in (release / "command.txt").read_text().splitlines():
                promised, name, *words = line.split(" ")
                done = run(PROGRAMS[name], words, 0.3 if int(promised) == WAITS else 20)
                corrected = CORRECTED.get((release.name, " ".join([name, *words])))
                if corrected is not None:
                    self.assertEqual(done.returncode, corrected, done.stderr)
                    continue
                # Some verbs have another use for the 2 of a line not understood: ALSO_END_WITH_2.
                if done.returncode != int(promised) or promised == "2" and "See: " in done.stderr:
                    broken.append(f"`{name} {' '.join(words)}` ended with {promised} without a "
                                  f"daemon, now with {done.returncode}: {done.stderr.strip()}")
            self.keep(release, broken)


if __name__ == "__main__":
    unittest.main(verbosity=2)
