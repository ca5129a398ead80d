#!/usr/bin/env python3
"""20 hosts in a network that two of them keep. Thieves are put out and stay out, hosts that were away come
back by themselves, halves that decided apart agree, and nothing that is allowed is lost over it."""
import threading
import time

from support.api import Listener, pump
from support.lab import Lab, main_of
from support.waiting import eventually, time_until

HOSTS = 20
PERIOD = 0.005  # between two messages: 200 a second


def add(lab, name, number, bridge="br"):
    namespace = lab.add_place(name, bridge, f"10.80.0.{number}/24")
    network, lab.network = lab.network, None  # joins by command, as operators do
    host = lab.add_host(name, namespace)
    lab.network = network
    host.start()
    host.wait_ready()
    return host


def do(host, *words):
    done = host.command("network", *words)
    assert done.returncode == 0, f"{host.name}: network {' '.join(words)}: {done.stderr}"
    return done.stdout.strip()


def standings(host):
    return {known["name"]: known["standing"] for known in host.ask(op="network.rules")["hosts"]}


def are(hosts, name, standing):
    return all(standings(host).get(name) == standing for host in hosts)


def links(host):
    return host.ask(op="status")["links"]


class Stream(threading.Thread):
    """200 messages a second from one host, until it is told to end."""

    def __init__(self, host):
        super().__init__(daemon=True)
        self.host, self.sent, self.is_over = host, 0, False

    def run(self):
        with self.host.api() as api:
            while not self.is_over:
                api.publish("ticks", str(self.sent).encode())
                self.sent += 1
                time.sleep(PERIOD)

    def end(self):
        self.is_over = True
        self.join(10)
        return self.sent


def test_thieves(lab, hosts, token):
    """One has the token and a key of its own, the other a copy of h20's state folder."""
    keeper, honest = hosts[0], hosts[:-1]
    stranger = add(lab, "stranger", 101)
    stranger.ask(op="network.join", token=token)
    stolen = hosts[-1]
    stolen.stop()
    copy = lab.add_place("copy", "br", "10.80.0.102/24")
    stolen.namespace = copy  # the same disk in another machine
    stolen.start()
    stolen.wait_ready()
    eventually(lambda: links(stolen) >= 4 and links(stranger) >= 4, "both thieves are in", 10)

    listeners = [Listener(host.name, host.socket, ["ticks"]) for host in honest[1:6]]
    listeners += [Listener(host.name, host.socket, ["ticks"]) for host in (stranger, stolen)]
    stream = Stream(honest[6])
    stream.start()
    pump(listeners, lambda: all(listener.messages for listener in listeners), 5)
    for name, thief in (("stranger", stranger), ("h20", stolen)):
        do(keeper, "ban", name)
        took = time_until(lambda n=name, t=thief: are(honest, n, "out") and links(t) == 0,
                          f"{name} is out everywhere", 1)
        print(f"{name} was out on all {len(honest)} hosts after {took:.2f} s")
    pump(listeners, lambda: False, 0.5)  # what came before waits to be read
    heard = [len(listener.messages) for listener in listeners[-2:]]
    do(keeper, "token", "--new", "--role", "web")
    do(keeper, "allow", "deploy*", "web")
    pump(listeners, lambda: False, 2)
    sent = stream.end()
    pump(listeners, lambda: all(len(listener.messages) >= sent for listener in listeners[:5]), 5)
    for listener in listeners[:5]:
        payloads = [int(payload) for _, payload in listener.messages]
        assert sorted(payloads) == list(range(payloads and min(payloads), sent)), \
            f"{listener.name} has {len(payloads)} of {sent} messages"
    print(f"{sent} messages over two bans, an invitation and a rule: none lost, none twice")
    after = [len(listener.messages) for listener in listeners[-2:]]
    assert after == heard, f"the thieves heard {after}, {heard} before they were out"

    for thief in (stranger, stolen):
        thief.stop()
        thief.start()
        thief.wait_ready()
    key = stranger.folder / "state/identity"
    stranger.stop()
    key.unlink()  # a fresh key with the old token
    stranger.start()
    stranger.wait_ready()
    time.sleep(3)
    # A banned host's link lasts 300 ms, so that it can show a later admission. One look may fall into that time.
    eventually(lambda: links(stolen) == 0, "the copied state folder has no link", 10)
    assert are(honest, "h20", "out")
    late, copied = (Listener(thief.name, thief.socket, ["ticks"]) for thief in (stranger, stolen))
    with honest[2].api() as api:
        api.publish("ticks", b"secret")
    pump([late, copied], lambda: late.messages or copied.messages, 2)
    assert not late.messages, "a fresh key with an old token hears messages"
    assert not copied.messages, "the copied state folder came back"
    for thief in (stranger, stolen):
        thief.stop()


def test_away(lab, hosts):
    """h5 is off during three changes."""
    keeper, away = hosts[0], hosts[4]
    away.stop()
    do(keeper, "unban", "h20")
    do(keeper, "ban", "h19")
    do(keeper, "token", "--new")
    others = [host for host in hosts[:18] if host is not away]
    eventually(lambda: are(others, "h19", "out"), "the others know", 2)
    away.start()
    away.wait_ready()
    took = time_until(lambda: are([away], "h19", "out") and are([away], "h20", "in") and
                      links(away) >= 4, "it is back and knows all", 5)
    print(f"back after three changes in {took:.2f} s")


def test_halves(lab, hosts):
    """Two hosts keep the network, apart; each half decides about a host of the other."""
    one, other = hosts[0], hosts[10]
    key = do(one, "keeper", "export")
    other.ask(op="network.keeper", step="import", keeper=key)
    halves = hosts[:9], hosts[9:18]
    for host in halves[1]:
        lab.replug(host.name, "br2")
    eventually(lambda: all(all(state == "failed" for name, state in halves[0][1].states().items()
                               if name == host.name) for host in halves[1]), "they are apart", 15)
    do(one, "ban", "h18")
    do(other, "ban", "h9")
    do(other, "role", "ops", "h18")  # gives a role, and no way back in
    for host in halves[1]:
        lab.replug(host.name, "br")
    rest = hosts[:8] + hosts[9:17]
    took = time_until(lambda: are(rest, "h9", "out") and are(rest, "h18", "out"),
                      "both halves agree", 30)
    print(f"halves that decided apart agreed {took:.1f} s after they met")


def test():
    with Lab() as lab:
        try:
            for bridge in ("br", "br2"):
                lab.add_bridge(bridge)
            hosts = [add(lab, f"h{number}", number) for number in range(1, HOSTS + 1)]
            token = do(hosts[0], "create", "office")
            for host in hosts[1:]:
                host.ask(op="network.join", token=token)
            eventually(lambda: all(len(host.states()) == HOSTS for host in hosts), "all know all", 20)
            test_thieves(lab, hosts, token)
            test_away(lab, hosts)
            test_halves(lab, hosts)
        except BaseException:
            print(lab.logs())
            raise


if __name__ == "__main__":
    main_of(test)
