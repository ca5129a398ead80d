"""What make_released.py says to a release, to record what it answers: every operation and event of
the local API, and every verb of the command that prints for programs. See conversation.py.

A later release records its own; add steps for what it adds. What was recorded stays as it is.
"""


def ask(at, op, payload="", times=1, count=1, until=None, keep=None, **keys):
    """`payload` stands `times` times, as `count` messages."""
    if payload:
        size = len(payload) * times // count
        keys.update({"size": size} if count == 1 else {"sizes": [size] * count})
    step = {"at": at, "ask": {"op": op, **keys}, "payload": payload, "times": times, "until": until,
            "keep": keep}
    return {name: value for name, value in step.items() if value and value != 1}


def hear(at, kind):
    return {"at": at, "hear": kind}


def run(at, *words, **more):
    return {"at": at, "run": list(words), **more}


TAGGED = '[node.tags]\nrole = "web"\n'
QUEUE = '[api]\nsubscriber_queue = "64KiB"\n'
HEADERS = {"content-type": "text/plain"}
SCAN = '[discovery]\nscan = ["127.0.3.0/30"]\nseeds = ["127.0.3.1:$quiet"]\n'

WITHOUT_A_NETWORK = [
    {"start": "alpha", "config": QUEUE},
    ask("alpha", "ping", id=7, api=1),
    ask("alpha", "ping", id="seven"),
    ask("alpha", "version"),
    ask("alpha", "key"),
    ask("alpha", "status"),
    ask("alpha", "doctor"),
    ask("alpha", "members"),
    ask("alpha", "links"),
    ask("alpha", "tags"),
    ask("alpha", "network.show"),
    ask("alpha", "publish", "x", topic="deploy"),
    ask("alpha", "network.token"),
    run("alpha", "network", "show", "--json"),
    run("alpha", "status", "--json"),
    run("alpha", "check", "--json"),
]
REFUSALS = [
    ask("alpha", "no.such.operation"),
    ask("alpha", "connect"),
    ask("alpha", "connect", address=""),
    ask("alpha", "member.ping", member="nobody"),
    ask("alpha", "disconnect", member="nobody"),
    ask("alpha", "publish", "x", topic=""),
    ask("alpha", "publish", "x", topic="deploy", lifetime=31 * 86400),
    ask("alpha", "publish", "x", times=(1 << 20) + 1, topic="deploy"),
    ask("alpha", "network.create", name="NO GOOD NAME"),
    ask("alpha", "network.join", token="hearsay1-no-token"),
    ask("alpha", "network.rotate", step="promote"),
    ask("alpha", "tags.set", tags=["ROLE=web"]),
    ask("alpha", "tags.remove", tags=["nothing"]),
]
MEETING = [
    ask("alpha", "network.create", name="office", keep={"token": "token"}),
    ask("alpha", "network.create", name="other"),
    ask("alpha/events", "events", on=True),
    {"start": "beta", "config": TAGGED},
    ask("beta", "network.join", token="$token", seeds=["$alpha"]),
    hear("alpha/events", "link_up"),
    hear("alpha/events", "member_joined"),
    ask("alpha", "status", until={"members.alive": 2, "links": 1}),
    ask("alpha", "links", until={"links.0.name": "beta"}),
    ask("alpha", "member.ping", member="beta"),
    ask("alpha", "member.ping", member="alpha"),
    ask("alpha", "members"),
    ask("alpha", "doctor"),
    ask("alpha", "network.show"),
    ask("alpha", "network.token"),
    ask("alpha", "config.show"),
    ask("beta", "tags"),
    ask("beta", "tags.set", tags=["role=db", "rack=7"]),
    hear("alpha/events", "member_updated"),
    ask("beta", "tags.remove", tags=["rack"]),
    ask("beta", "disconnect", member="alpha"),
    hear("alpha/events", "link_lost"),
    ask("beta", "connect", address="$alpha"),
    hear("alpha/events", "link_up"),
]
MESSAGES = [
    ask("beta/one", "subscribe", topics=["deploy"]),
    ask("beta/batch", "subscribe", topics=["deploy", "ci.*"], batch=True),
    ask("beta/runs", "subscribe", topics=["deploy"], runs=True),
    ask("alpha", "publish", "v2 is out", topic="deploy", lifetime=1.5, wait=True, id=1),
    hear("beta/one", "message"),
    hear("beta/batch", "messages"),
    hear("beta/runs", "messages"),
    ask("alpha", "publish", "green", times=20, count=20, topic="deploy", wait=False,
        keep={"message": "messages.0"}),
    hear("beta/runs", "messages"),
    ask("beta", "status", until={"counters.messages_delivered": 21}),
    ask("beta/id", "subscribe", topics=["deploy"], since="$message"),
    hear("beta/id", "message"),
    ask("beta/time", "subscribe", topics=["deploy"], since=60, ordered=True),
    hear("beta/time", "message"),
    ask("beta/gap", "subscribe", topics=["deploy"], since="0" * 32 + "/0"),
    hear("beta/gap", "gap"),
    ask("beta/one", "unsubscribe", topics=["deploy"]),
    ask("beta/one", "unsubscribe"),
    ask("alpha", "topics"),
    ask("alpha/slow", "subscribe", topics=["large"]),
    ask("alpha", "publish", "x", times=2_000_000, count=20, topic="large"),
    hear("alpha/slow", "lagged"),
]
COMMANDS = [
    run("alpha", "status", "--json"),
    run("alpha", "members", "--json"),
    run("alpha", "members"),
    run("alpha", "links", "--json"),
    run("alpha", "links"),
    run("alpha", "ping", "beta", "--count", "2", "--interval", "10ms", "--json"),
    run("beta", "tags", "--json"),
    run("beta", "tags", "set", "rack=8", "--json"),
    run("beta", "tags", "remove", "rack", "--json"),
    run("alpha", "doctor", "--json"),
    run("alpha", "key", "show", "--json"),
    run("alpha", "version", "--json"),
    run("alpha", "network", "show", "--json"),
    run("alpha", "network", "token", "--json"),
    run("alpha", "config", "show", "--json"),
    run("alpha", "publish", "deploy", "v3", "--json"),
    run("alpha", "subscribe", "deploy", "--since", "1min", "--count", "3", "--json"),
    run("alpha", "subscribe", "deploy", "--since", "0" * 32 + "/0", "--count", "1", "--json"),
    run("alpha", "events", "--count", "1", "--timeout", "10s", "--json",
        meanwhile=ask("beta", "tags.set", tags=["turn=$turn"])),
    run("alpha", "top", "--count", "1", "--interval", "100ms", "--json"),
    run("alpha", "check", "--members", "2", "--json"),
    run("alpha", "check", "--members", "9", "--json"),
    run("alpha", "wait", "--members", "2", "--timeout", "10s"),
    run("alpha", "connect", "$beta"),
]
QUESTIONS_AND_VALUES = [
    ask("beta/worker", "answer", topics=["load"]),
    ask("alpha/asker", "ask", "now?", topic="load", to=["beta"], keep={"question": "question"}),
    hear("beta/worker", "question"),
    ask("beta/worker", "reply", "0.7", question="$question"),
    hear("alpha/asker", "answer"),
    hear("alpha/asker", "asked"),
    run("alpha", "ask", "hearsay/links", "--json"),
    ask("beta/watch", "get", keys=["color"], watch=True),
    ask("alpha", "set", key="color", value="green"),
    hear("beta/watch", "value"),
    ask("beta", "get", keys=["color"]),
    run("beta", "get", "color", "--json"),
    ask("alpha", "unset", key="color"),
]
KEPT_MESSAGES = [
    ask("alpha", "publish", "v4", topic="later", lifetime=86400, keep={"kept": "message"}),
    ask("alpha", "kept", payloads=True, until={"kept.0.waiting_count": 0}),
    run("alpha", "kept", "--json"),
    run("alpha", "kept"),
    ask("alpha", "withdraw", message="$kept"),
    run("alpha", "publish", "later", "v5", "--lifetime", "7d", "--json"),
]
SELECTIONS_AND_SEALING = [
    ask("beta", "tags.set", tags=["site=berlin"], persist=True),
    ask("beta", "key", keep={"beta_key": "node"}),
    ask("alpha", "select", to=["site=berlin", "site=none"], until={"unmatched": ["site=none"]}),
    ask("alpha", "publish", "x", topic="narrow", where=["site=berlin"], **{"except": ["alpha"]}),
    run("alpha", "publish", "narrow", "x", "--where", "site=berlin", "--dry-run", "--json"),
    ask("alpha", "recipients", to=["$beta_key"]),
    ask("alpha", "publish.sealed", "x", topic="secret", to=["site=berlin"]),
    ask("beta/sealed", "subscribe", topics=["secret"]),
    ask("alpha", "publish.sealed", "x", topic="secret", to=["$beta_key"]),
    hear("beta/sealed", "message"),
    ask("alpha/asker", "ask.sealed", "now?", topic="load", to=["$beta_key"], keep={"question": "question"}),
    hear("beta/worker", "question"),
    ask("beta/worker", "reply", "0.7", question="$question"),
    hear("alpha/asker", "answer"),
    hear("alpha/asker", "asked"),
    ask("beta", "tags.remove", tags=["site"]),
]
RUNS_AND_COMPONENTS = [
    ask("alpha", "runs", run="9f3c1a7be2d04c55"),
    ask("alpha", "run.record", run="9f3c1a7be2d04c55", command=["true"], to=["beta"], hosts=["$beta_key"],
        labels=["beta"], state="failed", exit=1),
    ask("alpha", "run.record", run="9f3c1a7be2d04c55", on=False),
    ask("alpha", "runs", run="9f3c1a7be2d04c55", payloads=True),
    run("alpha", "run", "--list", "--json"),
    ask("alpha", "network.pin"),
    ask("alpha", "network.trust"),
    ask("alpha", "network.rules"),
    ask("alpha", "health.report", name="services", key="5c1f"),
    ask("alpha", "status"),
    ask("alpha", "health.report", name="services", key="5c1f", on=False),
]
GROUPS_AND_HEADERS = [
    ask("beta/headers", "subscribe", topics=["traced"]),
    ask("beta/traced", "subscribe", topics=["traced"], batch=True),
    ask("alpha", "publish", "x", topic="traced", headers=HEADERS),
    hear("beta/headers", "message"),
    hear("beta/traced", "messages"),
    ask("alpha", "publish", "x", topic="traced", headers={"no good": "name"}),
    ask("alpha/asker", "ask", "now?", topic="load", one=True, retry=True, headers=HEADERS,
        keep={"question": "question"}),
    hear("beta/worker", "question"),
    ask("beta/worker", "reply", "0.7", question="$question", headers=HEADERS),
    hear("alpha/asker", "answer"),
    hear("alpha/asker", "asked"),
    ask("alpha/asker", "ask", "now?", topic="unheard", one=True),
    ask("alpha/jobs", "subscribe", topics=["jobs"], group="workers", limit=1, timeout=60, attempts=2),
    ask("alpha", "publish", "x", topic="jobs", keep={"job": "message"}),
    hear("alpha/jobs", "message"),
    ask("alpha/jobs", "extend", message="$job"),
    ask("alpha/jobs", "release", message="$job", failed=True),
    hear("alpha/jobs", "message"),
    ask("alpha/jobs", "release", message="$job", failed=True),
    hear("alpha/jobs", "job_failed"),
    ask("alpha/jobs", "extend", message="$job"),
    ask("alpha", "publish", "x", topic="jobs", keep={"job": "message"}),
    hear("alpha/jobs", "message"),
    ask("alpha", "groups"),
    ask("beta", "groups", until={"groups": "*"}),
    ask("alpha", "status"),
    run("alpha", "groups", "--json"),
    run("alpha", "groups"),
    ask("alpha/jobs", "confirm", messages=["$job"]),
    ask("alpha", "group.leave", group="workers"),
    ask("alpha/jobs", "unsubscribe"),
    ask("alpha", "group.leave", group="workers"),
    ask("alpha", "group.leave", group="workers"),
]
CHANGES = [
    {"configure": "alpha", "config": QUEUE + '[flood]\nlifetime = "30s"\n[limits]\nlinks = 9\n'},
    ask("alpha", "reload"),
    {"configure": "alpha", "config": QUEUE + '[flood]\nlifetime = "soon"\n'},
    ask("alpha", "reload"),
    run("alpha", "reload", "--json"),
    {"quiet": ["127.0.3.1", "127.0.3.2"], "port_of": "alpha"},
    {"configure": "alpha", "config": QUEUE + SCAN},
    run("alpha", "reload", "--json"),
    ask("alpha", "status", until={"scan.tried": 2}),
    ask("alpha", "doctor"),
]
PARTING = [
    {"start": "gamma", "config": '[node]\nname = "beta"\n'},
    ask("beta/events", "events"),
    ask("gamma", "network.join", token="$token", seeds=["$beta"]),
    hear("beta/events", "duplicate_name"),
    ask("beta", "members"),
    {"kill": "gamma"},
    hear("beta/events", "link_lost"),
    hear("beta/events", "member_failed"),
    ask("beta", "members"),
    run("beta", "members", "--json"),
    ask("alpha", "network.rotate", step="add"),
    ask("alpha", "network.rotate", step="promote"),
    ask("alpha", "network.rotate", step="finish", keep={"new_token": "token"}),
    ask("alpha", "network.rotate", step="sideways"),
    # The secret that beta knows is no longer alpha's; then beta is in another network altogether.
    ask("beta", "connect", address="$alpha"),
    ask("alpha", "doctor", until={"turned_away.wrong_secret": "*"}),
    ask("beta", "events", on=False),
    ask("beta", "network.leave"),
    ask("beta", "network.show", until={"leaving": False}),
    ask("beta", "network.open", name="fair"),
    ask("beta", "network.show"),
    ask("beta", "network.rotate", step="add"),
    ask("beta", "connect", address="$alpha"),
    ask("alpha", "doctor", until={"turned_away.wrong_network": "*"}),
    ask("beta", "leave"),
    hear("alpha/events", "link_lost"),
    {"start": "delta"},
    ask("delta", "network.replace", token="$new_token", seeds=["$alpha"]),
    {"start": "double", "key_of": "alpha"},
    ask("double", "network.join", token="$new_token", seeds=["$delta"]),
    hear("alpha/events", "duplicate_identity"),
    ask("alpha", "doctor", until={"duplicate": "*"}),
]
STEPS = (WITHOUT_A_NETWORK + MEETING + REFUSALS + MESSAGES + COMMANDS + QUESTIONS_AND_VALUES + KEPT_MESSAGES
         + SELECTIONS_AND_SEALING + RUNS_AND_COMPONENTS + GROUPS_AND_HEADERS + CHANGES + PARTING)
