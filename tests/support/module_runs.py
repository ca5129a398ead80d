"""`hearsay run --json`, made of the Python module, so that the scenarios of the command run against that too."""
import argparse
import json
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from support.python_client import hearsay  # noqa: E402


class ThroughModule:
    """Mixed into a RunCase, it sends alpha's `hearsay run` to this program."""

    def hosts(self, *names):
        others = super().hosts(*names)
        usual = self.a.command_line
        self.a.command_line = lambda verb, *words: (
            [sys.executable, "-B", __file__, f"--path={self.a.folder}/api", *words] if verb == "run"
            else usual(verb, *words))
        return others

    def excepting(self, word):
        return [f"--to=!{word}"]


def seconds(text):
    return float(text[:-1]) * {"s": 1, "h": 3600, "d": 86400}[text[-1]]


def quota(text):
    return text if text.endswith("%") else int(text)


def main():
    parser = argparse.ArgumentParser(argument_default=argparse.SUPPRESS)
    parser.add_argument("--to", action="append")
    parser.add_argument("--needs", action="append")
    parser.add_argument("--needs-nothing", dest="needs", action="store_const", const=[])
    for name in ("json", "wait-reboot", "sealed"):
        parser.add_argument(f"--{name}", action="store_true")
    for name, kind in {"path": str, "results": str, "stop": str, "wait-healthy": str, "later": seconds,
                       "pause": seconds, "wait-timeout": seconds, "at-once": quota, "max-failures": quota}.items():
        parser.add_argument(f"--{name}", type=kind)
    parser.add_argument("command", nargs=argparse.REMAINDER)
    options = vars(parser.parse_args())
    options.pop("json", None)
    command, stopped = options.pop("command", None), options.pop("stop", None)
    run = hearsay.run(command, **options) if command else hearsay.run_results(
        stopped or options.pop("results"), **options)
    if stopped:
        run.stop()
    statuses = set()
    for result in run:
        statuses.add(result.status)
        print(json.dumps({"event": "result", "host": result.host, "label": result.label, "status": result.status}))
    print(json.dumps({"event": "ran"}))
    return bool(statuses & {"lost", "silent", "later"}) if stopped else statuses != {"ok"}


if __name__ == "__main__":
    sys.exit(main())
