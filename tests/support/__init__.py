"""Fixtures of the Python suites. Each suite has a symbolic link to this folder, so its scripts run directly."""
