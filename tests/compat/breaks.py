"""What the newest release had, and this tree has dropped on purpose. The changelog gives the upgrade step of each.

The tests of golden files allow exactly these. expected_differences.toml does the same for the release's own tests.
"""

# As signatures.py writes them. Empty it when the next release is recorded.
PYTHON_NAMES = {"Client.set_tags", "AsyncClient.set_tags", "Client.ask",
                "ThreadService.__init__", "ThreadWorker.__init__"}  # only a Client calls these two
# Python parameters whose default has changed, as the release wrote them. Empty it when the next release is recorded.
CHANGED_DEFAULTS = {"ordered=False": "ordered=None"}
# Steps of the recorded conversation that are replaced, by their index. Empty it when the next release is recorded.
# A slow subscriber reads on from the store, so it loses only what expires.
CHANGED_STEPS = {
    73: {"at": "alpha", "ask": {"op": "publish", "topic": "large", "sizes": [100_000] * 20, "lifetime": 1},
         "payload": "x", "times": 2_000_000, "answer": "publish"},
    74: {"at": "alpha", "ask": {"op": "status"}, "until": {"api.missed": "*"}, "answer": "status"}}
# How the differences in the recorded conversation begin. Empty it when the next release is recorded.
CHANGED_ANSWERS = (
    # A subscriber of the conversation has lost messages, which is now a warning and no advice.
    '"hearsay check --members 2 --json: 0" is now "hearsay check --members 2 --json: 1"',
    "hearsay check --members 9 --json: 2: json[].health[] was promised to be missing",
    "hearsay check --members 9 --json: 2: the field json[].advice (list) is gone",
    # A job id finds its job on any topic.
    '"queue.find refused: needs_topic" is now "queue.find"',
    # A tag that matches no host is now a `mistake`.
    "select: the field warnings (list) is gone")
# The keys that an upgrade step adds to the requests of that conversation. Empty it when the next release is recorded.
ADDED_KEYS = {"queue.delete": {"force": True}}
# The comments of the packaged hearsay.toml have changed with the defaults. Reset it when the next release is recorded.
HAS_NEW_PACKAGED_COMMENTS = True
# Subcommands. Empty it when the next release is recorded.
REMOVED_COMMANDS = {"config harden"}
# Words of the refusals of command lines that were slips. Empty it when the next release is recorded.
REFUSED_SLIPS = ("--queue needs --exec", "--group needs --exec", "for hearsay or for the command?")
# By the state of the third host, the client and the line of exit_codes.py. Empty it when the next release is recorded.
CHANGED_EXIT_CODES = {("left", "new", "ask load --to beta --to gamma"): 1}
# An empty list of these keys now allows only root. They stay listed while a golden file has them empty.
CLOSED_WHEN_EMPTY = {"api.publishers"}
# These keys of the configuration are accepted and have no effect. They stay listed while a golden file sets them.
IGNORED_KEYS = {"flood.one_sequence"}
