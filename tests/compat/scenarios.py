"""What `./dev compat` shows: one function each, given the programs of the newest release (`old`) and of this tree
(`new`). It returns what was seen, in a sentence, and fails an assertion where a promise is broken.
To add one, write it and name it in SCENARIOS; it should take well below a minute."""
import json
import os
import pathlib
import subprocess
import tempfile

from catching_up import catching_up, downgraded_reader, upgraded_route_reader
from closed_network import kept_state, places_and_journal, roles_and_rules, secret_over_the_network
from conversation import broken_answers
from copies import copies
from crashed_responder import crashed_responder
from durable_queues import durable_queues, mixed_holders, queue_upgrade
from equals import taken_for_equals
from exit_codes import exit_codes
from file_store import file_store
from floods import floods_in_both_codecs, wide_batches
from headers import headers
from kept_messages import kept_messages
from later_kinds import later_kinds, questions
from leaf_host import automatic_leaf, leaf_host, leaf_of_release
from leases import parked_jobs
from loaded_upgrade import loaded_upgrade, lossless_upgrade
from many_topics import many_topics
from mixed import BuiltHost, join_all, lan, require_agreement
from needed_files import needed_files
from on_call import clients_and_drain
from outage_stories import counts_of_repeats, times_of_outages, twins_in_mixed_network
from own_user import files_under_own_user
from planned_network import planned_network
from queue_groups import one_reply, queue_groups
from queue_limits import queue_limits
from queue_settings import upgraded_queue
from recalls import recalls
from release import GOLDEN, Build
from routed_topics import routed_topics
from run_command import run_command
from sealed import sealed, sealed_streams
from selection import selection
from services_and_duties import services_and_duties
from shared_files import shared_files
from support import harness
from support.api import Listener
from support.broadcast import publish_round, require_once_everywhere
from support.waiting import eventually
from upgrade import there_and_back, upgrade

LARGE = 300_000  # bytes: a message of many chunks, which neighbours ask each other for


def one_network(old: Build, new: Build) -> str:
    """6 hosts, every second one of the release, in a network that an old one has made."""
    with lan({f"{kind}{number}": build for number in (1, 2, 3)
              for kind, build in (("old", old), ("new", new))}) as hosts:
        join_all(hosts)
        listeners = [Listener(host.name, host.socket, ["cluster"]) for host in hosts]
        texts = [b"%d" % number for number in range(300)]
        texts += [host.name.encode() + b"x" * LARGE for host in hosts]
        publish_round(hosts, texts)
        took = require_once_everywhere(listeners, set(texts), 20)
        hosts[1].run("tags", "set", "role=db")
        eventually(lambda: all("role" in member_tags(host, hosts[1]) for host in hosts),
                   "all see a new tag", 5)
        require_agreement(hosts)
        leave_and_fail(hosts)
        return (f"{len(texts)} messages of 6 hosts came once on each within {took:.1f} s; the lists "
                "of members agree, also after one host has left and one was killed")


def member_tags(host: BuiltHost, of: BuiltHost) -> dict[str, str]:
    return next(member["tags"] for member in host.ask(op="members")["members"]
                if member["name"] == of.name)


def leave_and_fail(hosts: list[BuiltHost]) -> None:
    *others, leaving, failing = hosts
    leaving.stop()
    failing.kill()
    for gone, state in ((leaving, "left"), (failing, "failed")):
        eventually(lambda: all(host.states()[gone.name] == state for host in others),
                   f"{gone.name} has {state} for all", 15)


def changing_the_secret(old: Build, new: Build) -> str:
    """A network that a new host has made; the secret is changed over hosts of both kinds."""
    with lan({"new1": new, "old1": old, "old2": old, "new2": new}) as hosts:
        join_all(hosts)
        for step, at in (("add", 0), ("promote", 1), ("finish", 3)):
            token = hosts[at].run("network", "rotate", step)
            for host in hosts:
                host.run("network", "join", input=token)
        hosts[1].stop()
        hosts[1].start()
        hosts[1].wait_ready()
        eventually(lambda: all(host.states() == dict.fromkeys(hosts[0].states(), "alive")
                               for host in hosts), "all are alive with the new secret", 20)
        # Name, how one joins and the number of secrets; a later release may say more below.
        shown = {tuple(host.run("network", "show").splitlines()[:3]) for host in hosts}
        assert len(shown) == 1, shown
        return "joined by tokens of old and new hosts, all three steps taken"


def commands(old: Build, new: Build) -> str:
    """The release's command at this daemon, and the other way round: every recorded answer has its fields."""
    recorded = json.loads((GOLDEN / old.commit / "api.json").read_text())
    for daemon, command, what in ((new, old, "the old command at the new daemon"),
                                  (old, new, "the new command at the old daemon")):
        harness.HEARSAYD, harness.HEARSAY = str(daemon.daemon), str(command.command)
        missing = broken_answers(recorded, is_upgraded=daemon is new)
        assert not missing, f"{what}:\n  " + "\n  ".join(missing)
    return "old command at the new daemon, new command at the old one: every field was there"


def output_of(*words: object, **environment: object) -> str:
    done = subprocess.run([str(word) for word in words], text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, timeout=60, check=False,
                          env={**os.environ, **{key: str(value)
                                                for key, value in environment.items()}})
    assert done.returncode == 0, f"{environment}: {' '.join(map(str, words))}:\n{done.stdout}"
    return done.stdout


def programs(old: Build, new: Build) -> str:
    """Programs in C, C++ and Python: as the release has compiled them, with either library."""
    golden = GOLDEN / old.commit
    with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as place:
        folder = pathlib.Path(place)
        for build, name in ((old, "old"), (new, "new")):
            output_of("cc", "-I", build.headers, golden / "program.c", build.library, "-o",
                      folder / f"{name}-c")
            output_of("c++", "-std=c++17", "-I", build.headers, golden / "program.cc",
                      build.library, "-o", folder / f"{name}-c++")
        for build, built_with in ((new, "old"), (old, "new")):
            harness.HEARSAYD = str(build.daemon)
            daemon = harness.Daemon(folder, f"with-{built_with}").start()
            try:
                daemon.call("network.create", name="office")
                for language in ("c", "c++"):
                    for library in (old, new) if built_with == "old" else (new,):
                        output_of(folder / f"{built_with}-{language}", daemon.folder / "api",
                                  LD_LIBRARY_PATH=library.library.parent)
                output_of("python3", golden / "program.py", daemon.folder / "api",
                          PYTHONPATH={"old": old, "new": new}[built_with].python)
            finally:
                daemon.stop(harness.signal.SIGKILL)
    return ("C, C++ and Python: old programs at the new daemon (C and C++ also with the new library, "
            "not compiled anew), new ones at the old daemon")


SCENARIOS = [
    one_network, taken_for_equals, floods_in_both_codecs, wide_batches, later_kinds, questions, many_topics, headers,
    copies, selection, sealed, sealed_streams, kept_messages, routed_topics, leaf_host, leaf_of_release,
    automatic_leaf, catching_up, changing_the_secret, secret_over_the_network, roles_and_rules,
    one_reply, crashed_responder, clients_and_drain, queue_groups,
    durable_queues, mixed_holders, queue_limits, parked_jobs, recalls, twins_in_mixed_network, times_of_outages,
    counts_of_repeats,
    run_command, needed_files, shared_files, file_store, files_under_own_user, services_and_duties,
    commands, programs, exit_codes, planned_network,
    upgrade, there_and_back, kept_state, places_and_journal, queue_upgrade, upgraded_queue, upgraded_route_reader,
    downgraded_reader, loaded_upgrade, lossless_upgrade]
