"""The initiator's side of docs/internals/RUN-PROTOCOL.md, for tests of a target."""
import base64
import json
import secrets

from support.runs import RunCase
from support.waiting import eventually

WEEK = 7 * 86400


def order_text(step, run="", words=(), script=b"", stdin=b"", **head):
    sizes = {key: len(part) for key, part in (("script", script), ("stdin", stdin)) if part}
    line = json.dumps({"step": step, "run": run, "timeout": 0, **sizes, **head})
    return (line + "\n" + "".join(f"{word}\0" for word in words)).encode() + script + stdin


def read_report(payload):
    """Its head, with the rest as "body"."""
    head, _, body = payload.partition(b"\n")
    return {**json.loads(head), "body": body}


def state_of(report):
    return report["status"], report.get("cause", "")


def new_id():
    return secrets.token_hex(8)


class OrdersCase(RunCase):
    def ask(self, step, run, *words, to="beta", **more):
        """The report of that host, as soon as its service answers."""
        def answer():
            with self.a.api() as api:
                api.call("ask", order_text(step, run, words, **more), topic="hearsay/run", to=[to], timeout=5)
                head, payload = api.next_event("answer")
            return head["status"] == "ok" and read_report(payload)
        return eventually(answer, f"an answer of {to}")

    def finish(self, step, *words, run=None, **more):
        run = run or new_id()
        return eventually(lambda: (report := self.ask(step, run, *words, **more))["status"] != "running" and report,
                          f"the end of {run}")

    def queue(self, script, to=("beta",), by=None, **head):
        """As `run --later` does, without waiting for it; returns its id."""
        return (by or self.a).call("publish", order_text("start", "", self.script(script), **head),
                                   topic="hearsay/run", to=list(to), lifetime=WEEK)["message"]

    def cancel(self, run, to, by=None):
        return (by or self.a).call("publish", order_text("stop", run), topic=f"hearsay/ran/{run}/stop", to=[to],
                                   lifetime=WEEK)["message"]

    def kept_reports(self, run, at=None):
        kept = (at or self.a).call("kept", topics=[f"hearsay/ran/{run}"], payloads=True)["kept"]
        return [{**read_report(base64.b64decode(one["payload_base64"])), "name": one["name"]} for one in kept]

    def kept_report(self, run, name="beta", at=None):
        return eventually(lambda: [one for one in self.kept_reports(run, at) if one["name"] == name],
                          f"the report of {name}")[0]

    def waits_because(self, service, text):
        def causes():
            shown = service.shown("--json").stdout
            return [each["why"] for one in json.loads(shown)["handlers"] for each in one["undecided"]] if shown else []
        eventually(lambda: any(text in why for why in causes()), f"an order to wait: {text}")
