"""For `./dev compat --routed`: makes a release's end-to-end tests route every topic.

A route must spare some host, so each network of several hosts gets idle ones. The tests do not see them among the
members. This file is copied beside the release's tests/support/harness.py, which then calls route_all().
"""
import contextlib
import sys
import time

from support import waiting
from support.waiting import eventually

MESSAGING = ["e2e_" + name for name in (
    "follow", "groups", "headers", "held_publish", "leaf", "loss", "many_topics", "messages", "python_bad_day",
    "python_client", "readers", "restarts", "sealed", "since", "since_words", "topic_acls")]
IDLE = ("idle1", "idle2")
# A host floods until the others have said what they read, and until it has caught up.
SETTLE = 1.2
# These waits are for the counter `messages_delivered` of a host that has no reader, and that a route therefore spares.
WAITS_FOR_COUNTER = ("the first message", "six messages")


def with_routes(config):
    before, _, after = config.partition("[flood]\n")
    return f'{before}\n[flood]\nrouted = ["*"]\none_sequence = true\n{after}'


def eventually_unless_spared(condition, what, *more, **options):
    is_for_counter = what in WAITS_FOR_COUNTER and "messages_delivered" in condition.__code__.co_consts
    return time.sleep(SETTLE) if is_for_counter else eventually(condition, what, *more, **options)


def route_all(harness):
    write_config, network_of, tear_down = harness.Daemon.write_config, harness.Case.network_of, harness.Case.tearDown
    call = harness.Daemon.call

    def call_without_idle_hosts(daemon, op, *payload, **keys):
        reply = call(daemon, op, *payload, **keys)
        if op == "members":
            reply["members"] = [member for member in reply["members"] if member["name"] not in IDLE]
        if op == "links":
            reply["links"] = [link for link in reply["links"] if link["name"] not in IDLE]
        return reply

    def all_alive(daemon):
        return {member["name"] for member in call(daemon, "members")["members"] if member["state"] == "alive"}

    def network_with_idle_hosts(case, *names, **options):
        hosts = network_of(case, *names, **options)
        if len(names) == 1 or any(daemon.name in IDLE for daemon in case.daemons):
            return hosts
        token = hosts[0].call("network.token")["token"]
        idle = [case.daemon(name).start() for name in IDLE]
        for host in idle:
            host.call("network.join", token=token, seeds=[hosts[0].address()])
        eventually(lambda: all(all_alive(host) == {*names, *IDLE} for host in hosts + idle), "the idle hosts")
        time.sleep(SETTLE)
        return hosts

    def count_and_tear_down(case):
        routed = 0
        for daemon in case.daemons:
            with contextlib.suppress(OSError, EOFError):
                routed += daemon.call("status")["counters"]["batches_routed"] if daemon.process else 0
        print(f"[{routed} batches routed] ", end="", file=sys.stderr)
        tear_down(case)

    harness.Daemon.write_config = lambda daemon, more="", **keys: write_config(daemon, with_routes(more), **keys)
    harness.Case.network_of, harness.Case.tearDown = network_with_idle_hosts, count_and_tear_down
    harness.Daemon.call, waiting.eventually = call_without_idle_hosts, eventually_unless_spared
