#!/usr/bin/env python3
"""Makes the golden files of a release: what it promises to every later one.

    tests/compat/make_released.py COMMIT

builds that commit from the git history (release.py), lets its own programs do everything that this
folder records, and writes released/COMMIT. Run it once for a release, as root, from the tree of that
release, and commit the result. Golden files are added, never edited or made anew: an edited one would
promise less than users were given. README.md says what to remove of the release before.
"""
import json
import os
import pathlib
import shutil
import subprocess
import sys
from typing import Any

from declarations import LANGUAGES
from release import GOLDEN, Build, release

HERE = pathlib.Path(__file__).resolve().parent
ROUNDS = 5  # what is null or missing now and then has to be seen so
# Seldom seen, and the same as what is seen: docs/reference/API.md, doctor.
LIKE_WRONG_NETWORK = ["wrong_clock", "no_common_codec"]


def record_api(file: pathlib.Path) -> None:
    """The steps of steps.py, and the fields and kinds of all that was answered to them."""
    from conversation import Conversation, name_of
    from shape import table_of
    from steps import STEPS
    steps = [dict(step) for step in STEPS]
    answers: dict[str, list[Any]] = {}

    def note(step: dict[str, object], answer: object) -> None:
        step["answer"] = name_of(step, answer)
        answers.setdefault(step["answer"], []).append(answer)
    for _ in range(ROUNDS):
        Conversation(steps).run(note)
    for doctor in answers["doctor"]:
        reasons = doctor["turned_away"]
        reasons.update(dict.fromkeys(LIKE_WRONG_NETWORK, reasons["wrong_network"]))
    tables = {name: table_of(seen) for name, seen in answers.items()}
    lines = ",\n".join(json.dumps(step) for step in steps)
    file.write_text(f'{{"answers": {json.dumps(tables, indent=1)},\n"steps": [\n{lines}\n]}}\n')


def record_python(build: Build, file: pathlib.Path) -> None:
    """In a process of its own, which sees the release's module."""
    program = ("import hearsay, json, signatures;"
               "print(json.dumps(signatures.offered_by(hearsay), indent=1))")
    file.write_text(subprocess.run(
        [sys.executable, "-c", program], check=True, text=True, stdout=subprocess.PIPE,
        env={**os.environ, "PYTHONPATH": f"{build.python}:{HERE}"}).stdout)


def main() -> None:
    commit, = sys.argv[1:]
    build = release(commit)
    # What talks to daemons looks these up when it is imported.
    os.environ.update(HEARSAYD=str(build.daemon), HEARSAY=str(build.command))
    from record_bundles import record_bundles
    from record_command import record_command
    from record_config import record_config
    from record_cuts import record_cuts
    from record_export import record_export
    from record_keyed import record_keyed
    from record_leases import record_leases
    from record_library import record_library
    from record_messaging import record_messaging
    from record_queues import record_queues
    from record_restart import record_restart
    from record_state import record_state, record_tokens
    from record_stores import record_stores
    from vectors import digests_of

    folder = GOLDEN / commit
    folder.mkdir()
    record_state(folder / "state")
    record_stores(build, folder / "stores")
    record_restart(build, folder / "restart")
    record_bundles(build, folder / "bundles.json")
    record_messaging(build, folder / "messaging")
    record_queues(build, folder / "queues")
    record_leases(build, folder / "leases")
    record_keyed(build, folder / "keyed")
    record_cuts(build, folder / "cuts")
    record_export(build, folder / "export")
    record_tokens(folder / "tokens.json")
    record_api(folder / "api.json")
    record_command(build, folder / "command.txt")
    record_config(build, folder / "config")
    record_library(build, folder / "library")
    record_python(build, folder / "python.json")
    for language, declarations_of in LANGUAGES.items():
        (folder / f"{language}.txt").write_text("".join(f"{line}\n" for line in declarations_of(build.source)))
    for program in (HERE / "programs").iterdir():
        shutil.copy(program, folder)
    vectors = digests_of(build.source / "tests/vectors")
    (folder / "vectors.txt").write_text("".join(f"{name} {digest}\n"
                                                for name, digest in vectors.items()))
    print(f"{folder} is made: commit it")


if __name__ == "__main__":
    main()
