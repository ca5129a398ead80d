"""Numbered messages, for tests of readers."""


def publish_numbers(host, numbers, size=0):
    """On the topic t, over one connection. Each payload is a line with its number, and then spaces up to `size`."""
    with host.api() as api:
        for number in numbers:
            api.call("publish", f"{number}\n".ljust(size).encode(), topic="t", lifetime=600)
