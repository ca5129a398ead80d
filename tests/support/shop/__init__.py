"""One application on eight hosts, and a ledger of what it has promised and done."""
