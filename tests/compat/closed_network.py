"""A closed network with admin hosts of both versions, and what the release leaves on disk."""
import contextlib
import getpass
import subprocess
from collections.abc import Iterator

from mixed import BuiltHost, join_all, lan, meet
from release import Build
from support.api import Listener
from support.waiting import eventually
from upgrade import module_of, replace_daemon

PATIENCE = 20


def decided_at(host: BuiltHost) -> tuple[object, ...]:
    rules = host.ask(op="network.rules")
    hosts = {each["id"]: (each["standing"], each["roles"], each["keeps"])
             for each in rules["hosts"] if each["by"] != "nobody"}
    return rules["keeper"], rules["closed"], hosts, rules["topics"], rules["invitations"]


def agree(hosts: list[BuiltHost]) -> None:
    eventually(lambda: all(decided_at(host) == decided_at(hosts[0]) for host in hosts),
               "all hold the same decisions", PATIENCE)


def require_roles(hosts: list[BuiltHost], name: str, roles: list[str]) -> None:
    eventually(lambda: all(any(each["name"] == name and each["roles"] == roles
                               for each in host.ask(op="network.rules")["hosts"]) for host in hosts),
               f"{name} has {roles} for all", PATIENCE)


def let_in(host: BuiltHost, token: str, at: BuiltHost) -> None:
    host.run("network", "join", input=token)
    eventually(lambda: host.name in at.states(), f"{host.name} is known", PATIENCE)
    eventually(lambda: any(each["name"] == host.name and each["standing"] == "in"
                           for each in at.ask(op="network.rules")["hosts"]), f"{host.name} is in", PATIENCE)


def require_heard(hosts: list[BuiltHost], allowed: set[str]) -> None:
    """Each tries to publish on deploy."""
    listeners = [Listener(host.name, host.socket, ["deploy"]) for host in hosts]
    said = {host.name for host in hosts if host.command("publish", "deploy", host.name).returncode == 0}
    assert said == allowed, f"{said} may publish, not {allowed}"

    def has_all(listener: Listener) -> bool:
        listener.receive()
        return {payload.decode() for _, payload in listener.messages} == allowed
    eventually(lambda: all(map(has_all, listeners)), f"all hear {allowed}", PATIENCE)


def restart(*hosts: BuiltHost) -> None:
    for host in hosts:
        host.start()
        host.wait_ready()


def roles_and_rules(old: Build, new: Build) -> str:
    """A closed network that hosts of both kinds keep; each joins by an invitation of the other kind."""
    with lan({"old1": old, "new1": new, "old2": old, "new2": new}) as hosts:
        old1, new1, old2, new2 = hosts
        old1.run("network", "create", "office")
        token = old1.run("network", "token", "--new", "--role", "web")
        for host in (new1, new2):
            let_in(host, token, old1)
            host.run("network", "keeper", "import", input=old1.run("network", "keeper", "export"))
        agree([old1, new1, new2])
        let_in(old2, new1.run("network", "token", "--new", "--role", "db"), new1)
        # The release accepts this ACL and takes it literally, while this tree closes what it may mean.
        old1.run("network", "allow", "deploy/#", "ops")
        agree(hosts)
        require_heard([old1, old2], {"old1", "old2"})
        assert new1.command("publish", "deploy/web", "x").returncode == 1
        new1.run("network", "allow", "deploy/#", "--everyone")
        old1.run("network", "allow", "deploy*", "web")
        agree(hosts)
        require_heard(hosts, {"new1", "new2"})
        for keeper, has_it in ((new1, True), (old1, False), (new1, True), (new2, False), (old1, True)):
            keeper.run("network", "role", "ops", "old2", *([] if has_it else ["--remove"]))
            require_roles(hosts, "old2", ["db", "ops"] if has_it else ["db"])
        new1.run("network", "allow", "deploy*", "ops")
        agree(hosts)
        require_heard(hosts, {"old2"})

        for host in (old1, old2, new2):
            host.stop()
        new1.run("network", "role", "db", "old2", "--remove")
        new1.stop()
        restart(new2)
        new2.run("network", "role", "ci", "old2")
        restart(old1, old2, new1)
        require_roles(hosts, "old2", ["ci", "ops"])
        meet(hosts)
        new1.run("network", "ban", "old2")
        agree([old1, new1, new2])
        require_heard([old1, new1, new2], set())
        return ("invitations, roles, rules and a ban of either kind of keeper hold on all hosts, and so does what "
                "two keepers decided apart")


def secret_over_the_network(old: Build, new: Build) -> str:
    """`network rotate` on either version reaches all hosts."""
    with lan({"new1": new, "new2": new, "old": old}) as hosts:
        keeper, _, released = hosts
        join_all(hosts)
        released.run("network", "keeper", "import", input=keeper.run("network", "keeper", "export"))
        for rotating in (keeper, released):
            before = rotating.run("network", "token")
            token = rotating.run("network", "rotate")
            assert token != before
            eventually(lambda: all(host.run("network", "token") == token for host in hosts),
                       "all have the new secret", PATIENCE)
        require_heard(hosts, {host.name for host in hosts})
        return "a keeper of either build replaced the secret on all hosts"


@contextlib.contextmanager
def handlers_at(host: BuiltHost) -> Iterator[None]:
    """One handler, which adds each message on `job` to the file `ran`."""
    files, state, run = (host.folder / name for name in ("handlers.d", "runs", "run"))
    if not files.exists():
        for folder in (files, state, run):
            folder.mkdir()
        script = host.folder / "job.sh"
        script.write_text(f'#!/bin/sh\necho "$(cat)" >>{host.folder}/ran\n')
        script.chmod(0o755)
        (host.folder / "ran").touch()
        (files / "job.toml").write_text(
            f'[[on]]\ntopic = "job"\nfrom = ["*"]\nrun = ["{script}"]\nuser = "{getpass.getuser()}"\n')
    with subprocess.Popen([host.build.handlers, "--handlers", files, "--state", state, "--run", run,
                           "--socket", host.socket], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                          stderr=subprocess.DEVNULL) as process:
        try:
            eventually(lambda: host.ask(op="status")["api"]["subscribers"] > 0, "handlers listen", PATIENCE)
            yield
        finally:
            process.terminate()


def require_runs(host: BuiltHost, *texts: str) -> None:
    ran = host.folder / "ran"
    eventually(lambda: texts[-1] in ran.read_text().split(), f"the handler runs for {texts[-1]}", PATIENCE)
    assert tuple(ran.read_text().split()) == texts, ran.read_text()


def places_and_journal(old: Build, new: Build) -> str:
    """A reader with a name and a handler go on after an upgrade. The file of readers is put back to before
    the handler's second run, as after a crash: only the journal knows of that run."""
    with lan({"upgraded": old, "other": new}) as hosts:
        join_all(hosts)
        host, other = hosts
        hearsay, readers = module_of(old), host.folder / "state/readers"
        with handlers_at(host), hearsay.follow("job", name="jobs", path=str(host.socket)) as messages:
            other.run("publish", "job", "first")
            assert messages.receive(timeout=PATIENCE).text() == "first"
            require_runs(host, "first")
            messages.receive(timeout=0.5)  # by which the first is finished
        replace_daemon(host, old)
        places = readers.read_bytes()
        with handlers_at(host):
            other.run("publish", "job", "second")
            require_runs(host, "first", "second")
            eventually(lambda: (host.folder / "runs/runs").read_text().count("end ") == 2,
                       "the journal has both runs", PATIENCE)
        host.stop()
        readers.write_bytes(places)
        other.run("publish", "job", "third")
        host.build = new
        restart(host)
        with handlers_at(host), hearsay.follow("job", name="jobs", path=str(host.socket)) as messages:
            read = [messages.receive(timeout=PATIENCE).text() for _ in range(2)]
            assert sorted(read) == ["second", "third"], read
            require_runs(host, "first", "second", "third")
        return "the reader got what it had not finished, the handler ran once for each message"


def kept_state(old: Build, new: Build) -> str:
    """The keeper is upgraded while all others are off, so that no neighbour makes up for what it cannot read."""
    with lan({"keeper": old, "banned": old, "invited": old, "late": new}) as hosts:
        keeper, banned, invited, late = hosts
        join_all([keeper, banned])
        for words in ("network ban banned", "network role ops keeper", "network allow deploy* ops", "set k v"):
            keeper.run(*words.split())
        token = keeper.run("network", "token", "--new", "--role", "ops")
        key = keeper.run("network", "keeper", "export")
        before = decided_at(keeper)
        for host in (keeper, banned):
            host.stop()
        invited.run("network", "join", input=token)  # nobody has seen its pass
        invited.stop()
        keeper.build = invited.build = new
        restart(keeper)
        assert decided_at(keeper) == before, f"was {before}, is {decided_at(keeper)}"
        assert keeper.run("network", "token") == token
        assert keeper.run("network", "keeper", "export") == key
        restart(invited)
        let_in(late, token, keeper)
        late.run("network", "keeper", "--recover", input=key)
        members = [keeper, invited, late]
        require_roles(members, "invited", ["ops"])
        agree(members)
        late.run("network", "role", "ops", "keeper", "--remove")
        agree(members)
        require_heard(members, {"invited", "late"})
        eventually(lambda: [each["value"] for each in late.ask(op="get")["values"]] == ["v"], "the value", PATIENCE)
        before = decided_at(keeper)
        for host in (invited, late):
            host.stop()
        replace_daemon(keeper, old)
        assert decided_at(keeper) == before, f"was {before}, and in the release is {decided_at(keeper)}"
        return "decisions, keeper key, invitation, pass and values hold; the release reads the decisions back"
