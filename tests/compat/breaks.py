"""What the newest release had, and this tree has dropped on purpose. The changelog gives the upgrade step of each.

The tests of golden files allow exactly these. expected_differences.toml does the same for the release's own tests.
"""

# As signatures.py writes them. Empty it when the next release is recorded.
PYTHON_NAMES = {"Client.set_tags", "AsyncClient.set_tags", "Client.ask"}
# The comments of the packaged hearsay.toml have changed with the defaults. Reset it when the next release is recorded.
HAS_NEW_PACKAGED_COMMENTS = True
# Subcommands. Empty it when the next release is recorded.
REMOVED_COMMANDS = {"config harden"}
# An empty list of these keys now allows only root. They stay listed while a golden file has them empty.
CLOSED_WHEN_EMPTY = {"api.publishers"}
# These keys of the configuration are accepted and have no effect. They stay listed while a golden file sets them.
IGNORED_KEYS = {"flood.one_sequence"}
