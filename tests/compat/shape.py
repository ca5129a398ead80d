"""Which fields a piece of JSON has and of which kinds, as one flat table that people can read:

    members[].rtt      number or null
    members[].state    =alive
    health[]           text or missing          (the list may be empty)

A later release may add fields; it may not lose one, nor answer with a kind that was not there.
"""
import re

TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z")
# Fields whose very words programs compare with; those with numbers for names are columns of a table.
WORDS = {"api", "code", "event", "exit", "ok", "reason", "schema", "state", "verdict"}
# Seconds, or null until they are measured; a recording on one host may have seen only 0.
MEASURED = re.compile(r"\b(clock_offset|clock\.offset|links\[\]\.rtt)$")
# What the release answers at some moments, and a recording may have missed: the message of steps.py that lives
# for 1.5 seconds, and the counts of a group on a host that no member has told yet.
PASSING = {"json[].lifetime": "number", **{f"groups[].{count}": "null" for count in (
    "waiting", "held", "oldest_age", "confirmed", "repeats", "failed", "expired")}}
# Findings that steps.py causes, given the time: by its silent seed, its job that expires, and its reader that stalls.
LATE_FINDINGS = {"=seed_silent", "=group_lost_jobs", "=program_dropping"}


def kind_of(value, name=""):
    if value is None:
        return "null"
    if (name in WORDS or name.isdigit()) and not isinstance(value, (dict, list)):
        return f"={value}"
    if isinstance(value, str):
        return "time" if TIME.fullmatch(value) else "text"
    return {bool: "flag", int: "integer", float: "number", dict: "object", list: "list"}[type(value)]


def kinds_by_path(instances, path=""):
    """Path -> kinds, over all the instances of what stands at `path`."""
    name = re.split(r"[.\]]", path)[-1]
    found = {path: {kind_of(value, name) for value in instances}}
    objects = [value for value in instances if isinstance(value, dict)]
    for key in dict.fromkeys(key for value in objects for key in value):
        below = f"{path}.{key}" if path else str(key)
        there = [value[key] for value in objects if key in value]
        found.update(kinds_by_path(there, below))
        if len(there) < len(objects):
            found[below].add("missing")
    lists = [value for value in instances if isinstance(value, list)]
    if lists:
        items = [item for value in lists for item in value]
        found.update(kinds_by_path(items, f"{path}[]"))
        if not all(lists):
            found[f"{path}[]"].add("missing")
    return found


def table_of(instances):
    """Path -> "number or null"."""
    return {path or ".": " or ".join(sorted(kinds, key=lambda kind: (kind == "missing", kind)))
            for path, kinds in kinds_by_path(instances).items()}


def parent_of(path):
    if path.endswith("[]"):
        return path[:-2]
    return path.rpartition(".")[0]


def is_allowed(kind, promised):
    # What was null in every recording had no value to learn the kind from.
    return (kind in promised or promised == {"null"} and kind != "missing"
            or kind == "integer" and "number" in promised or kind == "time" and "text" in promised)


def broken(table, value):
    """What `value` lacks of a table made by table_of(), as sentences."""
    seen = kinds_by_path([value])
    for path, text in table.items():
        path = "" if path == "." else path
        promised = set(text.split(" or ")) | ({"number", "null"} if MEASURED.search(path) else set())
        if path in PASSING:
            promised.add(PASSING[path])
        if path.endswith("findings[].code"):
            promised |= LATE_FINDINGS
        if path and "object" in seen.get(parent_of(path), ()) and path not in seen:
            if "missing" not in promised:
                yield f"the field {path} ({text}) is gone"
        else:
            for kind in sorted(seen.get(path, set())):
                if not is_allowed(kind, promised):
                    yield f"{path or 'it'} was promised to be {text} and is {kind}"
