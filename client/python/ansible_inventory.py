#!/usr/bin/python3
"""The living hosts of a hearsay network as an inventory for Ansible, grouped by their tags.

    ansible -i /usr/share/hearsay/ansible_inventory.py tag_app_web -m ping

Group `hearsay` has them all, group `tag_app_web` those with the tag app=web. It asks the daemon of
this host, at $HEARSAY_SOCKET where that is set.
"""
from __future__ import annotations

import argparse
import collections
import json
import re
import sys
from typing import Any

import hearsay

# What a member says of itself may be anything. Names beyond what hearsay's configuration takes could be
# templates, which Ansible would run here, and these are the machine that Ansible runs on.
_NAME = re.compile(r"[A-Za-z0-9._][A-Za-z0-9._-]*")
_TAG = re.compile(r"[a-z0-9._-]+")
_THIS_MACHINE = {"localhost", "127.0.0.1"}


def living(members: list[dict[str, Any]]) -> dict[str, dict[str, Any]]:
    """By the name it has for Ansible; a suspect may still answer, and an unreachable host is reported."""
    members = [member for member in members if member["state"] in {"alive", "suspect"}]
    known = collections.Counter(member["name"] for member in members)
    return {_name_of(member, known[member["name"]] == 1): member for member in members}


def _name_of(member: dict[str, Any], is_only: bool) -> str:
    name: str = member["name"]
    if not _NAME.fullmatch(name) or name.lower() in _THIS_MACHINE:
        return f"hearsay-{member['id']}"
    return name if is_only else f"{name}-{member['id']}"


def _tags_of(member: dict[str, Any]) -> dict[str, str]:
    return {key: value for key, value in member["tags"].items() if _TAG.fullmatch(key)}


def variables(member: dict[str, Any]) -> dict[str, Any]:
    tags = {key: {"__ansible_unsafe": value} for key, value in _tags_of(member).items()}
    found = {"hearsay_id": member["id"], "hearsay_tags": tags}
    if member["addresses"]:
        found["ansible_host"] = member["addresses"][0].rsplit(":", 1)[0].strip("[]")
    return found


def inventory(hosts: dict[str, dict[str, Any]]) -> dict[str, Any]:
    groups: dict[str, list[str]] = {"hearsay": sorted(hosts)}
    for name in sorted(hosts):
        for key, value in _tags_of(hosts[name]).items():
            group = re.sub("[^A-Za-z0-9_]", "_", f"tag_{key}_{value}" if value else f"tag_{key}")
            if name not in groups.setdefault(group, []):
                groups[group].append(name)
    return {**{group: {"hosts": names} for group, names in groups.items()},
            "_meta": {"hostvars": {name: variables(member) for name, member in hosts.items()}}}


def main() -> str | None:
    parser = argparse.ArgumentParser(description="Living hosts of the hearsay network, for Ansible")
    wanted = parser.add_mutually_exclusive_group(required=True)
    wanted.add_argument("--list", action="store_true", help="all groups and hosts")
    wanted.add_argument("--host", metavar="NAME", help="the variables of one host")
    options = parser.parse_args()
    try:
        with hearsay.Client() as client:
            hosts = living(client.members())
    except hearsay.Error as error:
        return str(error)
    if options.list:
        answer = inventory(hosts)
    else:
        answer = variables(hosts[options.host]) if options.host in hosts else {}
    print(json.dumps(answer, indent=2))
    return None


if __name__ == "__main__":
    sys.exit(main())
