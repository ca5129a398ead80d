"""The commands on a leaf that nobody can dial."""
import getpass
import json

from support.host import BUILD, COMMAND
from support.topologies import add_fast_hosts, add_lan_host, leaf, neighbours, run_tests, start
from support.waiting import SLACK, eventually


def hearsay(host, *words):
    done = host.command(*words)
    assert done.returncode == 0, f"{host.name}: hearsay {' '.join(words)}: {done.stdout}{done.stderr}"
    return done.stdout


def start_hearsay(lab, host, *words, **streams):
    return lab.start_program(host.namespace, COMMAND, "--socket", host.socket, *words, **streams)


def check_run(lab, asker, target):
    handlers, state, runtime = (target.folder / name for name in ("handlers.d", "runs", "run"))
    for folder in (handlers, state, runtime):
        folder.mkdir()
    (handlers / "run.toml").write_text(
        f'[[run]]\nfrom = ["{asker.ask(op="key")["node"]}"]\nuser = "{getpass.getuser()}"\n')
    lab.start_program(target.namespace, BUILD / "handlers/hearsay-handlers", "--handlers", handlers, "--state", state,
                      "--run", runtime, "--socket", target.socket)
    eventually(lambda: target.ask(op="status")["api"]["subscribers"], "hearsay-handlers is connected", 10)
    result = json.loads(hearsay(asker, "run", "--json", "--to", target.name, "seq", "3000").splitlines()[0])
    assert result["output"].split() == [str(number) for number in range(1, 3001)], result


def check_ask(lab, asker, target):
    topic = f"load/{target.name}"
    start_hearsay(lab, target, "answer", topic, "--exec", "echo", "nearly idle")
    eventually(lambda: "nearly idle" in target.command("ask", topic, "--to", target.name).stdout, "it answers", 10)
    assert "nearly idle" in hearsay(asker, "ask", topic, "--to", target.name), "no answer to an addressed question"
    assert "nearly idle" in asker.command("ask", topic).stdout, "no answer to a question for all"


def check_value(setter, getter):
    hearsay(setter, "set", f"mode/{setter.name}", "night")
    eventually(lambda: getter.command("get", "--raw", f"mode/{setter.name}").stdout.strip() == "night",
               f"{getter.name} has the value", 10)


def since(host, topic, count):
    return sorted(hearsay(host, "subscribe", topic, "--since", "10m", "--lines", "--count", str(count),
                          "--timeout", f"{10 * SLACK:.0f}s").split())


def check_reading(lab, server, laptop):
    """--follow, --since and kept messages, across a restart and a wider filter."""
    printed, expected = lab.folder / "followed", []

    def follows(*payloads):
        expected.extend(payloads)
        eventually(lambda: set(printed.read_text().split()) >= set(expected), f"--follow prints {payloads}", 20)
        assert sorted(printed.read_text().split()) == sorted(expected), printed.read_text()

    def publish(topic, payload, lifetime="10m"):
        hearsay(server, "publish", topic, payload, "--lifetime", lifetime)

    publish("logs", "filtered")
    publish("alarm/fire", "first")
    with printed.open("w") as output:
        start_hearsay(lab, laptop, "subscribe", "alarm/*", "logs", "--follow=panel", "--since", "10m", "--lines",
                      stdout=output)
    follows("first")
    assert since(laptop, "alarm/*", 1) == ["first"], "--since"

    laptop.stop()
    publish("alarm/fire", "missed")
    publish("deploy", "kept", lifetime="2d")
    laptop.start()
    laptop.wait_ready()
    follows("missed")
    assert since(laptop, "alarm/*", 2) == ["first", "missed"], "--since after a restart"
    assert since(laptop, "deploy", 1) == ["kept"], "a kept message outside the filter"
    hearsay(laptop, "publish", "report", "upward", "--lifetime", "2d")
    assert since(server, "report", 1) == ["upward"], "a kept message from the leaf"

    config = laptop.folder / "hearsay.toml"
    config.write_text(config.read_text().replace('"alarm/*"', '"alarm/*", "logs"'))
    hearsay(laptop, "reload")
    follows("filtered")
    publish("logs", "last")
    follows("last")


def commands_work_on_a_leaf_behind_nat(lab):
    full = add_fast_hosts(lab, 3)
    laptop = add_lan_host(lab, "laptop", is_behind_nat=True, flood=leaf("alarm/*"))
    start(lab)
    eventually(lambda: len(neighbours(laptop)) == 2, "the leaf has two hubs", 30)
    hubs = neighbours(laptop)
    server = next(host for host in full if host.name not in hubs)  # so that everything is relayed
    for one, other in ((server, laptop), (laptop, server)):
        check_run(lab, one, other)
        check_ask(lab, one, other)
        check_value(one, other)
    check_reading(lab, server, laptop)


if __name__ == "__main__":
    run_tests(commands_work_on_a_leaf_behind_nat)
