"""Programs in C and C++ of the newest release compile, link and work with the library of this tree."""
import os
import pathlib
import unittest

from golden import Promises, compiler, output_of
from record_library import symbols_of
from release import this_tree

STRICT = ["-Wall", "-Wextra", "-Werror"]
LANGUAGES = {"program.c": ["-std=c11"], "program.cc": ["-std=c++17"]}


class Library(Promises):
    def test_every_symbol_is_there(self):
        exported = symbols_of(this_tree().library)
        for release in self.releases(having="library"):
            promised = (release / "library/symbols.txt").read_text().splitlines()
            self.keep(release, [f"libhearsay.so: {symbol} is gone"
                                for symbol in promised if symbol not in exported])

    def test_every_declaration_is_the_same(self):
        for release in self.releases(having="library"):
            code, said = output_of(*compiler("c"), "-std=c11", "-fsyntax-only", "-I",
                                   this_tree().headers, release / "library/declarations.c")
            self.keep(release, [f"hearsay.h: {line.partition('error: ')[2]}"
                                for line in said.splitlines() if "error: " in line])
            self.assertEqual(code, 0, said)

    def test_programs_compile_link_and_work(self):
        daemon = self.daemon("alpha").start()
        daemon.call("network.create", name="office")
        tree = this_tree()
        for release in self.releases(having="library"):
            for name, standard in LANGUAGES.items():
                program = pathlib.Path(self.folder) / f"{release.name}-{name}.out"
                code, said = output_of(*compiler(name[8:]), *standard, *STRICT, "-I", tree.headers,
                                       release / name, tree.library, "-o", program)
                self.keep(release, [f"{name} no longer compiles:\n{said}"] if code else [])
                code, said = output_of(program, daemon.folder / "api", env={
                    **os.environ, "LD_LIBRARY_PATH": str(tree.library.parent)})
                self.keep(release, [f"{name} no longer does what it did: {said}"] if code else [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
