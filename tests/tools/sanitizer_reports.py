"""Collects sanitizer reports from every process of a test run.

Exit codes are not enough: tests kill their daemons, expect commands to fail, and discard their output.
"""
import os
import pathlib
import re
import shutil
import tempfile

# For processes that did not inherit their test's environment.
UNKNOWN_TEST = "unknown test"
# The logs also get mere warnings, as when a process is killed during its leak check.
REPORT = re.compile(r"Sanitizer:|runtime error:")


class SanitizerReports:
    def __init__(self, build: pathlib.Path) -> None:
        # Outside the build folder and writable by all, since some processes run as other users.
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="hearsay-sanitizers-"))
        self.folder.chmod(0o1733)
        self.defaults = build / "sanitizer.options"  # read through sanitizer_defaults.c
        self.defaults.write_text(self.option(UNKNOWN_TEST) + "\n")

    def option(self, test: str) -> str:
        return f"log_path='{self.folder / test}'"

    def environment(self, test: str) -> dict[str, str]:
        return {name: f"{os.environ.get(name, '')}:{self.option(test)}"
                for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS")}

    def take(self, test: str | None = None) -> str:
        """The reports of one test, or all that are left."""
        reports = ""
        for log in sorted(self.folder.iterdir()):
            if test in (None, log.stem) and REPORT.search(text := log.read_text(errors="replace")):
                reports += f"---- sanitizer report of {log.stem}, process {log.suffix[1:]}\n{text}"
                log.unlink()
        return reports

    def close(self) -> None:
        self.defaults.unlink(missing_ok=True)
        shutil.rmtree(self.folder)
