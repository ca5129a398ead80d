"""What programs may use of the libraries for Go and Node.js, as lines: to record it and to compare with it."""
import pathlib
import re
import tempfile

from release import ROOT, run
from support.installed import GO_CACHE


def go_declarations(source: pathlib.Path) -> list[str]:
    with tempfile.TemporaryDirectory() as folder:
        lines = run("env", f"GOCACHE={GO_CACHE}", f"GOPATH={folder}", "GOPROXY=off", "go", "run",
                    ROOT / "tests/compat/print_exports.go", source / "client/go/hearsay",
                    source / "client/go/hearsaytest")
    return sorted(lines.splitlines())


def node_declarations(source: pathlib.Path) -> list[str]:
    """Names alone, since a type may be widened. `./dev lint` checks the code against these declarations."""
    names = set()
    for module in ("index", "testing", "socket-io"):
        text = re.sub(r"/\*.*?\*/", "", (source / f"client/node/{module}.d.ts").read_text(), flags=re.S)
        names.update(f"{module}.{name}" for name in re.findall(r"^export \w+ (\w+)", text, re.M))
        for name, head, body in re.findall(r"^export (?:class|interface) (\w+)([^\n]*)\{\n(.*?)^\}", text, re.M | re.S):
            names.update(f"{module}.{name} extends {base}" for base in re.findall(r"(?:extends|,) (\w+)", head))
            names.update(f"{module}.{name}.{member}" for member in re.findall(r"^  (?:readonly )?(\w+)", body, re.M))
    return sorted(names)


LANGUAGES = {"go": go_declarations, "node": node_declarations}
