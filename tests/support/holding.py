"""Hosts in namespaces that compete for one duty with `hearsay hold`."""
from support.serving import Served, lines_of, until

IN_ORDER = ("--prefer", "h1,h2", "--prefer", "h3")


class Holding(Served):
    def expect(self, notes):
        wanted = notes.split()
        until(lambda: len(lines_of(self.notes)) >= len(wanted), notes)
        self.assertEqual(lines_of(self.notes), wanted)

    def hold_everywhere(self, *options):
        """h1 first, so that no other begins before it stands."""
        first, *others = self.machines
        programs = [first.hold(self.notes, *options)]
        until(lambda: first.values("duty/job"), "h1 stands")
        programs += [machine.hold(self.notes, *options) for machine in others]
        until(lambda: all("h1 holds it" in machine.said() for machine in others), "the others wait")
        self.expect("+h1")
        return programs
